/**
 * A modal dialog. The browser traps the focus inside it and closes it on Escape. The focus starts
 * on the first field, and returns to the control that opened the dialog.
 */

import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { messageOf } from "../api/server_error.ts";
import { focusDialog, rememberFocus } from "./focus.ts";
import { Icon } from "./icon.tsx";
import { Notices } from "./notices.tsx";

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  /** The label of the submit button. Without a label, the dialog has no footer. */
  readonly action?: string;
  readonly isDanger?: boolean;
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

export function Dialog(props: DialogProps) {
  const { title, onClose, action, isDanger, onSubmit, isWide, footer, children } = props;
  const element = useRef<HTMLDialogElement>(null);
  const [state, setState] = useState<{ isBusy: boolean; fault?: string }>({ isBusy: false });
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
  const submit = async (event: Event) => {
    event.preventDefault();
    event.stopPropagation(); // A dialog can be nested in the form of another dialog.
    if (onSubmit === undefined || state.isBusy) return;
    setState({ isBusy: true });
    try {
      await onSubmit(closed.signal);
      if (!closed.signal.aborted) onClose();
    } catch (error) {
      setState({ isBusy: false, fault: messageOf(error) });
    }
  };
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
      <form onSubmit={submit}>
        <header>
          <h2 id={titleId}>{title}</h2>
          <button type="button" class="button quiet bare" aria-label="Close" onClick={onClose}>
            <Icon name="close" />
          </button>
        </header>
        <div class="dialog-body">{children}</div>
        {state.fault && <p class="fault" role="alert">{state.fault}</p>}
        {footer && <footer>{footer}</footer>}
        {action && (
          <footer>
            <button type="button" class="button plain" onClick={onClose}>Cancel</button>
            <button
              type="submit"
              class={`button ${isDanger ? "danger" : "main"}`}
              disabled={state.isBusy}
            >
              {action}
            </button>
          </footer>
        )}
      </form>
      {/* The page's own notices are inert and dimmed behind a modal dialog. */}
      <Notices />
    </dialog>
  );
}
