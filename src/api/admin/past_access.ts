/** Decides a caller's access to the copies' past, from the permissions that S3 gives it today. */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { ignoreCodes, S3Error } from "../../base/errors.ts";
import {
  type IncomingRequest,
  openIncomingRequest,
  type QueryParameter,
} from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import type { PastAccess } from "../../copies/restore/past_access.ts";
import { findGrantedMs } from "../iam/member_grants.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { Caller } from "../auth/keyring.ts";
import {
  type Access,
  type AuthorizationContext,
  hasPolicies,
  isAdmin,
  isAllowed,
} from "../s3/access.ts";
import { authorizeWrite } from "../s3/authorize.ts";
import type { AdminRequest } from "./admin_request.ts";
import { folderPrefixOf } from "../../base/disk/paths.ts";

/** Matches the headers that could satisfy a condition on a write, although they have no effect. */
const INEFFECTIVE_HEADER = /^(?:if-|x-amz-(?!date$|content-sha256$))/;
const SIGNATURE_PARAMETER = /^(?:X-Amz-.*|AWSAccessKeyId|Signature|Expires)$/;

const always = (): Promise<boolean> => Promise.resolve(true);
export const FULL_ACCESS: PastAccess = {
  isAdmin: true,
  mayList: always,
  mayRead: always,
  mayFollow: always,
  mayWrite: always,
  mayRemove: always,
};

type Place = { readonly bucket: string; readonly path: string };

/**
 * Returns the caller's access for a restore in place. That reveals no content, so a bucket policy
 * does not keep the administrator from repairing the bucket.
 */
export function authorizeRestore(
  request: AdminRequest,
  signer: Authentication,
  place: Place,
): Promise<PastAccess> {
  return isAdmin(signer.caller) && !hasPolicies(signer.caller)
    ? Promise.resolve(FULL_ACCESS)
    : authorizePast(request, signer, place);
}

/**
 * Returns the caller's access to the keys at `path`, which is a key or a folder. Throws
 * AccessDenied unless the caller may list the objects and the versions there.
 *
 * A key needs the current and the versioned form of each action, because a policy for a bucket
 * without versions usually denies only the current one.
 */
export async function authorizePast(
  request: AdminRequest,
  { caller }: Authentication,
  place: Place,
): Promise<PastAccess> {
  const access = await decideAccess(request, caller, place);
  if (caller.kind !== "signed" || caller.identity === undefined) return access;
  const { identity } = caller;
  const policies = await identity.findPolicies();
  const { document, grantedMs } = policies.member ?? {};
  if (grantedMs === undefined) return access;
  // The times limit only what the member's policy adds to the caller's other permissions.
  const own = policies.own.filter((it) => it !== document);
  const findPolicies = () => Promise.resolve({ ...policies, own });
  const { name, path, tags } = identity;
  const other = { ...caller, identity: { ...identity, name, path, tags, findPolicies } };
  const otherAccess = await decideAccess(request, other, place).catch(ignoreCodes("AccessDenied"));
  return {
    ...access,
    findGrantedMs: async (key) =>
      await otherAccess?.mayRead(key)
        ? undefined
        : findGrantedMs(grantedMs, `${place.bucket}/${key}`),
  };
}

/** Removes the headers and parameters with which an admin request could satisfy a condition. */
export function withoutIneffective(request: IncomingRequest): IncomingRequest {
  const headers = new Map([...request.headers].filter(([name]) => !INEFFECTIVE_HEADER.test(name)));
  const query = request.query.filter(({ name }) => SIGNATURE_PARAMETER.test(name));
  return { ...request, headers, query };
}

async function decideAccess(
  { raw, requestId, progress, services }: AdminRequest,
  caller: Caller,
  { bucket, path }: Place,
): Promise<PastAccess> {
  const isFullAdmin = isAdmin(caller) && !hasPolicies(caller);
  if (isFullAdmin && services.store.knownPolicy(bucket) === undefined) return FULL_ACCESS;
  const incoming = withoutIneffective(openIncomingRequest(raw, requestId, progress.sender));
  const turn = new TimeSlice();
  // Each decision stands for one S3 request, and gets the step budget of one.
  const contextOf = (query: QueryParameter[] = []): AuthorizationContext => {
    const effort = { left: LIMITS.policyStepsMax };
    const request = { ...incoming, query: [...query, ...incoming.query], effort };
    return { caller, request, services, turn };
  };
  const allows = (access: Omit<Access, "bucket">, query?: QueryParameter[]): Promise<boolean> =>
    isAllowed(contextOf(query), { ...access, bucket });
  const listsFolder = async (prefix: string): Promise<boolean> => {
    const query = Object.entries({ prefix, "delimiter": "/", "max-keys": "1000" })
      .map(([name, value]) => ({ name, value }));
    return await allows({ need: "listAll", actions: ["ListBucketVersions"] }, query) &&
      await allows({ need: "list", actions: ["ListBucket"] }, query);
  };

  let top = folderPrefixOf(path);
  if (!await listsFolder(top)) {
    // The path may name a folder without its slash, whose parent the caller may not list.
    if (top === path || !await listsFolder(top = `${path}/`)) throw new S3Error("AccessDenied");
  }
  const listed = new Map<string, Promise<boolean>>();
  /** Requires every folder on the way, so that a Deny of one `s3:prefix` hides all below it. */
  const mayList = (key: string): Promise<boolean> => {
    if (!key.startsWith(top)) return Promise.resolve(false);
    if (listed.size > LIMITS.listKeysMax) listed.clear();
    return listed.getOrInsertComputed(
      folderPrefixOf(key),
      async (folder) =>
        folder === top ||
        await mayList(folderPrefixOf(folder.slice(0, -1))) && await listsFolder(folder),
    );
  };
  const actions = ["GetObject", "GetObjectVersion"];
  const mayGet = (key: string, inBucket = bucket): Promise<boolean> =>
    isAllowed(contextOf(), { need: "read", actions, bucket: inBucket, key, isPast: true });
  const mayRead = async (key: string): Promise<boolean> => await mayList(key) && await mayGet(key);
  return {
    isAdmin: isFullAdmin,
    mayList,
    mayRead,
    // No policy can name a file without a key.
    mayFollow: async (key, inBucket) =>
      key === undefined || (key !== "" && await mayGet(key, inBucket)),
    mayWrite: async (key, written = {}) =>
      await mayRead(key) &&
      await authorizeWrite(contextOf(), { bucket, key }, written).then(
          () => true,
          ignoreCodes("AccessDenied"),
        ) === true,
    mayRemove: async (key) =>
      await mayRead(key) && await allows({ need: "write", actions: ["DeleteObject"], key }),
  };
}
