// Tags: soak
/** Runs the cron jobs of ordinary installations, with earlier releases as their controls. */

import { assert, assertEquals } from "@std/assert";
import { findTool } from "../../../support/clients/tools.ts";
import { isMountable } from "../../../support/disks/small_disk.ts";
import { IS_EXHAUSTIVE } from "../../../support/exhaustive.ts";
import { LAST_RELEASE } from "../../../support/releases/last_release.ts";
import { findRelease } from "../../../support/releases/releases.ts";
import { type Installation, INSTALLATIONS, REMARKS } from "./installations.ts";
import type { Incident } from "./live_nights.ts";
import { runNights } from "./run_nights.ts";
import { NIGHTS } from "./workloads.ts";

/** A release with `isForFailures` runs only in the rows that list a failure of it. */
const CONTROLS = [
  { version: LAST_RELEASE, isForFailures: false },
  { version: "1.0.0-rc.1", isForFailures: true },
  { version: "0.9.0", isForFailures: true },
  { version: "0.8.0", isForFailures: false },
] as const;

const ignore = !findTool("setpriv") || !await isMountable("tmpfs") || !await isMountable("exfat");
const controls = await Array.fromAsync(
  IS_EXHAUSTIVE && !ignore ? CONTROLS : [],
  async (control) => ({ ...control, main: await findRelease(control.version) }),
);

for (const row of INSTALLATIONS) {
  const nights = IS_EXHAUSTIVE ? NIGHTS : row.nightsInCi;
  if (nights === undefined) continue;
  const user = row.isRoot ? "root" : "a user";
  const name = `${nights} nights with ${row.percent}% of ${row.disk}, ${row.data}, as ${user}`;
  Deno.test(name, { ignore }, async (t) => {
    const current = await runNights(row, nights);
    assertEquals(findUnexplained(row, current), []);
    assertEquals(findShortLivedAdvice(row, current), []);
    for (const { version, main, isForFailures } of controls) {
      if (isForFailures && row.failures?.[version] === undefined) continue;
      await t.step({
        name: `compared with ${version}`,
        ignore: main === undefined,
        fn: async () => compare(row, current, version, await runNights(row, nights, main)),
      });
    }
  });
}

function findUnexplained(row: Installation, incidents: readonly Incident[]): Incident[] {
  return incidents.filter(({ night, text }) => {
    const remark = REMARKS.find((it) => it.appliesTo(row) && it.pattern.test(text));
    const alike = incidents.filter((it) => it.night === night && remark?.pattern.test(it.text));
    return remark === undefined || alike.length > (remark.timesMax ?? 1);
  });
}

/**
 * The backup cannot foresee a clean-up. Before the third night it cannot tell one from a daily
 * change, so its `--link` states how much may change, which `backup_room` tests.
 */
function findShortLivedAdvice(row: Installation, incidents: readonly Incident[]): Incident[] {
  const advice = incidents.filter(({ night, text }) =>
    text.startsWith("backup advised") && !(night <= 2 && text === "backup advised: --link")
  );
  if (row.data === "cleaned up") return advice.slice(3);
  return advice.filter(({ night }, index) => advice[index + 1]?.night <= night + 10);
}

function compare(row: Installation, current: Incident[], version: string, released: Incident[]) {
  const failure = released.find(({ isFailure }) => isFailure);
  const known = row.failures?.[version];
  if (known !== undefined) {
    const isFound = failure && known.test(failure.text) &&
      failure.night <= (row.nightsInCi ?? NIGHTS);
    assert(isFound, `${version} should fail with ${known}: ${JSON.stringify(released)}`);
  } else assertEquals(failure, undefined, `the table does not list this failure of ${version}`);
  const added = current.filter(({ night, text }) => {
    const { pattern, absentIn = [] } = REMARKS.find((it) => it.pattern.test(text));
    if (absentIn.includes(version) || night >= (failure?.night ?? Infinity)) return false;
    return !released.some((it) => it.night === night && pattern.test(it.text));
  });
  assertEquals(added, [], `${version} was quieter`);
}
