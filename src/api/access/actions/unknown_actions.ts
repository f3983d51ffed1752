/**
 * Finds misspelled actions and malformed resources in a policy, with which a Deny denies nothing.
 * `zs3 policy put`, `zs3 doctor` and the console's browser code share this check. The server's APIs
 * refuse only the resources, because AWS accepts a misspelled action.
 */

import { closestString } from "@std/text";
import { allActions, KNOWN_ACTIONS, MINIO_ACTIONS, OPERATION_ACTIONS } from "./action_names.ts";
import { findIntendedAction } from "./intended_action.ts";
import { findResourceFault } from "./malformed_resource.ts";

/** The action to suggest for each spelling. An operation's name is often mistaken for an action. */
const SUGGESTIONS = new Map<string, string>([
  ...[...allActions(), ...MINIO_ACTIONS].map((name) => [name, name] as const),
  ...Object.entries(OPERATION_ACTIONS),
  ["ListBuckets", "ListAllMyBuckets"],
]);

/** The limits keep the search short, because the console repeats it on every keystroke. */
const REPORTED_MAX = 20;
const NAME_CHARS_MAX = 80;

/**
 * Returns a sentence for each `s3:` action or pattern that matches no action, with the nearest one
 * that does, and for each clear misspelling of another action or of a service. A document that is
 * not valid JSON is not examined.
 */
export function describeUnknownActions(document: string): string[] {
  const statements = listStatements(document);
  return describeUnknown(statements.flatMap((it) => valuesOf(it, /^(?:Not)?Action$/i)));
}

/** Returns the result of `describeUnknownActions`, and a sentence for each malformed resource. */
export function describeTypos(document: string): string[] {
  const resources = listStatements(document).flatMap((it) => valuesOf(it, /^(?:Not)?Resource$/i));
  return [...describeUnknownActions(document), ...describeEach(resources, findResourceFault)];
}

/** Returns the reason to refuse a policy in which a typo would void a restriction. */
export function findMisspelledRestriction(document: string): string | undefined {
  return findRefusal(describeUnknown(listRestricted(document, "Action"))) ??
    findMalformedRestriction(document);
}

/** Returns the reason to refuse a policy in which a malformed resource would void a restriction. */
export function findMalformedRestriction(document: string): string | undefined {
  return findRefusal(describeEach(listRestricted(document, "Resource"), findResourceFault));
}

/** Lists the values of the field in each Deny, and of its `Not` form in each Allow. */
function listRestricted(document: string, field: "Action" | "Resource"): unknown[] {
  return listStatements(document).flatMap((statement) => {
    const isDeny = valuesOf(statement, /^Effect$/i).some((it) => /^Deny$/i.test(String(it)));
    return valuesOf(statement, new RegExp(`^${isDeny ? "" : "Not"}${field}$`, "i"));
  });
}

function findRefusal(faults: readonly string[]): string | undefined {
  if (faults.length === 0) return undefined;
  return `The policy was not saved, because a restriction would have no effect: ${
    faults.join(" ")
  }`;
}

function describeUnknown(actions: readonly unknown[]): string[] {
  return describeEach(actions, (it) => /^s3:/i.test(it) ? findS3Fault(it) : findOtherFault(it));
}

function describeEach(
  values: readonly unknown[],
  findFault: (value: string) => string | undefined,
): string[] {
  return new Set(values.filter((it) => typeof it === "string")).values().map(findFault)
    .filter((fault) => fault !== undefined).take(REPORTED_MAX).toArray();
}

function findS3Fault(action: string): string | undefined {
  if (KNOWN_ACTIONS.some((name) => matches(action.slice(3).toLowerCase(), name))) return undefined;
  const shown = action.slice(0, NAME_CHARS_MAX);
  const suggestions = action.includes("*") ? suggestPatterns() : SUGGESTIONS;
  const nearest = suggestions.get(closestString(shown.slice(3), [...suggestions.keys()]));
  const fault = /[*?]/.test(action) ? "matches no S3 action" : "is not an S3 action";
  return `${JSON.stringify(shown)} ${fault}, so it matches no request. ` +
    `Did you mean "s3:${nearest}"?`;
}

function findOtherFault(action: string): string | undefined {
  const intended = action.length <= NAME_CHARS_MAX ? findIntendedAction(action) : undefined;
  return intended && `${JSON.stringify(action)} is misspelled, so it matches no request. ` +
      `Did you mean ${JSON.stringify(intended)}?`;
}

/** Matches `*` and `?` without backtracking. The browser cannot import the server's matcher. */
function matches(pattern: string, name: string): boolean {
  let ends = [0];
  for (const char of pattern) {
    const [first] = ends;
    if (first === undefined) return false;
    ends = char === "*"
      ? Array.from({ length: name.length + 1 - first }, (_, at) => first + at)
      : ends.filter((at) => char === "?" ? at < name.length : name[at] === char)
        .map((at) => at + 1);
  }
  return ends.includes(name.length);
}

/** Returns the pattern to suggest for each spelling: the first or the last words of an action. */
function suggestPatterns(): Map<string, string> {
  const patterns = new Map<string, string>();
  for (const [spelling, action] of SUGGESTIONS) {
    patterns.set(`${spelling}*`, `${action}*`);
    for (const { index } of action.matchAll(/(?<=[a-z])[A-Z]/g)) {
      for (const it of [`${action.slice(0, index)}*`, `*${action.slice(index)}`]) {
        patterns.set(it, it);
      }
    }
  }
  return patterns;
}

function listStatements(document: string): unknown[] {
  try {
    return valuesOf(JSON.parse(document), /^Statement$/i);
  } catch {
    return [];
  }
}

/** Returns the values of the matching fields. As in MinIO, the case of their names is ignored. */
function valuesOf(object: unknown, field: RegExp): unknown[] {
  return Object.entries(Object(object)).flatMap(([name, value]) => field.test(name) ? value : []);
}
