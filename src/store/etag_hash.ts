/** Computes ETags: an MD5, the MD5 of the parts' MD5s, or a placeholder for an unhashed file. */

import { createHash, type Hash } from "node:crypto";
import type { FileStat } from "../base/disk/files.ts";
import { multipartEtag } from "./rules/multipart.ts";
import type { Body, ObjectInfo, ObjectPart } from "./object_store.ts";

/**
 * Returns whether an ETag is a content hash. It is a placeholder if it has a multipart suffix but
 * the object has no parts.
 */
export function isContentHash(etag: string, parts: unknown): boolean {
  return (parts !== undefined && parts !== null) || !etag.includes("-");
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
 * Yields the object's bytes from `copy`. Throws before the last chunk unless they have its ETag.
 */
export async function* verifiedCopy(
  copy: Body,
  { size, etag }: ObjectInfo,
  parts: readonly ObjectPart[] | undefined,
): Body {
  const hash = new EtagHash(parts?.map((part) => part.size));
  let left = size;
  for await (const chunk of copy) {
    hash.update(chunk);
    left -= chunk.length;
    if (left < 0 || (left === 0 && hash.digest() !== etag)) break;
    yield chunk;
    if (left === 0) return;
  }
  if (size > 0) throw new Error("it does not have the recorded hash");
}
