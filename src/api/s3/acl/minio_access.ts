/**
 * MinIO ignores ACL headers, so applications can send `public-read` without their owners noticing.
 * A bucket that replaces a MinIO bucket must ignore them too, or those uploads become public.
 */

import { LRUCache } from "lru-cache";
import { notImplemented, S3Error } from "../../../base/errors.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import { followsMinio } from "../../../store/minio_origin.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { hasAclHeader } from "../../protocol/headers/acl_headers.ts";
import type { Operation } from "../../protocol/operation.ts";

interface Services {
  readonly store: Pick<ObjectStore, "findBucket" | "knownSettings" | "listBuckets">;
  readonly replacesMinio?: boolean;
}

const ACL_FIELD = /^(?:acl$|x-amz-acl$|x-amz-grant-|x-amz-object-ownership$)/;

/**
 * The cached result of `followsMinioInNewBuckets`, so that CreateBucket does not list all buckets
 * each time. It expires because an import can add buckets.
 */
const hasMinioBuckets = new LRUCache<Services["store"], boolean>({
  max: 1,
  ttl: 1_000,
  ttlResolution: 0,
});

/** Decides by the cached settings of the bucket, so that no lookup is needed. */
export function isKnownToFollowMinio({ store, replacesMinio }: Services, bucket: string): boolean {
  return followsMinio(store.knownSettings(bucket), replacesMinio);
}

/** Returns whether the server replaces MinIO, or has a bucket that follows MinIO's rules. */
export async function followsMinioInNewBuckets(services: Services): Promise<boolean> {
  const { store, replacesMinio } = services;
  if (replacesMinio) return true;
  const hasAny = hasMinioBuckets.get(store) ??
    (await store.listBuckets()).some(({ settings }) => followsMinio(settings));
  if (!hasMinioBuckets.has(store)) hasMinioBuckets.set(store, hasAny);
  return hasAny;
}

/** Returns the request without the ACL headers that its bucket ignores. */
export function withoutIgnoredAcl(
  request: IncomingRequest,
  operation: Operation,
  services: Services,
): IncomingRequest | Promise<IncomingRequest> {
  const { headers } = request;
  const isCreation = operation.name === "CreateBucket";
  const hasAcl = hasAclHeader(headers) || (isCreation && headers.has("x-amz-object-ownership"));
  if (!hasAcl || operation.kind === "service" || operation.name.endsWith("Acl")) return request;
  const ignoredAcl = headers.get("x-amz-acl");
  const ignoring = isCreation
    ? followsMinioInNewBuckets(services)
    : ignoresAcl(services, operation.bucket, ignoredAcl);
  return ignoring.then((ignores) =>
    ignores ? { ...request, headers: dropAcl(headers), ignoredAcl } : request
  );
}

/** Returns the fields of a form without the ACL that its bucket ignores. */
export async function withoutIgnoredAclFields(
  fields: ReadonlyMap<string, string>,
  bucket: string,
  services: Services,
): Promise<ReadonlyMap<string, string>> {
  const hasAcl = fields.has("acl") || hasAclHeader(fields);
  return hasAcl && await ignoresAcl(services, bucket, fields.get("acl")) ? dropAcl(fields) : fields;
}

/** Returns MinIO's error for a request whose purpose is to set an ACL. */
export function aclsNotImplemented(): S3Error {
  return notImplemented(
    "This bucket has no ACLs, as in MinIO. Use a bucket policy, or turn ACLs on with " +
      "PutBucketOwnershipControls.",
  );
}

/** Looks the bucket up unless the ACL is harmless, because a node may not know a new bucket yet. */
async function ignoresAcl(services: Services, bucket: string, acl?: string): Promise<boolean> {
  if (acl === "private") return isKnownToFollowMinio(services, bucket);
  return followsMinio((await services.store.findBucket(bucket))?.settings, services.replacesMinio);
}

function dropAcl(fields: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
  return new Map([...fields].filter(([name]) => !ACL_FIELD.test(name)));
}
