/**
 * Reads and edits the statements of a bucket policy that let anyone read the objects in a folder.
 */

export interface Statement {
  readonly [name: string]: unknown;
}

const VERSION = "2012-10-17";

/** Returns the prefixes of the public folders. The prefix of a public bucket is "". */
export function listPublicFolders(policy: string | undefined, bucket: string): readonly string[] {
  const start = `arn:aws:s3:::${bucket}/`;
  return statementsOf(policy).filter(isPublicRead).flatMap(resourcesOf).flatMap((resource) => {
    const prefix = resource.slice(start.length, -1).replace(/\$\{([*?$])\}/g, "$1");
    return resource === resourceOf(bucket, prefix) ? [prefix] : [];
  });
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
  return `arn:aws:s3:::${bucket}/${prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`)}*`;
}

function isPublicRead({ Effect, Principal, Action, Condition }: Statement): boolean {
  const principals = [(Principal as Statement | undefined)?.["AWS"] ?? Principal].flat();
  return Effect === "Allow" && Condition === undefined && principals.includes("*") &&
    [Action].flat().some((action) => /^(?:s3:GetObject|s3:Get\*|s3:\*|\*)$/.test(String(action)));
}

function statementsOf(policy: string | undefined): readonly Statement[] {
  return policy === undefined ? [] : [JSON.parse(policy).Statement ?? []].flat();
}

function resourcesOf({ Resource = [] }: Statement): readonly string[] {
  return [Resource].flat().map(String);
}
