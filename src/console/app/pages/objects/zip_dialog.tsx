/** Prepares a ZIP download, and shows the progress until the browser takes over. */

import { useEffect } from "preact/hooks";
import type { Client } from "../../api/client.ts";
import { startZipDownload } from "../../api/downloads.ts";
import { SERVER } from "../../api/server.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify, notifyError } from "../../parts/notices.tsx";
import { useProgress } from "../../parts/progress.tsx";
import {
  listSelection,
  type Selection,
  type SelectionDialogProps,
  type Task,
} from "./selection.ts";

const REPORT_EVERY_OBJECTS = 200;

export function ZipDialog({ selection, onClose }: SelectionDialogProps) {
  const client = useClient();
  const [bar, report] = useProgress();
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    download(client, selection, { signal, report }).catch(notifyError)
      .finally(() => signal.aborted || onClose());
    return () => stop.abort();
  }, []);
  return (
    <Dialog
      title="Download as ZIP"
      onClose={onClose}
      footer={<Button onPress={onClose}>Cancel</Button>}
    >
      {bar}
    </Dialog>
  );
}

async function download(client: Client, selection: Selection, task: Task): Promise<void> {
  const { bucket, entries: [first, second] } = selection;
  const prefix = first?.isFolder && second === undefined ? first.key : selection.prefix;
  const objects = (await listSelection(client, selection, task, SERVER.limits.zipEntriesMax))
    .filter(({ key }) => key !== prefix);
  if (objects.length === 0) throw new Error("The folder is empty.");
  const name = `${prefix.split("/").at(-2) || bucket}.zip`;
  const bytes = objects.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  const contents = `${counted(objects.length, "object")}, ${formatBytes(bytes)}`;
  let count = 0;
  const onSigned = () => {
    task.signal.throwIfAborted();
    if (count++ % REPORT_EVERY_OBJECTS !== 0) return;
    task.report({ text: `Preparing ${contents}…`, share: count / objects.length });
  };
  const onRefused = () => notify(`The server refused to send ${name}. Try again.`, true);
  await startZipDownload(client, { name, bucket, prefix, objects }, onSigned, onRefused);
  notify(`Downloading ${name} (${contents})`);
}
