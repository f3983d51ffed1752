/** Adds rules to a target, and finds what a change of its rules does to the copies. */

import { findRule, type ReplicationRule } from "../../../store/rules/replication_targets.ts";

export type AddedRule = Pick<ReplicationRule, "prefix" | "copiesDeletions">;

/** Returns the rules that a request adds. The old rules supply what the request leaves out. */
export function chooseRules(
  old: readonly ReplicationRule[],
  prefix: string | undefined,
  copiesDeletions: boolean | undefined,
): AddedRule[] {
  const enabled = old.filter(({ isEnabled }) => isEnabled);
  // A paused target resumes with its own prefixes, because all other keys were never meant for it.
  const kept = (enabled.length > 0 ? enabled : old).map((rule) => rule.prefix);
  const prefixes = prefix === undefined && kept.length > 0 ? kept : [prefix ?? ""];
  const deletes = (prefix: string): boolean =>
    copiesDeletions ?? old.find((rule) => rule.prefix === prefix)?.copiesDeletions ?? false;
  return prefixes.map((prefix) => ({ prefix, copiesDeletions: deletes(prefix) }));
}

/**
 * Adds rules to those of one target, without changing the priority of any other rule. A new rule
 * ranks below narrower ones, and above the rest.
 */
export function withRules(
  old: readonly ReplicationRule[],
  added: readonly AddedRule[],
  targetId: string,
  others: readonly ReplicationRule[],
): ReplicationRule[] {
  let rules = byPriority(old);
  for (const { prefix, copiesDeletions } of added) {
    const all = [...rules, ...others];
    const replaced = rules.find((rule) => rule.prefix === prefix);
    const id = replaced?.id ?? chooseId(targetId, all);
    const rule = { id, prefix, copiesDeletions, isEnabled: true };
    const rest = rules.filter((it) => it.prefix !== prefix);
    // Earlier releases have put wider rules on top, so one that starts to delete is ranked again.
    // A priority from PutBucketReplication is the user's choice.
    const keepsRank = replaced !== undefined &&
      (replaced.destination !== undefined || replaced.copiesDeletions || !copiesDeletions);
    rules = keepsRank
      ? rules.map((it) => it === replaced ? { ...rule, priority: it.priority } : it)
      : insertRule(rest, rule, all.filter((it) => it !== replaced));
  }
  return rules;
}

/** `all` has the rules of every target of the bucket, whose priorities should be distinct. */
function insertRule(
  rules: readonly ReplicationRule[],
  rule: Omit<ReplicationRule, "priority">,
  all: readonly ReplicationRule[],
): ReplicationRule[] {
  // Below an overridden rule, the new one may have no effect, which is safe only if it deletes.
  const ignored = rule.copiesDeletions ? [] : findOverridden(rules);
  const last = rules.findLastIndex(({ id, prefix }) =>
    prefix.startsWith(rule.prefix) && !ignored.includes(id)
  );
  const above = rules[last];
  if (above === undefined) return [{ ...rule, priority: findHighest(all) + 1 }, ...rules];
  const taken = new Set(all.map(({ priority }) => priority));
  let free = above.priority;
  while (taken.has(free)) free--;
  // If no number is free between the neighbors, the order decides between equal priorities.
  const priority = free > (rules[last + 1]?.priority ?? -1) ? free : above.priority;
  return rules.toSpliced(last + 1, 0, { ...rule, priority });
}

function chooseId(targetId: string, rules: readonly ReplicationRule[]): string {
  for (let number = findHighest(rules) + 1;; number++) {
    const id = `${targetId}-${number}`;
    if (!rules.some((rule) => rule.id === id)) return id;
  }
}

function findHighest(rules: readonly ReplicationRule[]): number {
  return Math.max(0, ...rules.map(({ priority }) => priority));
}

export function byPriority(rules: readonly ReplicationRule[]): ReplicationRule[] {
  return rules.toSorted((a, b) => b.priority - a.priority);
}

/**
 * Returns the prefixes whose deletions are copied after a change, and were not copied before it.
 * Checking the rules' prefixes covers all keys, because a key matches the same rules as the longest
 * of those prefixes that it starts with.
 */
export function findUnprotected(
  before: readonly ReplicationRule[],
  after: readonly ReplicationRule[],
): string[] {
  const prefixes = new Set([...before, ...after].map(({ prefix }) => prefix));
  return [...prefixes].filter((prefix) =>
    // A disabled rule may have left copies, and deletes none of them.
    before.some((rule) => prefix.startsWith(rule.prefix)) &&
    !findRule({ rules: before }, prefix)?.copiesDeletions &&
    findRule({ rules: after }, prefix)?.copiesDeletions
  );
}

export function describeUnprotected(prefix: string): string {
  return `Deleting an object${prefix && ` that starts with ${prefix}`} will then permanently ` +
    "delete its copy, which is kept now.";
}

/** Returns the ids of the enabled rules that apply to no key, because a higher rule covers them. */
export function findOverridden(rules: readonly ReplicationRule[]): string[] {
  return rules.filter((rule) => rule.isEnabled && findRule({ rules }, rule.prefix) !== rule)
    .map(({ id }) => id);
}
