/** The steps that admin endpoints with JSON requests, replies and errors share. */

import { S3Error } from "../../base/errors.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import { openPayload, readSmallBody } from "../auth/body/payload.ts";
import { errorMessage, headersOf, statusOf, toS3Error } from "../protocol/error_reply.ts";
import { parseFields } from "../protocol/json_body.ts";
import { Fields } from "../protocol/json_fields.ts";
import { jsonReply, type Reply } from "../protocol/reply.ts";
import type { Services } from "../s3/call.ts";
import {
  type AdminRequest,
  answerConsolePreflight,
  COMMAND_HEADER,
  requireAdmin,
} from "./admin_request.ts";

/** Replies with the result of `answer`, or with `{"error": MESSAGE}`. Never rejects. */
export async function answerJson(
  { log }: Pick<Services, "log">,
  request: AdminRequest,
  answer: () => Promise<unknown>,
): Promise<Reply> {
  const { raw, requestId, progress } = request;
  try {
    return answerConsolePreflight(request) ?? jsonReply(raw, await answer());
  } catch (cause) {
    const error = progress.error = toS3Error(cause, requestId, log);
    const init = { status: statusOf(error), headers: headersOf(error) };
    return jsonReply(raw, { error: errorMessage(error) }, init);
  }
}

/** Throws unless the request is a POST with COMMAND_HEADER. */
export function requireCommand({ method, headers }: Request): void {
  if (method !== "POST") throw new S3Error("MethodNotAllowed", { headers: { allow: "POST" } });
  // A page on another site can make a browser send a POST, but cannot add a custom header.
  if (!headers.has(COMMAND_HEADER)) throw new S3Error("AccessDenied");
}

/** Reads a JSON object that an administrator has signed. */
export async function readCommandBody(request: AdminRequest): Promise<Fields> {
  const incoming = openIncomingRequest(request.raw, request.requestId);
  const payload = openPayload(incoming, requireAdmin(request));
  return new Fields(parseFields(await readSmallBody(payload, LIMITS.actionBytesMax)), "the body");
}
