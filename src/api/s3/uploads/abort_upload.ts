/** AbortMultipartUpload: deletes a multipart upload and its parts. */

import { STATUS_CODE } from "@std/http/status";
import type { Handler } from "../call.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { checkInitiated, INITIATED_HEADER } from "../objects/conditions.ts";
import { uploadTarget } from "./upload_target.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_AbortMultipartUpload.html */
export const abortMultipartUpload: Handler<ObjectOperation> = async (call) => {
  const { request: { headers }, services: { store } } = call;
  const target = uploadTarget(call);
  if (headers.has(INITIATED_HEADER)) checkInitiated(headers, await store.findUpload(target));
  await store.abortUpload(target);
  return new Reply(null, { status: STATUS_CODE.NoContent });
};
