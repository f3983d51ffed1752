/**
 * Access control lists: https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html
 *
 * An ACL is stored as either the name of a canned ACL or a JSON array of grants.
 */

import { invalidRequest } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";

export const PERMISSIONS = ["READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL"] as const;
export type Permission = typeof PERMISSIONS[number];

export interface Grant {
  /** An access key id, or the URI of one of the groups below. */
  readonly grantee: string;
  readonly permission: Permission;
}

export const ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers";
export const AUTHENTICATED_USERS = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers";
/**
 * The group that delivers access logs. It matches no caller, because the server writes the logs.
 */
export const LOG_DELIVERY = "http://acs.amazonaws.com/groups/s3/LogDelivery";
export const GROUPS: readonly string[] = [ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY];

/** The owners' access key IDs. An unknown owner is undefined. */
export interface Owners {
  /** The owner of the bucket or object that has the ACL. */
  readonly owner: string | undefined;
  readonly bucketOwner: string | undefined;
}

/**
 * The grants that each canned ACL adds to the owner's. "aws-exec-read" adds none, because it refers
 * to an AWS service.
 */
const CANNED: ReadonlyMap<string, readonly Grant[]> = new Map<string, Grant[]>([
  ["private", []],
  ["public-read", [{ grantee: ALL_USERS, permission: "READ" }]],
  ["public-read-write", [
    { grantee: ALL_USERS, permission: "READ" },
    { grantee: ALL_USERS, permission: "WRITE" },
  ]],
  ["authenticated-read", [{ grantee: AUTHENTICATED_USERS, permission: "READ" }]],
  ["aws-exec-read", []],
  ["bucket-owner-read", []],
  ["bucket-owner-full-control", []],
  ["log-delivery-write", [
    { grantee: LOG_DELIVERY, permission: "WRITE" },
    { grantee: LOG_DELIVERY, permission: "READ_ACP" },
  ]],
]);
const BUCKET_OWNER_PERMISSIONS: ReadonlyMap<string, Permission> = new Map([
  ["bucket-owner-read", "READ"],
  ["bucket-owner-full-control", "FULL_CONTROL"],
]);

export function isCannedAcl(name: string): boolean {
  return CANNED.has(name);
}

/**
 * Returns the stored form of the grants. Throws InvalidRequest if there are too many:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html#specifying-grantee
 */
export function storedGrants(grants: readonly Grant[]): string {
  if (grants.length <= LIMITS.grantsMax) return JSON.stringify(grants);
  throw invalidRequest(`An ACL must not have more than ${LIMITS.grantsMax} grants.`);
}

/** Expands a stored ACL into its grants. An unknown canned ACL is treated as private. */
export function grantsOf(acl: string, { owner = "", bucketOwner = "" }: Owners): readonly Grant[] {
  if (acl.startsWith("[")) return JSON.parse(acl) as Grant[];
  const permission = BUCKET_OWNER_PERMISSIONS.get(acl);
  return [
    { grantee: owner, permission: "FULL_CONTROL" },
    ...(CANNED.get(acl) ?? []),
    ...(permission === undefined || owner === bucketOwner
      ? []
      : [{ grantee: bucketOwner, permission }]),
  ];
}

export function isPublicGrant({ grantee }: Grant): boolean {
  return grantee === ALL_USERS || grantee === AUTHENTICATED_USERS;
}

/**
 * Returns whether the grants only give the owner full control. A bucket with ACLs disabled still
 * accepts such an ACL:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html
 */
export function isOnlyForOwner(grants: readonly Grant[], owner: string | undefined): boolean {
  return grants.length > 0 &&
    grants.every(({ grantee, permission }) =>
      grantee === (owner ?? "") && permission === "FULL_CONTROL"
    );
}
