/**
 * The parameter `x-zs3-file-time=true` of ListObjectsV2, GetObject and HeadObject, with which the
 * console learns the date that a file has kept. `LastModified` remains the time of the write.
 */

import { findQuery, type IncomingRequest } from "../../base/http/incoming_request.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { Store } from "../../store/store.ts";
import type { Call } from "./call.ts";

/** The name of the query parameter, and of the header that has the date in seconds. */
export const FILE_TIME = "x-zs3-file-time";

/** Returns the date of a version's file, or undefined unless that is earlier than the write. */
export type FileTimeOf = (object: ObjectInfo) => number | undefined;

export function wantsFileTimes(request: IncomingRequest): boolean {
  return findQuery(request, FILE_TIME) === "true";
}

/** Returns undefined unless the request asks for the dates, and the store has plain files. */
export function findFileTimes(
  { request, services: { store } }: Pick<Call, "request" | "services">,
): FileTimeOf | undefined {
  const tree = wantsFileTimes(request) && store instanceof Store ? store.index.tree : undefined;
  if (tree === undefined) return undefined;
  return (object) => {
    // A link has the date of its target, which the caller may not be allowed to read.
    if (object.meta.linkTarget !== undefined) return undefined;
    const mtimeMs = tree.findMtime(object);
    return mtimeMs < object.modifiedMs ? mtimeMs : undefined;
  };
}

/** Formats the value of the response header. */
export function formatFileTime(mtimeMs: number): string {
  return String(Math.floor(mtimeMs / 1000));
}
