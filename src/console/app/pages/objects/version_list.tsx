/**
 * Lists an object's versions and delete markers. Renders nothing for an object with one version.
 */

import { useState } from "preact/hooks";
import { restoreVersion } from "../../api/copy.ts";
import { startDownload } from "../../api/downloads.ts";
import { listVersions, type Version } from "../../api/object_details.ts";
import { deleteObjects } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { formatBytes, formatDateTime } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";

export interface VersionListProps {
  readonly bucket: string;
  readonly objectKey: string;
  /** A counter that changes when the object may have changed. */
  readonly revision: number;
  readonly onChange: () => void;
}

export function VersionList({ bucket, objectKey, revision, onChange }: VersionListProps) {
  const client = useClient();
  const [toDelete, setToDelete] = useState<Version>();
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
                  kind="quiet"
                  icon="history"
                  label="Restore"
                  onPress={() => restore(version)}
                />
              )}
              {!version.isDeleteMarker && (
                <Button
                  kind="quiet"
                  icon="download"
                  label="Download this version"
                  onPress={() => startDownload(client, bucket, version)}
                />
              )}
              <Button
                kind="quiet"
                icon="trash"
                label="Permanently delete this version"
                onPress={() => setToDelete(version)}
              />
            </span>
          </li>
        ))}
      </ul>
      {toDelete && (
        <Dialog
          title="Permanently delete this version?"
          action="Delete"
          isDanger
          onClose={() => setToDelete(undefined)}
          onSubmit={async () => {
            await remove(toDelete);
            onChange();
          }}
        >
          <p>{formatDateTime(toDelete.modified)}. This cannot be undone.</p>
        </Dialog>
      )}
    </section>
  );
}
