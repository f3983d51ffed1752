/** Tests the cards of replication targets. Skipped without Chromium. */

import { chromium } from "../../support/clients/browser.ts";
import { ENVIRONMENT, ROOT } from "../../support/clients/console_browsers.ts";
import { ConsoleVisit } from "../../support/clients/console_visit.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";

const options = { ignore: chromium === undefined };

Deno.test("console: a cache that is copied", options, async () => {
  await using temp = await TempDir.make();
  const flags = ["--buckets=builds:size=1G:evict"];
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT, flags });
  const server = clientOf(visit.program.url, ROOT);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`, "--include=builds");
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/replication");
  await visit.sees("All buckets except caches, but including builds");
});

Deno.test("console: a failed refresh leaves a target's dialog open", options, async () => {
  await using temp = await TempDir.make();
  await using visit = await ConsoleVisit.start({ environment: ENVIRONMENT, watchesNetwork: true });
  const server = clientOf(visit.program.url, ROOT);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  await visit.signIn(ROOT.accessKeyId, ROOT.secretAccessKey);
  await visit.open("#/replication");
  await visit.press("Verify…");
  await visit.sees("Verify this copy?");
  await visit.page.setOfflineMode(true);
  await visit.sees("This screen is out of date.");
  await visit.page.setOfflineMode(false);
  await visit.seesNo("This screen is out of date.");
  await visit.sees("Verify this copy?");
});
