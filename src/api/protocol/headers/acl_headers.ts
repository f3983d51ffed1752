/** Parses the ACL headers of a request: a canned ACL or explicit grants. */

import { invalidArgument, invalidRequest, S3Error } from "../../../base/errors.ts";
import { type Grant, GROUPS, isCannedAcl, type Permission, storedGrants } from "./grants.ts";
import type { HeaderMap } from "../../../base/http/incoming_request.ts";

const CANNED_HEADER = "x-amz-acl";
const GRANT_HEADERS: readonly (readonly [name: string, permission: Permission])[] = [
  ["x-amz-grant-full-control", "FULL_CONTROL"],
  ["x-amz-grant-read", "READ"],
  ["x-amz-grant-write", "WRITE"],
  ["x-amz-grant-read-acp", "READ_ACP"],
  ["x-amz-grant-write-acp", "WRITE_ACP"],
];
const GRANTEE = /^\s*(id|uri|emailAddress)\s*=\s*(?:"([^"]*)"|([^\s"]*))\s*$/i;

export function hasAclHeader(headers: HeaderMap): boolean {
  return headers.has(CANNED_HEADER) || GRANT_HEADERS.some(([name]) => headers.has(name));
}

/**
 * Returns the requested ACL in its stored form, or undefined if there are no ACL headers. Throws
 * InvalidArgument, InvalidRequest or MethodNotAllowed.
 */
export function findAcl(headers: HeaderMap): string | undefined {
  if (!hasAclHeader(headers)) return undefined;
  const canned = headers.get(CANNED_HEADER);
  const grants = GRANT_HEADERS.flatMap(([name, permission]) => {
    const value = headers.get(name);
    return value === undefined ? [] : parseGrantees(name, value, permission);
  });
  if (canned === undefined) return storedGrants(grants);
  if (grants.length > 0) {
    throw invalidRequest("Specifying both Canned ACLs and Header Grants is not allowed");
  }
  if (isCannedAcl(canned)) return canned;
  throw invalidArgument("Unknown canned ACL.", CANNED_HEADER, canned);
}

/** Throws InvalidArgument unless `uri` is one of S3's predefined groups. */
export function checkGroup(uri: string): string {
  if (GROUPS.includes(uri)) return uri;
  throw invalidArgument("Invalid group uri", "uri", uri);
}

/**
 * Returns the error that S3 has given for email grantees since October 2025:
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectAcl.html
 */
export function emailGrantee(): S3Error {
  return new S3Error("MethodNotAllowed", {
    message: "Grants to e-mail addresses are not supported. Name the access key id.",
  });
}

/** Parses a grant header of the form `id="…", uri="…"`. */
function parseGrantees(name: string, value: string, permission: Permission): Grant[] {
  return value.split(",").map((text) => {
    const [, kind, quoted, bare = ""] = GRANTEE.exec(text) ?? [];
    const grantee = quoted ?? bare;
    switch (kind?.toLowerCase()) {
      case "id":
        return { grantee, permission };
      case "uri":
        return { grantee: checkGroup(grantee), permission };
      case "emailaddress":
        throw emailGrantee();
      default:
        throw invalidArgument("Argument format not recognized", name, value);
    }
  });
}
