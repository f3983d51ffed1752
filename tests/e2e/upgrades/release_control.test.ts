// Tags: soak
/**
 * Uses the last release as a control for sequential random programs. What worked there must still
 * work and have the same effect, unless the manual's page on upgrades announces the change.
 */

import { assert, assertStringIncludes, equal } from "@std/assert";
import { compareReleases, type Difference, type Result } from "../../contract/programs/control.ts";
import { startDeployment, type Topology } from "../../contract/programs/deployment.ts";
import { drawFeatures } from "../../contract/programs/features.ts";
import { drawSoakSeeds, findReplayedSeeds, replayHint } from "../../contract/programs/seeds.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { findRelease } from "../../support/releases/releases.ts";

const LAST_RELEASE = { version: "0.7.0", commit: "89bd82df" } as const;
const PROGRAM_REQUESTS = 60;

/** The permitted differences, each by a passage of upgrades.md that announces it. */
const ANNOUNCED: Record<string, (difference: Difference, topology: Topology) => boolean> = {
  "the old key retains the version, unless the bucket has a copy": (difference) =>
    isRenameOntoHistory(difference) && difference.current.outcome.error === undefined &&
    equal(objectsOf(difference.current), objectsOf(difference.released)),
  "With a quota, that rename gets 501": (difference) =>
    isRenameOntoHistory(difference) && difference.features.hasQuota &&
    difference.current.outcome.error === "NotImplemented",
  "Peers report the deletion of a delete marker": (difference, { engine }) =>
    engine === "peers" && onlyAddsMarkers(difference),
};

const main = await findRelease(LAST_RELEASE.commit);
const database = IS_EXHAUSTIVE ? await openTestDatabase() : undefined;
const releasedDatabase = database && await openTestDatabase();

Deno.test("upgrades.md announces every permitted difference from the last release", () => {
  const page = Deno.readTextFileSync(new URL("../../../src/manual/upgrades.md", import.meta.url));
  const section = page.split(/^## /m).find((it) => it.startsWith(`From ${LAST_RELEASE.version}`));
  assert(section !== undefined);
  for (const passage in ANNOUNCED) assertStringIncludes(section.replace(/\s+/g, " "), passage);
});

controlTest("one server", { engine: "standalone", threads: [1] }, IS_EXHAUSTIVE ? 200 : 12);
if (IS_EXHAUSTIVE) {
  controlTest("four threads", { engine: "standalone", threads: [4] }, 100);
  controlTest("peers", { engine: "peers", threads: [1, 1, 1] }, 50);
  if (database) controlTest("PostgreSQL", { engine: "postgres", threads: [1, 1], database }, 50);
}

function controlTest(name: string, topology: Topology, programs: number): void {
  Deno.test(`what worked in the last release still works: ${name}`, { ignore: !main }, async () => {
    const seeds = findReplayedSeeds() ??
      (IS_EXHAUSTIVE ? drawSoakSeeds(programs, topology.engine) : [...Array(programs).keys()]);
    const plans = seeds.map((seed) => ({
      seed,
      features: drawFeatures(seed, topology.engine),
      requests: PROGRAM_REQUESTS,
      isAnnounced: (it: Difference) =>
        Object.values(ANNOUNCED).some((applies) => applies(it, topology)),
    }));
    const features = plans.map((plan) => plan.features);
    const control = { ...topology, main, database: releasedDatabase };
    await using released = await startDeployment(control, features);
    await using current = await startDeployment(topology, features);
    let compared = 0;
    for (const plan of plans) {
      compared += await compareReleases({ released, current }, plan).catch((cause) => {
        throw new Error(replayHint(import.meta.url, name, plan), { cause });
      });
    }
    const isReplay = plans.length === 1;
    assert(isReplay || compared > programs * PROGRAM_REQUESTS / 2, "most programs ended early");
  });
}

function isRenameOntoHistory({ call, features, released: { versions = [] } }: Difference): boolean {
  return call.do === "rename" && features.copy === "off" &&
    versions.some(({ key, isLatest }) => key.startsWith(call.key) && !isLatest);
}

/** Returns whether a deletion differs only in that it reports more of its versions as markers. */
function onlyAddsMarkers({ call, released, current }: Difference): boolean {
  const [before, after] = [released, current].map(({ outcome }) => outcome.entries ?? [outcome]);
  const isKept = (entry, at: number) =>
    equal(entry, after[at]) || equal({ ...entry, isMarker: true }, after[at]);
  return ["delete", "deleteMany"].includes(call.do) && equal(released.versions, current.versions) &&
    released.facts.every((fact) => current.facts.includes(fact)) &&
    before.length === after.length && before.every(isKept);
}

/** Returns the key and the ETag of each current version. */
function objectsOf({ versions = [] }: Result): unknown[] {
  return versions.filter(({ isLatest }) => isLatest).map(({ key, etag }) => [key, etag]);
}
