/** Lists the history of an object. Renders nothing if the current object is its only state. */

import { useState } from "preact/hooks";
import { findRestoreLosses, restoreVersion } from "../../api/copy.ts";
import { startDownload } from "../../api/downloads.ts";
import { type History, timeOf, writtenOf } from "../../api/history.ts";
import { folderOf, removeDeleteMarkers, type Version } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { Closer, DialogButton } from "../../parts/dialog.tsx";
import { formatBytes, formatMinute, formatMoment } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { linkTo } from "../../parts/route.ts";
import { acceptsAll, useConfirmation } from "../../parts/use_confirmation.tsx";
import { DeleteVersionDialog } from "./delete_version_dialog.tsx";
import { RestoreDialog } from "./history_dialogs.tsx";
import { LockDialog, mayChangeLock, VersionLock } from "./lock_facts.tsx";
import type { ObjectProps } from "./selection.ts";

interface VersionListProps extends ObjectProps {
  readonly history: History;
  /** The earlier state that the panel shows. */
  readonly shown: Version | undefined;
}

export function VersionList(props: VersionListProps) {
  const { bucket, objectKey: key, may, history, shown, onChange } = props;
  const [restoring, setRestoring] = useState<Version>();
  const [question, confirm] = useConfirmation("Overwrite the current object?", "Overwrite");
  if (history.every(({ isLatest, isDeleted }) => isLatest && !isDeleted)) return null;
  const folder = { bucket, prefix: folderOf(key) };
  const isVersioned = history.some(({ versionId = "null" }) => versionId !== "null");
  const restore = async (version: Version) => {
    if (version.stateId !== undefined) return setRestoring(version);
    if (version.isDeleted) {
      await removeDeleteMarkers(bucket, version).finally(onChange);
      return notify("Object restored");
    }
    if (!await acceptsAll(confirm, () => findRestoreLosses(bucket, version))) return;
    await restoreVersion(bucket, version).finally(onChange);
    notify("Version restored");
  };
  const mayRestore = ({ isDeleted, stateId }: Version) =>
    isDeleted && stateId === undefined ? may.deleteVersions : may.write;
  const isLockable = ({ isDeleted, versionId, stateId }: Version) =>
    may.hasObjectLock && !isDeleted && versionId !== undefined && stateId === undefined;
  return (
    <section>
      <h3>Versions</h3>
      <ul class="versions">
        {history.map((version, index) => (
          <li key={version.versionId ?? version.atMs} aria-current={version === shown}>
            <span>
              <a
                href={linkTo({ page: "objects", ...folder, key, at: timeOf(version) })}
                title={formatMoment(timeOf(version))}
              >
                {describeStart(version, history[index + 1])}
              </a>
              <small>{describeState(version, history[index - 1])}</small>
              {isLockable(version) && <VersionLock {...props} version={version} />}
            </span>
            <span class="buttons">
              {version.isDeleted === version.isLatest && mayRestore(version) && (
                <Button
                  icon="history"
                  label="Restore"
                  onPress={() => restore(version)}
                />
              )}
              {!version.isDeleted && (
                <Button
                  icon="download"
                  label="Download this version"
                  onPress={() => startDownload(bucket, version)}
                />
              )}
              {isLockable(version) && mayChangeLock(may) && (
                <DialogButton
                  icon="lock"
                  label="Edit the lock of this version"
                  dialog={<LockDialog {...props} version={version} />}
                />
              )}
              {version.versionId && isVersioned && may.deleteVersions && (
                <DialogButton
                  icon="trash"
                  label="Permanently delete this version"
                  dialog={
                    <DeleteVersionDialog {...{ ...props, version }} name={describeStart(version)} />
                  }
                />
              )}
            </span>
          </li>
        ))}
      </ul>
      {question}
      {restoring && (
        <Closer.Provider value={() => setRestoring(undefined)}>
          <RestoreDialog selection={{ ...folder, entries: [restoring] }} onChange={onChange} />
        </Closer.Provider>
      )}
    </section>
  );
}

function describeStart(version: Version, predecessor?: Version): string {
  const absence = predecessor?.movedTo === undefined ? "Deleted" : "Moved";
  return `${version.isDeleted ? absence : "Written"} ${formatMinute(writtenOf(version))}`;
}

function describeState(version: Version, successor: Version | undefined): string {
  const { isDeleted, isLatest, sizeBytes, stateId, untilMs = successor?.modified } = version;
  if (isDeleted) return "";
  const until = untilMs !== undefined && `current until ${formatMinute(new Date(untilMs))}`;
  return [formatBytes(sizeBytes), isLatest ? "current" : until, stateId && "in a copy"]
    .filter(Boolean).join(" · ");
}
