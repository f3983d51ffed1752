/**
 * Writes the bytes of an `append` entry into the key's file. The entry retains them until the file
 * has been synced, so a replay writes the same bytes again, and nothing is ever truncated.
 *
 * The calls are asynchronous unless the entry is small and its disk is fast. A large append
 * therefore blocks neither the main thread nor the worker of a separate disk.
 */

import { Buffer } from "node:buffer";
import {
  type FileStat,
  ifOwner,
  type OpenFile,
  openToRead,
  WRITE_BUFFER_BYTES,
} from "../../base/disk/files.ts";
import { look } from "../../base/disk/lookups.ts";
import { MiB } from "../../base/limits.ts";
import { isMemoryTight } from "../../base/memory.ts";
import { missingBucket } from "../../store/find_object.ts";
import type { SentResult } from "./apply_entry.ts";
import { bodyOf, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";
import { offsetOf, openTail, type ReadFile } from "./pending_append.ts";

/** The files of one attempt. */
interface Transfer {
  readonly tail: ReadFile;
  readonly file: OpenFile;
  readonly offset: number;
  readonly size: number;
  readonly buffer: Uint8Array;
  readonly isSync: boolean;
}

/** The size up to which one read and one write copy an append. Each call wakes two threads. */
const BUFFER_BYTES_MAX = 2 * MiB;

const UNCHANGED: SentResult = {
  change: { touched: [], made: [], trash: [] },
  isOverruled: false,
  withdrawal: undefined,
  notices: [],
};

/**
 * Returns undefined if another program has removed or changed the file, so that the bytes do not
 * belong at its end. `isCurrent` returns false once a newer entry may have replaced the file.
 */
export async function applyAppend(
  entry: JournalEntry,
  { catalog, tree, files, isSnapshot }: JournaledFiles,
  isCurrent: () => boolean,
): Promise<SentResult | undefined> {
  const { bucket, key, temp } = entry;
  const offset = offsetOf(entry);
  const bytes = temp === undefined ? bodyOf(entry, catalog) : tree.temps.path(temp);
  const { found, size } = await look(() => {
    const found = tree.findFile(bucket, key);
    if (found === undefined && tree.findBucket(bucket) === undefined) throw missingBucket();
    const size = typeof bytes === "string" ? files.statExpected(bytes)?.size : bytes.length;
    return { found, size };
  });
  // Without its temp file the entry has nothing to add, and the file decides what the object is.
  if (size === undefined) return UNCHANGED;
  if (found === undefined || found.linkTarget !== undefined || found.stat.size < offset) {
    return undefined;
  }
  const { path, stat } = found;
  using opened = new DisposableStack();
  const file = opened.use(await openToRead(files, path, true));
  const tail = opened.adopt(await openTail(files, { offset, tail: bytes }), (it) => it?.close());
  if (!isCurrent()) return UNCHANGED;
  if (file === undefined || tail === undefined) throw new Error(`${path} moved during an append`);
  const bufferBytes = Math.min(size, isMemoryTight() ? WRITE_BUFFER_BYTES : BUFFER_BYTES_MAX);
  const buffer = Buffer.allocUnsafe(bufferBytes);
  const { isDirect } = tree.disks.of(bucket);
  const isSync = temp === undefined && isDirect;
  const transfer = { tail, file, offset, size, buffer, isSync };
  if (!await isEarlierAttempt(transfer, Math.min(size, stat.size - offset))) return undefined;
  const mayBeEdited = stat.size > offset + size || !hasOwnMtime(entry, stat);
  if (isSnapshot) {
    // A snapshot cannot write. Its reads add the bytes to the file while the entry stays pending.
    if (stat.size > offset + size) return UNCHANGED;
    throw new Error("a snapshot is read-only");
  }
  if (!await copyTail(transfer, isCurrent)) return UNCHANGED;
  // Frees a large buffer now, so that the next append reuses its pages. A small one may be pooled.
  if (temp !== undefined && buffer.buffer.byteLength === bufferBytes) buffer.buffer.transfer(0);
  // The recorded mtime would make an edit pass for damage. Without it, the file's hash decides.
  const hasMtime = !mayBeEdited && isDirect && ifOwner(() => file.setMtime(entry.mtime));
  if (!mayBeEdited && !isDirect) await file.backdate(entry.mtime);
  const change = { ...UNCHANGED.change, file: path, hasMtime };
  return { ...UNCHANGED, change, isOverruled: mayBeEdited };
}

/**
 * Returns whether the first `count` bytes after the offset are those of the entry. A power cut can
 * leave zeros in their place.
 */
async function isEarlierAttempt(transfer: Transfer, count: number): Promise<boolean> {
  const { tail, file, offset, buffer, isSync } = transfer;
  const other = Buffer.allocUnsafe(Math.min(count, buffer.length));
  for (let at = 0; at < count;) {
    file.seekSync(offset + at);
    const wanted = other.subarray(0, count - at);
    const present = wanted.subarray(0, isSync ? file.readSync(wanted) : await file.read(wanted));
    tail.seekSync(at);
    const own = buffer.subarray(0, await tail.read(buffer.subarray(0, present.length)));
    if (own.length === 0) return false;
    const isEqual = present.equals(own) ||
      own.every((byte, index) => present[index] === byte || present[index] === 0);
    if (!isEqual) return false;
    at += own.length;
  }
  return true;
}

/** Writes all bytes, because a failed fsync may have dropped some. Returns whether it finished. */
async function copyTail(transfer: Transfer, isCurrent: () => boolean): Promise<boolean> {
  const { tail, file, offset, size, buffer, isSync } = transfer;
  tail.seekSync(0);
  file.seekSync(offset);
  for (let left = size; left > 0;) {
    const bytes = buffer.subarray(0, await tail.read(buffer));
    if (!isCurrent()) return false;
    if (bytes.length === 0) return true;
    if (isSync) file.writeSync(bytes);
    else await file.write(bytes);
    left -= bytes.length;
  }
  return isCurrent();
}

/** Recognizes the recorded mtime, and that of an earlier append (see `backdatedMtime`). */
function hasOwnMtime({ predecessors, mtime }: JournalEntry, { mtimeMs }: FileStat): boolean {
  return mtimeMs === predecessors?.[0]?.[1] || (mtimeMs % 1000 === 0 && mtimeMs <= mtime);
}
