// Tags: soak

/**
 * Tests that the console changes only what the user changed, shows what is in force, and states
 * consequences first. The soak tier adds Firefox.
 */

import { assertEquals } from "@std/assert";
import puppeteer from "puppeteer-core";
import { openAdministrator } from "../../console/editing/administrator.ts";
import { testConsequences } from "../../console/editing/consequences.ts";
import { testExclusions, testInForce } from "../../console/editing/in_force.ts";
import { testRichSettings } from "../../console/editing/rich_settings.ts";
import { testSideEffects } from "../../console/editing/side_effects.ts";
import {
  testExcludedRestore,
  testLongSelections,
  testStalePages,
  testSuspendedRestores,
} from "../../console/editing/stale_pages.ts";
import { testStatements } from "../../console/editing/statements.ts";
import { BROWSERS, ENVIRONMENT } from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: editing in ${name}`, { ignore: !options }, async (t) => {
    await using temp = await TempDir.make();
    const [folder, inbox, mirror] = ["family", "inbox", "mirror"].map((it) => `${temp.path}/${it}`);
    for (const path of [folder, inbox]) Deno.mkdirSync(path);
    for (let at = 0; at < 50; at++) Deno.writeFileSync(`${folder}/${at}.jpg`, new Uint8Array(1000));
    await using program = await Program.start({
      flags: ["--console-port=0", "--durability=relaxed", "--webhooks=hook=http://127.0.0.1:9/"],
      environment: { ...ENVIRONMENT, ZS3_BUCKETS: `family:dir=${folder},inbox:dir=${inbox}` },
    });
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const user = await openAdministrator(browser, program, name);
    const step = stepsOf(t);
    await testExclusions(step, user);
    await testSuspendedRestores(step, user);
    await testLongSelections(step, user);
    await testExcludedRestore(step, user, program.dataDir);
    await user.server.replication({}, "add", "--all", `--to=${mirror}`, "--keep=30d");
    await testInForce(step, user);
    await testConsequences(step, user, { folder, mirror, dataDir: program.dataDir });
    await testRichSettings(step, user);
    await testStalePages(step, user);
    await testStatements(step, user);
    await testSideEffects(step, user, program);
    assertEquals(user.faults, []);
  });
}
