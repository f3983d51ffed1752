/**
 * The two IAM users of a cache or an artifact bucket. Each has an access key of the same name and
 * one inline policy. Its IAM path distinguishes it from an unrelated user with that name.
 */

import { S3Error } from "../../../base/errors.ts";
import type { Keyring } from "../../auth/keyring.ts";
import {
  type Draft,
  keyTaken,
  newSecret,
  putUserKey,
} from "../../access/identities/access_keys.ts";
import {
  type AccessKey,
  type Identities,
  keysOf,
  removeKeys,
  removeUser,
  type User,
} from "../../access/identities/identities.ts";
import { unseal } from "../../access/identities/secret_box.ts";
import { S3_ARN } from "../../access/policy/policy.ts";
import { CACHE_ACCESSES, type CacheAccess, type CacheTokens } from "./cache_types.ts";

/** The purpose of the bucket, which is the first word of its users' names. */
export type BucketKind = "cache" | "artifacts";

export interface UserChanges {
  readonly rotates?: boolean | undefined;
  /** The secret keys that the configuration chooses. The others are generated. */
  readonly secrets?: Readonly<Partial<Record<CacheAccess, string>>> | undefined;
}

const PATH = "/zs3/caches/";
const POLICY_NAME = "cache";

/** Without ListBucket, S3 reports a missing entry as 403 instead of 404. */
const READING = ["s3:GetObject", "s3:ListBucket", "s3:GetBucketLocation"];
const ACTIONS: Readonly<Record<CacheAccess, readonly string[]>> = {
  read: READING,
  write: [
    ...READING,
    ...["s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload"],
    ...["s3:ListMultipartUploadParts", "s3:ListBucketMultipartUploads"],
  ],
};

/** Returns the name of the user, which is also its access key. */
function cacheUserName(cache: string, access: CacheAccess, kind: BucketKind = "cache"): string {
  return `${kind}-${cache}-${access}`;
}

/** Throws EntityAlreadyExists if other credentials have the name of one of the cache's users. */
export function requireFreeNames(
  identities: Identities,
  configured: Keyring,
  cache: string,
  kind: BucketKind = "cache",
): void {
  const { users, serviceAccounts = [] } = identities;
  for (const access of CACHE_ACCESSES) {
    const name = cacheUserName(cache, access, kind);
    const others = users.filter((user) => !isCacheUser(user, name));
    if (others.some((user) => user.name === name)) {
      const owner = kind === "cache" ? "a cache" : "this bucket";
      const message = `The user ${name} exists and does not belong to ${owner}. ` +
        "Remove that user, or choose another name.";
      throw new S3Error("EntityAlreadyExists", { message });
    }
    const keys = [...others.flatMap(({ keys }) => keys), ...serviceAccounts];
    if (keys.some(({ id }) => id === name) || configured.find(name)) throw keyTaken(name);
  }
}

/** Creates whatever is missing of the users. An edited policy and other access keys are kept. */
export function putCacheUsers(
  draft: Draft,
  cache: string,
  changes: UserChanges,
  kind: BucketKind = "cache",
): CacheTokens & { readonly warnings: readonly string[] } {
  const warnings: string[] = [];
  const putUser = (access: CacheAccess): string => {
    const name = cacheUserName(cache, access, kind);
    const old = findUser(draft.identities, name)?.keys.find(({ id }) => id === name);
    const current = old && !changes.rotates ? unseal(draft.dataKey, old.secret, name) : undefined;
    const secretKey = changes.secrets?.[access] ?? current ?? newSecret(draft.random);
    const { user, key } = putUserKey(draft, name, name, secretKey);
    user.path = PATH;
    if (!user.inline.some((policy) => policy.name === POLICY_NAME)) {
      user.inline.push({ name: POLICY_NAME, document: policyOf(cache, access, kind) });
    }
    if (changes.rotates) Object.assign(key, { isActive: true, isSuspended: undefined });
    const others = changes.rotates ? listOtherKeys(draft.identities, user) : [];
    warnings.push(
      ...others.map(({ id }) => `the other access key of ${name}, ${id}, is unchanged`),
    );
    if (!key.isActive) warnings.push(`the access key ${name} is disabled: --rotate replaces it`);
    return `${name}:${secretKey}`;
  };
  return { writeToken: putUser("write"), readToken: putUser("read"), warnings };
}

/** Returns whether any user of the cache exists, which can outlive its bucket. */
export function hasCacheUsers(
  identities: Identities,
  cache: string,
  kind: BucketKind = "cache",
): boolean {
  return CACHE_ACCESSES.some((access) => findUser(identities, cacheUserName(cache, access, kind)));
}

/**
 * Deletes the cache's users. A user that was given other access keys loses only the access key and
 * the policy that the cache created.
 */
export function removeCacheUsers(
  identities: Identities,
  cache: string,
): { readonly accessKeys: readonly string[]; readonly warnings: readonly string[] } {
  const accessKeys: string[] = [];
  const warnings: string[] = [];
  for (const name of CACHE_ACCESSES.map((access) => cacheUserName(cache, access))) {
    const user = findUser(identities, name);
    if (user === undefined) continue;
    if (user.keys.some(({ id }) => id === name)) accessKeys.push(name);
    removeKeys(identities, user, ({ id }) => id === name);
    user.inline = user.inline.filter((policy) => policy.name !== POLICY_NAME);
    if (listOtherKeys(identities, user).length === 0) removeUser(identities, user);
    else {
      // A later cache of the same name must not grant its access to the remaining access keys.
      user.path = "/";
      warnings.push(`the user ${name} has other access keys, so it remains without its policy`);
    }
  }
  return { accessKeys, warnings };
}

/** Returns the access keys and service accounts that an administrator has added to the user. */
function listOtherKeys(identities: Identities, user: User): AccessKey[] {
  return keysOf(identities, user).filter(({ id }) => id !== user.name);
}

function findUser({ users }: Identities, name: string): User | undefined {
  return users.find((user) => isCacheUser(user, name));
}

function isCacheUser(user: User, name: string): boolean {
  return user.name === name && user.path === PATH;
}

/**
 * The first Deny holds even if a bucket policy, an ACL or an attached policy grants more. The
 * others stop a token's holder from changing the secret key, and from deriving credentials that
 * would survive a rotation. No policy can deny GetSessionToken, so its sessions are denied instead.
 */
function policyOf(cache: string, access: CacheAccess, kind: BucketKind): string {
  // Version 2 of the AWS CLI reads the tags of a large object before it copies the object.
  const actions = [...ACTIONS[access], ...(kind === "artifacts" ? ["s3:GetObjectTagging"] : [])];
  const Resource = [`${S3_ARN}${cache}`, `${S3_ARN}${cache}/*`];
  return JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      { Effect: "Allow", Action: actions, Resource },
      { Effect: "Deny", NotAction: actions, Resource },
      { Effect: "Deny", Action: ["admin:*", "sts:*"], Resource: "*" },
      {
        Effect: "Deny",
        Action: "*",
        Resource: "*",
        Condition: { Null: { "aws:TokenIssueTime": "false" } },
      },
    ],
  });
}
