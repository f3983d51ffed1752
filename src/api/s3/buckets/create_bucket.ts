/** CreateBucket. A bucket is owned by the access key that creates it. */

import { type Payload, readSmallBody } from "../../auth/body/payload.ts";
import { invalidArgument, notImplemented, S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { MINIO_ACCESS } from "../../../store/minio_origin.ts";
import { invalidBucketName, isBucketName, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo, BucketInit, ObjectStore } from "../../../store/object_store.ts";
import { bucketArn, regionOf } from "./bucket.ts";
import { authorizeBody } from "../authorize.ts";
import type { BucketHandler, Services } from "../call.ts";
import { requireAcceptable } from "../acl/accept_acl.ts";
import { followsMinioInNewBuckets } from "../acl/minio_access.ts";
import { findAcl } from "../../protocol/headers/acl_headers.ts";
import { checkOwnership, isOwnership } from "./public_access.ts";
import { LOCK_WITHOUT_RETENTION } from "../lock/bucket_lock.ts";
import { refuseUnsupported } from "../objects/object_meta.ts";
import { accessKeyIdOf } from "../../auth/keyring.ts";
import { Reply } from "../../protocol/reply.ts";
import { parseTags } from "../../protocol/headers/tags.ts";
import { parseXml } from "../../protocol/xml_reader.ts";

const LOCK_HEADER = "x-amz-bucket-object-lock-enabled";
/** zs3's header that makes the request fail for an existing bucket in every region. */
const MUST_BE_NEW_HEADER = "x-zs3-must-be-new";
const OWNERSHIP_HEADER = "x-amz-object-ownership";

/** The only S3 region in which recreating a bucket that the caller already owns succeeds. */
const LENIENT_REGION = "us-east-1";
const REGION = /^[A-Za-z0-9-]{1,63}$/;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html */
export const createBucket: BucketHandler = async (call) => {
  const { operation: { bucket }, request, caller, payload, services } = call;
  refuseUnsupported(request.headers);
  const isLocking = readLocking(request.headers);
  const acl = findAcl(request.headers) ?? "private";
  const settings = {
    ...(isLocking && { lock: LOCK_WITHOUT_RETENTION }),
    ...readOwnership(request.headers),
    ...(await followsMinioInNewBuckets(services) && MINIO_ACCESS),
  };
  const configuration = await readConfiguration(payload, services.signedRegion);
  await authorizeBody(call, { region: configuration.region, requestTags: configuration.tags });
  const owner = accessKeyIdOf(caller);
  const init: BucketInit = {
    owner,
    acl,
    ...configuration,
    ...(isLocking && { versioning: "Enabled" }),
    ...(Object.keys(settings).length > 0 && { settings }),
  };
  checkOwnership(init);
  requireAcceptable(acl, init, services.keyring);
  const found = await services.store.findBucket(bucket);
  const isNew = found === undefined || (found.isMissing && found.owner === owner);
  if (isNew && !isBucketName(bucket)) throw invalidBucketName(bucket);
  const existing = isNew ? await createOrFind(services.store, bucket, init) : found;
  if (existing !== undefined) {
    checkExisting(existing, init, services);
    if (request.headers.get(MUST_BE_NEW_HEADER) === "true") {
      throw new S3Error("BucketAlreadyOwnedByYou", { details: { BucketName: bucket } });
    }
  }
  return new Reply(null, {
    headers: { location: `/${bucket}`, "x-amz-bucket-arn": bucketArn(bucket) },
  });
};

function readLocking(headers: ReadonlyMap<string, string>): boolean {
  const value = headers.get(LOCK_HEADER) ?? "false";
  if (/^(?:true|false)$/i.test(value)) return value.toLowerCase() === "true";
  throw invalidArgument(`The ${LOCK_HEADER} header must be true or false.`, LOCK_HEADER, value);
}

function readOwnership(headers: ReadonlyMap<string, string>): { ownership?: string } {
  const ownership = headers.get(OWNERSHIP_HEADER);
  if (ownership === undefined) return {};
  if (isOwnership(ownership)) return { ownership };
  throw invalidArgument(
    `The ${OWNERSHIP_HEADER} header must be BucketOwnerEnforced, BucketOwnerPreferred or ObjectWriter.`,
    OWNERSHIP_HEADER,
    ownership,
  );
}

/** Creates the bucket and returns undefined, or returns one that was created concurrently. */
export async function createOrFind(
  store: ObjectStore,
  bucket: string,
  init: BucketInit,
): Promise<BucketInfo | undefined> {
  if (await isAtBucketLimit(store)) throw new S3Error("TooManyBuckets");
  try {
    await store.createBucket(bucket, init);
    return undefined;
  } catch (error) {
    const isConcurrent = error instanceof S3Error && error.code === "BucketAlreadyExists";
    const existing = isConcurrent ? await store.findBucket(bucket) : undefined;
    if (existing === undefined) throw error;
    return existing;
  }
}

/**
 * Throws BucketAlreadyExists if the bucket has another owner. Otherwise throws
 * BucketAlreadyOwnedByYou, except in us-east-1. A bucket that was restored, imported or made by
 * hand has no owner, and counts as the caller's. Clients of a bucket from MinIO expect
 * BucketAlreadyOwnedByYou, which MinIO returns to every caller.
 */
function checkExisting(
  existing: BucketInfo,
  { owner, region = LENIENT_REGION, settings = {} }: BucketInit,
  services: Services,
): void {
  const details = { BucketName: existing.name };
  if (existing.settings?.fromMinio !== undefined) {
    throw new S3Error("BucketAlreadyOwnedByYou", { details });
  }
  if ((existing.owner ?? owner) !== owner) throw new S3Error("BucketAlreadyExists", { details });
  const mayRepeat = region === LENIENT_REGION && regionOf(existing, services) === LENIENT_REGION;
  if (!mayRepeat) throw new S3Error("BucketAlreadyOwnedByYou", { details });
  // Success would suggest that the bucket now has the protection.
  const { lock, ownership } = existing.settings ?? {};
  const lacksLock = settings.lock !== undefined && lock === undefined;
  const keepsAcls = settings.ownership === "BucketOwnerEnforced" &&
    ownership !== settings.ownership;
  if (lacksLock || keepsAcls) {
    const message = "You already own this bucket, but without the requested lock or ownership.";
    throw new S3Error("BucketAlreadyOwnedByYou", { message, details });
  }
}

/**
 * Reads the `CreateBucketConfiguration` body. Throws MalformedXML, NotImplemented and the errors of
 * `parseRegion` and `parseTags`.
 */
async function readConfiguration(
  payload: Payload,
  signedRegion: string | undefined,
): Promise<Pick<BucketInit, "region" | "tags">> {
  if (!payload.present) return {};
  const bytes = await readSmallBody(payload);
  if (bytes.length === 0) return {};
  const root = parseXml(bytes, "CreateBucketConfiguration").withoutUnknown(
    // A storage class is only a label, so a default class for the bucket is ignored.
    ["LocationConstraint", "Location", "Bucket", "Tags", "StorageClass"],
    { reserved: ["Tag", "ObjectLock"] },
  );
  const unsupported = ["Location", "Bucket"].find((name) =>
    root.find(name)?.children.length || root.findValue(name)
  );
  if (unsupported !== undefined) {
    const message = `The ${unsupported} element of CreateBucketConfiguration is not implemented.`;
    throw notImplemented(message, { ArgumentName: unsupported });
  }
  const constraint = root.findValue("LocationConstraint") ?? "";
  const tags = root.find("Tags");
  return {
    ...(constraint !== "" && { region: parseRegion(constraint, signedRegion) }),
    ...(tags !== undefined && { tags: parseTags(tags, LIMITS.bucketTagsMax) }),
  };
}

/**
 * Validates a location constraint. The region is only a label, so any well-formed name is accepted.
 * However, a server that accepts signatures for only one region rejects other regions, because
 * clients could not sign requests for such a bucket.
 */
function parseRegion(constraint: string, signedRegion: string | undefined): string {
  const region = constraint === "EU" ? "eu-west-1" : constraint; // A legacy alias.
  const isPossible = signedRegion === undefined || signedRegion === region;
  if (isPossible && REGION.test(region)) return region;
  throw new S3Error("InvalidLocationConstraint", { details: { LocationConstraint: constraint } });
}

/** The system bucket does not count toward the limit, because no client can see it. */
async function isAtBucketLimit(store: ObjectStore): Promise<boolean> {
  const excess = store.knownBucketCount() - LIMITS.bucketsMax;
  return excess > 0 || (excess === 0 && await store.findBucket(SYSTEM_BUCKET) === undefined);
}
