/** The helpers that the tests of the administration screens share. They use only the keyboard. */

import { endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { type ConsoleVisit, stepsOf } from "../../support/clients/console_visit.ts";

export const MARKUP = '<img src=x onerror="document.title=1">';
const TABS_MAX = 60;

export type AdminVisit = ReturnType<typeof adminVisitOf>;

export function adminVisitOf(t: Deno.TestContext, visit: ConsoleVisit) {
  const { page, page: { keyboard } } = visit;
  const endpoint = endpointOf(visit.program);
  const admin = new TestUser(endpoint, { accessKeyId: "minioadmin", secretKey: "minioadmin" });

  const idle = () => visit.idle();

  const pressWith = async (modifier, key) => {
    await keyboard.down(modifier);
    await keyboard.press(key);
    await keyboard.up(modifier);
  };

  /** Moves the focus to a control with Tab or Shift+Tab. Throws if it cannot be reached. */
  const tabTo = async (role: string, name: string) => {
    await idle();
    const control = await page.waitForSelector(`aria/${name}[role="${role}"]`);
    for (let count = 0; count < TABS_MAX; count++) {
      const position = await control.evaluate((control) =>
        control.ownerDocument.activeElement.compareDocumentPosition(control)
      );
      if (position === 0) return;
      const isBefore = (position & 2) !== 0;
      await (isBefore ? pressWith("Shift", "Tab") : keyboard.press("Tab"));
    }
    throw new Error(`the Tab key does not reach the ${role} "${name}"`);
  };

  const activate = async (role: string, name: string) => {
    await tabTo(role, name);
    await keyboard.press(role === "checkbox" ? "Space" : "Enter");
  };

  /** Waits until exactly `count` dialogs are open. */
  const seesDialogs = (count: number) =>
    page.waitForFunction(`document.querySelectorAll("dialog").length === ${count}`);

  return {
    step: stepsOf(t),
    visit,
    page,
    admin,
    idle,
    tabTo,
    seesDialogs,
    press: (name: string) => activate("button", name),

    /** Follows a link, and waits for the title of the new screen. */
    async follow(name: string, title = name) {
      await activate("link", name);
      await page.waitForSelector(`h1::-p-text(${title})`);
    },

    /** Toggles a checkbox, and waits for the server's answer. */
    async toggle(name: string) {
      await activate("checkbox", name);
      await idle();
    },

    /** Replaces the text of a field. */
    async type(label: string, text: string, role = "textbox") {
      await tabTo(role, label);
      await pressWith("Control", "a");
      await keyboard.sendCharacter(text);
    },

    /** Closes the only open dialog. */
    async close() {
      await seesDialogs(1);
      await keyboard.press("Escape");
      await seesDialogs(0);
    },

    makeUser: (name: string) => makeUserAs(admin, endpoint, name),

    /** Returns a client with the credentials that the page shows for a new access key. */
    async readNewKey() {
      await visit.sees("Save the secret key now");
      const [accessKeyId, secretKey] = await page.$$eval(
        ".new-key input",
        (fields) => fields.map(({ value }) => value),
      );
      return new TestUser(endpoint, { accessKeyId, secretKey });
    },
  };
}

/** Returns the error code of a listing of the bucket `photos`, or "allowed". */
export async function tryListing(user: TestUser): Promise<string> {
  return (await user.s3("GET", "/photos")).code ?? "allowed";
}
