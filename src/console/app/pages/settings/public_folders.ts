/**
 * Reads and edits the statements of a bucket policy that let anyone read the objects in a folder.
 */

export interface Statement {
  readonly [name: string]: unknown;
}

const VERSION = "2012-10-17";
const ARN = "arn:aws:s3:::";

/** Returns the prefixes of the public folders. The prefix of a public bucket is "". */
export function listPublicFolders(policy: string | undefined, bucket: string): readonly string[] {
  const start = `${ARN}${bucket}/`;
  return statementsOf(policy).filter(isPublicRead).flatMap(resourcesOf).flatMap((resource) => {
    const prefix = resource.slice(start.length, -1).replace(/\$\{([*?$])\}/g, "$1");
    return resource === resourceOf(bucket, prefix) ? [prefix] : [];
  });
}

/**
 * Returns whether the policy may let anonymous clients read any of the keys. Conditions and denials
 * are not evaluated, so it can return true for keys that are private.
 */
export function mayBePublic(
  policy: string | undefined,
  bucket: string,
  keys: readonly string[],
): boolean {
  return statementsOf(policy).filter(mayAllowAnonymousReads).some((statement) =>
    statement["NotResource"] !== undefined ||
    resourcesOf(statement).some((resource) =>
      keys.some((key) => mayMatch(resource, `${ARN}${bucket}/${key}`))
    )
  );
}

/**
 * Returns the policy with public access for a folder added or removed, and access to all other
 * resources unchanged. Returns undefined if no statement remains.
 */
export function withPublicFolder(
  policy: string | undefined,
  bucket: string,
  prefix: string,
  isPublic: boolean,
): string | undefined {
  const resource = resourceOf(bucket, prefix);
  const others = statementsOf(policy).flatMap((statement) => {
    if (!isPublicRead(statement) || !resourcesOf(statement).includes(resource)) return [statement];
    const Resource = resourcesOf(statement).filter((other) => other !== resource);
    return Resource.length === 0 ? [] : [{ ...statement, Resource }];
  });
  const Statement = isPublic ? [...others, publicReadStatement(bucket, prefix)] : others;
  if (Statement.length === 0) return undefined;
  const document = policy === undefined ? { Version: VERSION } : JSON.parse(policy);
  if (isPublic && resource.includes("${") && document.Version !== VERSION) {
    throw new Error(`This folder name needs a bucket policy with the Version "${VERSION}".`);
  }
  return JSON.stringify({ ...document, Statement });
}

/** Returns the statement that lets anyone read the objects in a folder. */
export function publicReadStatement(bucket: string, prefix: string): Statement {
  const Resource = [resourceOf(bucket, prefix)];
  return { Effect: "Allow", Principal: { AWS: ["*"] }, Action: ["s3:GetObject"], Resource };
}

/** Returns the ARN of a folder's objects. Wildcards in the name are escaped, to match no others. */
function resourceOf(bucket: string, prefix: string): string {
  return `${ARN}${bucket}/${prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`)}*`;
}

function isPublicRead({ Effect, Principal, Action, Condition }: Statement): boolean {
  return Effect === "Allow" && Condition === undefined && includesAnonymous(Principal) &&
    [Action].flat().some((action) => /^(?:s3:GetObject|s3:Get\*|s3:\*|\*)$/.test(String(action)));
}

function mayAllowAnonymousReads(statement: Statement): boolean {
  const { Effect, Principal, NotPrincipal, Action, NotAction } = statement;
  const isRead = (action: unknown) => mayMatch(String(action).toLowerCase(), "s3:getobject");
  return Effect === "Allow" && (NotPrincipal !== undefined || includesAnonymous(Principal)) &&
    (NotAction !== undefined || [Action].flat().some(isRead));
}

function includesAnonymous(principal: unknown): boolean {
  return [(principal as Statement | undefined)?.["AWS"] ?? principal].flat().includes("*");
}

/** Returns whether `text` matches a pattern if every wildcard and variable matches any string. */
function mayMatch(pattern: string, text: string): boolean {
  const [first = "", ...middle] = pattern.split(/\$\{[^}]*\}|[*?]/);
  const last = middle.pop();
  if (last === undefined) return text === first;
  let end = first.length;
  for (const literal of middle) {
    const start = text.indexOf(literal, end);
    if (start === -1) return false;
    end = start + literal.length;
  }
  return text.startsWith(first) && text.slice(end).endsWith(last);
}

function statementsOf(policy: string | undefined): readonly Statement[] {
  return policy === undefined ? [] : [JSON.parse(policy).Statement ?? []].flat();
}

function resourcesOf({ Resource = [] }: Statement): readonly string[] {
  return [Resource].flat().map(String);
}
