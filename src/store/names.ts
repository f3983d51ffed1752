/**
 * Validates bucket names and object keys, and defines the listing order of keys. The mapping of
 * keys to file paths is in key_path.ts.
 */

import { Buffer } from "node:buffer";
import { invalidArgument, S3Error } from "../base/errors.ts";
import { memoizeLast } from "../base/memoize_last.ts";
import { LIMITS } from "../base/limits.ts";

const BUCKET_CHARACTERS = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/;
const BUCKET_BAD_NEIGHBOURS = /\.\.|\.-|-\./;
const IPV4_FORM = /^\d+\.\d+\.\d+\.\d+$/;

/**
 * The prefixes and suffixes that S3 reserves. They are rejected here too, because SDKs treat such
 * names as access points or directory buckets and send their requests elsewhere. S3 also reserves
 * `amzn-s3-demo-` for its documentation, but that prefix is harmless and is allowed.
 */
const BUCKET_RESERVED =
  /^(xn--|sthree-)|(-s3alias|--ol-s3|--op-s3|--x-s3|--xa-s3|--table-s3|\.mrap)$/;

/**
 * Returns whether `name` follows S3's rules. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html
 */
export function isBucketName(name: string): boolean {
  return name.length >= LIMITS.bucketNameMin && isOperatorBucketName(name);
}

/**
 * Returns whether `name` is valid for a bucket that the operator creates with a flag or a
 * directory. Such names may also have one or two characters (`--buckets=ci`). Requests can use
 * these buckets, but CreateBucket cannot create them.
 */
export const isOperatorBucketName = memoizeLast((name: string): boolean =>
  name.length <= LIMITS.bucketNameMax && BUCKET_CHARACTERS.test(name) &&
  !BUCKET_BAD_NEIGHBOURS.test(name) &&
  !IPV4_FORM.test(name) && !BUCKET_RESERVED.test(name)
);

/** Returns the rule that an invalid name breaks, unless it is the general one. */
export function findSpecialNameRule(name: string): string | undefined {
  const [, prefix, suffix] = BUCKET_RESERVED.exec(name) ?? [];
  if (prefix !== undefined) return `S3 reserves the names that begin with ${prefix}`;
  if (suffix !== undefined) return `S3 reserves the names that end with ${suffix}`;
  if (IPV4_FORM.test(name)) return "a name must not be an IP address";
  if (BUCKET_BAD_NEIGHBOURS.test(name)) return "a dot must not be next to a dot or a dash";
  return /^[.-]|[.-]$/.test(name) ? "a name must begin and end with a letter or digit" : undefined;
}

/** Returns InvalidBucketName, with the rule that `name` breaks. */
export function invalidBucketName(name: string): S3Error {
  const rule = findSpecialNameRule(name);
  return new S3Error("InvalidBucketName", {
    details: { BucketName: name },
    ...(rule && { message: `The specified bucket is not valid: ${rule}.` }),
  });
}

/**
 * The bucket that holds the server's internal data. Requests cannot address it, because a valid
 * bucket name never begins with a dot.
 */
export const SYSTEM_BUCKET = ".zs3";

/** The key of the users and their policies in the system bucket. */
export const IDENTITIES_KEY = "identities.json";

/** Returns whether a store can contain a bucket with this name. */
export function isStoredBucketName(name: string): boolean {
  return isOperatorBucketName(name) || name === SYSTEM_BUCKET;
}

/**
 * Validates an object key. Throws KeyTooLongError above 1024 UTF-8 bytes, and InvalidArgument if
 * the key is empty, is not valid Unicode, or has a `..` path component.
 */
export function checkKey(key: string): void {
  const fault = findKeyFault(key);
  if (fault !== undefined) throw fault;
}

/** Returns whether `checkKey` accepts the key. */
export function isKey(key: string): boolean {
  return findKeyFault(key) === undefined;
}

function findKeyFault(key: string): S3Error | undefined {
  if (key === "") return invalidArgument("An object key must not be empty.");
  if (!key.isWellFormed()) return invalidArgument("An object key must be valid Unicode.");
  // A UTF-16 code unit takes at most 3 bytes in UTF-8.
  const mayBeLong = 3 * key.length > LIMITS.keyBytesMax;
  if (mayBeLong && Buffer.byteLength(key) > LIMITS.keyBytesMax) {
    return new S3Error("KeyTooLongError", { message: "Your key is too long." });
  }
  if (key.includes("..") && key.split("/").includes("..")) {
    return invalidArgument('An object key must not have a path component "..".');
  }
  return undefined;
}

/**
 * Compares strings by their UTF-8 bytes, which is code point order. JavaScript's own comparison
 * uses UTF-16 code units, and sorts code points above U+FFFF before U+E000.
 */
export function compareUtf8(a: string, b: string): number {
  if (a === b) return 0;
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const x = a.charCodeAt(i);
    const y = b.charCodeAt(i);
    if (x === y) continue;
    // A surrogate belongs to a code point above U+FFFF, so it sorts after every non-surrogate.
    return isSurrogate(x) === isSurrogate(y) ? x - y : isSurrogate(x) ? 1 : -1;
  }
  return a.length - b.length;
}

/**
 * Returns the exclusive upper bound of the strings that start with `prefix`. There is none, and the
 * result is undefined, if the prefix is empty or consists only of U+10FFFF.
 */
export function prefixEnd(prefix: string): string | undefined {
  const points = Array.from(prefix);
  for (let last = points.pop(); last !== undefined; last = points.pop()) {
    const point = last.codePointAt(0) ?? 0;
    if (point === 0x10ffff) continue;
    return points.join("") + String.fromCodePoint(point === 0xd7ff ? 0xe000 : point + 1);
  }
  return undefined;
}

/** Returns a string that identifies an object across all buckets. */
export function objectId(bucket: string, key: string): string {
  return `${bucket}/${key}`;
}

function isSurrogate(unit: number): boolean {
  return (unit & 0xf800) === 0xd800;
}

/** Splits a valid `BUCKET/KEY`. */
export function parseObjectPath(path: string): { readonly bucket: string; readonly key: string } {
  const slash = path.indexOf("/");
  return { bucket: path.slice(0, slash), key: path.slice(slash + 1) };
}
