/** Declares the tests of single accidents, each in its own home with a mirror. */

import { assertEquals } from "@std/assert";
import { findTool } from "../../../support/clients/tools.ts";
import { isMountable } from "../../../support/disks/small_disk.ts";
import { expectFaults } from "../../../support/internal_errors.ts";
import { canRunUnprivileged } from "../../../support/programs/unprivileged.ts";
import { openHome } from "./home.ts";
import type { Machine } from "../machine.ts";

const ignore = !await isMountable("ext4") || !canRunUnprivileged() || !findTool("rsync");

/** `run` receives a home whose server has not started, and whose folder is empty. */
export function testHome(name: string, place: string, run: (home: Machine) => Promise<void>): void {
  Deno.test(name, { ignore }, async () => {
    expectFaults(/directory is missing/);
    const setup = { place, hasMirror: true, isCramped: false, hasCreationTimes: true };
    await using home = await openHome(setup);
    await home.disks.plug("photos");
    await home.shell('mkdir -p "$PHOTOS"');
    await run(home).catch((cause) => {
      throw new Error(`${cause.message}\n${home.history.join("\n")}`, { cause });
    });
  });
}

/**
 * Runs a script in the folder, and waits until the mirror has followed or the bucket is refused.
 */
export async function change(home: Machine, script: string): Promise<void> {
  await home.shell(`cd "$PHOTOS"; ${script}`);
  if (!home.isRunning) await home.start();
  await home.untilCopied();
}

/** Runs the restore that the status advises, and returns its output. */
export async function restore(home: Machine, wantedCode = 0): Promise<string> {
  const { code, text } = await home.command("restore", "photos", "--yes");
  assertEquals(code, wantedCode);
  return text;
}

/** Returns the status's problem about the missing bucket. */
export async function findOutage(home: Machine) {
  const { problemDetails } = JSON.parse((await home.command("status", "--json")).text);
  return problemDetails.find(({ kind }) => kind === "directory-outage");
}
