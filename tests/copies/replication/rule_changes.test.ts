/** Tests what a change of a target's rules is said to do to its copies. */

import { assertEquals } from "@std/assert";
import {
  chooseRules,
  findOverridden,
  findUnprotected,
  withRules,
} from "../../../src/copies/replication/targets/rule_changes.ts";

const rule = (prefix, copiesDeletions, more = {}) => ({
  id: prefix,
  priority: 0,
  prefix,
  copiesDeletions,
  isEnabled: true,
  ...more,
});

const adding = (rules, prefix, copiesDeletions) =>
  findUnprotected(rules, withRules(rules, chooseRules(rules, prefix, copiesDeletions), "id", []));

Deno.test("a new rule ends only the protection of keys that it covers", () => {
  const rules = [rule("docs/tax/", false)];
  assertEquals(adding(rules, "docs/", true), ["docs/tax/"]);
  assertEquals(adding(rules, "docs/tax/old/", true), ["docs/tax/old/"]);
  assertEquals(adding(rules, undefined, true), ["docs/tax/"]);
  assertEquals(adding(rules, "docs/", undefined), []);
  assertEquals(adding(rules, "logs/", true), []);
});

Deno.test("a disabled rule that is added again brings its deletions back", () => {
  const rules = [rule("docs/", true, { isEnabled: false, priority: 1 }), rule("docs/tax/", false)];
  assertEquals(findOverridden(rules), []);
  assertEquals(adding(rules, "docs/", undefined), ["docs/", "docs/tax/"]);
});

Deno.test("a paused target that is added again keeps its prefixes", () => {
  const paused = [rule("shared/", false), rule("tmp/", true)]
    .map((it) => ({ ...it, isEnabled: false }));
  assertEquals(chooseRules(paused, undefined, undefined), [
    { prefix: "shared/", copiesDeletions: false },
    { prefix: "tmp/", copiesDeletions: true },
  ]);
  assertEquals(adding(paused, undefined, undefined), ["tmp/"]);
  assertEquals(chooseRules([], undefined, undefined), [{ prefix: "", copiesDeletions: false }]);
});

Deno.test("the order decides between rules of equal priority", () => {
  const keep = rule("keep/", false);
  const all = rule("", true);
  assertEquals(findOverridden([keep, all]), []);
  assertEquals(findUnprotected([keep, all], [all]), ["keep/"]);
  assertEquals(findOverridden([all, keep]), ["keep/"]);
  assertEquals(findUnprotected([all, keep], [all]), []);
  assertEquals(adding([all, keep], "ke", true), []);
});
