/** Names the IAM actions that a request needs, because an AccessDenied response often does not. */

import type { RemoteRequest } from "./s3_client.ts";

/** The subresources of an object, with the end of their action's name and their upload header. */
const SUBRESOURCES = [
  ["tagging", "Tagging", "x-amz-tagging"],
  ["retention", "Retention", "x-amz-object-lock-mode"],
  ["legal-hold", "LegalHold", "x-amz-object-lock-legal-hold"],
] as const;

const VERBS = { GET: "Get", HEAD: "Get", PUT: "Put", POST: "Put", DELETE: "Delete" } as const;

export const BYPASS_HEADER = "x-amz-bypass-governance-retention";

/** Returns the actions of an object request or a listing, and none for other requests. */
export function permissionsOf({ method, key, query = {}, headers = {} }: RemoteRequest): string[] {
  if (key === undefined) return "list-type" in query ? ["s3:ListBucket"] : [];
  if (method === "DELETE" && "uploadId" in query) return ["s3:AbortMultipartUpload"];
  const version = query.versionId === undefined ? "" : "Version";
  const suffix = SUBRESOURCES.find(([name]) => name in query)?.[1] ?? "";
  return [
    `s3:${VERBS[method]}Object${version}${suffix}`,
    ...SUBRESOURCES.flatMap(([, name, header]) => header in headers ? `s3:PutObject${name}` : []),
    ...(BYPASS_HEADER in headers ? ["s3:BypassGovernanceRetention"] : []),
  ];
}
