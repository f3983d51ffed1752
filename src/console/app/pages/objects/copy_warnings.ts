/** Finds the consequences of a copy or a move that the user must confirm before it starts. */

import { readSetting } from "../../api/bucket_settings.ts";
import { listObjects } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { formatCount } from "../../parts/format.ts";
import { listPublicFolders } from "../settings/public_folders.ts";

export interface BucketKeys {
  readonly bucket: string;
  readonly keys: readonly string[];
}

const NAMES_SHOWN_MAX = 3;

/**
 * Returns warnings about the public folders that contain a source or a destination key. `vacated`
 * has the prefixes of the source's folders that lose their public access.
 */
export async function findPublicWarnings(
  sources: BucketKeys,
  targets: BucketKeys,
  vacated: readonly string[],
): Promise<readonly string[]> {
  const [from, to] = await Promise.all([findPublicPaths(sources), findPublicPaths(targets)]);
  const ended = vacated.map((prefix) => `${sources.bucket}/${prefix}`);
  const left = from.filter((path) => !to.includes(path) && !ended.includes(path));
  return [
    ended.length > 0 &&
    `The source is public: ${listNames(ended)}. Its public access will be removed, and does ` +
      "not follow the objects.",
    to.length > 0 &&
    `The destination is public: ${listNames(to)}. Anyone who knows an object's new URL will be ` +
      "able to read it.",
    left.length > 0 &&
    `The source is public: ${listNames(left)}. Public access does not follow the objects. It ` +
      "stays with the old name, and applies to any object that is stored there later.",
  ].filter((warning) => warning !== false);
}

/** Returns the prefixes of the public folders that are among the folders `keys` or below them. */
export async function findPublicWithin({ bucket, keys }: BucketKeys): Promise<string[]> {
  if (keys.length === 0) return [];
  const policy = await readSetting(bucket, "policy").catch(ignoreUnavailable);
  return listPublicFolders(policy, bucket)
    .filter((prefix) => keys.some((key) => prefix.startsWith(key)));
}

/** Returns a warning if any of the destination folders already exists. */
export async function findMergeWarnings(
  { bucket, keys }: BucketKeys,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const existing: string[] = [];
  for (const prefix of keys) {
    const page = await listObjects({ bucket, prefix, signal }).catch(ignoreUnavailable);
    if (page?.entries.length) existing.push(`${bucket}/${prefix}`);
  }
  if (existing.length === 0) return [];
  return [
    `The destination already exists: ${listNames(existing)}. The folders will be merged. You ` +
    "will be asked before an object is replaced, and skipped objects stay in the source folder.",
  ];
}

/** Returns the paths of the public folders that contain any of the keys. */
async function findPublicPaths({ bucket, keys }: BucketKeys): Promise<string[]> {
  const policy = await readSetting(bucket, "policy").catch(ignoreUnavailable);
  return listPublicFolders(policy, bucket)
    .filter((prefix) => keys.some((key) => key.startsWith(prefix)))
    .map((prefix) => `${bucket}/${prefix}`);
}

/** Lets a copy proceed without a check that the user may not make, or that the server lacks. */
function ignoreUnavailable(error: unknown): undefined {
  if (!hasCode(error, "AccessDenied", "NotImplemented")) throw error;
}

function listNames(names: readonly string[]): string {
  const hidden = names.length - NAMES_SHOWN_MAX;
  const rest = hidden > 0 ? ` and ${formatCount(hidden)} more` : "";
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + rest;
}
