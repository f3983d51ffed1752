/** Operates the console by its visible labels, in the same way in Chromium and Firefox. */

import { assertStringIncludes } from "@std/assert";
import { administrator, endpointOf, TestUser } from "../../support/clients/actions.ts";
import { ROOT, visit } from "../../support/clients/console_browsers.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { clientOf } from "../../support/copies/whole_server.ts";

export const STALE = "This was changed elsewhere in the meantime, so nothing was done.";

export async function openAdministrator(browser, program, label: string) {
  const user = await visit(browser, program, label);
  const { page } = user;
  await user.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  const server = clientOf(program.url, ROOT);
  const endpoint = endpointOf(program);
  const operate = (name, value = null) =>
    page.waitForFunction(operateControl, { polling: 20 }, name, value).catch(async (cause) => {
      throw new Error(`There is no control ${name}:\n${await user.text()}`, { cause });
    });
  return {
    ...user,
    server,
    iam: administrator(endpoint, { ...ROOT, secretKey: ROOT.secretAccessKey }),
    minio: adminClient(endpoint, { ...ROOT, secretKey: ROOT.secretAccessKey }),
    as: (keys) => new TestUser(endpoint, keys),
    /** Returns the status of a request without credentials. */
    anonymous: async (method, path) => (await new TestUser(endpoint).s3(method, path)).status,
    read: async (path) => (await server.must("GET", path)).text,
    async has(path, ...parts) {
      const { text } = await server.must("GET", path);
      for (const part of parts) assertStringIncludes(text, part);
    },
    /** Presses the buttons or switches with these names, one after the other. */
    async press(...names) {
      for (const name of names) await operate(name);
    },
    fill: operate,
    /** Needs no pointer, which would miss the entry if a banner or a button moved the list. */
    select: (name) => operate(`Select ${name}`),
    async valueOf(name) {
      return await (await operate(name, false)).evaluate(({ value }) => value);
    },
    async open(hash, text) {
      await page.evaluate((it) => location.hash = `#/${it}`, hash);
      await page.reload();
      await user.sees(text);
    },
    seesDialogs: (count) =>
      page.waitForFunction(`document.querySelectorAll("dialog").length === ${count}`, {
        polling: 20,
      }),
  };
}

/**
 * Runs in the page. Clicks a control in the topmost dialog, or sets its value, or only finds it.
 */
function operateControl(name, value) {
  const scope = [...document.querySelectorAll("dialog[open]")].at(-1) ?? document;
  const nameOf = (it) => it.getAttribute("aria-label") ?? (it.labels?.[0] ?? it).textContent.trim();
  const control = [...scope.querySelectorAll("button, input, select, textarea")]
    .find((it) => !it.disabled && nameOf(it) === name);
  if (control === undefined || value === false) return control;
  if (value === null) control.click();
  else {
    control.value = value;
    for (const type of ["input", "change"]) {
      control.dispatchEvent(new Event(type, { bubbles: true }));
    }
  }
  return true;
}
