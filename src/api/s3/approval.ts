/**
 * Binds a request to the consequences that its user was shown. `/_zs3/consequences` returns a
 * digest of them, and the request sends it back in a header.
 */

import { hash } from "node:crypto";
import { S3Error } from "../../base/errors.ts";

export const APPROVAL_HEADER = "x-zs3-approval";

export interface Announcement {
  /** The sentences for the user. */
  readonly effects: readonly string[];
  /** The facts that an approval covers, if it does not cover the exact sentences. */
  readonly terms?: readonly (string | number)[];
}

export function approvalOf({ effects, terms = effects }: Announcement): string {
  return hash("sha256", JSON.stringify(terms)).slice(0, 32);
}

/**
 * Returns the term for a number of files that are lost. The counts of a busy bucket change with
 * every write, so an approval covers only their power of two.
 */
export function scaleOf(files: number): number {
  return files > 0 ? Math.floor(Math.log2(files)) + 1 : 0;
}

/** Throws PreconditionFailed unless `approval` was given for this announcement. */
export function requireApproved(approval: string, announcement: Announcement): void {
  if (approval === approvalOf(announcement)) return;
  const { effects } = announcement;
  const message = `Nothing was done, because the consequences have changed. ${effects.join(" ")}`;
  throw new S3Error("PreconditionFailed", { message: message.trim() });
}
