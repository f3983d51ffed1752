/** Authorizes an S3 request by translating it into accesses, which access.ts decides. */

import {
  type Access,
  type AuthorizationContext,
  decideAccess,
  DENIED_BY_IDENTITY,
  evaluateIdentityPolicies,
  grantsByRole,
  hasPolicies,
  isAdmin,
  isAllowed,
  isOwner,
} from "./access.ts";
import { mayFollowMove } from "./authorize_moved.ts";
import { explainRefusal } from "./explain_refusal.ts";
import { TimeSlice } from "../../base/async/concurrency.ts";
import { ACCOUNT } from "../auth/keyring.ts";
import { findLink, isShared } from "../auth/shared_link.ts";
import { accessDenied, invalidRequest, S3Error } from "../../base/errors.ts";
import type { QueryParameter } from "../../base/http/incoming_request.ts";
import { followsMinio } from "../../store/minio_origin.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type {
  BucketInfo,
  KeyAddress,
  ObjectInfo,
  ObjectStore,
  VersionAddress,
} from "../../store/object_store.ts";
import { requireAccepted } from "./acl/accept_acl.ts";
import { isKnownToFollowMinio } from "./acl/minio_access.ts";
import { requireCopySource } from "../protocol/headers/copy_source.ts";
import type { Need, Operation } from "../protocol/operation.ts";
import { actionsOf, nameFor } from "../access/policy/actions.ts";
import { UNKNOWN, type Written } from "../access/policy/facts.ts";
import { isTolerant } from "../protocol/tolerance.ts";
import { allowsObjectOwners } from "../../store/rules/object_owner.ts";

/**
 * The operations whose bodies contain condition keys, with the permission that each requires.
 * `authorize` checks them provisionally, and their handlers MUST call `authorizeBody` before they
 * change anything.
 */
const IN_BODY: Readonly<Record<string, Need>> = {
  CreateBucket: "create",
  PutBucketAcl: "own",
  PutBucketTagging: "own",
  TagResource: "own",
  UntagResource: "own",
  PutObjectAcl: "write",
  PutObjectTagging: "write",
  PutObjectRetention: "write",
  PutObjectLegalHold: "own",
};

/** Alternative action names that policies may use in place of the bucket tagging actions. */
const TAGGING_ALIASES: Readonly<Record<string, string>> = {
  CreateBucket: "TagResource",
  ListTagsForResource: "ListTagsForResource",
  TagResource: "TagResource",
  UntagResource: "UntagResource",
};

/**
 * A legal hold protects an object against writers, so this action requires the `own` permission.
 * That also applies when the hold is set by the headers of a write.
 */
const LEGAL_HOLD_ACTION = "PutObjectLegalHold";

const MOVED = "the file was moved to a key that the caller may not read";

/**
 * Throws AccessDenied, or NoSuchBucket if the decision depends on a bucket that does not exist.
 * Handlers must authorize the source of a copy, a POST form and each key of DeleteObjects
 * themselves, with the functions below.
 */
export async function authorize(
  operation: Operation,
  need: Need,
  asking: AuthorizationContext,
): Promise<void> {
  if (!isUnlimited(operation, asking)) {
    // A rename writes the properties of each object, which its handler authorizes.
    const isProvisional = operation.name in IN_BODY || operation.name === "RenameObject";
    await authorizeCaller(operation, need, asking, isProvisional ? UNKNOWN : undefined);
  }
  if (!asking.services.keyring.forAllRequests) await checkExpectedOwners(operation, asking);
}

/** Completes the authorization of an operation in `IN_BODY`. Throws AccessDenied. */
export async function authorizeBody(
  call: AuthorizationContext & { readonly operation: Operation },
  written: Written,
): Promise<void> {
  const { operation } = call;
  if (isUnlimited(operation, call)) return;
  await authorizeCaller(operation, IN_BODY[operation.name] ?? "own", call, written);
}

/**
 * Returns whether the caller is an administrator to whom no policy applies. This fast path avoids
 * computing the request's actions.
 */
function isUnlimited(
  operation: Operation,
  { caller, services: { store } }: AuthorizationContext,
): boolean {
  return isAdmin(caller) && !hasPolicies(caller) && operation.kind !== "service" &&
    operation.bucket !== SYSTEM_BUCKET && store.knownPolicy(operation.bucket) === undefined;
}

async function authorizeCaller(
  operation: Operation,
  need: Need,
  asking: AuthorizationContext,
  written: Access["written"],
): Promise<void> {
  const { caller, request } = asking;
  if (need === "open") return;
  if (need === "signed" || need === "create") {
    if (caller.kind === "anonymous") throw notSigned();
    if (need === "create") await requireCreation(asking, operation, written);
    return;
  }
  // No operation on the service needs this permission.
  if (operation.kind === "service") throw new S3Error("AccessDenied");
  refuseOverrides(asking);
  const { name, ...target } = operation;
  const setsAcl = name === "PutObjectAcl" || name === "PutBucketAcl";
  if (setsAcl && hasPolicies(caller) && isKnownToFollowMinio(asking.services, target.bucket)) {
    // MinIO has no actions for ACLs, and asks for this one instead.
    return await require(asking, { bucket: target.bucket, need, actions: ["PutBucketPolicy"] });
  }
  const isPerKey = name === "DeleteObjects";
  const actions = isPerKey
    ? ["DeleteObject", "DeleteObjectVersion"]
    : actionsOf(operation, request).filter((action, at) =>
      at === 0 || action !== "PutObjectAcl" ||
      !isIdleAcl(request.headers.get("x-amz-acl"), target.bucket, asking)
    );
  await require(asking, {
    ...target,
    need: actions.includes(LEGAL_HOLD_ACTION) ? "own" : need,
    actions,
    isPerKey,
    written,
    taggingAlias: TAGGING_ALIASES[name],
  });
}

/**
 * Returns whether a new object's canned ACL changes no user's access, and so needs no permission.
 * The bucket's owner already has full control, unless objects belong to their writers.
 */
function isIdleAcl(
  acl: string | undefined,
  bucket: string,
  { services }: AuthorizationContext,
): boolean {
  if (!isTolerant(services)) return false;
  if (acl !== "bucket-owner-full-control") return acl === "private";
  return !allowsObjectOwners({ settings: services.store.knownSettings(bucket) ?? {} });
}

/**
 * Enforces the expected-bucket-owner headers, with which clients guard against a bucket name that
 * has changed hands. Throws AccessDenied on a mismatch.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-owner-condition.html
 */
async function checkExpectedOwners(
  operation: Operation,
  { request, services: { store } }: AuthorizationContext,
): Promise<void> {
  const { headers } = request;
  const owner = headers.get("x-amz-expected-bucket-owner");
  if (owner !== undefined && operation.kind !== "service") {
    await checkOwner(operation.bucket, owner, store);
  }
  const sourceOwner = headers.get("x-amz-source-expected-bucket-owner");
  if (sourceOwner !== undefined && headers.has("x-amz-copy-source")) {
    await checkOwner(requireCopySource(request).bucket, sourceOwner, store);
  }
}

/** Throws AccessDenied if the owner differs. A missing bucket is left to the handler. */
async function checkOwner(name: string, expected: string, store: ObjectStore): Promise<void> {
  if (expected === ACCOUNT) return;
  const bucket = await store.findBucket(name);
  if (bucket !== undefined && (bucket.owner ?? "") !== expected) throw new S3Error("AccessDenied");
}

/**
 * Throws AccessDenied unless the caller may read the object. As in S3, a missing key is also
 * AccessDenied if the caller may not list the bucket. Other callers pass this check and get
 * NoSuchKey from the read.
 */
export function authorizeRead(asking: AuthorizationContext, target: VersionAddress): Promise<void> {
  const actions = [nameFor("GetObject", target.versionId)];
  return require(asking, { ...target, need: "read", actions });
}

/**
 * Throws AccessDenied if a symbolic link supplies the object's bytes, and the caller may not read
 * its target.
 */
export async function authorizeLink(
  asking: AuthorizationContext,
  { bucket, meta: { linkTarget: key } }: ObjectInfo,
): Promise<void> {
  if (key === undefined) return;
  const { caller, services: { store } } = asking;
  const shared = findLink(caller);
  if (shared !== undefined && (key === "" || !isShared(shared, key))) {
    throw accessDenied("This is a symbolic link to a file that is not shared.");
  }
  if (key !== "") return await authorizeRead(asking, { bucket, key });
  // No policy can name a file without a key, such as a noncurrent version or a snapshot.
  const readsAll = grantsByRole(caller, "read") && !hasPolicies(caller) &&
    store.knownPolicy(bucket) === undefined;
  if (readsAll) return;
  throw new S3Error("AccessDenied", { cause: "a symbolic link leads to a file that has no key" });
}

/**
 * Throws AccessDenied unless the caller may write the object with this ACL, tags and lock. Throws
 * AccessControlListNotSupported if the bucket has ACLs disabled. With UNKNOWN, the check is
 * provisional and must be repeated.
 */
export async function authorizeWrite(
  asking: AuthorizationContext,
  target: KeyAddress,
  written: Written | typeof UNKNOWN,
): Promise<void> {
  const { acl = "private", tags = {}, lock }: Written = written === UNKNOWN ? {} : written;
  const actions = [
    "PutObject",
    ...(acl === "private" || isIdleAcl(acl, target.bucket, asking) ? [] : ["PutObjectAcl"]),
    ...(Object.keys(tags).length === 0 ? [] : ["PutObjectTagging"]),
    ...(lock?.retention === undefined ? [] : ["PutObjectRetention"]),
    ...(lock?.isHeld === undefined ? [] : [LEGAL_HOLD_ACTION]),
  ];
  const need = actions.includes(LEGAL_HOLD_ACTION) ? "own" : "write";
  await require(asking, { ...target, need, actions, written });
  if (acl !== "private") await requireAccepted(acl, target.bucket, asking.services);
}

/** Throws AccessDenied unless the caller may delete the object or version. */
export function authorizeDeletion(
  asking: AuthorizationContext,
  target: VersionAddress,
): Promise<void> {
  const actions = [nameFor("DeleteObject", target.versionId)];
  return require(asking, { ...target, need: "write", actions });
}

/** Returns whether the request asks to bypass GOVERNANCE retention and is allowed to. */
export async function mayBypassGovernance(
  asking: AuthorizationContext,
  target: VersionAddress,
  written?: Written,
): Promise<boolean> {
  const header = asking.request.headers.get("x-amz-bypass-governance-retention");
  if (header?.toLowerCase() !== "true") return false;
  const actions = ["BypassGovernanceRetention"];
  return await isAllowed(asking, { ...target, need: "own", actions, written });
}

/** Returns whether the caller may read the object's tags. Throws NoSuchBucket. */
export function mayReadTags(
  asking: AuthorizationContext,
  target: VersionAddress,
): Promise<boolean> {
  const actions = [nameFor("GetObjectTagging", target.versionId)];
  return isAllowed(asking, { ...target, need: "inspect", actions });
}

/**
 * Returns the buckets that ListBuckets shows to the caller. Admins, writers and readers see all
 * buckets, and users see their own. A caller with identity policies sees all buckets if
 * `s3:ListAllMyBuckets` is allowed, and otherwise the buckets that it may list. MinIO's rules also
 * show a bucket whose location it may read.
 */
export async function filterVisibleBuckets(
  asking: AuthorizationContext,
  buckets: readonly BucketInfo[],
): Promise<readonly BucketInfo[]> {
  const { caller, services } = asking;
  const listAll = { need: "own", actions: ["ListAllMyBuckets"], bucket: "*" } as const;
  const verdict = await evaluateIdentityPolicies(asking, listAll);
  if (verdict === "allow") return buckets;
  const listed: BucketInfo[] = [];
  const turn = new TimeSlice();
  for (const bucket of buckets) {
    if (turn.isOver) await turn.rest();
    const ask = (action: string) =>
      evaluateIdentityPolicies(asking, { need: "list", actions: [action], bucket: bucket.name });
    const listing = await ask("ListBucket");
    const isOwn = grantsByRole(caller, "list") || isOwner(caller, bucket);
    const isShown = listing === "allow" || (listing === "silent" && isOwn) ||
      (followsMinio(bucket.settings, services.replacesMinio) &&
        await ask("GetBucketLocation") === "allow");
    if (isShown) listed.push(bucket);
  }
  return listed;
}

async function requireCreation(
  asking: AuthorizationContext,
  operation: Operation,
  written: Access["written"],
): Promise<void> {
  // No operation on the service needs this permission.
  if (operation.kind === "service") throw new S3Error("AccessDenied");
  const { name, bucket } = operation;
  const hasTags = written !== UNKNOWN && Object.keys(written?.requestTags ?? {}).length > 0;
  const actions = [
    ...actionsOf(operation, asking.request),
    ...(hasTags ? ["PutBucketTagging"] : []),
  ];
  const taggingAlias = TAGGING_ALIASES[name];
  const access: Access = { need: "own", actions, bucket, written, taggingAlias, rulings: [] };
  const own = await evaluateIdentityPolicies(asking, access);
  if (own === "allow" || (own === "silent" && grantsByRole(asking.caller, "create"))) return;
  throw await refusal(asking, access, own === "deny" && DENIED_BY_IDENTITY);
}

async function require(asking: AuthorizationContext, requested: Access): Promise<void> {
  const access: Access = { ...requested, rulings: [] };
  let decision = await decideAccess(asking, access);
  const { need, bucket, key, versionId } = access;
  if (decision === true && need === "read" && key !== undefined && versionId !== undefined) {
    decision = await mayFollowMove(asking, { bucket, key, versionId }) || MOVED;
  }
  if (decision === true) return;
  if (decision === false && asking.caller.kind === "anonymous") throw new S3Error("AccessDenied");
  throw await refusal(asking, access, decision);
}

/** Returns AccessDenied with a cause that only the log shows, because it describes the policies. */
async function refusal(
  { caller }: AuthorizationContext,
  access: Access,
  reason: string | false,
): Promise<S3Error> {
  return new S3Error("AccessDenied", { cause: await explainRefusal(caller, access, reason) });
}

/**
 * Throws InvalidRequest for `response-*` parameters in an unsigned request, because anyone could
 * append them to a public URL. Turning the object into a download is harmless.
 */
function refuseOverrides({ caller, request, services }: AuthorizationContext): void {
  if (caller.kind === "signed") return;
  const isHarmless = ({ name, value }: QueryParameter): boolean =>
    !name.startsWith("response-") ||
    (name === "response-content-disposition" && /^attachment *(?:;|$)/i.test(value) &&
      isTolerant(services));
  if (request.query.every(isHarmless)) return;
  throw invalidRequest(
    "Request specific response headers cannot be used for anonymous GET requests.",
  );
}

/** Returns the error that people see when they open the server's address in a browser. */
function notSigned(): S3Error {
  return accessDenied(
    "The request isn't signed. This address is for S3 clients, and has no web page.",
  );
}
