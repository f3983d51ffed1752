/**
 * Lists an object's versions and delete markers. Renders nothing for an object with one version.
 */

import type { ObjectProps } from "./selection.ts";
import { restoreVersion } from "../../api/copy.ts";
import { startDownload } from "../../api/downloads.ts";
import { listVersions, type Version } from "../../api/object_details.ts";
import { deleteObjects } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { formatBytes, formatDateTime } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { ConfirmButton } from "../../parts/confirm_button.tsx";

export function VersionList({ bucket, objectKey, revision, onChange }: ObjectProps) {
  const client = useClient();
  const { value: versions = [] } = useLoad(
    () => listVersions(client, bucket, objectKey),
    [objectKey],
    revision,
  );
  if (versions.length < 2 && !versions[0]?.isDeleteMarker) return null;
  const restore = async (version: Version) => {
    // Removing the delete marker makes the previous version current again.
    const isUndo = version.isDeleteMarker;
    if (isUndo) await remove(version);
    else await restoreVersion(client, bucket, version);
    notify(isUndo ? "Object restored" : "Version restored");
    onChange();
  };
  const remove = async (version: Version) => {
    const [refused] = await deleteObjects(client, bucket, [version]);
    if (refused !== undefined) throw new Error(refused);
  };
  return (
    <section>
      <h3>Versions</h3>
      <ul class="versions">
        {versions.map((version) => (
          <li key={version.versionId}>
            <span>
              {formatDateTime(version.modified)}
              <small>
                {version.isDeleteMarker ? "deleted" : formatBytes(version.sizeBytes)}
                {version.isLatest && " · current"}
              </small>
            </span>
            <span class="buttons">
              {version.isDeleteMarker === version.isLatest && (
                <Button
                  icon="history"
                  label="Restore"
                  onPress={() => restore(version)}
                />
              )}
              {!version.isDeleteMarker && (
                <Button
                  icon="download"
                  label="Download this version"
                  onPress={() => startDownload(client, bucket, version)}
                />
              )}
              <ConfirmButton
                icon="trash"
                label="Permanently delete this version"
                question="Permanently delete this version?"
                action="Delete"
                onConfirm={() => remove(version).then(onChange)}
              >
                {formatDateTime(version.modified)}. This cannot be undone.
              </ConfirmButton>
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}
