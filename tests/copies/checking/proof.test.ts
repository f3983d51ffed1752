/** Tests when `verify --read` proves a target that several buckets share. */

import { assertEquals } from "@std/assert";
import { addPassed } from "../../../src/copies/replication/targets/proof.ts";

const BUCKETS = ["a", "b"];

function provedAfter(start, ...passes) {
  const add = (proof, [bucket, timeMs, hasObjects = true]) => ({
    ...proof,
    ...addPassed(proof, { bucket, timeMs, hasObjects }, BUCKETS),
  });
  return passes.reduce(add, start).provedMs;
}

Deno.test("a target is proved as of the earliest bucket, once all of them have passed", () => {
  assertEquals(provedAfter({}, ["a", 1]), undefined);
  assertEquals(provedAfter({}, ["a", 1], ["a", 2], ["deleted", 3]), undefined);
  assertEquals(provedAfter({}, ["a", 1], ["b", 2, false]), 1);
  assertEquals(provedAfter({}, ["a", 1], ["b", 2], ["a", 3]), 1);
  assertEquals(provedAfter({ provedMs: 5 }, ["a", 1], ["b", 9]), 5);
});

Deno.test("empty buckets, failures and unreadable settings prove nothing", () => {
  assertEquals(provedAfter({}, ["a", 1, false], ["b", 2, false]), undefined);
  for (const start of [{ hasStateFault: true }, { failures: [{ bucket: "c" }] }]) {
    assertEquals(provedAfter(start, ["a", 1], ["b", 2]), undefined);
  }
});
