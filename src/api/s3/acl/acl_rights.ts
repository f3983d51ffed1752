/**
 * Maps ACL permissions to the actions that they allow:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/acl-overview.html#permissions
 */

import { accessKeyIdOf, type Caller } from "../../auth/keyring.ts";
import { ownerOfObject } from "../../../store/rules/object_owner.ts";
import type { BucketInfo, ObjectMeta } from "../../../store/object_store.ts";
import { findPublicAccess } from "../buckets/public_access.ts";
import {
  ALL_USERS,
  AUTHENTICATED_USERS,
  type Grant,
  grantsOf,
  isPublicGrant,
  type Permission,
} from "../../protocol/headers/grants.ts";

export interface AclQuestion {
  readonly caller: Caller;
  /** The policy action name, without the "s3:" prefix. */
  readonly action: string;
  readonly bucket: Pick<BucketInfo, "owner" | "acl" | "settings">;
  /** The metadata of the existing object, if there is one. */
  readonly object: ObjectMeta | undefined;
}

/**
 * The bucket permission that each action needs. READ includes GetBucketLocation, because clients
 * call it before they list.
 */
const BUCKET_RIGHTS: Readonly<Record<string, Permission>> = {
  ListBucket: "READ",
  ListBucketVersions: "READ",
  ListBucketMultipartUploads: "READ",
  GetBucketLocation: "READ",
  GetBucketAcl: "READ_ACP",
  PutBucketAcl: "WRITE_ACP",
  PutObject: "WRITE",
  DeleteObject: "WRITE",
};

const OBJECT_RIGHTS: Readonly<Record<string, Permission>> = {
  GetObject: "READ",
  GetObjectAttributes: "READ",
  GetObjectAcl: "READ_ACP",
  PutObjectAcl: "WRITE_ACP",
};

export function isAllowedByAcl({ caller, action, bucket, object }: AclQuestion): boolean {
  const { owner: bucketOwner, acl } = bucket;
  const bucketPermission = BUCKET_RIGHTS[action];
  if (bucketPermission !== undefined) {
    const grants = grantsInForce(bucket, grantsOf(acl, { owner: bucketOwner, bucketOwner }));
    if (!isGranted(grants, bucketPermission, caller)) return false;
    // WRITE lets a grantee create objects, but overwrite or delete only the objects that it owns.
    return bucketPermission !== "WRITE" || object === undefined ||
      isOwnerOfObject(caller, bucket, object);
  }
  const objectPermission = findObjectRight(action);
  if (objectPermission === undefined || object === undefined) return false;
  if (isOwnerOfObject(caller, bucket, object)) return true;
  const owner = ownerOfObject(bucket, object);
  return isGranted(
    grantsInForce(bucket, grantsOf(object.acl, { owner, bucketOwner })),
    objectPermission,
    caller,
  );
}

/** Returns whether the action is governed by the object's ACL rather than the bucket's. */
export function isObjectAclAction(action: string): boolean {
  return findObjectRight(action) !== undefined;
}

function findObjectRight(action: string): Permission | undefined {
  return OBJECT_RIGHTS[action.replace("ObjectVersion", "Object")];
}

function isOwnerOfObject(
  caller: Caller,
  bucket: AclQuestion["bucket"],
  object: ObjectMeta,
): boolean {
  return caller.kind === "signed" && ownerOfObject(bucket, object) === accessKeyIdOf(caller);
}

export function grantsInForce(
  bucket: AclQuestion["bucket"],
  grants: readonly Grant[],
): readonly Grant[] {
  if (bucket.settings === undefined) return grants;
  if (bucket.settings.ownership === "BucketOwnerEnforced") return [];
  const { ignorePublicAcls } = findPublicAccess(bucket);
  return ignorePublicAcls ? grants.filter((grant) => !isPublicGrant(grant)) : grants;
}

function isGranted(grants: readonly Grant[], permission: Permission, caller: Caller): boolean {
  return grants.some((grant) =>
    (grant.permission === permission || grant.permission === "FULL_CONTROL") &&
    isGrantee(grant.grantee, caller)
  );
}

function isGrantee(grantee: string, caller: Caller): boolean {
  if (grantee === ALL_USERS) return true;
  if (caller.kind === "anonymous") return false;
  return grantee === AUTHENTICATED_USERS || grantee === accessKeyIdOf(caller);
}
