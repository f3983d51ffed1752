/** Reads and edits the statements of a bucket policy that make a bucket or a folder public. */

import { isSame } from "./form.ts";

export interface Statement {
  readonly [name: string]: unknown;
}

const VERSION = "2012-10-17";
const ARN = "arn:aws:s3:::";

/**
 * Returns the prefixes of the folders that a statement makes readable, whether it is in force or
 * not.
 */
export function listPublicFolders(policy: string | undefined, bucket: string): readonly string[] {
  const start = `${ARN}${bucket}/`;
  return statementsOf(policy).filter(isPublicRead).flatMap(resourcesOf).flatMap((resource) => {
    const prefix = resource.slice(start.length, -1).replace(/\$\{([*?$])\}/g, "$1");
    return resource === resourceOf(bucket, prefix) ? [prefix] : [];
  });
}

/** Returns the outermost folder around `prefix` that a statement makes readable, if any. */
export function findPublicParent(
  policy: string,
  bucket: string,
  prefix: string,
): string | undefined {
  // The pattern `name*` covers the folder `name/`, and every other name that starts like it.
  const folderOf = (start: string) =>
    start === "" ? "" : prefix.slice(0, prefix.indexOf("/", start.length - 1) + 1);
  return listPublicFolders(policy, bucket).filter((start) => prefix.startsWith(start))
    .map(folderOf).filter((folder) => folder !== prefix).sort()[0];
}

/**
 * Returns the policy with a folder made public, or without the public grants for the folder, its
 * listing and its subfolders. Returns "" if no statement remains.
 */
export function withPublicFolder(
  policy: string,
  bucket: string,
  prefix: string,
  isPublic: boolean,
): string {
  const statements = statementsOf(policy);
  if (!isPublic) {
    return withStatements(policy, statements.flatMap((it) => withoutFolder(it, bucket, prefix)));
  }
  if (/[*?$]/.test(prefix) && policy !== "" && JSON.parse(policy).Version !== VERSION) {
    throw new Error(`This folder name needs a bucket policy with the Version "${VERSION}".`);
  }
  return withStatements(policy, [...statements, publicReadStatement(bucket, prefix)]);
}

/**
 * Returns the pattern `name*` if a public statement has it for the folder `name/`. It also matches
 * the folder's neighbors, and `withPublicFolder` removes it.
 */
export function findWiderPattern(
  policy: string,
  bucket: string,
  prefix: string,
): string | undefined {
  const name = prefix.slice(0, -1);
  const resources = statementsOf(policy).filter(isPublicGrant).flatMap(resourcesOf);
  return name !== "" && resources.includes(resourceOf(bucket, name)) ? `${name}*` : undefined;
}

/** Returns "private", "read", "list", or "custom" for any other public statements. */
export function findPublicLevel(policy: string, bucket: string): string {
  const grants = statementsOf(policy).filter(isPublicGrant);
  return ["private", "read", "list"].find((level) =>
    isSame(statementsFor(bucket, level), grants)
  ) ??
    "custom";
}

/** Replaces the public statements of a policy, and keeps its other statements. */
export function withPublicLevel(policy: string, bucket: string, level: string): string {
  const others = statementsOf(policy).flatMap((it) => isPublicGrant(it) ? forNamedUsers(it) : it);
  return withStatements(policy, [...others, ...statementsFor(bucket, level)]);
}

/** Builds the same statements as `--buckets=name:public` and mc, so that each recognizes them. */
function statementsFor(bucket: string, level: string): readonly Statement[] {
  const read = publicReadStatement(bucket, "");
  const Action = ["s3:GetBucketLocation", ...(level === "list" ? ["s3:ListBucket"] : [])];
  return level === "private" ? [] : [{ ...read, Action, Resource: [ARN + bucket] }, read];
}

function publicReadStatement(bucket: string, prefix: string): Statement {
  const Resource = [resourceOf(bucket, prefix)];
  return { Effect: "Allow", Principal: { AWS: ["*"] }, Action: ["s3:GetObject"], Resource };
}

function withStatements(policy: string, Statement: readonly Statement[]): string {
  if (isSame(Statement, statementsOf(policy))) return policy;
  const document = policy === "" ? { Version: VERSION } : JSON.parse(policy);
  return Statement.length === 0 ? "" : JSON.stringify({ ...document, Statement });
}

function withoutFolder(statement: Statement, bucket: string, prefix: string): readonly Statement[] {
  if (!isPublicGrant(statement) || statement["Resource"] === undefined) return [statement];
  const start = resourceOf(bucket, prefix).slice(0, -1);
  // `mc anonymous` writes a folder's name as it was typed, with or without the final slash.
  const isOutside = (resource: string): boolean =>
    prefix !== "" && !resource.startsWith(start) &&
    resource.replace(/\*$/, "") !== start.slice(0, -1);
  const Resource = resourcesOf(statement).filter(isOutside);
  const operators = Object.entries(conditionsOf(statement)).map(([operator, terms]) => {
    const listed = [terms["s3:prefix"]].flat();
    const kept = listed.filter((it) => isOutside(`${ARN}${bucket}/${it}`));
    const isChanged = /^String(?:Equals|Like)$/.test(operator) && kept.length < listed.length;
    return { operator, kept, isChanged, terms: isChanged ? { "s3:prefix": kept } : terms };
  });
  const changed = operators.filter(({ isChanged }) => isChanged);
  if (Resource.length === resourcesOf(statement).length && changed.length === 0) return [statement];
  const Condition = Object.fromEntries(operators.map(({ operator, terms }) => [operator, terms]));
  const isEmpty = Resource.length === 0 || changed.some(({ kept }) => kept.length === 0);
  const narrowed = { ...statement, Resource, ...(changed.length > 0 && { Condition }) };
  return [...forNamedUsers(statement), ...isEmpty ? [] : [narrowed]];
}

/** Returns the part of a statement that names users, if it has one. */
function forNamedUsers({ Sid: _, ...statement }: Statement): readonly Statement[] {
  const AWS = [(statement["Principal"] as Statement)["AWS"] ?? []].flat().filter((it) =>
    it !== "*"
  );
  return AWS.length === 0 ? [] : [{ ...statement, Principal: { AWS } }];
}

/** Returns whether a statement allows something to everyone, at most for some listed prefixes. */
function isPublicGrant(statement: Statement): boolean {
  return statement["Effect"] === "Allow" && includesAnonymous(statement["Principal"]) &&
    Object.values(conditionsOf(statement)).flatMap(Object.keys).every((it) => it === "s3:prefix");
}

function conditionsOf({ Condition = {} }: Statement): Readonly<Record<string, Statement>> {
  return Condition as Record<string, Statement>;
}

/** Returns the ARN of a folder's objects. Wildcards in the name are escaped, to match no others. */
function resourceOf(bucket: string, prefix: string): string {
  return `${ARN}${bucket}/${prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`)}*`;
}

function isPublicRead({ Effect, Principal, Action, Condition }: Statement): boolean {
  return Effect === "Allow" && Condition === undefined && includesAnonymous(Principal) &&
    [Action].flat().some((action) => /^(?:s3:GetObject|s3:Get\*|s3:\*|\*)$/.test(String(action)));
}

function includesAnonymous(principal: unknown): boolean {
  return [(principal as Statement | undefined)?.["AWS"] ?? principal].flat().includes("*");
}

function statementsOf(policy: string | undefined): readonly Statement[] {
  return policy ? [JSON.parse(policy).Statement ?? []].flat() : [];
}

function resourcesOf({ Resource = [] }: Statement): readonly string[] {
  return [Resource].flat().map(String);
}
