/** Runs a long operation in a dialog, and shows its progress. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Dialog, type DialogProps } from "./dialog.tsx";
import { notifyError } from "./notices.tsx";
import { useLeaveWarning } from "./use_window_event.ts";

export interface Progress {
  readonly text: string;
  /** The finished share from 0 to 1, or undefined while the total is unknown. */
  readonly share?: number;
}

export interface Task {
  readonly signal: AbortSignal;
  /** Reports progress. `undefined` means that no operation is running. */
  readonly report: (progress: Progress | undefined) => void;
}

/** Returns the progress bar and its setter. The browser warns before the tab closes meanwhile. */
export function useProgress(): readonly [bar: ComponentChildren, report: Task["report"]] {
  const [progress, report] = useState<Progress>();
  useLeaveWarning(progress !== undefined);
  const bar = progress && (
    <div class="progress">
      <p class="hint">{progress.text}</p>
      <progress aria-label="Progress" value={progress.share ?? 0} />
    </div>
  );
  return [bar, report];
}

interface TaskDialogProps extends Omit<DialogProps, "onSubmit"> {
  readonly onSubmit: (task: Task) => Promise<void>;
}

/** A dialog whose action is a long operation, which Cancel stops. */
export function TaskDialog({ onSubmit, children, ...props }: TaskDialogProps) {
  const [bar, report] = useProgress();
  const submit = async (signal: AbortSignal) => {
    try {
      await onSubmit({ signal, report });
    } catch (error) {
      if (signal.aborted) notifyError(error); // The dialog is closed and cannot show the error.
      throw error;
    } finally {
      report(undefined);
    }
  };
  return (
    <Dialog {...props} onSubmit={submit}>
      {children}
      {bar}
    </Dialog>
  );
}
