/** Operates a page with the keyboard alone. */

import type { Page } from "puppeteer-core";
import { until } from "../../support/until.ts";

/** The most Tab presses that a control may need. It is more than one cycle through any screen. */
const TABS_MAX = 60;

/** An expression for the name of the focused element, or null if no element has the focus. */
const FOCUSED_NAME = `(({ activeElement: element, body }) => {
  if (element === body) return null;
  const label = element.ariaLabelledByElements?.[0] ?? element.labels?.[0] ?? element;
  return element.ariaLabel ?? label.textContent;
})(document)`;

export function keyboardUser(page: Page) {
  const focused = () => page.evaluate(FOCUSED_NAME);
  const user = {
    type: (text: string) => page.keyboard.type(text),

    async press(...keys: string[]) {
      for (const key of keys) await page.keyboard.press(key);
    },

    /** Waits until the element with this name has the focus. */
    async isOn(name: string) {
      let seen;
      await until(
        async () => (seen = await focused()) === name,
        () => `the focus on "${name}", but it is on "${seen}"`,
      );
    },

    /** Presses Tab, or Shift+Tab, until the element with this name has the focus. */
    async tabTo(name: string, direction: "forward" | "back" = "forward") {
      const seen = [await focused()];
      if (direction === "back") await page.keyboard.down("Shift");
      while (seen.at(-1) !== name) {
        if (seen.length > TABS_MAX) throw new Error(`Tab does not reach "${name}": ${seen}`);
        await page.keyboard.press("Tab");
        seen.push(await focused());
      }
      if (direction === "back") await page.keyboard.up("Shift");
    },

    /** Moves to a button or link with Tab, and activates it with Enter. */
    async activate(name: string, direction?: "back") {
      await user.tabTo(name, direction);
      await user.press("Enter");
    },
  };
  return user;
}
