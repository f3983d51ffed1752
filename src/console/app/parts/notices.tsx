/** Toast notifications for completed actions and errors. */

import { Store, useStore } from "./store.ts";
import { messageOf } from "../api/server_error.ts";
import { Icon } from "./icon.tsx";

interface Notice {
  readonly text: string;
  readonly isError: boolean;
  /** The handler of the notice's Undo button. */
  readonly onUndo?: (() => void) | undefined;
}

const SHOWN_MS = 5_000;
const ERROR_SHOWN_MS = 15_000;
const UNDO_SHOWN_MS = 30_000;
const SHOWN_MAX = 4;

const notices = new Store<readonly Notice[]>([]);

export function notify(text: string, isError = false): void {
  const notice = show({ text, isError });
  setTimeout(() => dismiss(notice), isError ? ERROR_SHOWN_MS : SHOWN_MS);
}

/** Shows a notice with an Undo button, in place of any earlier one. */
export function notifyWithUndo(text: string, onUndo: () => void): void {
  withdrawUndo();
  const notice = show({ text, isError: false, onUndo });
  setTimeout(() => dismiss(notice), UNDO_SHOWN_MS);
}

export function withdrawUndo(): void {
  notices.change((shown) => shown.filter(({ onUndo }) => onUndo === undefined));
}

/** Shows a notice until `work` has settled. */
export function notifyDuring<Result>(text: string, work: Promise<Result>): Promise<Result> {
  const notice = show({ text, isError: false });
  return work.finally(() => dismiss(notice));
}

/** Shows a warning until the user dismisses it. With `onUndo`, it has an Undo button. */
export function warn(text: string, onUndo?: () => void): void {
  show({ text, isError: true, onUndo });
}

/** Shows an error notification, unless the operation was deliberately aborted. */
export function notifyError(error: unknown): void {
  if (error instanceof DOMException && error.name === "AbortError") return;
  notify(messageOf(error), true);
}

/** Removes the notification of an error whose cause may be gone. */
export function withdrawError(error: unknown): void {
  notices.change((shown) => shown.filter(({ text }) => text !== messageOf(error)));
}

function show(notice: Notice): Notice {
  notices.change((shown) => [...shown.slice(1 - SHOWN_MAX), notice]);
  return notice;
}

function dismiss(notice: Notice): void {
  notices.change((shown) => shown.filter((other) => other !== notice));
}

export function Notices() {
  const shown = useStore(notices);
  return (
    <div class="notices" role="status">
      {shown.map((notice) => (
        <div key={notice} class={`notice${notice.isError ? " error" : ""}`}>
          <span>{notice.text}</span>
          {notice.onUndo && (
            <button type="button" class="undo" onClick={notice.onUndo}>
              Undo
            </button>
          )}
          <button type="button" aria-label="Dismiss" onClick={() => dismiss(notice)}>
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  );
}
