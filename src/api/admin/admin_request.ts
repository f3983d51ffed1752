/** Access checks that all endpoints under `/_zs3/` share. */

import { S3Error } from "../../base/errors.ts";
import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { isFromThisMachine } from "../../base/http/this_machine.ts";
import {
  type AuthContext,
  authenticate,
  type Authentication,
  requireSigned,
} from "../auth/authenticate.ts";
import { requireAction } from "../access/authorize_admin.ts";
import type { Services } from "../s3/call.ts";
import { Reply } from "../protocol/reply.ts";
import type { Progress } from "../s3/request_log.ts";

/** The CLI sends this header with every request that changes something. */
export const COMMAND_HEADER = "x-zs3-command";

export interface AdminRequest {
  readonly raw: Request;
  readonly rawPath: string;
  readonly requestId: string;
  readonly remote: Deno.NetAddr;
  readonly progress: Progress;
  /** The credentials of the configuration. Only `requirePermission` admits IAM users. */
  readonly auth: AuthContext;
}

/** Admits requests from this machine, and otherwise requires an administrator. */
export function requireLocalOrAdmin(request: AdminRequest): void {
  if (!isFromThisMachine(request.raw, request.remote)) requireAdmin(request);
}

/** Throws AccessDenied or an authentication error unless an administrator signed the request. */
export function requireAdmin(request: AdminRequest): Authentication {
  const authentication = authenticateConfigured(request);
  const { caller } = authentication;
  request.progress.caller = caller;
  if (caller.kind === "anonymous" || caller.role !== "admin") throw new S3Error("AccessDenied");
  return authentication;
}

/**
 * Throws AccessDenied or an authentication error unless the caller is an administrator or has
 * `admin:NAME` for every one of `names`. Endpoints that change anything must use `requireAdmin`.
 */
export async function requirePermission(
  services: Services,
  { raw, requestId, auth, progress }: AdminRequest,
  names: readonly string[],
): Promise<void> {
  const { keyring } = services;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const { caller } = await requireSigned(request, { ...auth, keyring }, progress);
  for (const name of names) await requireAction({ request, caller, services }, name);
}

/** Replaces the usual message for an unknown access key, which would mislead an IAM user. */
function authenticateConfigured({ raw, requestId, auth }: AdminRequest): Authentication {
  try {
    return authenticate(openIncomingRequest(raw, requestId), auth);
  } catch (error) {
    if (!(error instanceof S3Error && error.code === "InvalidAccessKeyId")) throw error;
    const message = "This access key is not in the server's configuration. " +
      "Use the administrator's credentials, because IAM users cannot make this request.";
    throw new S3Error(error.code, { message, details: error.details });
  }
}

/** Answers the console's CORS preflight for a command. Returns undefined for any other request. */
export function answerConsolePreflight({ raw, progress }: AdminRequest): Reply | undefined {
  // The dispatcher sets `cors` only for the console's origin, and adds the other CORS headers.
  if (raw.method !== "OPTIONS" || progress.cors === undefined) return undefined;
  const names = raw.headers.get("access-control-request-headers") ?? "";
  return new Reply(null, { headers: { "access-control-allow-headers": names } });
}
