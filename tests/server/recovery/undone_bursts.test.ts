/** Tests which bursts count as undone, given the files of each time and those of the present. */

import { assertEquals } from "@std/assert";
import { findUndoneBursts } from "../../../src/server/recovery/undone_bursts.ts";

/** The first burst damages a. Then c is created, and the second burst damages b and c. */
const PAST = { 10: { a: "good", b: "good" }, 20: { a: "junk", b: "good", c: "good" } };
const BURSTS = [{ undoMs: 10, objects: 2 }, { undoMs: 20, objects: 2 }];

function find(files: object, { past = PAST, failed = 0 } = {}) {
  return findUndoneBursts(BURSTS, ({ path, atMs }, replacedMax) => {
    const select = (all: object) => Object.keys(all).filter((key) => key.startsWith(path));
    const keys = select(past[atMs]);
    const replacedKeys = keys.filter((key) => files[key] !== past[atMs][key]);
    const report = {
      replaced: replacedKeys.length,
      unchanged: keys.length - replacedKeys.length,
      newer: select(files).filter((key) => !keys.includes(key)).length,
      older: 0,
      account: { failed, leftOut: 0, notVerified: 0 },
    };
    const differs = keys.some((key) => !(key in files)) || report.replaced > replacedMax;
    return Promise.resolve(differs ? undefined : { report, replacedKeys });
  });
}

Deno.test("a burst is undone if each of its files has that state or an earlier one", async () => {
  assertEquals(await find({ a: "junk", b: "junk", c: "junk" }), []);
  assertEquals(await find({ a: "junk", b: "good", c: "good" }), [20]);
  assertEquals(await find({ a: "good", b: "good", c: "good" }), [10, 20]);
  assertEquals(await find({ a: "good", b: "good", c: "good", note: "pay" }), [10, 20]);
  assertEquals(await find({ a: "good", b: "good", c: "junk" }), [10]);
  assertEquals(await find({ a: "good", b: "good" }), [10]);
});

Deno.test("a comparison that has failed, or has too few files, proves nothing", async () => {
  assertEquals(await find({ a: "good", b: "good", c: "good" }, { failed: 1 }), []);
  assertEquals(await find({ a: "good" }, { past: { 10: { a: "good" }, 20: { a: "good" } } }), []);
});
