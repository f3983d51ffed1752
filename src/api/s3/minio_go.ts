/** Adapts responses that mc and its library minio-go would misread. */

import { BUCKET_KEY, ENCRYPTION_HEADER } from "../protocol/headers/encryption_headers.ts";
import type { ObjectOperation } from "../protocol/operation.ts";
import type { Call, Handler } from "./call.ts";

export function isMinioGo({ request }: Pick<Call<ObjectOperation>, "request">): boolean {
  return request.headers.get("user-agent")?.includes("minio-go") === true;
}

/**
 * Hides the bucket key of an SSE-S3 object from `mc stat`, which takes that header for SSE-KMS.
 * Other clients get it, because Terraform's plan is not empty until it reads the value back.
 */
export function withPlainSseS3(head: Handler<ObjectOperation>): Handler<ObjectOperation> {
  return async (call) => {
    const reply = await head(call);
    const { headers } = reply;
    if (headers[ENCRYPTION_HEADER] === "AES256" && isMinioGo(call)) delete headers[BUCKET_KEY];
    return reply;
  };
}
