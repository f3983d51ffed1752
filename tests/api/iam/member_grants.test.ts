/** Tests the times of a member's folders through a series of edits. */

import { assertEquals } from "@std/assert";
import { findGrantedMs, nextGrants } from "../../../src/api/iam/member_grants.ts";
import { memberPolicy } from "../../../src/api/access/member_users.ts";

const policyOf = (...prefixes: string[]) =>
  memberPolicy(prefixes.map((prefix) => ({ bucket: "b", prefix, isWritable: true })));

/** Stores the documents at the times 1, 2 and so on, and returns the time of each key. */
function timesAfter(documents: string[], keys: string[], first?) {
  const { grantedMs } = documents.reduce(
    (old, document, at) => ({ document, grantedMs: nextGrants(old, document, at + 1) }),
    first,
  );
  return keys.map((key) => findGrantedMs(grantedMs, `b/${key}`));
}

Deno.test("a key keeps its time while some folder of the policy covers it", () => {
  const keys = ["a/kids/1", "a/1", "c*/1"];
  assertEquals(timesAfter([policyOf("a/"), policyOf("a/", "c*/")], keys), [1, 1, 2]);
  assertEquals(timesAfter([policyOf("a/kids/"), policyOf("a/"), policyOf("")], keys), [1, 2, 3]);
  assertEquals(timesAfter([policyOf(""), policyOf("a/kids/"), policyOf("a/")], keys), [
    1,
    3,
    undefined,
  ]);
  assertEquals(timesAfter([policyOf("a/"), policyOf("c*/"), policyOf("")], keys), [3, 3, 2]);
});

Deno.test("an edit by hand keeps the times, and dates the folder that it adds", () => {
  const Statement = { Effect: "Allow", Action: "s3:*", Resource: "arn:aws:s3:::b/c/*" };
  const edited = JSON.parse(policyOf("a/"));
  edited.Statement.unshift(Statement);
  assertEquals(timesAfter([policyOf("a/"), JSON.stringify(edited)], ["a/1", "c/1"]), [1, 2]);
  assertEquals(timesAfter([JSON.stringify({ Statement })], ["c/1"]), [1]);
});

Deno.test("a folder that an earlier release granted keeps its whole past", () => {
  const old = { document: policyOf("a/") };
  assertEquals(timesAfter([policyOf("a/", "c/")], ["a/1", "c/1"], old), [0, 1]);
  // A node of that release has removed c/, but has left its time.
  const stale = { ...old, grantedMs: { "b/c/": 0.5 } };
  assertEquals(timesAfter([policyOf("a/", "c/")], ["a/1", "c/1"], stale), [0, 1]);
});
