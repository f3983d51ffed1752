/** The keys that act on a folder's entries: Ctrl+A selects all, and Delete asks to delete. */

import type { Entry } from "../../api/objects.ts";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import type { Selector } from "./use_selection.ts";

interface ListKeysOptions {
  readonly entries: readonly Entry[];
  readonly selector: Selector;
  readonly openKey: string | undefined;
  /** Opens the dialog. It is undefined if the user may not delete here. */
  readonly onDelete: ((entries: readonly Entry[]) => void) | undefined;
}

/** The elements in which the keys edit or select text. */
const USES_KEYS = "input:not([type=checkbox]), textarea, select, pre, form";

export function useListKeys(options: ListKeysOptions): void {
  const { selector, onDelete } = options;
  useWindowEvent("keydown", (event) => {
    const { target } = event;
    if (!(target instanceof Element) || target.closest(USES_KEYS) !== null) return;
    if (document.querySelector("dialog[open], :popover-open") !== null) return;
    if (event.altKey || event.shiftKey) return;
    if (isSelectAll(event) && isListShown()) {
      event.preventDefault();
      selector.selectAll();
    } else if (isDelete(event) && !event.repeat && selector.extent !== "loading") {
      const entries = findTargets(options, target);
      if (onDelete === undefined || entries.length === 0) return;
      event.preventDefault();
      onDelete(entries);
    }
  });
}

function isSelectAll({ key, code, ctrlKey, metaKey }: KeyboardEvent): boolean {
  // On a layout without Latin letters, shortcuts follow the position of the key.
  const isA = /^[a-z]$/i.test(key) ? key.toLowerCase() === "a" : code === "KeyA";
  return isA && (ctrlKey || metaKey);
}

/** Accepts Cmd+Backspace too, as the Finder does, because most Macs have no Delete key. */
function isDelete({ key, ctrlKey, metaKey }: KeyboardEvent): boolean {
  return !ctrlKey && (key === "Delete" || (key === "Backspace" && metaKey));
}

/** Returns false if there are no entries, or if an object's details cover them. */
function isListShown(): boolean {
  const list = document.querySelector(".content .scroll");
  return list !== null && list.clientWidth > 0 && getComputedStyle(list).visibility === "visible";
}

/** Returns the visible selection, or else the focused entry, or else the open object. */
function findTargets(
  { entries, selector: { chosen }, openKey }: ListKeysOptions,
  focused: Element,
): readonly Entry[] {
  if (chosen.length > 0 && isListShown()) return chosen;
  const row = focused.closest<HTMLElement>("[data-index]");
  const entry = row
    ? entries[Number(row.dataset.index)]
    : entries.find(({ key }) => key === openKey);
  return entry === undefined || entry.isDeleted ? [] : [entry];
}
