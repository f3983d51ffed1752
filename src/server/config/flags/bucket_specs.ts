/** Parses the value of `--buckets`. */

import type { ServedFolder } from "../../../standalone/files/bucket_places.ts";
import { findSpecialNameRule, isOperatorBucketName } from "../../../store/names.ts";
import type { Quota } from "../../../store/quota.ts";
import type { AnonymousAccess } from "../../../store/rules/public_policy.ts";
import { parseSetting, ValueError } from "../usage_error.ts";
import type { Environment } from "./flag.ts";
import { list, parseBytes, parseDurationMs, splitList } from "./values.ts";
import { isNewPathWith, resolvePath } from "../paths.ts";
import { unlessThrown } from "../../../base/errors.ts";

/** A bucket to create at startup. */
export interface BucketSpec {
  readonly name: string;
  /** Whether anonymous clients may list the bucket and read its objects. */
  readonly isPublic: boolean;
  /** The quota to set. If it is absent, the bucket keeps its current quota. */
  readonly quota?: Quota;
  /** The anonymous access of a new bucket. If it is present, an existing bucket is not changed. */
  readonly initialAccess?: AnonymousAccess | "none";
  /** The existing folder to serve. Its path is as the operator wrote it. */
  readonly folder?: ServedFolder;
  /** Whether downloads from the folder are exempt from `--verify-reads`. */
  readonly isUnverified?: boolean;
}

const BUCKET_SYNTAX =
  "NAME[:public][:size=10G[:evict[:unused=14d|:drop-unsent]]][:dir=PATH[:readonly][:unverified]]";

const SIZE_ERROR = "must have bucket sizes of at least 1M, such as size=64M or size=10G";
const UNUSED_ERROR = "must have durations from 1s to 3650d, such as unused=14d";
const UNUSED_RECORDER_ERROR =
  "must not combine unused= with drop-unsent: use a lifecycle rule to limit the age of recordings";

/** Matches the colons between options. The colon of a Windows drive belongs to its path. */
const SEPARATOR = /(?<!dir=[A-Za-z]):|:(?![\\/])/;

/** Matches an option that became part of a path, because it follows the wrong separator. */
export const OPTION_IN_PATH =
  /[\s;:|&?(]-*(?:(?:read[-_]?only|deletions)\)?$|(?:readonly|size|dir|prefix|exclude|include|bandwidth)=)/gi;

export const parseBuckets = list((text): readonly BucketSpec[] => {
  const buckets = splitList(text).map(parseBucket);
  if (new Set(buckets.map(({ name }) => name)).size === buckets.length) return buckets;
  throw new ValueError("must name each bucket once");
});

function parseBucket(entry: string): BucketSpec {
  const [name = "", ...words] = entry.split(SEPARATOR).map((word) => word.trim());
  const size = words.find((word) => word.startsWith("size="));
  const dir = words.find((word) => /^dir=./.test(word));
  const unused = words.find((word) => words.includes("evict") && word.startsWith("unused="));
  const known = [
    "public",
    size,
    size && "evict",
    unused,
    words.includes("evict") && "drop-unsent",
    dir,
    dir && "readonly",
    dir && "unverified",
  ];
  const isKnown = words.every((word, at) => known.includes(word) && words.indexOf(word) === at);
  if (!isOperatorBucketName(name) || !isKnown) {
    throw new ValueError(
      `must be a list of ${BUCKET_SYNTAX}, with names of up to 63 lowercase letters, digits, dots and hyphens` +
        explain(name, words),
    );
  }
  const whenFull = words.includes("evict") ? "evict" : "refuse";
  const isReadOnly = words.includes("readonly");
  if (isReadOnly && whenFull === "evict") throw new ValueError("must not evict a readonly bucket");
  const dropsUnsent = words.includes("drop-unsent");
  if (dropsUnsent && unused) throw new ValueError(UNUSED_RECORDER_ERROR);
  const quota = size && {
    bytes: parseOption(size, parseBytes, SIZE_ERROR),
    whenFull,
    ...(unused && { unusedMs: parseOption(unused, parseDurationMs, UNUSED_ERROR) }),
    ...(dropsUnsent && { dropsUnsent }),
  } as const;
  const path = dir?.slice("dir=".length).replace(/%(2C|3A|20|25)/gi, decodeURIComponent);
  if (path !== undefined && isNewPathWith(OPTION_IN_PATH, path)) {
    throw new ValueError("must have a colon before each option and a comma between buckets");
  }
  return {
    name,
    isPublic: words.includes("public"),
    ...(quota && { quota }),
    ...(path && { folder: { path, isReadOnly } }),
    ...(words.includes("unverified") && { isUnverified: true }),
  };
}

/** Returns a hint in parentheses for a common mistake, or "". */
function explain(name: string, words: readonly string[]): string {
  if (/^(dir|size|unused)=/.test(name)) return " (options follow the name after a colon)";
  if (words.some((word) => word !== "readonly" && /^(ro$|read[-_ ]?only)/i.test(word))) {
    return " (write :readonly)";
  }
  if (words.includes("drop-unsent") && !words.includes("evict")) {
    return " (drop-unsent needs a size and evict)";
  }
  const isPath = (word: string): boolean => !word.startsWith("dir=") && /[/\\]/.test(word);
  if ([name, ...words].some(isPath)) return " (write a folder as NAME:dir=PATH)";
  const rule = findSpecialNameRule(name);
  return rule === undefined ? "" : ` (${rule})`;
}

/** Treats the folders' paths like those of other settings. Throws UsageError. */
export function resolveBucketPaths(
  buckets: readonly BucketSpec[],
  environment: Environment,
): readonly BucketSpec[] {
  return buckets.map((bucket) => {
    const { name, folder } = bucket;
    if (folder === undefined) return bucket;
    const resolve = () => resolvePath(folder.path, environment);
    const path = parseSetting(`the dir of the bucket ${name}`, resolve, folder.path);
    return { ...bucket, folder: { ...folder, path } };
  });
}

/** Parses `NAME=VALUE`. The parser's own error message would appear to describe the whole list. */
function parseOption(word: string, parse: (text: string) => number, message: string): number {
  const value = unlessThrown(ValueError, () => parse(word.slice(word.indexOf("=") + 1)));
  if (value !== undefined) return value;
  throw new ValueError(message);
}
