/**
 * Smoke-tests a built program on any operating system: `smoke.ts TAG COMMAND...`. Checks its
 * version, and runs the round trip with a second server of the same program as the copy's target.
 */

import { assertEquals } from "@std/assert";
import { printLine } from "../../src/cli/print.ts";
import { openInstallation } from "./installation.ts";
import { request, roundTrip } from "./round_trip.ts";

async function main([tag, ...command]: readonly string[]): Promise<void> {
  if (tag === undefined || command.length === 0) {
    printLine(Deno.stderr, "usage: smoke.ts TAG COMMAND...");
    Deno.exit(2);
  }
  await using target = await openInstallation(command);
  // Workers load the program again, so they must run even on a machine with few cores.
  await using site = await openInstallation(command, { env: { ZS3_THREADS: "2" } });
  const version = (await site.run(["--version"])).trim();
  assertEquals(version, `zs3 ${tag.replace(/^v/, "")}`, "the version must match the tag");
  const url = `${(await target.start()).url}/copy`;
  await request(target, "PUT", url);
  await roundTrip(site, { url, accessKey: target.accessKey, secretKey: target.secretKey });
  printLine(Deno.stdout, `${version} passed the smoke test on ${Deno.build.target}.`);
}

await main(Deno.args);
