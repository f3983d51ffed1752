/**
 * A modal dialog. The browser traps the focus inside it and closes it on Escape. The focus starts
 * on the first field, and returns to the control that opened the dialog.
 */

import { type ComponentChildren, createContext } from "preact";
import { useContext, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Button, type ButtonProps } from "./button.tsx";
import { focusDialog, rememberFocus } from "./focus.ts";
import { Form, useSubmission } from "./form.tsx";
import { Notices } from "./notices.tsx";

export interface DialogProps {
  readonly title: string;
  /** The function that closes the dialog. Defaults to that of the nearest `Closer`. */
  readonly onClose?: () => void;
  /** The label of the submit button. Without a label, the dialog has no footer. */
  readonly action?: string;
  readonly isDanger?: boolean;
  readonly isDisabled?: boolean;
  /**
   * The submit handler. The dialog closes on success, and shows the error if the handler throws.
   * The signal aborts when the dialog closes.
   */
  readonly onSubmit?: (signal: AbortSignal) => unknown;
  /** The buttons of a dialog that offers several actions instead of `action`. */
  readonly footer?: ComponentChildren;
  readonly isWide?: boolean;
  readonly children?: ComponentChildren;
}

/** Provides the function that closes the dialog inside it. */
export const Closer = createContext(() => {});

export function useClose(): () => void {
  return useContext(Closer);
}

export function Dialog(props: DialogProps) {
  const close = useClose();
  const { title, onClose = close, action, isDanger, onSubmit, isWide, footer, children } = props;
  const element = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [closed] = useState(() => new AbortController());
  // The opener is read during the first render, before a field of the dialog can take the focus.
  const [focusOpener] = useState(rememberFocus);
  useLayoutEffect(() => {
    const dialog = element.current;
    if (dialog === null) return;
    dialog.showModal();
    focusDialog(dialog);
    return () => {
      closed.abort();
      // The page is inert until the dialog has been removed.
      queueMicrotask(focusOpener);
    };
  }, []);
  const state = useSubmission(async () => {
    if (onSubmit === undefined) return;
    await onSubmit(closed.signal);
    if (!closed.signal.aborted) onClose();
  });
  // Chromium reports `close` only in the next frame, which would undo a reopening before then.
  const cancel = (event: Event) => {
    if (event.target !== element.current) return; // A file input has this event too.
    event.preventDefault();
    onClose();
  };
  return (
    <dialog
      ref={element}
      class={isWide ? "wide" : ""}
      aria-labelledby={titleId}
      onCancel={cancel}
      onClose={() => closed.signal.aborted || onClose()}
      onClick={(event) => event.target === element.current && !state.isBusy && onClose()}
    >
      <Form submission={state}>
        <header>
          <h2 id={titleId}>{title}</h2>
          <Button icon="close" label="Close" onPress={onClose} />
        </header>
        <div class="dialog-body">{children}</div>
        {state.fault && <p class="fault" role="alert">{state.fault}</p>}
        {footer && <footer>{footer}</footer>}
        {action && (
          <footer>
            <Button onPress={onClose}>Cancel</Button>
            <button
              type="submit"
              class={`button ${isDanger ? "danger" : "main"}`}
              disabled={state.isBusy || props.isDisabled}
            >
              {action}
            </button>
          </footer>
        )}
      </Form>
      {/* The page's own notices are inert and dimmed behind a modal dialog. */}
      <Notices />
    </dialog>
  );
}

type OpenerProps = Omit<ButtonProps, "onPress">;

/** A button that opens `dialog`, which is mounted only while it is open. */
export function DialogButton({ dialog, ...button }: OpenerProps & { dialog: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...button} onPress={() => setOpen(true)} />
      {isOpen && <Closer.Provider value={() => setOpen(false)}>{dialog}</Closer.Provider>}
    </>
  );
}

interface ConfirmButtonProps extends OpenerProps {
  /** The visible text of the button. An icon-only button has a `label` instead. */
  readonly text?: string;
  /** The title of the dialog. Its first word is the label of the submit button. */
  readonly question: string;
  readonly onConfirm: () => unknown;
}

/** A button for a destructive action. The children describe its consequences in a dialog. */
export function ConfirmButton(props: ConfirmButtonProps) {
  const { text, question, onConfirm, children, ...button } = props;
  const dialog = (
    <Dialog title={question} action={question.replace(/ .*/s, "")} isDanger onSubmit={onConfirm}>
      <p>{children}</p>
    </Dialog>
  );
  return (
    <DialogButton kind={text ? "danger" : "quiet"} {...button} dialog={dialog}>{text}</DialogButton>
  );
}
