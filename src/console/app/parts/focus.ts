/** Keeps the keyboard focus on a useful element when the focused one is removed or disabled. */

const FIELDS = "input:not([hidden], :disabled), select, textarea";

/**
 * Starts watching the page. When the focused element is removed, the focus moves to the open
 * dialog, or to the heading of the panel or screen that contained the element. A button that is
 * disabled while it is busy gets the focus back afterwards.
 */
export function keepFocus(): void {
  let last: { element: HTMLElement; panel: Element | null } | undefined;
  addEventListener("focusin", ({ target }) => {
    if (target instanceof HTMLElement) last = { element: target, panel: target.closest("aside") };
  });
  // A click on plain text removes the focus on purpose.
  addEventListener("pointerdown", () => last = undefined);
  new MutationObserver(() => {
    if (last === undefined || document.activeElement !== document.body) return;
    const { element, panel } = last;
    const dialog = Array.from(document.querySelectorAll("dialog")).findLast(({ open }) => open);
    if (element.isConnected) element.focus({ preventScroll: true });
    else if (dialog !== undefined) focusDialog(dialog);
    else focusHeading(panel?.isConnected ? panel.querySelector("h2") : undefined);
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ["disabled"] });
}

/**
 * Focuses the first field of a dialog. Without a field, it focuses the default action, or Cancel if
 * that action is destructive.
 */
export function focusDialog(dialog: HTMLDialogElement): void {
  for (
    const selector of [FIELDS, "footer .main", "footer button", ".dialog-body button", "button"]
  ) {
    const element = dialog.querySelector<HTMLElement>(selector);
    if (element !== null) return element.focus();
  }
}

/** Focuses a heading, by default the title of the screen. */
export function focusHeading(heading?: HTMLElement | null): void {
  const target = heading ?? document.querySelector<HTMLElement>("main h1");
  if (target === null) return;
  target.tabIndex = -1;
  target.focus({ preventScroll: true });
}
