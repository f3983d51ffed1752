/** Bucket lookup, the removal of settings, and the owner elements of listings. */

import type { Caller } from "../../auth/keyring.ts";
import { S3Error, type S3ErrorCode } from "../../../base/errors.ts";
import { missingBucket } from "../../../store/find_object.ts";
import { allowsObjectOwners, ownerOfObject } from "../../../store/rules/object_owner.ts";
import type {
  BucketInfo,
  BucketPatch,
  DeleteMarker,
  ObjectInfo,
  ObjectStore,
} from "../../../store/object_store.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { noContent } from "../../protocol/reply.ts";
import type { Handler, Services } from "../call.ts";
import { group, leaf, markup, type Xml } from "../../protocol/xml.ts";

/** Returns the bucket. Throws NoSuchBucket, or ServiceUnavailable if its data is missing. */
export async function requireBucket(store: ObjectStore, bucket: string): Promise<BucketInfo> {
  const info = await store.findBucket(bucket);
  if (info === undefined) throw new S3Error("NoSuchBucket", { details: { BucketName: bucket } });
  if (info.isMissing) throw missingBucket();
  return info;
}

/** Returns the error for a bucket that lacks the requested configuration. */
export function notConfigured(code: S3ErrorCode, bucket: string): S3Error {
  return new S3Error(code, { details: { BucketName: bucket } });
}

/** Returns the handler of an operation that deletes a configuration by applying `patch`. */
export function deleteWith(patch: BucketPatch): Handler<BucketOperation> {
  return async ({ operation, services }) => {
    await services.store.updateBucket(operation.bucket, patch);
    return noContent();
  };
}

/**
 * Returns the bucket's region. A region configured for the server overrides the region that the
 * bucket was created with.
 */
export function regionOf(
  bucket: BucketInfo,
  { region, signedRegion }: Pick<Services, "region" | "signedRegion">,
): string {
  return signedRegion ?? bucket.region ?? region;
}

export function bucketArn(name: string): string {
  return `arn:aws:s3:::${name}`;
}

export function bucketOwner(bucket: BucketInfo, caller: Caller): Xml {
  return ownerElement("Owner", unlessAnonymous(caller, bucket.owner));
}

/**
 * Returns a function that gives the `<Owner>` of a listed object. Anonymous callers get no such
 * element, because an owner is an access key id.
 */
export function objectOwners(
  bucket: BucketInfo,
  caller: Caller,
): (object: Pick<ObjectInfo, "meta"> | DeleteMarker) => Xml {
  if (caller.kind === "anonymous") return () => markup("");
  const owner = bucketOwner(bucket, caller);
  if (!allowsObjectOwners(bucket)) return () => owner;
  return (object) =>
    "meta" in object ? ownerElement("Owner", ownerOfObject(bucket, object.meta)) : owner;
}

/** Returns the access key id, or undefined for an anonymous caller, who must not see it. */
export function unlessAnonymous(
  caller: Caller,
  accessKeyId: string | undefined,
): string | undefined {
  return caller.kind === "anonymous" ? undefined : accessKeyId;
}

/** Returns an element with ID and DisplayName children, which are empty if the id is unknown. */
export function ownerElement(name: "Owner" | "Initiator", accessKeyId: string | undefined): Xml {
  const id = accessKeyId ?? "";
  return group(name, [leaf("ID", id), leaf("DisplayName", id)]);
}
