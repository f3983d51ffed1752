/** Prepares a ZIP download, and shows the progress until the browser takes over. */

import { startZipDownload } from "../../api/downloads.ts";
import { SERVER } from "../../api/server.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify, notifyError } from "../../parts/notices.tsx";
import { type Task, useProgress } from "../../parts/progress.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { listSelection, type Selection, type SelectionDialogProps } from "./selection.ts";

const REPORT_EVERY_OBJECTS = 200;

export function ZipDialog({ selection }: SelectionDialogProps) {
  const onClose = useClose();
  const [bar, report] = useProgress();
  useLoad(async (signal) => {
    await download(selection, { signal, report }).catch(notifyError);
    if (!signal.aborted) onClose();
  }, []);
  return (
    <Dialog title="Download as ZIP" footer={<Button onPress={onClose}>Cancel</Button>}>
      {bar}
    </Dialog>
  );
}

async function download(selection: Selection, task: Task): Promise<void> {
  const { bucket, entries: [first, second] } = selection;
  const prefix = first?.isFolder && second === undefined ? first.key : selection.prefix;
  const objects = (await listSelection(selection, task, SERVER.limits.zipEntriesMax))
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
  await startZipDownload({ name, bucket, prefix, objects }, onSigned, onRefused);
  notify(`Downloading ${name} (${contents})`);
}
