/**
 * Computes ETags and content hashes. A content hash has the format of an ETag, and is computed by
 * zs3 from the stored bytes, which are the ciphertext of an encrypted object. It usually equals the
 * ETag. Where it does not, `ObjectMeta.contentHash` records it or the reason why there is none.
 */

import { createHash, type Hash } from "node:crypto";
import type { FileStat } from "../base/disk/files.ts";
import { multipartEtag } from "./rules/multipart.ts";
import type { Body, ObjectInfo, ObjectMeta, ObjectPart } from "./object_store.ts";

/** The state of a file that was added by hand and has not been read yet. */
export const NOT_HASHED = "pending";
/**
 * The state of an object that release 0.3.0 imported without a hash, which it also did after a hash
 * mismatch. Hashing such bytes would prove nothing, so the state lasts until they are replaced.
 */
export const UNPROVEN = "unproven";

type Hashed = Omit<ObjectInfo, "versionId">;

/** Returns the hash of an object's stored bytes, or undefined if none is known. */
export function findContentHash(info: Hashed): string | undefined {
  const state = hashStateOf(info);
  return state === NOT_HASHED || state === UNPROVEN ? undefined : state;
}

/** Returns the content hash, NOT_HASHED or UNPROVEN. */
export function hashStateOf(info: Hashed): string {
  return info.meta.contentHash ?? impliedHashState(info);
}

/** Works like `hashStateOf` for the plaintext, of which an encrypted object records no hash. */
export function plainHashStateOf(info: Hashed): string {
  const state = hashStateOf(info);
  return info.meta.encryption === undefined || state === UNPROVEN ? state : NOT_HASHED;
}

/** Returns the metadata that gives the object this content hash, or NOT_HASHED or UNPROVEN. */
export function withHashState(info: Hashed, state: string): ObjectMeta {
  const { contentHash: _, ...meta } = info.meta;
  const isImplied = state === storedBytesOf(info).etag && state === impliedHashState(info);
  return isImplied ? meta : { ...meta, contentHash: state };
}

/** Returns the reason why `findContentHash` returns undefined for the object. */
export function explainMissingHash(info: Hashed): string {
  return hashStateOf(info) === UNPROVEN
    ? "an earlier release imported it without verifying its bytes; see zs3 help old_releases"
    : "its file was added by hand and has not been hashed yet";
}

export function storedBytesOf(info: Hashed): Pick<ObjectInfo, "size" | "etag"> {
  return info.meta.encryption?.bytes?.stored ?? info;
}

/**
 * Returns the state of an object without `contentHash`. Releases up to 0.3.0 lack that field, and
 * marked an ETag that is not a hash with a part count although the object has no parts.
 */
function impliedHashState(info: Hashed): string {
  const { size, etag } = storedBytesOf(info);
  if (etag === "") return NOT_HASHED;
  if (info.partCount !== undefined || !info.etag.includes("-")) return etag;
  const placeholder = placeholderEtag(info.bucket, info.key, { size, mtimeMs: info.modifiedMs });
  if (info.etag !== placeholder) return UNPROVEN;
  return etag === placeholder ? NOT_HASHED : etag;
}

/**
 * Returns a placeholder ETag derived from the file's size and mtime. The `-1` suffix stops clients
 * from treating it as an MD5.
 */
export function placeholderEtag(
  bucket: string,
  key: string,
  stat: Pick<FileStat, "size" | "mtimeMs">,
): string {
  return createHash("md5").update(`${bucket}/${key}\0${stat.size}\0${stat.mtimeMs}`).digest("hex") +
    "-1";
}

export class EtagHash {
  /** The sizes of the parts not yet started, or undefined if the object is not multipart. */
  readonly #sizes: number[] | undefined;
  readonly #digests: string[] = [];
  #md5: Hash = createHash("md5");
  /** The number of bytes left in the current part. */
  #left: number;

  /** `partSizes` lists the part sizes in order, or is undefined if the object is not multipart. */
  constructor(partSizes: readonly number[] | undefined) {
    this.#sizes = partSizes === undefined ? undefined : [...partSizes];
    this.#left = this.#sizes?.shift() ?? Infinity;
  }

  update(bytes: Uint8Array): void {
    for (let rest = bytes; rest.length > 0;) {
      if (this.#left === 0) this.#endPart();
      const piece = rest.subarray(0, this.#left);
      this.#md5.update(piece);
      this.#left -= piece.length;
      rest = rest.subarray(piece.length);
    }
  }

  /** Returns the ETag. Call it once, after the last byte. It does not detect truncated input. */
  digest(): string {
    if (this.#sizes === undefined) return this.#md5.digest("hex");
    while (this.#sizes.length > 0) this.#endPart();
    return multipartEtag([...this.#digests, this.#md5.digest("hex")]);
  }

  #endPart(): void {
    this.#digests.push(this.#md5.digest("hex"));
    this.#md5 = createHash("md5");
    this.#left = this.#sizes?.shift() ?? Infinity;
  }
}

/**
 * Yields the object's plaintext from `copy`. Throws before the last chunk unless it has the
 * recorded hash. An encrypted object records no hash of its plaintext, so its ETag must be that
 * hash.
 */
export async function* verifiedCopy(
  copy: Body,
  info: ObjectInfo,
  parts: readonly ObjectPart[] | undefined,
): Body {
  const { size } = info;
  const expected = info.meta.encryption === undefined ? findContentHash(info) : info.etag;
  const hash = new EtagHash(parts?.map((part) => part.size));
  let left = size;
  for await (const chunk of copy) {
    hash.update(chunk);
    left -= chunk.length;
    if (left < 0 || (left === 0 && hash.digest() !== expected)) break;
    yield chunk;
    if (left === 0) return;
  }
  if (size > 0) throw new Error("it does not have the recorded hash");
}
