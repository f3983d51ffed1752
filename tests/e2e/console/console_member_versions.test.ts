/** Tests what the console says about a member's access to deleted files. Needs Chromium. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { chromium } from "../../support/clients/browser.ts";
import {
  addMembers,
  ENVIRONMENT,
  ROOT,
  SECRET_KEY,
} from "../../support/clients/console_browsers.ts";
import { ConsoleVisit } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";

const ENABLED = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

Deno.test("console: a file that was deleted before the grant", { ignore: !chromium }, async () => {
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT });
  const server = clientOf(visit.program.url, ROOT);
  await server.must("PUT", "/family");
  await server.must("PUT", "/family?versioning", ENABLED);
  const { headers } = await server.must("PUT", "/family/diary", "private");
  await server.must("DELETE", "/family/diary");
  await addMembers(visit.program, "family");
  const bob = clientOf(visit.program.url, { accessKeyId: "bob-key", secretAccessKey: SECRET_KEY });
  const version = `/family/diary?versionId=${headers.get("x-amz-version-id")}`;
  assertEquals((await bob.must("GET", version)).text, "private");

  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/users");
  await visit.press("bob");
  await visit.sees("Access to a folder includes");
  const text = await visit.page.$eval("dialog", (it) => it.innerText);
  assertStringIncludes(text, "even those of files that were deleted earlier");
});
