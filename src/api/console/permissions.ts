/**
 * `GET /_zs3/permissions` tells the console which screens and buttons to offer. With `bucket` and
 * `prefix`, it answers for that folder.
 *
 * A permission is false only if nothing could grant it. Conditions and Deny statements are ignored,
 * because they can depend on a request that the user has yet to make. The answer enforces nothing.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { invalidArgument, S3Error, unlessThrown } from "../../base/errors.ts";
import { findQuery, openIncomingRequest } from "../../base/http/incoming_request.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import { findDefaultRetention } from "../../store/rules/object_lock.ts";
import { evaluateAction } from "../access/authorize_admin.ts";
import { evaluatePolicy } from "../access/policy/evaluate.ts";
import { type Facts, RequestFacts, UNKNOWN } from "../access/policy/facts.ts";
import { type Policy, S3_ARN, type Statement } from "../access/policy/policy.ts";
import { findPolicy, mergeOwnPolicies } from "../access/policy/policy_cache.ts";
import { matchesPattern, readPattern } from "../access/policy/wildcards.ts";
import { type AdminRequest, requireAdmin } from "../admin/admin_request.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { SignedCaller } from "../auth/keyring.ts";
import type { Need } from "../protocol/operation.ts";
import { grantsByRole, isAdmin, isOwner } from "../s3/access.ts";
import { isAllowedByAcl } from "../s3/acl/acl_rights.ts";
import { SETTINGS } from "./setting_actions.ts";

export interface ServerPermissions {
  /** Whether the caller has every permission, also in every folder. */
  readonly isAdmin: boolean;
  /** The permission to view the status, the caches and replication. */
  readonly reports: boolean;
  /** The permission to create, clear and remove caches, which no policy can grant. */
  readonly changeCaches: boolean;
  readonly users: boolean;
  readonly ownKeys: boolean;
  readonly createBucket: boolean;
  /** The permission to view or change the settings of any bucket. */
  readonly settings: boolean;
}

export interface FolderPermissions {
  /** Whether the bucket is served read-only, so that no policy can permit a change. */
  readonly isReadOnly?: boolean;
  readonly write: boolean;
  /** The files in the folder that the policy lets anyone read. Only an uploader is told. */
  readonly publicReads?: "all" | "some" | undefined;
  readonly delete: boolean;
  readonly deleteVersions: boolean;
  readonly bypassGovernance: boolean;
  /** Whether the bucket has Object Lock. Without it, the next two permissions are false. */
  readonly hasObjectLock?: boolean;
  readonly legalHold?: boolean;
  readonly retention?: boolean;
  readonly tag: boolean;
  /** The permission to list earlier states. */
  readonly history: boolean;
  /** The permission to change the bucket policy. */
  readonly publish: boolean;
  readonly settings: boolean;
}

interface Asker {
  readonly caller: SignedCaller;
  readonly facts: Facts;
  /** The caller's identity policies. */
  readonly own: Policy | undefined;
}

export async function answerPermissions(
  admin: AdminRequest,
  { caller }: Authentication,
  isReadOnlyBucket: (name: string) => boolean,
): Promise<ServerPermissions | FolderPermissions> {
  if (caller.kind === "anonymous") throw invalidArgument("The request must be signed.");
  const { raw, requestId, progress, services } = admin;
  const { store, clock, region } = services;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const asker = {
    caller,
    facts: new RequestFacts({ request, caller, nowMs: clock.now(), region }),
    own: mergeOwnPolicies((await caller.identity?.findPolicies())?.own ?? []),
  };
  const name = findQuery(request, "bucket");
  if (name === undefined) {
    const reports = await evaluateAction({ caller, request, services }, "ServerInfo") === "allow";
    const changeCaches = unlessThrown(S3Error, () => requireAdmin(admin)) !== undefined;
    return { ...findServerPermissions(asker), reports, changeCaches };
  }
  if (!isOperatorBucketName(name)) throw invalidArgument("bucket must name a bucket.");
  const bucket = await store.findBucket(name);
  const granted = bucket?.policy === undefined ? undefined : findPolicy(bucket.policy, name);
  const prefix = findQuery(request, "prefix") ?? "";
  const folderArn = `${S3_ARN}${name}/${prefix}`;
  const may = (covers: (pattern: string) => boolean) => (need: Need, ...actions: string[]) =>
    grantsByRole(caller, need) || (bucket !== undefined && isOwner(caller, bucket)) ||
    actions.some((action) =>
      [asker.own, granted].some((policy) => couldAllow(asker, policy, `s3:${action}`, covers)) ||
      (bucket !== undefined && isAllowedByAcl({ caller, action, bucket, object: undefined }))
    );
  const inFolder = may((pattern) => couldMatchIn(folderArn, pattern, asker.facts));
  const inBucket = may((pattern) => matchesPattern(pattern, S3_ARN + name, asker.facts) !== false);
  const isReadOnly = isReadOnlyBucket(name);
  const hasObjectLock = bucket !== undefined && findDefaultRetention(bucket) !== undefined;
  const isLockable = hasObjectLock && !isReadOnly;
  const write = !isReadOnly && inFolder("write", "PutObject");
  const asking = { caller, request, services, turn: new TimeSlice() };
  return {
    isReadOnly,
    write,
    publicReads: write && bucket?.policy !== undefined
      ? await (await import("./public_access.ts")).findPublicReads(asking, bucket, prefix)
      : undefined,
    delete: !isReadOnly && inFolder("write", "DeleteObject"),
    deleteVersions: !isReadOnly && inFolder("write", "DeleteObjectVersion"),
    bypassGovernance: inFolder("own", "BypassGovernanceRetention"),
    hasObjectLock,
    legalHold: isLockable && inFolder("own", "PutObjectLegalHold"),
    retention: isLockable && inFolder("write", "PutObjectRetention"),
    tag: !isReadOnly && inFolder("write", "PutObjectTagging"),
    history: inBucket("listAll", "ListBucketVersions"),
    publish: inBucket("own", "PutBucketPolicy"),
    settings: inBucket("own", ...SETTINGS),
  };
}

function findServerPermissions(asker: Asker): Omit<ServerPermissions, "reports" | "changeCaches"> {
  const { caller, own } = asker;
  const may = (...actions: string[]) =>
    isAdmin(caller) || actions.some((action) => couldAllow(asker, own, action, () => true));
  // The creator of a bucket owns it.
  const ownsBuckets = grantsByRole(caller, "create");
  return {
    isAdmin: isAdmin(caller),
    users: may("iam:ListUsers", "iam:ListGroups", "iam:ListPolicies"),
    ownKeys: may("iam:ListAccessKeys"),
    createBucket: ownsBuckets || may("s3:CreateBucket"),
    settings: ownsBuckets || may(...SETTINGS.map((action) => `s3:${action}`)),
  };
}

/** Returns whether an Allow statement names the caller, the action and a covering resource. */
function couldAllow(
  { caller, facts }: Asker,
  policy: Policy | undefined,
  action: string,
  covers: (pattern: string) => boolean,
): boolean {
  if (policy === undefined) return false;
  const isCandidate = ({ isAllow, resources }: Statement) =>
    isAllow && (resources.isExcept || resources.of.some(covers));
  const statements = policy.statements.filter(isCandidate)
    .map((statement) => ({ ...statement, conditions: [] }));
  const question = { caller, action, resource: undefined, facts };
  return evaluatePolicy({ ...policy, statements }, question) === "allow";
}

/** Returns whether the pattern could match an object that is directly in the folder. */
function couldMatchIn(folderArn: string, pattern: string, facts: Facts): boolean {
  const tokens = readPattern(pattern, facts);
  if (tokens === undefined || tokens === UNKNOWN) return true;
  const end = tokens.findIndex((token) => typeof token !== "string");
  const literal = (end < 0 ? tokens : tokens.slice(0, end)).join("");
  return literal.startsWith(folderArn)
    ? !literal.includes("/", folderArn.length)
    : end >= 0 && folderArn.startsWith(literal);
}
