// Tags: soak, own-process
/**
 * After an accident and the next nightly run, either every byte comes back with the command that
 * zs3 advises, or that command or the backup fails and says what is missing.
 */

import { eachLimited } from "../../../../src/base/async/concurrency.ts";
import { findTool, runTool } from "../../../support/clients/tools.ts";
import { isMountable } from "../../../support/disks/small_disk.ts";
import { IS_EXHAUSTIVE } from "../../../support/exhaustive.ts";
import { expectFaults } from "../../../support/internal_errors.ts";
import { canRunUnprivileged } from "../../../support/programs/unprivileged.ts";
import { seedsToRun } from "../../../support/random_work.ts";
import { SeededRandom } from "../../../support/seed.ts";
import { TempDir } from "../../../support/temp_dir.ts";
import { type Conditions, coverPairs, describe, drawConditions, USUAL } from "./conditions.ts";
import { runTrial } from "./trial.ts";
import { letCopiesRun } from "../../../support/copies/held_copies.ts";

/** The trials of CI. Release 1.0.0-rc.2 fails all but the chores. */
const KNOWN: Partial<Conditions>[] = [
  { accident: "rm -rf *", isSlow: true },
  { accident: "rm -rf * in English", isSlow: true },
  { accident: "rm -rf *", protection: "a cramped backup", isListed: false },
  {
    accident: "rm -rf of the directory",
    place: "the data directory",
    protection: "a backup",
    restart: "after",
  },
  { accident: "an interrupted copy back", restart: "after" },
  { accident: "rsync --delete from the wrong source", protection: "versioning" },
  { accident: "a missing disk over older files", hasCreationTimes: false },
  { accident: "a swapped disk", place: "a served disk", protection: "a backup" },
  { chore: "rsync --delete", place: "a served disk", protection: "a mirror and a backup" },
];
/** The trials mostly wait for other processes. */
const CONCURRENCY = 3;

const ignore = !await isMountable("ext4") || !canRunUnprivileged() ||
  !["rsync", "git", "strace", "localedef"].every((name) => findTool(name));
const seeds = seedsToRun([]);

async function runAll(trials: Iterable<Conditions>, photos: number, slowMs: number) {
  expectFaults(
    /directory is missing/,
    /file of a noncurrent version is missing/,
    /GetObject.*InternalError/,
  );
  await using locales = await TempDir.make();
  await runTool({ path: "localedef" }, [
    "-i",
    "en_US",
    "-f",
    "ISO-8859-1",
    `${locales.path}/en_US`,
  ]);
  const failures = [];
  const pending = Iterator.from(trials);
  await eachLimited(Array(CONCURRENCY).fill(pending), CONCURRENCY, async (shared) => {
    for (const conditions of shared) {
      await runTrial(conditions, { photos, slowMs, locales: locales.path })
        .catch(({ message }) => failures.push(`FAILED: ${describe(conditions)}\n${message}`));
    }
  });
  if (failures.length > 0) throw new Error(failures.join("\n\n"));
}

Deno.test("no known accident is followed in silence", { ignore }, async () => {
  using _copies = letCopiesRun();
  const trials = KNOWN.map((known) => ({ ...USUAL, ...known }));
  await runAll(trials, IS_EXHAUSTIVE ? 200 : 40, IS_EXHAUSTIVE ? 8000 : 1500);
});

if (IS_EXHAUSTIVE) {
  Deno.test("no pair of conditions hides an accident", { ignore }, async () => {
    using _copies = letCopiesRun();
    await runAll(coverPairs(), 40, 3000);
  });
}

Deno.test("no drawn accident is followed in silence", { ignore }, async () => {
  using _copies = letCopiesRun();
  const trials = Iterator.from(seeds).map((seed) => drawConditions(new SeededRandom(seed)));
  await runAll(trials, 200, 8000);
});
