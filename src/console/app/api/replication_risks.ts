/**
 * Finds the protections that a change of a replication target ends. The server lists a target's
 * rules by descending priority, and gives a new rule the highest.
 */

import type { ReplicationRule } from "../../../store/rules/replication_targets.ts";
import { formatKeep } from "../parts/format.ts";
import type { NewTarget, TargetList } from "./replication.ts";

/** A loss that the user must agree to. */
export interface Risk {
  readonly label: string;
  readonly hint: string;
}

type Addition = Pick<NewTarget, "url" | "prefix" | "keepMs" | "copiesDeletions">;

/** `bucket` is undefined for a target that receives the whole server. */
export function findAdditionRisk(
  { targets, serverTargets = [] }: TargetList,
  { url, prefix, keepMs, copiesDeletions }: Addition,
  bucket: string | undefined,
): Risk | undefined {
  if (bucket === undefined) {
    if (keepMs === undefined) return undefined;
    const old = serverTargets.find((it) => keepMs < (it.keepMs ?? 0) && mayName(url, it.url));
    return old && {
      label: `Permanently delete the states older than ${formatKeep(keepMs)}`,
      hint: `${old.url} keeps them for ${formatKeep(old.keepMs ?? 0)} now.`,
    };
  }
  if (!copiesDeletions) return undefined;
  for (const target of targets.filter((it) => it.bucket === bucket && mayName(url, it.url))) {
    // A prefix that has a rule already keeps that rule's priority.
    const lower = target.rules.slice(target.rules.findIndex((it) => it.prefix === prefix) + 1);
    const ended = lower.filter((it) => keepsCopies(it) && it.prefix.startsWith(prefix ?? ""));
    if (ended.length === 0) continue;
    return {
      label: `Also copy the deletions of ${
        ended.map((it) => it.prefix || "all objects").join(", ")
      }`,
      hint: `${target.url} keeps their copies now, and this rule overrides that.`,
    };
  }
  return undefined;
}

/** Returns a warning if a rule keeps the copies of objects that a lower rule would delete. */
export function findRemovalWarnings(
  rules: readonly ReplicationRule[],
  rule: ReplicationRule,
): readonly string[] {
  const isShield = keepsCopies(rule) && !isOverridden(rules, rule) &&
    rules.some(({ priority, isEnabled, copiesDeletions, prefix }) =>
      priority < rule.priority && isEnabled && copiesDeletions &&
      (rule.prefix.startsWith(prefix) || prefix.startsWith(rule.prefix))
    );
  const warning = "A rule with deletions will then apply to some or all of these keys. " +
    "Deleting such an object will permanently delete its copy.";
  return isShield ? [warning] : [];
}

/** Returns whether a higher rule covers all keys of a rule, which then has no effect. */
export function isOverridden(rules: readonly ReplicationRule[], rule: ReplicationRule): boolean {
  return rules.some(({ priority, isEnabled, prefix }) =>
    priority > rule.priority && isEnabled && rule.prefix.startsWith(prefix)
  );
}

function keepsCopies({ isEnabled, copiesDeletions }: ReplicationRule): boolean {
  return isEnabled && !copiesDeletions;
}

/** Compares loosely, because the server also accepts other spellings, such as `BUCKET.HOST`. */
function mayName(typed: string, url: string): boolean {
  const text = (URL.parse(typed)?.href ?? typed).toLowerCase();
  return (url.toLowerCase().match(/\w+/g) ?? []).every((word) => text.includes(word));
}
