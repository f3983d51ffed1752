/**
 * Refuses MinIO's `x-minio-*` request headers and form fields. Each of them changes what a request
 * means, so that a client would otherwise get a different result than it asked for.
 */

import { notImplemented } from "../../base/errors.ts";
import { isMinioHeader } from "../../base/http/incoming_request.ts";

const FORCE_DELETE = "x-minio-force-delete";

/** The advice for each refused header, by the prefix of the header's name. */
const ALTERNATIVES = [
  [FORCE_DELETE, "Use `mc rm --recursive --versions --force` instead."],
  ["x-minio-force-create", "Create the bucket without it, and change its settings separately."],
  ["x-minio-extract", "Download the ZIP archive and extract it locally."],
  ["x-minio-fanout-list", "Upload the object once, and copy it to the other keys."],
  ["x-minio-meta-", "Use the prefix x-amz-meta- for user metadata."],
  ["x-minio-source-", "zs3 cannot be a target of MinIO's replication. Use `mc mirror` instead."],
] as const;

/** Throws NotImplemented for the first extension of MinIO among the headers or form fields. */
export function refuseMinioHeaders(headers: ReadonlyMap<string, string>, operation: string): void {
  for (const [name, value] of headers) {
    if (!isMinioHeader(name, value) || value === "false") continue;
    // Forcing makes no difference to an empty bucket, and any other is refused as BucketNotEmpty.
    if (name === FORCE_DELETE && operation === "DeleteBucket") continue;
    const [, alternative = "Omit it."] = ALTERNATIVES.find(([start]) => name.startsWith(start)) ??
      [];
    throw notImplemented(`MinIO's extension ${name} is not implemented. ${alternative}`, {
      Header: name,
    });
  }
}
