/** Shows the server's preview of a move or a copy, sends its approval, and follows the job. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import {
  type MoveEvent,
  type MoveOrder,
  type MovePreview,
  type MoveReport,
  sendMove,
  stopMove,
} from "../../api/move.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { counted, formatBytes, formatCount } from "../../parts/format.ts";
import { notify, warn } from "../../parts/notices.tsx";
import { Lines } from "../../parts/states.tsx";
import { useConfirmation } from "../../parts/use_confirmation.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { useQuestion } from "../../parts/use_question.ts";
import { handedOver } from "../job_banners.tsx";
import { findLeftBehind } from "./left_behind.ts";
import type { SelectionDialogProps } from "./selection.ts";
import { TakenNamesDialog } from "./taken_names_dialog.tsx";

interface MoveDialogProps extends SelectionDialogProps {
  readonly title: string;
  readonly action: string;
  readonly verb: "copied" | "moved" | "renamed";
  readonly order: MoveOrder;
  /** Throws if the fields of the dialog do not make an order. */
  readonly check: () => void;
  readonly isDisabled?: boolean;
  readonly children: ComponentChildren;
}

/** The job that runs. Its plan is unknown while the server compares it with the preview. */
interface Running {
  readonly id: string;
  readonly files: number;
  readonly plannedFiles?: number;
}

/** The pause in typing or browsing after which the preview is loaded. */
const PREVIEW_AFTER_MS = 400;
const FAILURES_SHOWN_MAX = 10;
/** The approvals that one submission sends. The server refuses each that is out of date. */
const APPROVALS_MAX = 3;

export function MoveDialog(props: MoveDialogProps) {
  const { title, action, verb, order, check, isDisabled = false, selection, onChange } = props;
  const close = useClose();
  const [running, setRunning] = useState<Running>();
  const [report, setReport] = useState<MoveReport>();
  const { value: shown, reload } = usePreview(props);
  const [questions, approve] = useApproval(order, verb);
  const follow = (event: MoveEvent) => {
    if (event.kind === "started") setRunning({ id: event.id, files: 0 });
    if (event.kind !== "progress" || event.plannedFiles === undefined) return;
    setRunning((job) => job && { ...job, ...event });
  };
  const submit = async (signal: AbortSignal) => {
    check();
    setReport(undefined);
    let isStarted = false;
    try {
      let end = await sendMove(order, signal);
      let seen = shown;
      for (let approvals = 0; end.kind === "preview"; approvals++) {
        if (approvals === APPROVALS_MAX) {
          throw new Error(
            `Nothing was ${verb}, because the files keep changing. Try again when no program ` +
              "is writing to them.",
          );
        }
        const { preview } = end;
        const approved = await approve(preview, seen !== undefined && !isSameSize(seen, preview));
        seen = preview;
        isStarted = true;
        end = await sendMove(approved, signal, follow).finally(() => setRunning(undefined));
      }
      const { account: { verified, leftOut, failed }, remarks } = end.report;
      const result = `${counted(verified, "object")} ${verb}` +
        (leftOut > 0 ? `, ${formatCount(leftOut)} skipped` : "") +
        (failed > 0 ? `, ${formatCount(failed)} failed` : "");
      const leftBehind = verified > 0 && await findLeftBehind(selection, order, signal);
      const warning = [...remarks, leftBehind].filter(Boolean).join(" ");
      if (failed > 0) {
        setReport(end.report);
        throw new Error(`${result}. ${warning}`.trim());
      }
      if (warning) warn(`${result}. ${warning}`);
      else notify(result);
    } finally {
      if (isStarted) {
        handedOver.change((count) => count + 1);
        onChange();
        reload();
      }
    }
  };
  return (
    <Dialog
      {...{ title, isDisabled }}
      action={running ? "" : action}
      onSubmit={submit}
      footer={running && (
        <>
          <Button onPress={() => stop(running.id, verb)}>Stop</Button>
          <Button kind="main" onPress={close}>Continue in the background</Button>
        </>
      )}
    >
      {props.children}
      {running
        ? <Progress {...running} />
        : report
        ? <Failures {...report} />
        : <p class="hint move-summary" role="status">{shown && summarize(shown, verb)}</p>}
      {questions}
    </Dialog>
  );
}

/** Loads the preview of each order at which the user pauses. Submitting reports any error. */
function usePreview({ order, check, isDisabled }: MoveDialogProps) {
  const { bucket, from, toBucket, to } = order;
  return useLoad(async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, PREVIEW_AFTER_MS));
    if (isDisabled || (bucket === toBucket && from === to)) return undefined;
    check();
    const end = await sendMove(order, signal);
    return end.kind === "preview" ? end.preview : undefined;
  }, [toBucket, to, isDisabled]);
}

/** Returns the open question, and a function that returns the approved order or throws. */
function useApproval(order: MoveOrder, verb: string) {
  const [confirmation, confirm] = useConfirmation("Continue?", "Continue");
  const [question, ask] = useQuestion<MoveOrder["onConflict"]>();
  const approve = async (preview: MovePreview, isResized: boolean): Promise<MoveOrder> => {
    const { effects, conflicts, approval } = preview;
    const declined = new Error(`Nothing was ${verb}.`);
    const mustAsk = isResized || effects.length > 0;
    if (mustAsk && !await confirm([summarize(preview, verb), ...effects])) throw declined;
    if (conflicts === undefined) return { ...order, approval };
    const onConflict = await ask((answer) => <TakenNamesDialog {...{ conflicts, answer }} />);
    if (onConflict === undefined) throw declined;
    return { ...order, approval, onConflict };
  };
  return [confirmation ?? question, approve] as const;
}

function Progress({ files, plannedFiles }: Running) {
  const text = plannedFiles === undefined
    ? "Starting…"
    : `${formatCount(files)} of ${counted(plannedFiles, "object")} done.`;
  return (
    <div class="progress">
      <p class="hint">{text} The server continues if you leave.</p>
      <progress aria-label="Progress" value={files} max={plannedFiles || 1} />
    </div>
  );
}

function Failures({ account: { items, failed } }: MoveReport) {
  const texts = items.filter(({ outcome }) => outcome === "failed").slice(0, FAILURES_SHOWN_MAX)
    .map(({ subject, reason }) => `${subject}: ${reason}`);
  return <Lines kind="fault" texts={texts} total={failed} />;
}

async function stop(id: string, verb: string): Promise<void> {
  const job = await stopMove(id);
  if (job?.state !== "canceled") return;
  const { changedFiles, plannedFiles = 0, remarks = [] } = job;
  const total = counted(plannedFiles, "object");
  warn([`Stopped with ${formatCount(changedFiles)} of ${total} ${verb}.`, ...remarks].join(" "));
}

function summarize({ files, bytes }: MovePreview, verb: string): string {
  return `${counted(files, "object")} (${formatBytes(bytes)}) will be ${verb}.`;
}

function isSameSize(a: MovePreview, b: MovePreview): boolean {
  return a.files === b.files && a.bytes === b.bytes;
}
