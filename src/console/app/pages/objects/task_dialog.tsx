/**
 * A dialog whose action is a long operation. It shows the progress, and Cancel stops the operation.
 */

import { Dialog, type DialogProps } from "../../parts/dialog.tsx";
import { notifyError } from "../../parts/notices.tsx";
import { useProgress } from "../../parts/progress.tsx";
import type { Task } from "./selection.ts";

export interface TaskDialogProps extends Omit<DialogProps, "onSubmit"> {
  readonly onSubmit: (task: Task) => Promise<void>;
}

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
