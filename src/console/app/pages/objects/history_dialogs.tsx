/** The dialogs that choose an earlier time, and that restore the objects of that time. */

import { useState } from "preact/hooks";
import type { Client } from "../../api/client.ts";
import { restoreVersion } from "../../api/copy.ts";
import { historyPages, type KeyHistory } from "../../api/history.ts";
import { SERVER } from "../../api/server.ts";
import { deleteObjects } from "../../api/objects.ts";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Switch } from "../../parts/field.tsx";
import { counted, formatDateTime } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";
import { localTime, TimeField } from "../../parts/time_field.tsx";
import {
  forEachObject,
  type Selection,
  type SelectionDialogProps,
  type Task,
  tooMany,
} from "./selection.ts";
import { TaskDialog } from "./task_dialog.tsx";
import { readVersioning } from "../../api/bucket_settings.ts";

export function TimeDialog({ selection: { bucket, prefix, at }, onClose }: SelectionDialogProps) {
  const client = useClient();
  const [text, setText] = useState(localTime(at ?? new Date()));
  const submit = async () => {
    const time = new Date(text);
    if (Number.isNaN(time.getTime())) throw new Error("Enter a date and a time.");
    // A user who may list versions is not necessarily allowed to read the versioning setting.
    if (await readVersioning(client, bucket).catch(() => undefined) === "") {
      throw new Error("This bucket has no earlier states. Enable versioning in its settings.");
    }
    goTo({ page: "objects", bucket, prefix, at: time });
  };
  return (
    <Dialog title="View at an earlier time" action="View" onClose={onClose} onSubmit={submit}>
      <TimeField
        value={text}
        onChange={setText}
        hint="Permanently deleted versions are not shown."
      />
    </Dialog>
  );
}

export function RestoreDialog({ selection, onChange, onClose }: SelectionDialogProps) {
  const client = useClient();
  const [deletesNewer, setDeletesNewer] = useState(false);
  const { bucket, entries, at = new Date() } = selection;
  const submit = async (task: Task) => {
    // While versioning is suspended, a write can permanently replace the current version.
    if (await readVersioning(client, bucket) !== "Enabled") {
      throw new Error("Enable versioning first, so that the current versions are kept.");
    }
    const isOutdated = ({ earlier, existsNow }: KeyHistory) =>
      earlier === undefined ? existsNow && deletesNewer : !earlier.isLatest;
    const outdated = await findKeys(client, selection, at, isOutdated, task);
    await forEachObject(outdated, "restored", task, async ({ key, earlier }) => {
      if (earlier !== undefined) return await restoreVersion(client, bucket, earlier);
      const [refused] = await deleteObjects(client, bucket, [{ key }]);
      if (refused !== undefined) throw new Error(refused);
    }).finally(onChange);
    const deleted = outdated.filter(({ earlier }) => earlier === undefined).length;
    const rest = deleted === 0 ? "" : `, ${counted(deleted, "newer object")} deleted`;
    notify(`${counted(outdated.length - deleted, "object")} restored${rest}`);
  };
  return (
    <TaskDialog
      title={entries.length === 1 ? "Restore this?" : `Restore ${entries.length} entries?`}
      action="Restore"
      onClose={onClose}
      onSubmit={submit}
    >
      {entries.length === 1 && <p class="key">{entries[0]?.key || bucket}</p>}
      <p>
        The versions of {formatDateTime(at)}{" "}
        become current again. Later versions stay in each object's history.
      </p>
      {entries.some(({ isFolder }) => isFolder) && (
        <Switch
          label="Also delete objects that did not exist then"
          hint="Their versions are kept too."
          isOn={deletesNewer}
          onChange={setDeletesNewer}
        />
      )}
    </TaskDialog>
  );
}

/** Returns the history of the selected keys that pass `isWanted`. */
async function findKeys(
  client: Client,
  { bucket, entries }: Selection,
  at: Date,
  isWanted: (history: KeyHistory) => boolean,
  { signal, report }: Task,
): Promise<readonly KeyHistory[]> {
  const found = new Map<string, KeyHistory>();
  for (const { key, isFolder } of entries) {
    for await (const page of historyPages(client, bucket, key, at)) {
      signal.throwIfAborted();
      const own = page.filter((history) => isFolder || history.key === key);
      for (const history of own.filter(isWanted)) found.set(history.key, history);
      const { consoleObjectsMax } = SERVER.limits;
      if (found.size > consoleObjectsMax) throw tooMany(consoleObjectsMax);
      report({ text: `Found ${counted(found.size, "changed object")}…` });
      if (own.length < page.length) break;
    }
  }
  return [...found.values()];
}
