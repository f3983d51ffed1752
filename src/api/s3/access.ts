/**
 * Decides one access from the caller's role and identity policies, bucket ownership, the bucket
 * policy and ACLs.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { accessKeyIdOf, type Caller, type PrincipalIds, type Role } from "../auth/keyring.ts";
import { ignoreCodes, S3Error } from "../../base/errors.ts";
import {
  findQuery,
  type IncomingRequest,
  type QueryParameter,
} from "../../base/http/incoming_request.ts";
import { findObject } from "../../store/find_object.ts";
import { followsMinio } from "../../store/minio_origin.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo, ObjectStore, UploadInfo } from "../../store/object_store.ts";
import { allowsObjectOwners } from "../../store/rules/object_owner.ts";
import { isAllowedByAcl, isObjectAclAction } from "./acl/acl_rights.ts";
import { isKnownToFollowMinio } from "./acl/minio_access.ts";
import { findPublicAccess } from "./buckets/public_access.ts";
import type { Services } from "./call.ts";
import { encryptionHeaders } from "../protocol/headers/encryption_headers.ts";
import type { BucketNeed, Need } from "../protocol/operation.ts";
import { type FactSources, RequestFacts, UNKNOWN } from "../access/policy/facts.ts";
import {
  evaluateIdentity,
  evaluatePolicy,
  isPublic,
  type Verdict,
} from "../access/policy/evaluate.ts";
import { findPolicy, mergeOwnPolicies } from "../access/policy/policy_cache.ts";
import { type Policy, S3_ARN, type Statement } from "../access/policy/policy.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";

/**
 * The permissions that each role has in every bucket. The `user` role may only create buckets. Any
 * other access for a user comes from ownership, a policy or an ACL.
 */
const GRANTED = {
  admin: ["create", "list", "listAll", "read", "inspect", "write", "own"],
  writer: ["list", "listAll", "read", "inspect", "write"],
  reader: ["list", "listAll", "read", "inspect"],
  user: ["create"],
} as const satisfies Record<Role, readonly Need[]>;

/** The actions that the initiator of a multipart upload may perform on that upload. */
const INITIATOR_ACTIONS = ["AbortMultipartUpload", "ListMultipartUploadParts"];

/** The caller and the request. Policy conditions may refer to any part of them. */
export interface AuthorizationContext {
  readonly caller: Caller;
  readonly request: IncomingRequest;
  readonly services: Pick<
    Services,
    "store" | "clock" | "keyring" | "region" | "replacesMinio" | "settings"
  >;
  /** Set by callers that authorize many keys concurrently, to yield to the event loop. */
  readonly turn?: TimeSlice;
  /** A bucket that was looked up for this same decision, and so needs no second lookup. */
  readonly foundBucket?: BucketInfo | undefined;
}

/** The access being requested. Every one of its actions must be allowed. */
export interface Access {
  readonly need: BucketNeed;
  /** Policy action names without the "s3:" prefix. */
  readonly actions: readonly string[];
  readonly bucket: string;
  readonly key?: string | undefined;
  readonly versionId?: string | undefined;
  /** Whether each key will be authorized separately later. If so, one allowed action suffices. */
  readonly isPerKey?: boolean;
  /** Whether the object is a state in a copy, whose version, tags, owner and ACL are unknown. */
  readonly isPast?: boolean;
  readonly written?: FactSources["written"];
  readonly taggingAlias?: string | undefined;
  /** The list that receives the verdicts of the policies, from which a refusal is explained. */
  readonly rulings?: Ruling[];
}

/** The verdict on one action by the bucket policy, or by one list of the caller's policies. */
export interface Ruling {
  readonly source: "identity" | "bucket";
  readonly action: string;
  readonly verdict: Verdict;
  /** The statement that denies the action, if any. */
  readonly denial: Statement | undefined;
}

/** Whether an access is allowed. A string is a refusal with a specific reason for the log. */
type Decision = boolean | string;

export const DENIED_BY_IDENTITY = "an identity policy, session policy or boundary denies it";
const DENIED_BY_BUCKET = "the bucket policy denies it";
const LOST = "the bucket's policy was lost with the catalog: see zs3 status";

export async function isAllowed(asking: AuthorizationContext, access: Access): Promise<boolean> {
  return await decideAccess(asking, access) === true;
}

/**
 * Decides whether the access is allowed. An explicit Deny in an identity policy or the bucket
 * policy always wins. Otherwise one grant is enough, from the role, bucket ownership, a policy or
 * an ACL. If the role grants the access, the locally cached bucket policy is used, which avoids a
 * bucket lookup.
 */
export async function decideAccess(
  asking: AuthorizationContext,
  access: Access,
): Promise<Decision> {
  const { caller, services: { store } } = asking;
  if (access.bucket === SYSTEM_BUCKET) return false; // Applies to every way of naming it.
  if (asking.services.keyring.forAllRequests) return true;
  const own = hasPolicies(caller) ? await evaluateIdentityPolicies(asking, access) : "silent";
  if (own === "deny") return DENIED_BY_IDENTITY;
  if (!isAdmin(caller) && isRebuilt({ settings: store.knownSettings(access.bucket) })) return LOST;
  if (grantsByRole(caller, access.need)) {
    const policy = store.knownPolicy(access.bucket);
    if (policy === undefined || (isAdmin(caller) && managesPolicy(access))) return true;
    if (await evaluateBucketPolicy(policy, asking, access) === "deny") return DENIED_BY_BUCKET;
    return await mayRevealExistence(asking, access);
  }
  const { foundBucket } = asking;
  const bucket = foundBucket?.name === access.bucket
    ? foundBucket
    : await store.findBucket(access.bucket);
  if (bucket === undefined) {
    // MinIO reveals that a bucket is missing only to a caller who could use it.
    const isLimited = caller.kind === "anonymous" || (hasPolicies(caller) && own !== "allow");
    if (isLimited && asking.services.replacesMinio) return false;
    throw new S3Error("NoSuchBucket");
  }
  if (isRebuilt(bucket)) return LOST; // This lookup may have rebuilt it.
  // Requester Pays needs an identified requester.
  if (caller.kind === "anonymous" && bucket.settings?.requestPayment === "Requester") return false;
  const isOwned = isOwner(caller, bucket);
  if (isOwned && managesPolicy(access)) return true;
  const { policy, settings } = bucket;
  const verdict = policy === undefined
    ? "silent"
    : await evaluateBucketPolicy(policy, asking, access, settings?.policyPrincipals);
  if (verdict === "deny") return DENIED_BY_BUCKET;
  if (managesPolicy(access) || changesQuota(access)) return own === "allow";
  if (access.isPast && allowsObjectOwners(bucket)) return false;
  const hasOtherOwner = allowsObjectOwners(bucket) && await isWriterOwned(store, access);
  if (isOwned && !hasOtherOwner) {
    return policy === undefined || await mayRevealExistence(asking, access, bucket);
  }
  if (own === "allow" && !hasOtherOwner) return await mayRevealExistence(asking, access, bucket);
  if (!isOwned && isRestricted(bucket)) return false;
  if (verdict === "allow" && !hasOtherOwner) {
    return await mayRevealExistence(asking, access, bucket);
  }
  if (access.isPast) return false;
  // In MinIO, creating a bucket or an upload gives a user no rights over it.
  if (hasPolicies(caller) && followsMinio(settings, asking.services.replacesMinio)) return false;
  return access.actions.every((action) => INITIATOR_ACTIONS.includes(action))
    ? await isInitiator(asking, access)
    : await isAllowedByAcls(asking, access, bucket);
}

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions */
async function isInitiator(asking: AuthorizationContext, access: Access): Promise<boolean> {
  const id = accessKeyIdOf(asking.caller);
  return id !== undefined && (await findUpload(asking, access))?.initiator === id;
}

/**
 * Returns whether the access needs an object-level permission on an object that is owned by its
 * writer. Neither the bucket's owner nor the bucket policy can grant such access.
 */
async function isWriterOwned(store: ObjectStore, access: Access): Promise<boolean> {
  const { bucket, key, versionId, actions } = access;
  if (key === undefined || !actions.some(isObjectAclAction)) return false;
  return (await findObject(store, { bucket, key, versionId }))?.meta.owner !== undefined;
}

/**
 * Returns whether the access manages the bucket policy. The bucket's owner may always do so,
 * because a faulty policy could otherwise never be fixed. The bucket policy cannot grant these
 * actions to anyone else.
 */
function managesPolicy({ actions }: Access): boolean {
  return actions.every((action) => /^(?:Get|Put|Delete)BucketPolicy(?:Status)?$/.test(action));
}

/**
 * Returns whether the access changes the quota. A quota constrains the bucket's owner, so neither
 * ownership nor the bucket policy grants this action.
 */
function changesQuota({ actions }: Access): boolean {
  return actions.includes("PutBucketQuota");
}

export function hasPolicies(caller: Caller): boolean {
  return caller.kind === "signed" && caller.identity !== undefined;
}

/** Evaluates the caller's identity policies. Session policies can only restrict access. */
export async function evaluateIdentityPolicies(
  asking: AuthorizationContext,
  access: Access,
): Promise<Verdict> {
  const { caller } = asking;
  if (caller.kind === "anonymous" || caller.identity === undefined) return "silent";
  const evaluateAll = (texts: readonly string[]) =>
    evaluateAccess(mergeOwnPolicies(texts), "identity", asking, access);
  return await evaluateIdentity(caller.identity, evaluateAll);
}

/**
 * Evaluates a bucket policy. `principals` is its serialized PrincipalIds. Access keys with a
 * built-in role never appear in that map, so it may be omitted for them.
 */
function evaluateBucketPolicy(
  text: string,
  asking: AuthorizationContext,
  access: Access,
  principals?: string,
): Promise<Verdict> {
  const ids: PrincipalIds | undefined = principals && JSON.parse(principals);
  return evaluateAccess(findPolicy(text, access.bucket), "bucket", asking, access, ids);
}

/** Returns the multipart upload that the `uploadId` parameter names, if it exists. */
async function findUpload(
  { request, services: { store } }: AuthorizationContext,
  { bucket, key }: Access,
): Promise<UploadInfo | undefined> {
  const uploadId = findQuery(request, "uploadId");
  if (key === undefined || uploadId === undefined) return undefined;
  return await store.findUpload({ bucket, key, uploadId }).catch(ignoreCodes("NoSuchUpload"));
}

async function evaluateAccess(
  policy: Policy | undefined,
  source: Ruling["source"],
  asking: AuthorizationContext,
  access: Access,
  ids?: PrincipalIds,
): Promise<Verdict> {
  const { bucket, key, versionId, actions, isPerKey = false, written, taggingAlias } = access;
  const { caller, request, services: { store, clock, region }, turn } = asking;
  if (policy === undefined) return "deny"; // An unparsable policy fails closed.
  const isUnknown = isPerKey || access.isPast;
  const object = key === undefined || isUnknown || !policy.readsTags
    ? undefined
    : await findObject(store, { bucket, key, versionId });
  const upload = policy.readsEncryption ? await findUpload(asking, access) : undefined;
  const info = policy.readsBucket && bucket !== "*" ? await store.findBucket(bucket) : undefined;
  const facts = new RequestFacts({
    request,
    caller,
    nowMs: clock.now(),
    clock,
    region: info?.region ?? region,
    versionId: isUnknown ? UNKNOWN : versionId,
    objectTags: isUnknown ? UNKNOWN : object?.meta.tags,
    resourceTags: info?.tags,
    isListing: key === undefined && actions.every((action) => /^List(?:en)?Bucket/.test(action)),
    uploadHeaders: upload && encryptionHeaders(upload.meta.encryption),
    written,
    isCreation: actions[0] === "PutObject" && findQuery(request, "partNumber") === undefined &&
      (findQuery(request, "uploads") === undefined ||
        isKnownToFollowMinio(asking.services, bucket)),
  });
  const resource = isPerKey
    ? undefined
    : S3_ARN + (key === undefined ? bucket : `${bucket}/${key}`);
  while (turn?.isOver) await turn.rest();
  const isProvisional = isPerKey || written === UNKNOWN;
  let denial: Statement | undefined;
  const onDeny = (statement: Statement) => denial = statement;
  const ask = (name: string) => {
    const action = `s3:${name}`;
    return evaluatePolicy(policy, { caller, action, resource, facts, ids, isProvisional, onDeny });
  };
  const askWithAlias = (name: string): Verdict => {
    if (taggingAlias === undefined || !name.endsWith("BucketTagging")) return ask(name);
    const both = [ask(name), ask(taggingAlias)];
    return both.includes("deny") ? "deny" : both.includes("allow") ? "allow" : "silent";
  };
  const verdicts = actions.map((action) => {
    denial = undefined;
    const verdict = askWithAlias(action);
    access.rulings?.push({ source, action, verdict, denial });
    return verdict;
  });
  if (isPerKey) return verdicts.includes("allow") ? "allow" : "silent";
  if (verdicts.includes("deny")) return "deny";
  return verdicts.every((verdict) => verdict === "allow") ? "allow" : "silent";
}

/** Returns whether RestrictPublicBuckets is set and the bucket policy is public. */
export function isRestricted(bucket: BucketInfo): boolean {
  if (bucket.policy === undefined || !findPublicAccess(bucket).restrictPublicBuckets) return false;
  const policy = findPolicy(bucket.policy, bucket.name);
  return policy !== undefined && isPublic(policy);
}

/**
 * Refuses the access if the key is missing and the caller may not list it, so that the
 * response does not reveal whether the key exists. Tokens are exempt, because build tools stop
 * using a cache that answers a miss with 403. MinIO also reveals a missing key to every caller who
 * could read it.
 */
async function mayRevealExistence(
  asking: AuthorizationContext,
  access: Access,
  foundBucket?: BucketInfo,
): Promise<Decision> {
  const { need, bucket, key, versionId } = access;
  if (need === "write" || need === "own" || key === undefined || access.isPast) return true;
  if (asking.caller.kind === "signed" && asking.caller.usesToken) return true;
  if (isKnownToFollowMinio(asking.services, bucket)) return true;
  return await mayList(asking, bucket, key, foundBucket) ||
    await findObject(asking.services.store, { bucket, key, versionId }) !== undefined ||
    "the key is missing, and the caller lacks s3:ListBucket";
}

/** Returns whether the caller may list the whole bucket, or with the key as the prefix. */
async function mayList(
  asking: AuthorizationContext,
  bucket: string,
  key: string,
  foundBucket: BucketInfo | undefined,
): Promise<boolean> {
  const allows = (query: QueryParameter[]): Promise<boolean> => {
    const listing = { ...asking, foundBucket, request: { ...asking.request, query } };
    return isAllowed(listing, { need: "list", actions: ["ListBucket"], bucket });
  };
  return await allows([]) || await allows([{ name: "prefix", value: key }]);
}

async function isAllowedByAcls(
  asking: AuthorizationContext,
  { need, actions, key, versionId, isPerKey }: Access,
  bucket: BucketInfo,
): Promise<boolean> {
  const { caller, services: { store } } = asking;
  const object = key === undefined
    ? undefined
    : (await findObject(store, { bucket: bucket.name, key, versionId }))?.meta;
  const isMissing = key !== undefined && object === undefined && versionId === undefined;
  if (isMissing && need === "read") return await mayList(asking, bucket.name, key, bucket);
  const isGranted = (action: string) => isAllowedByAcl({ caller, action, bucket, object });
  if (isPerKey) return actions.some(isGranted);
  // The creator of an object may set its initial ACL.
  const asked = actions[0] === "PutObject"
    ? actions.filter((action) => action !== "PutObjectAcl")
    : actions;
  return asked.every(isGranted);
}

export function grantsByRole(caller: Caller, need: Need): boolean {
  if (caller.kind === "anonymous" || caller.role === undefined) return false;
  const granted: readonly Need[] = GRANTED[caller.role];
  return granted.includes(need);
}

export function isAdmin(caller: Caller): boolean {
  return caller.kind === "signed" && caller.role === "admin";
}

export function isOwner(caller: Caller, bucket: BucketInfo): boolean {
  return caller.kind === "signed" && caller.role === "user" &&
    bucket.owner === accessKeyIdOf(caller);
}
