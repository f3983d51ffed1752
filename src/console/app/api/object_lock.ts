/** Reads and changes the legal hold and the retention of a version. */

import { client, pathOf, type RequestHeaders } from "./client.ts";
import type { VersionId } from "./objects.ts";
import { element, leaf } from "./xml.ts";

export interface Retention {
  readonly mode: "GOVERNANCE" | "COMPLIANCE";
  readonly until: Date;
}

export interface Lock {
  readonly isHeld: boolean;
  /** The retention, unless there is none or it has ended. */
  readonly retention: Retention | undefined;
}

/** Parses the headers of a HEAD request. */
export function lockOf(headers: Headers): Lock {
  const mode = headers.get("x-amz-object-lock-mode") === "COMPLIANCE" ? "COMPLIANCE" : "GOVERNANCE";
  const until = new Date(headers.get("x-amz-object-lock-retain-until-date") ?? 0);
  return {
    isHeld: headers.get("x-amz-object-lock-legal-hold") === "ON",
    retention: until > new Date() ? { mode, until } : undefined,
  };
}

export function setLegalHold(bucket: string, version: VersionId, isHeld: boolean): Promise<void> {
  const body = element("LegalHold", leaf("Status", isHeld ? "ON" : "OFF"));
  return putLock(bucket, version, "legal-hold", body);
}

/** S3 turns a governance retention into a compliance retention only with `bypassesGovernance`. */
export function setRetention(
  bucket: string,
  version: VersionId,
  { mode, until }: Retention,
  bypassesGovernance: boolean,
): Promise<void> {
  const terms = [leaf("Mode", mode), leaf("RetainUntilDate", until.toISOString())];
  const headers = bypassesGovernance ? { "x-amz-bypass-governance-retention": "true" } : undefined;
  return putLock(bucket, version, "retention", element("Retention", ...terms), headers);
}

async function putLock(
  bucket: string,
  { key, versionId }: VersionId,
  name: string,
  body: string,
  headers: RequestHeaders = {},
): Promise<void> {
  const query = { [name]: "", versionId };
  await client.send({ method: "PUT", path: pathOf(bucket, key), query, headers, body });
}
