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

/** Adds rules to those of one target. A new rule outranks all rules of the bucket. */
export function withRules(
  old: readonly ReplicationRule[],
  added: readonly AddedRule[],
  targetId: string,
  others: readonly ReplicationRule[],
): ReplicationRule[] {
  let highest = Math.max(0, ...[...old, ...others].map(({ priority }) => priority));
  const rules = new Map(old.map((rule) => [rule.prefix, rule]));
  for (const { prefix, copiesDeletions } of added) {
    const { id, priority } = rules.get(prefix) ??
      { id: `${targetId}-${++highest}`, priority: highest };
    rules.set(prefix, { id, priority, prefix, copiesDeletions, isEnabled: true });
  }
  return byPriority([...rules.values()]);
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
