/** DeleteObject: removes an object or version, or adds a delete marker in a versioned bucket. */

import { causeOf, type Handler } from "../call.ts";
import type { Deletion } from "../../../store/object_store.ts";
import { mayBypassGovernance } from "../authorize.ts";
import { findDeleteCondition } from "./conditions.ts";
import { versionHeader } from "./object_headers.ts";
import type { ObjectOperation } from "../../protocol/operation.ts";
import { noContent, type ReplyHeaders } from "../../protocol/reply.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html */
export const deleteObject: Handler<ObjectOperation> = async (call) => {
  const { operation, request: { headers }, services: { store } } = call;
  const condition = await mayBypassGovernance(call, operation)
    ? { ...findDeleteCondition(headers), mayBypassGovernance: true }
    : findDeleteCondition(headers);
  const deletion = await store.delete(operation, condition, causeOf(call));
  return noContent(deletionHeaders(deletion));
};

function deletionHeaders(deletion: Deletion): ReplyHeaders {
  const headers = versionHeader(deletion);
  if (deletion.isMarker) headers["x-amz-delete-marker"] = "true";
  return headers;
}
