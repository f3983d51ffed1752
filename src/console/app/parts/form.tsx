/** The behavior that all forms share: Enter submits, and an error lasts until the next edit. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { messageOf } from "../api/server_error.ts";

export interface Submission {
  readonly isBusy: boolean;
  /** The error of the last attempt, until the user changes something. */
  readonly fault: string | undefined;
  readonly submit: () => Promise<void>;
  readonly clearFault: () => void;
}

/** Returns the state of a form whose submission runs `work`, one at a time. */
export function useSubmission(work: () => unknown): Submission {
  const [isBusy, setBusy] = useState(false);
  const [fault, setFault] = useState<string>();
  const clearFault = () => setFault(undefined);
  const submit = async () => {
    if (isBusy) return;
    setBusy(true);
    clearFault();
    try {
      await work();
    } catch (error) {
      setFault(messageOf(error));
    }
    setBusy(false);
  };
  return { isBusy, fault, submit, clearFault };
}

interface FormProps {
  readonly submission: Submission;
  readonly children: ComponentChildren;
}

export function Form({ submission: { submit, clearFault }, children }: FormProps) {
  const onSubmit = (event: Event) => {
    event.preventDefault();
    event.stopPropagation(); // A dialog can be nested in the form of another dialog.
    submit();
  };
  // A button can be an edit too, such as one that removes a row or opens a folder.
  const onClick = ({ target }: Event) =>
    (target as Element).closest("button[type=button]") && clearFault();
  return (
    <form {...{ onSubmit, onClick }} onInput={clearFault} onKeyDown={submitOnEnter}>
      {children}
    </form>
  );
}

/** Adds the cases that browsers lack: Enter in a drop-down list, and Ctrl+Enter in a textarea. */
function submitOnEnter(event: KeyboardEvent): void {
  const { target, key, ctrlKey, metaKey } = event;
  const isSubmitting = target instanceof HTMLSelectElement ||
    (target instanceof HTMLTextAreaElement && (ctrlKey || metaKey));
  if (key !== "Enter" || !isSubmitting || target.form !== event.currentTarget) return;
  const button = Array.from(target.form?.elements ?? []).find((it) => it.matches("[type=submit]"));
  if (!(button instanceof HTMLElement)) return;
  event.preventDefault();
  button.click();
}
