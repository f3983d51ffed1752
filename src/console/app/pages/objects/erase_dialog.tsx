/** Erases a file or a folder from the past of all copies, after a preview. */

import { useState } from "preact/hooks";
import type { EraseReport } from "../../../../copies/replication/erase/erase.ts";
import { erasePast } from "../../api/replication.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { capitalize, counted, formatBytes } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { Lines, PreviewStatus } from "../../parts/states.tsx";
import { useShown } from "../../parts/use_shown.ts";
import type { SelectionDialogProps } from "./selection.ts";

export function EraseDialog({ selection: { bucket, entries }, onChange }: SelectionDialogProps) {
  const path = entries[0]?.key ?? "";
  const erased = ({ copies }: EraseReport) => copies.map((it) => [it.url, it.objects, it.bytes]);
  const plan = (signal?: AbortSignal) => erasePast(bucket, path, true, signal);
  const { state: preview, error, confirm } = useShown(plan, 0, erased);
  const [result, setResult] = useState<EraseReport>();
  const submit = async () => {
    // After a partial erasure, the preview is outdated, and the user confirms the rest again.
    setResult(undefined);
    await confirm();
    const report = await erasePast(bucket, path, false).finally(onChange);
    const isInCopy = report.copies.some((it) => it.problem || it.remainingFiles > 0);
    if (!isInCopy && report.remaining.length === 0) return notify("Erased from the listed copies");
    setResult(report);
    throw new Error("Not everything could be erased.");
  };
  const hasPast = preview?.copies.some(({ files }) => files > 0);
  const shown = result ?? preview;
  return (
    <Dialog
      title={`Erase the past of ${path}?`}
      action="Erase"
      isDanger
      isDisabled={!hasPast || preview?.refusal !== undefined}
      onSubmit={submit}
    >
      <PreviewStatus error={error}>{preview && summarize(preview)}</PreviewStatus>
      {shown && <Findings report={shown} verb={result ? "Erased" : "Erases"} />}
    </Dialog>
  );
}

function summarize({ copies }: EraseReport): string {
  if (copies.some(({ files }) => files > 0)) {
    return "Deleted, moved and replaced content is erased from these copies. This cannot be undone.";
  }
  if (copies.some(({ problem }) => problem !== undefined)) {
    return "A copy could not be read, so it may still have earlier content.";
  }
  return copies.some(({ remainingFiles }) => remainingFiles > 0)
    ? "A copy has earlier content, which cannot be erased now."
    : "No earlier content was found in a copy.";
}

function Findings({ report, verb }: { readonly report: EraseReport; readonly verb: string }) {
  const { copies, currentObjects, remaining, unsearched, refusal } = report;
  const describe = (it: { key: string; reason: string }) => `${it.key} remains: ${it.reason}`;
  return (
    <div class="changes">
      {copies.map((
        { url, objects, bytes, files, keys, remaining, remainingFiles, problem, isDeletedBucket },
        at,
      ) => (
        <div key={at}>
          <p>
            {problem && files === 0
              ? "Could not search"
              : `${verb} ${counted(objects, "earlier object")} of ${formatBytes(bytes)} from`}{" "}
            {isDeletedBucket ? `a deleted bucket of this name at ${url}` : url}
          </p>
          <Lines kind="key" texts={keys} total={files} />
          <Lines kind="fault" texts={remaining.map(describe)} total={remainingFiles} />
          {problem && <p class="fault">Something may remain: {problem}</p>}
        </div>
      ))}
      <Lines kind="fault" texts={[...remaining, ...refusal ? [refusal] : []].map(capitalize)} />
      {currentObjects > 0 && (
        <p class="hint">
          The server and the copies keep {counted(currentObjects, "current object")} here.
        </p>
      )}
      <p class="hint">Not searched: {[...unsearched, "backups"].join(", ")}.</p>
    </div>
  );
}
