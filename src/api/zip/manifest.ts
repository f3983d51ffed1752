/** Parses the list of objects for a ZIP download, and derives the names of their entries. */

import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { checkKey, isOperatorBucketName } from "../../store/names.ts";

export interface Manifest {
  /** The file name of the download. */
  readonly name: string;
  readonly bucket: string;
  /** The prefix of all keys, which the entry names omit. */
  readonly prefix: string;
  /** The query parameters that the presigned URLs of all objects share. */
  readonly query: string;
  /** Each object's key, and the remaining query parameters of its presigned URL. */
  readonly objects: readonly (readonly [key: string, query: string])[];
}

/** Parses a `text/plain` form with the single field `manifest`. Throws InvalidRequest. */
export function parseManifest(form: string): Manifest {
  const { name, bucket, prefix, query, objects } = parseField(form);
  if (
    typeof name !== "string" || typeof bucket !== "string" || typeof prefix !== "string" ||
    typeof query !== "string" || !Array.isArray(objects) || !objects.every(isPair)
  ) throw invalid("must have the fields name, bucket, prefix, query and objects");
  if (!isOperatorBucketName(bucket)) throw invalid("must name a valid bucket");
  if (objects.length === 0 || objects.length > LIMITS.zipEntriesMax) {
    throw invalid(`must list 1 to ${LIMITS.zipEntriesMax} objects`);
  }
  checkKey(name);
  for (const [key] of objects) {
    checkKey(key);
    if (!key.startsWith(prefix) || key === prefix) throw invalid("has a key outside its prefix");
  }
  return { name, bucket, prefix, query, objects };
}

/**
 * Returns a name for `path` that is not in `taken` and that no program extracts outside the target
 * folder, and adds the name to `taken`. On Windows, a backslash is a separator, a colon selects a
 * drive, and trailing dots and spaces are ignored. A folder's path and name end with "/".
 */
export function claimEntryName(path: string, taken: Set<string>): string {
  const isFolder = path.endsWith("/");
  const safe = (isFolder ? path.slice(0, -1) : path).split("/")
    .map((segment) => /^[. ]*$/.test(segment) ? "_" : segment.replace(/[\\:\p{Cc}]/gu, "_"))
    .join("/");
  const end = isFolder ? "/" : "";
  let name = safe + end;
  // The suffix starts at the number of names, so that many equal names do not take quadratic time.
  for (let number = taken.size; taken.has(name); number++) {
    name = safe.replace(/(?:\.[^./]+)?$/, (extension) => ` (${number})${extension}`) + end;
  }
  taken.add(name);
  return name;
}

function parseField(form: string): Readonly<Record<string, unknown>> {
  try {
    return { ...JSON.parse(form.replace(/^manifest=/, "")) };
  } catch {
    throw invalid("is not valid JSON");
  }
}

function isPair(value: unknown): value is readonly [string, string] {
  return Array.isArray(value) && typeof value[0] === "string" && typeof value[1] === "string";
}

function invalid(fault: string): S3Error {
  return new S3Error("InvalidRequest", { message: `The manifest of the ZIP file ${fault}.` });
}
