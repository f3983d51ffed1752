import { assertEquals, assertMatch } from "@std/assert";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { checkStop } from "../../../src/cluster/blocks/node/stop_check.ts";

/** Returns the obstacles to stopping one of three nodes, which hold one block. */
async function check(
  { faults = [], isHeld = true, lacking = "", refusing = "", failsLate = false },
) {
  let hasRead = false;
  const { obstacles } = await checkStop({
    membership: { self: "a" },
    terms: { replicas: 3, writeQuorum: 2 },
    references: { catchUp() {}, find: (hashes) => new Set(hashes) },
    exchange: {
      missingOn: (member, hashes) => member === lacking ? hashes : [],
      refusalOn: (member) => member === refusing ? "it is full" : undefined,
    },
    peers: {
      call(_, { kind }) {
        hasRead ||= kind === "block.offer";
        return { data: { faults, isHeld } };
      },
    },
    timers: { elapsed: () => 0, after: (_, callback) => (queueMicrotask(callback), () => {}) },
    random: systemRandom,
    signal: new AbortController().signal,
  }, {
    stopping: "a",
    others: ["b", "c"].map((member) => ({ member, address: member })),
    runningNeeded: 2,
    inspect: () => failsLate && hasRead ? undefined : {},
    list: (after) => after ? [] : ["a".repeat(64)],
  });
  return obstacles.join("; ");
}

Deno.test("each step of the check can find that a node is not safe to stop", async () => {
  assertEquals(await check({}), "");
  assertMatch(await check({ faults: ["has a bad disk"] }), /^b has a bad disk/);
  assertMatch(await check({ lacking: "b" }), /fewer than 2 copies/);
  assertMatch(await check({ isHeld: false }), /1 missing or damaged/);
  assertMatch(await check({ failsLate: true }), /^b does not answer/);
});

Deno.test("the check names a lack of room only if that blocks the repair", async () => {
  assertMatch(await check({ lacking: "b", refusing: "b" }), /needs room on b, where it is full$/);
  assertMatch(await check({ lacking: "b", refusing: "c" }), /Wait for the repair/);
  assertEquals(await check({ refusing: "b" }), "");
});
