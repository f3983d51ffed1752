/** Hashes files. */

import { type Files, type OpenFile, openToRead, READ_BUFFER_BYTES } from "../../base/disk/files.ts";
import { EtagHash } from "../../store/etag_hash.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import { findDisk } from "../../base/disk/disk.ts";
import type { SumStore } from "./sums/sum_store.ts";

export interface HashOptions {
  readonly partSizes?: readonly number[] | undefined;
  readonly offset?: number;
  /** Called after each read with its number of bytes. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
  /** Receives the bytes of the last read. */
  readonly onEnd?: (tail: Uint8Array) => void;
  readonly signal?: AbortSignal;
  /** Learns the sums of the bytes, under the hash that they turn out to have. */
  readonly sums?: SumStore | undefined;
}

/** Returns the content hash of `size` bytes, or undefined if the file is missing or shorter. */
export async function hashFile(
  files: Pick<Files, "open">,
  path: string,
  size: number,
  options: HashOptions = {},
): Promise<string | undefined> {
  using file = await openToRead(files, path);
  if (file === undefined) return undefined;
  // For small files, an asynchronous read costs ten times as much as a synchronous one.
  const isSync = size <= READ_WHOLE_BYTES_MAX && options.pace === undefined && !findDisk(path);
  return await hashOpenFile(file, size, options, isSync);
}

/** Works like `hashFile` for a file that is open at offset 0. */
export async function hashOpenFile(
  file: OpenFile,
  size: number,
  { partSizes, offset = 0, pace, signal, onEnd, sums }: HashOptions,
  isSync = false,
): Promise<string | undefined> {
  if (offset > 0) file.seekSync(offset);
  const hash = new EtagHash(partSizes);
  await using recorder = size > READ_WHOLE_BYTES_MAX ? sums?.record() : undefined;
  const buffer = new Uint8Array(Math.min(size, READ_BUFFER_BYTES));
  for (let left = size; left > 0;) {
    const piece = buffer.subarray(0, left);
    const count = isSync ? file.readSync(piece) : await file.read(piece);
    signal?.throwIfAborted();
    if (count === 0) return undefined;
    const bytes = piece.subarray(0, count);
    hash.update(bytes);
    recorder?.update(bytes);
    left -= count;
    if (left === 0) onEnd?.(bytes);
    if (pace !== undefined) await pace(count);
  }
  const digest = hash.digest();
  await recorder?.save(digest);
  return digest;
}
