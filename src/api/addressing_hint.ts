/**
 * Explains the failures of an SDK that lacks `forcePathStyle`, and so sends `BUCKET.localhost`. The
 * host cannot decide the addressing, because proxies use names such as `minio.localhost`.
 */

import { S3Error } from "../base/errors.ts";
import { authorityOf } from "../base/http/incoming_request.ts";
import { isBucketName } from "../store/names.ts";
import { errorMessage } from "./protocol/error_reply.ts";
import { bucketOfHost } from "./s3/recognize.ts";
import type { Exchange } from "./s3/request_log.ts";
import type { ServerState } from "./server_state.ts";

const HINT = "The client seems to put the bucket into the host name. Turn on its path-style " +
  "addressing (forcePathStyle), or start zs3 with --domain=localhost.";

/** The error codes that result from reading a key as a bucket, or a bucket as the service. */
const SYMPTOM =
  /^(?:AccessDenied|Invalid(?:Argument|BucketName|Request)|MalformedXML|MaxMessageLengthExceeded|MethodNotAllowed|NoSuchBucket|NotImplemented)$/;

/** Returns the error, with the hint in its message and its logged cause if the hint applies. */
export async function withAddressingHint(
  { domains, services }: ServerState,
  { raw, progress: { address } }: Exchange,
  error: unknown,
): Promise<unknown> {
  if (!(error instanceof S3Error) || !SYMPTOM.test(error.code)) return error;
  const host = authorityOf(raw);
  const name = bucketOfHost(host, ["localhost"]) ?? "";
  if (!isBucketName(name) || bucketOfHost(host, domains) !== undefined) return error;
  const exists = (bucket: string) => services.store.findBucket(bucket).then(Boolean, () => false);
  const isLikely = address?.kind === "service"
    ? error.code !== "AccessDenied"
    : await exists(name) && !(address && await exists(address.bucket));
  if (!isLikely) return error;
  const { code, details, headers } = error;
  const message = `${errorMessage(error).replace(/\.$/, "")}. ${HINT}`;
  return new S3Error(code, { message, details, headers, cause: HINT });
}
