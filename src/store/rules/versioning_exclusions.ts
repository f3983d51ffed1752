/**
 * MinIO's extension that excludes some keys of a versioned bucket from versioning. A node of an
 * earlier release ignores the setting, and therefore keeps more versions, never fewer.
 */

import { memoizeLast } from "../../base/memoize_last.ts";
import type { BucketInfo } from "../object_store.ts";

/** The value of the bucket setting `versioningExclusions`, which is stored as JSON. */
export interface VersioningExclusions {
  /** Key prefixes, in which `*` matches any string and `?` any character. */
  readonly prefixes: readonly string[];
  /** Whether keys that end in a slash are excluded. */
  readonly folders: boolean;
}

export const parseExclusions = memoizeLast((text: string): VersioningExclusions =>
  JSON.parse(text)
);

/** Returns whether writes of `key` replace its null version although versioning is enabled. */
export function isExcludedFromVersioning(
  { versioning, settings }: BucketInfo,
  key: string,
): boolean {
  const text = settings?.versioningExclusions;
  // A node of an earlier release may have enabled Object Lock despite the exclusions.
  if (text === undefined || versioning !== "Enabled" || settings?.lock !== undefined) return false;
  const { prefixes, folders } = parseExclusions(text);
  return (folders && key.endsWith("/")) || prefixes.some((prefix) => hasPrefix(key, prefix));
}

/** Works like `isExcludedFromVersioning`. For a prefix, asks about any key that starts with it. */
export function mayExcludeFromVersioning(
  bucket: BucketInfo,
  key: string,
  isPrefix: boolean,
): boolean {
  const text = bucket.settings?.versioningExclusions;
  if (!isPrefix || text === undefined) return isExcludedFromVersioning(bucket, key);
  // Appending the rest of a pattern to the prefix gives a key that matches it, if any key does.
  return parseExclusions(text).prefixes.some((pattern) => {
    const rest = pattern.slice(Math.min(key.length, `${pattern}*`.indexOf("*")));
    return isExcludedFromVersioning(bucket, `${key}${rest}x`);
  });
}

/** Matches each piece between two asterisks as early as possible, which needs no backtracking. */
function hasPrefix(key: string, pattern: string): boolean {
  const [first = "", ...pieces] = pattern.split("*");
  if (!matchesAt(key, 0, first)) return false;
  let at = first.length;
  for (const piece of pieces) {
    while (!matchesAt(key, at, piece)) if (++at > key.length) return false;
    at += piece.length;
  }
  return true;
}

function matchesAt(key: string, start: number, piece: string): boolean {
  if (start + piece.length > key.length) return false;
  for (let at = 0; at < piece.length; at++) {
    if (piece[at] !== "?" && piece[at] !== key[start + at]) return false;
  }
  return true;
}
