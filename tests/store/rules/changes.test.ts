/** Tests the rules against a key that has changed since a request's early checks. */

import { assertEquals, assertThrows } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { completeUpload, replaceMetadata } from "../../../src/store/rules/changes.ts";

const STAMP = { timeMs: 9, versionId: "9" };
const meta = { headers: {}, tags: {} };
const first = { bucket: "b", key: "k", etag: "first", size: 1, modifiedMs: 1, meta };
const stateWith = (info) => ({
  bucket: { name: "b" },
  newest: { kind: "object", info },
  upload: { kind: "open", upload: { initiatedMs: 0 } },
});

Deno.test("a completion checks its condition again at the commit", () => {
  const request = { parts: [], condition: { ifMatch: first.etag } };
  const rule = completeUpload({ info: { ...first, etag: "joined" } }, request);
  assertEquals(rule(stateWith(first), STAMP).answer.etag, "joined");
  const error = assertThrows(() => rule(stateWith({ ...first, etag: "other" }), STAMP), S3Error);
  assertEquals(error.code, "PreconditionFailed");
});

Deno.test("a copy onto itself changes only the object that it has read", () => {
  const rule = replaceMetadata(first, { ...meta, tags: { a: "b" } }, undefined);
  assertEquals(rule(stateWith(first), STAMP).change.update.meta.tags, { a: "b" });
  for (const difference of [{ etag: "other" }, { size: 2 }, { modifiedMs: 2 }]) {
    const decision = rule(stateWith({ ...first, ...difference }), STAMP);
    assertEquals(decision, { change: {}, answer: "moved" });
  }
});
