/** Rewrites the statements of a bucket policy that make a folder public, for the folder's new name. */

import type { KeyAddress } from "../../../store/object_store.ts";
import { S3_ARN } from "../../access/policy/policy.ts";

export type Statement = Readonly<Record<string, unknown>>;

export interface Handover {
  /** The statements that remain in the policy of the old bucket. */
  readonly kept: readonly Statement[];
  /** The statements for the new name, which are none if the folder has no public grant. */
  readonly moved: readonly Statement[];
  /** Whether the pattern `name*` is removed, which also matches the folder's neighbors. */
  readonly isWide: boolean;
}

/** Returns the new form of a pattern that lies in the folder, or undefined for any other. */
type Translate = (pattern: string) => string | undefined;

const VERSION = "2012-10-17";
const PREFIX_OPERATOR = /^String(?:Equals|Like)$/;

/**
 * Moves the grants for everyone that lie in the folder. The denials there are copied, so that an
 * exception remains one under both names.
 */
export function handOver(
  statements: readonly Statement[],
  from: KeyAddress,
  to: KeyAddress,
): Handover {
  const kept: Statement[] = [];
  const moved: Statement[] = [];
  for (const statement of statements) {
    const { inside, outside } = splitStatement(statement, from, to);
    const isGrant = statement["Effect"] === "Allow" && isForEveryone(statement);
    const isDenial = statement["Effect"] === "Deny";
    if (inside !== undefined && (isGrant || isDenial)) moved.push(inside);
    if (inside === undefined || !isGrant) kept.push(statement);
    else if (outside !== undefined) kept.push(outside);
  }
  if (moved.every((it) => it["Effect"] === "Deny")) {
    return { kept: statements, moved: [], isWide: false };
  }
  const wide = `${S3_ARN}${from.bucket}/${escapeName(from.key.slice(0, -1))}*`;
  const hasWide = (all: readonly Statement[]): boolean =>
    all.some((it) => it["Effect"] === "Allow" && listOf(it["Resource"]).includes(wide));
  return { kept, moved, isWide: hasWide(statements) && !hasWide(kept) };
}

export function statementsOf(policy: string | undefined): readonly Statement[] {
  return policy === undefined ? [] : [JSON.parse(policy).Statement ?? []].flat();
}

/** Returns the policy with other statements, or undefined if there are none. */
export function withStatements(
  policy: string | undefined,
  statements: readonly Statement[],
): string | undefined {
  if (statements.length === 0) return undefined;
  const document = policy === undefined ? { Version: VERSION } : JSON.parse(policy);
  const unique = new Map(statements.map((it) => [JSON.stringify(it), it]));
  return JSON.stringify({ ...document, Statement: [...unique.values()] });
}

/** Returns whether the policy can name the key. Only the current version has escapes. */
export function canName(policy: string | undefined, key: string): boolean {
  return escapeName(key) === key || policy === undefined || JSON.parse(policy).Version === VERSION;
}

/** Returns the statement's part for the folder, under its new name, and the part for other keys. */
function splitStatement(
  statement: Statement,
  from: KeyAddress,
  to: KeyAddress,
): { inside?: Statement; outside?: Statement } {
  const { Sid: _, ...unnamed } = statement;
  const arnOf = ({ bucket, key }: KeyAddress): string => `${S3_ARN}${bucket}/${escapeName(key)}`;
  const resources = splitList(statement["Resource"], translator(arnOf(from), arnOf(to)));
  if (resources.inside.length > 0) {
    const isWhole = resources.outside.length === 0;
    const keepsName = isWhole && from.bucket === to.bucket && statement["Effect"] === "Allow";
    return {
      inside: { ...keepsName ? statement : unnamed, Resource: resources.inside },
      ...(!isWhole && { outside: { ...statement, Resource: resources.outside } }),
    };
  }
  const conditions = (statement["Condition"] ?? {}) as Readonly<Record<string, Statement>>;
  for (const [operator, terms] of Object.entries(conditions)) {
    if (!PREFIX_OPERATOR.test(operator)) continue;
    const translate = translator(escapeName(from.key), escapeName(to.key));
    const { inside, outside } = splitList(terms["s3:prefix"], translate);
    if (inside.length === 0) continue;
    const withPrefixes = (prefixes: readonly string[]) => ({
      Condition: { ...conditions, [operator]: { ...terms, "s3:prefix": prefixes } },
    });
    return {
      inside: { ...unnamed, Resource: [S3_ARN + to.bucket], ...withPrefixes(inside) },
      ...(outside.length > 0 && { outside: { ...statement, ...withPrefixes(outside) } }),
    };
  }
  return {};
}

function splitList(list: unknown, translate: Translate): Record<"inside" | "outside", string[]> {
  const patterns = listOf(list);
  return {
    inside: [...new Set(patterns.flatMap((it) => translate(it) ?? []))],
    outside: patterns.filter((it) => translate(it) === undefined),
  };
}

/** `mc anonymous` writes a folder's name as it was typed, with or without the final slash. */
function translator(folder: string, newFolder: string): Translate {
  const name = folder.slice(0, -1);
  return (pattern) => {
    if (pattern.startsWith(folder)) return newFolder + pattern.slice(folder.length);
    if (pattern === `${name}*`) return `${newFolder}*`;
    return pattern === name && !name.startsWith(S3_ARN) ? newFolder : undefined;
  };
}

function isForEveryone({ Principal }: Statement): boolean {
  return listOf((Principal as Statement | undefined)?.["AWS"] ?? Principal).includes("*");
}

function listOf(value: unknown): string[] {
  return [value ?? []].flat().map(String);
}

function escapeName(name: string): string {
  return name.replace(/[*?$]/g, (sign) => `\${${sign}}`);
}
