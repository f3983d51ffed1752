/** The dialogs that restore the objects of an earlier time. */

import { useState } from "preact/hooks";
import { client } from "../../api/client.ts";
import { historyPages } from "../../api/history.ts";
import { findTimeBeforeRemoval } from "../../api/removal_time.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { Switch } from "../../parts/field.tsx";
import { counted, formatCount, formatSecond } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { Lines, PreviewStatus } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { CHANGED } from "../../parts/use_shown.ts";
import { handedOver } from "../job_banners.tsx";
import { localize } from "../../parts/localize.ts";
import { LINES_MAX, type Outcome, placeOf, restoreSelection } from "./restore_selection.ts";
import type { SelectionDialogProps } from "./selection.ts";
import { TimeDialog } from "./time_dialog.tsx";

/**
 * Asks for a time first, unless the entries are deleted files, which get their last content, or one
 * deleted folder, which returns as it was before its deletion.
 */
export function RecoverDialog(props: SelectionDialogProps) {
  const { bucket, entries } = props.selection;
  const [chosen, setAt] = useState<Date>();
  const path = entries.find((it) => it.isFolder && it.isDeleted && entries.length === 1)?.key;
  const { value: removal, error } = useLoad(async () => {
    const pages = path ? await Array.fromAsync(historyPages({ bucket, path, depth: "all" })) : [];
    return { at: findTimeBeforeRemoval(pages.flat()) };
  }, []);
  if (path !== undefined && removal === undefined && error === undefined) {
    return (
      <Dialog title={`Restore ${path}?`}>
        <PreviewStatus error={error} />
      </Dialog>
    );
  }
  const at = chosen ?? removal?.at;
  return at !== undefined || entries.every(({ isDeleted, isFolder }) => isDeleted && !isFolder)
    ? <RestoreDialog {...props} selection={{ ...props.selection, at }} />
    : <TimeDialog {...props} onChoose={setAt} />;
}

export function RestoreDialog({ selection, onChange }: SelectionDialogProps) {
  const { bucket, entries, at } = selection;
  const close = useClose();
  const [removes, setRemoves] = useState(false);
  const [result, setResult] = useState<Outcome>();
  /** The files that the job has changed, while it runs. */
  const [changed, setChanged] = useState<number>();
  const preview = (signal: AbortSignal) =>
    restoreSelection({ ...selection, removes, isDryRun: true }, signal);
  const { value, error, reload } = useLoad(
    async (signal) => ({ removes, ...await preview(signal) }),
    [removes],
  );
  const plan = value?.removes === removes ? value : undefined;
  const planned = plan ? plan.added + plan.replaced + plan.removed : 0;
  const submit = async (signal: AbortSignal) => {
    const { losses, displaced } = await preview(signal);
    if (!plan || !losses.isSubsetOf(plan.losses) || !displaced.isSubsetOf(plan.displaced)) {
      reload();
      throw new Error(CHANGED);
    }
    const order = { ...selection, removes, isDryRun: false };
    const outcome = await restoreSelection(order, signal, setChanged).finally(() => {
      setChanged(undefined);
      handedOver.change((count) => count + 1);
      onChange();
    });
    const { added, replaced, removed } = outcome;
    const done = `${counted(added + replaced, "file")} restored` +
      (removed === 0 ? "" : `, ${counted(removed, "newer object")} deleted`);
    if (countProblems(outcome) === 0) return notify(done);
    setResult(outcome);
    throw new Error(`${done}, with ${counted(countProblems(outcome), "problem")}.`);
  };
  const stop = () => client.command("restore/cancel", placeOf(selection));
  const shown = result ?? plan;
  return (
    <Dialog
      title={`Restore ${entries[1] ? `${entries.length} entries` : entries[0]?.key || bucket}?`}
      action={changed === undefined ? "Restore" : ""}
      isDisabled={plan === undefined}
      onSubmit={submit}
      footer={changed !== undefined && (
        <>
          <Button onPress={stop}>Stop</Button>
          <Button kind="main" onPress={close}>Continue in the background</Button>
        </>
      )}
    >
      <PreviewStatus error={error}>
        {plan && `${at ? `Returning to ${formatSecond(at)}` : "This"} adds ` +
            `${counted(plan.added, "file")} and replaces ${plan.replaced}. ` +
            (removes ? `It removes ${plan.removed}. ` : "") +
            "The present content stays restorable."}
      </PreviewStatus>
      {plan && plan.displaced.size > 0 && (
        <p class="warning">
          This moves {counted(plan.displaced.size, "noncurrent version")}{" "}
          from a time without versioning out of the bucket, into the server's folder .replaced.
        </p>
      )}
      {changed === undefined && entries.some(({ isFolder }) => isFolder) && (
        <Switch
          label="Also delete objects that did not exist then"
          isOn={removes}
          onChange={setRemoves}
        />
      )}
      {shown && <Changes outcome={shown} total={result ? 0 : planned} />}
      {changed !== undefined && (
        <div class="progress">
          <p class="hint">
            {formatCount(changed)} of {counted(planned, "file")}. The server continues if you leave.
          </p>
          <progress aria-label="Progress" value={changed} max={planned || 1} />
        </div>
      )}
    </Dialog>
  );
}

/** Lists the first problems, and the first of `total` changes. */
function Changes({ outcome, total }: { readonly outcome: Outcome; readonly total: number }) {
  const { lines, remarks, account } = outcome;
  const faults = account.items.slice(0, LINES_MAX).map((it) =>
    `${it.subject}: ${localize({ message: it.reason, marks: it.marks })}`
  );
  return (
    <>
      <Lines kind="fault" texts={faults} total={countProblems(outcome)} />
      <div class="changes">
        <Lines kind="key" texts={lines} total={total} />
        <Lines kind="hint" texts={remarks.map((line) => `Note: ${localize(line)}`)} />
      </div>
    </>
  );
}

function countProblems({ account: { failed, leftOut, notVerified } }: Outcome): number {
  return failed + leftOut + notVerified;
}
