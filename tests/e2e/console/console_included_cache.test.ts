/** Tests that a target's card names the caches that are copied. Skipped without Chromium. */

import { chromium } from "../../support/clients/browser.ts";
import { ENVIRONMENT, ROOT } from "../../support/clients/console_browsers.ts";
import { ConsoleVisit } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("console: a cache that is copied", { ignore: chromium === undefined }, async () => {
  await using temp = await TempDir.make();
  const flags = ["--buckets=builds:size=1G:evict"];
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT, flags });
  const server = clientOf(visit.program.url, ROOT);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`, "--include=builds");
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/replication");
  await visit.sees("All buckets except caches, but including builds");
});
