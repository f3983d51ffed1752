/**
 * Binds a request to the consequences that its user was shown. `/_zs3/consequences` returns a
 * digest of them, and the request sends it back in a header.
 */

import { hash } from "node:crypto";
import { S3Error } from "../../base/errors.ts";

export const APPROVAL_HEADER = "x-zs3-approval";

export function approvalOf(effects: readonly string[]): string {
  return hash("sha256", JSON.stringify(effects)).slice(0, 32);
}

/** Throws PreconditionFailed unless `approval` was given for exactly these effects. */
export function requireApproved(approval: string, effects: readonly string[]): void {
  if (approval === approvalOf(effects)) return;
  const message = `Nothing was done, because the consequences have changed. ${effects.join(" ")}`;
  throw new S3Error("PreconditionFailed", { message: message.trim() });
}
