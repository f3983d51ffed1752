/**
 * The listing parameter `x-zs3-file-time=true`, with which the console shows the date that an
 * uploaded or restored file has kept. `LastModified` remains the time of the write.
 */

import { findQuery, type IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { Store } from "../../../store/store.ts";
import { formatXmlDate } from "../../protocol/http_date.ts";
import type { BucketCall } from "../call.ts";

/** Returns an object's `FileTime` element, or "" if its file has no earlier date. */
export type FileTimeOf = (object: ObjectInfo) => string;

export function wantsFileTimes(request: IncomingRequest): boolean {
  return findQuery(request, "x-zs3-file-time") === "true";
}

/** Returns undefined unless the request asks for the dates, and the store has plain files. */
export function findFileTimes(
  { request, services: { store } }: BucketCall,
): FileTimeOf | undefined {
  const tree = wantsFileTimes(request) && store instanceof Store ? store.index.tree : undefined;
  if (tree === undefined) return undefined;
  return (object) => {
    // A link has the date of its target, which the caller may not be allowed to read.
    if (object.meta.linkTarget !== undefined) return "";
    const mtimeMs = tree.findMtime(object);
    return mtimeMs < object.modifiedMs ? `<FileTime>${formatXmlDate(mtimeMs)}</FileTime>` : "";
  };
}
