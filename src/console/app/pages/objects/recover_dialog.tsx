/** The dialog "Restore…", which previews and runs a restore from the server's copies. */

import { useState } from "preact/hooks";
import type { RestoreReport } from "../../../../jobs/restore/restore_contract.ts";
import { restoreFolder } from "../../api/restore.ts";
import { useClient } from "../../parts/client_context.ts";
import { counted, formatDateTime } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { localTime, TimeField } from "../../parts/time_field.tsx";
import type { SelectionDialogProps, Task } from "./selection.ts";
import { TaskDialog } from "./task_dialog.tsx";

interface Preview extends RestoreReport {
  readonly atMs: number;
  readonly lines: readonly string[];
}

const LINES_MAX = 20;
const DAY_MS = 86_400_000;

export function RecoverDialog({ selection, onChange, onClose }: SelectionDialogProps) {
  const client = useClient();
  const { bucket, prefix, entries } = selection;
  const path = entries[0]?.key ?? prefix;
  const [text, setText] = useState(localTime(new Date(Date.now() - DAY_MS)));
  const [preview, setPreview] = useState<Preview>();
  const run = async (
    atMs: number,
    isDryRun: boolean,
    { signal, report }: Task,
  ): Promise<Preview> => {
    const lines: string[] = [];
    let files = 0;
    const request = { bucket, path, atMs, isDryRun };
    const result = await restoreFolder(client, request, signal, (key, action) => {
      if (files++ < LINES_MAX) lines.push(`${key} will be ${action}`);
      const share = preview ? files / (preview.added + preview.replaced || 1) : 0;
      report({ text: `${counted(files, "file")}…`, share });
    });
    return { ...result, atMs, lines };
  };
  if (preview === undefined) {
    let found: Preview | undefined;
    const submit = async (task: Task) => {
      const atMs = new Date(text).getTime();
      if (!(atMs <= Date.now())) throw new Error("Enter a date and a time in the past.");
      found = await run(atMs, true, task);
    };
    const next = () => found ? setPreview(found) : onClose();
    return (
      <TaskDialog key="time" title="Restore" action="Preview" onClose={next} onSubmit={submit}>
        <p class="key">{path || bucket}</p>
        <TimeField value={text} onChange={setText} />
      </TaskDialog>
    );
  }
  const submit = async (task: Task) => {
    const result = await run(preview.atMs, false, task).finally(onChange);
    const done = `${counted(result.added + result.replaced, "file")} restored`;
    const { failed, leftOut, notVerified } = result.account;
    const problems = failed + leftOut + notVerified;
    if (problems === 0) return notify(done);
    setPreview({ ...preview, lines: [], account: result.account });
    throw new Error(`${done}, with ${counted(problems, "problem")}.`);
  };
  return (
    <TaskDialog
      key="preview"
      title="Restore this?"
      action="Restore"
      onClose={onClose}
      onSubmit={submit}
    >
      <p>
        {`Returning to ${formatDateTime(new Date(preview.atMs))} adds ` +
          `${counted(preview.added, "file")} and replaces ${preview.replaced}. ` +
          "Newer files stay, and replaced content is saved on the server."}
      </p>
      {preview.lines.map((line) => <p key={line} class="key">{line}</p>)}
      {preview.account.items.slice(0, LINES_MAX).map(({ subject, reason }) => (
        <p key={subject} class="fault">{subject}: {reason}</p>
      ))}
    </TaskDialog>
  );
}
