/** Tests which bursts count as undone, given the files of each time and those of the present. */

import { assertEquals } from "@std/assert";
import { findUndoneBursts } from "../../../src/server/recovery/undone_bursts.ts";

/** The first burst damages a. Then c is created, and the second burst damages b and c. */
const PAST = {
  5: { a: "draft", b: "good" },
  10: { a: "good", b: "good" },
  20: { a: "junk", b: "good", c: "good" },
};
const BURSTS = [{ undoMs: 10, objects: 2 }, { undoMs: 20, objects: 2 }];

/** `restore` describes the restore of the whole bucket that has left these files. */
function find(files: object, { past = PAST, failed = 0, restore } = {}) {
  const preview = ({ atMs, removes }, admits) => {
    const keys = Object.keys(past[atMs]);
    const differing = keys.filter((key) => files[key] !== past[atMs][key]);
    const newer = Object.keys(files).filter((key) => !keys.includes(key));
    const report = {
      added: 0,
      replaced: differing.length,
      unchanged: keys.length - differing.length,
      newer: removes ? 0 : newer.length,
      older: 0,
      account: { failed, leftOut: 0, notVerified: 0 },
    };
    const isAdmitted = differing.every((key) => admits(key, key in files ? "replaced" : "added")) &&
      (!removes || newer.every((key) => admits(key, "removed")));
    return isAdmitted ? report : undefined;
  };
  const whole = restore && { startedMs: 30, ...restore, report: preview(restore, () => true) };
  return findUndoneBursts(BURSTS, preview, whole);
}

Deno.test("a burst is undone if each of its files has that state or an earlier one", async () => {
  assertEquals(await find({ a: "junk", b: "junk", c: "junk" }), []);
  assertEquals(await find({ a: "junk", b: "good", c: "good" }), [20]);
  assertEquals(await find({ a: "good", b: "good", c: "good" }), [10, 20]);
  assertEquals(await find({ a: "good", b: "good", c: "good", note: "pay" }), [10, 20]);
  assertEquals(await find({ a: "good", b: "good", c: "junk" }), [10]);
  assertEquals(await find({ a: "good", b: "good" }), [10]);
});

Deno.test("a restore with --delete undoes the bursts between its time and its start", async () => {
  const restore = { atMs: 10, removes: true };
  assertEquals(await find(PAST[10], { restore }), [10, 20]);
  assertEquals(await find(PAST[5], { restore: { ...restore, atMs: 5 } }), [10, 20]);
  assertEquals(await find(PAST[20], { restore: { ...restore, atMs: 20 } }), [20]);
  assertEquals(await find(PAST[10], { restore: { ...restore, startedMs: 15 } }), [10]);
  assertEquals(await find(PAST[10], { restore, failed: 1 }), []);
});

Deno.test("a restore without --delete undoes no damage to files that are newer", async () => {
  const restore = { atMs: 5, removes: false };
  assertEquals(await find({ ...PAST[5], c: "good" }, { restore }), [10, 20]);
  assertEquals(await find({ ...PAST[5], c: "junk" }, { restore }), [10]);
  assertEquals(await find(PAST[5], { restore }), [10]);
});

Deno.test("a newer file does not limit the size of a burst that counts as undone", async () => {
  const fill = (text) => Object.fromEntries(Array.from({ length: 500 }, (_, n) => [n, text]));
  const past = { 10: fill("good"), 20: { ...fill("junk"), note: "pay" } };
  assertEquals(await find({ ...fill("good"), note: "pay" }, { past }), [10, 20]);
});

Deno.test("a comparison that has failed, or has too few files, proves nothing", async () => {
  assertEquals(await find({ a: "good", b: "good", c: "good" }, { failed: 1 }), []);
  assertEquals(await find({ a: "good" }, { past: { 10: { a: "good" }, 20: { a: "good" } } }), []);
});
