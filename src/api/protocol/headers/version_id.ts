/** Parses and validates the version id in a request. */

import { invalidArgument } from "../../../base/errors.ts";
import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import { isUuid, isVersionId } from "../../../store/version_id.ts";

/**
 * Returns the `versionId` query parameter, if present. Throws InvalidArgument if it is malformed.
 */
export function findVersionId(request: IncomingRequest): string | undefined {
  return checkVersionId(findQuery(request, "versionId"));
}

/** Returns `versionId` unchanged, or throws InvalidArgument if it is malformed. */
export function checkVersionId(versionId: string | undefined): string | undefined {
  if (versionId === undefined || isVersionId(versionId) || isUuid(versionId)) return versionId;
  throw invalidArgument(
    versionId === "" ? "Version id cannot be the empty string" : "Invalid version id specified",
    "versionId",
    versionId,
  );
}
