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
  assertEquals(adding(rules, "docs/", true), []);
  assertEquals(adding(rules, "docs/tax/old/", true), ["docs/tax/old/"]);
  assertEquals(adding(rules, undefined, true), ["docs/tax/"]);
  assertEquals(adding(rules, "docs/", undefined), []);
  assertEquals(adding(rules, "logs/", true), []);
});

Deno.test("a new rule ranks between narrower and wider ones, whose priorities stay", () => {
  const add = (rules, ...prefixes) =>
    withRules(rules, prefixes.map((prefix) => ({ prefix, copiesDeletions: true })), "id", []);
  const ranks = (rules) => rules.map(({ prefix, priority }) => `${prefix}:${priority}`).join(" ");
  const explicit = [rule("a/b/", false, { priority: 9 }), rule("", false, { priority: 3 })];
  assertEquals(ranks(add(explicit, "a/", "c/")), "c/:10 a/b/:9 a/:8 :3");
  for (
    const order of [["a/b/", "a/", "", "c/"], ["", "a/b/", "a/", "a"], ["a/b/", "", "a", "a/"]]
  ) {
    const rules = add([], ...order);
    assertEquals([findOverridden(rules), new Set(rules.map(({ id }) => id)).size], [[], 4]);
  }
});

Deno.test("a wider rule that is on top starts to delete only with an explicit priority", () => {
  const rules = (more) => [rule("a/", false, { priority: 2, ...more }), rule("a/b/", false)];
  assertEquals(adding(rules(), "a/", true), ["a/"]);
  assertEquals(adding(rules({ destination: "arn" }), "a/", true), ["a/", "a/b/"]);
  // A rule without deletions takes effect, although a narrower rule is overridden.
  const deleting = [rule("", true, { priority: 2 }), rule("a/b/", true)];
  const [first] = withRules(deleting, [{ prefix: "a/", copiesDeletions: false }], "id", []);
  assertEquals(first.prefix, "a/");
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
