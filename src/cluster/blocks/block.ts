/** Defines block references, the interface of a node's block store, and codecs for hashes. */

import { Buffer } from "node:buffer";
import { eachLimited } from "../../base/async/concurrency.ts";
import { DISK_FULL } from "../../base/disk/outages.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import { KiB, LIMITS } from "../../base/limits.ts";

const HASH_BYTES = 32;
const ENTRY_BYTES = HASH_BYTES + 4;
const FILE_CHECK_CONCURRENCY = 16;
const LISTING_HASHES_MIN = 100; // the size from which `findHeld` lists the store
const SHARED_BLOCKS_MIN = 256; // a shorter list takes less memory than its reader's connection
const SHARED_LISTS_MAX = 64;
export const RECORD_INLINE_BYTES_MAX = 4 * KiB; // an object up to this size is stored in its record

/** A piece of an object's bytes, stored under the hex BLAKE3-256 of its content. */
export interface BlockRef {
  readonly hash: string;
  readonly size: number;
}

/** The bytes of a block from `start` up to `end`, which is excluded. */
export interface BlockSpan {
  readonly start: number;
  readonly end: number;
}

/** The blocks on this node's disk, each stored as `.cas/ab/<hash>.blob`. */
export interface BlockStore extends AsyncDisposable {
  /**
   * Returns the block, or undefined if it is absent or does not match its hash. A corrupt block is
   * deleted and counted as damaged. The caller owns the buffer, and may free it.
   */
  read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined>;
  /** Returns unverified bytes of the block, which may be too few, or undefined if it is absent. */
  readSpan?(hash: string, span: BlockSpan): Promise<Uint8Array<ArrayBuffer> | undefined>;
  /**
   * Stores the block and resolves when it is durable. The caller must not modify `bytes` until
   * then. An existing copy is compared first, and replaced if it is corrupt.
   *
   * Throws StorageFull. Also throws the errors of `checkBlock`, unless the caller has just hashed
   * the bytes itself and sets `isChecked`.
   */
  write(hash: string, bytes: Uint8Array, isChecked?: boolean): Promise<void>;
  /** Returns whether the block is recorded as present, without reading it. */
  has(hash: string): boolean;
  /** Works like `has`, but also checks that the block's file still exists. */
  hasFile(hash: string): Promise<boolean> | boolean;
  /** Returns whether the block is present and matches its hash. Deletes a corrupt block. */
  verify(hash: string): Promise<boolean>;
  remove(hash: string): Promise<void>;
  /** Lists the hashes of stored blocks that sort after `after`, in ascending order. */
  list(after: string, limit: number): readonly string[];
  /** Lists the paths of the disks that may have blocks which `list` omits. */
  listUnreadableDisks?(): readonly string[];
  stats(): BlockStoreStats;
  /** Returns the fault that prevents storing blocks, if any. A lack of space is not a fault. */
  findOutage(): string | undefined;
  /** Whether the disk has no room for another large block. */
  readonly isFull: boolean;
  /** The space that a drain may fill without stopping uploads, or undefined if it is unknown. */
  readonly roomBytes?: number | undefined;
  /** The space that is left for uploads, including `roomBytes`, or undefined if it is unknown. */
  readonly uploadRoomBytes?: number | undefined;
  /**
   * A counter that increases when blocks vanish or appear in bulk, as when a disk fails or returns.
   * Earlier scans of this store are then out of date. It restarts at 0 with the process.
   */
  readonly generation: number;
  /** The subscriber to the blocks that are dropped because they are damaged or missing. */
  onLoss?: ((hash: string) => void) | undefined;
  /** Resolves when `has` and `list` reflect the files, which is shortly after startup. */
  reconciled?(): Promise<void>;
  /** Whether `reconciled` is pending, so that `has` may report a block whose file is gone. */
  readonly isReconciling?: boolean;
  /**
   * Tests the disks with a durable write, and makes `has` and `list` reflect the files again.
   * Throws if a disk that remains in service fails either step.
   */
  audit?(): Promise<void>;
}

export interface BlockStoreStats {
  readonly blocks: number;
  readonly bytes: number;
  /** The number of corrupt blocks found since startup. */
  readonly damaged: number;
}

/**
 * Returns those of the blocks that are recorded as present. A scan asks for neighboring hashes,
 * which one listing answers at a fraction of the cost of separate lookups.
 */
export function findHeld(
  blocks: Pick<BlockStore, "has" | "list">,
  hashes: readonly string[],
): Set<string> {
  if (hashes.length < LISTING_HASHES_MIN) return new Set(hashes.filter((hash) => blocks.has(hash)));
  const first = hashes.reduce((a, b) => a < b ? a : b);
  const page = blocks.list(first, hashes.length);
  const listed = new Set(page);
  const last = page.at(-1) ?? first;
  const isListed = (hash: string) => hash > first && hash <= last;
  return new Set(hashes.filter((hash) => isListed(hash) ? listed.has(hash) : blocks.has(hash)));
}

/** Returns the reason why new blocks cannot be stored, or undefined if they can. */
export function findRefusal(blocks: BlockStore): string | undefined {
  return blocks.findOutage() ?? (blocks.isFull ? DISK_FULL : undefined);
}

/** Throws TypeError if the bytes do not match the hash, and RangeError if they are too long. */
export function checkBlock(hash: string, bytes: Uint8Array): void {
  if (bytes.length > LIMITS.blockBytesMax) {
    throw new RangeError(`a block of ${bytes.length} bytes is too large`);
  }
  if (blake3Hex(bytes) !== hash) throw new TypeError(`the bytes do not match the hash ${hash}`);
}

export function hashToBytes(hash: string): Uint8Array {
  return Buffer.from(hash, "hex");
}

/** Packs each block as a 32-byte hash and a 4-byte big-endian size. Returns null for no blocks. */
export function packBlocks(blocks: readonly BlockRef[]): Buffer | null {
  if (blocks.length === 0) return null;
  const packed = Buffer.allocUnsafe(blocks.length * ENTRY_BYTES);
  for (const [index, { hash, size }] of blocks.entries()) {
    packed.write(hash, index * ENTRY_BYTES, HASH_BYTES, "hex");
    packed.writeUInt32BE(size, index * ENTRY_BYTES + HASH_BYTES);
  }
  return packed;
}

/** The long lists that were unpacked last, oldest first, and the bytes of each. */
const recentLists: WeakRef<readonly BlockRef[]>[] = [];
const packedLists = new WeakMap<readonly BlockRef[], Uint8Array>();

/** Returns the same list for the same long input, so that the readers of an object share it. */
export function unpackBlocks(bytes: Uint8Array | null): readonly BlockRef[] {
  if (bytes === null) return [];
  const packed = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (packed.length < SHARED_BLOCKS_MIN * ENTRY_BYTES) return decodeBlocks(packed);
  for (const recent of recentLists) {
    const list = recent.deref();
    if (list && packed.equals(packedLists.get(list) ?? new Uint8Array())) return list;
  }
  const list = decodeBlocks(packed);
  packedLists.set(list, new Uint8Array(packed));
  if (recentLists.push(new WeakRef(list)) > SHARED_LISTS_MAX) recentLists.shift();
  return list;
}

function decodeBlocks(packed: Buffer): BlockRef[] {
  return Array.from({ length: packed.length / ENTRY_BYTES }, (_, index) => {
    const at = index * ENTRY_BYTES;
    return {
      hash: packed.toString("hex", at, at + HASH_BYTES),
      size: packed.readUInt32BE(at + HASH_BYTES),
    };
  });
}

/** An empty block store, for a process that has no data directory. */
export const NO_BLOCKS: BlockStore = {
  read: () => Promise.resolve(undefined),
  write: () => Promise.resolve(),
  has: () => false,
  hasFile: () => false,
  verify: () => Promise.resolve(false),
  remove: () => Promise.resolve(),
  list: () => [],
  stats: () => ({ blocks: 0, bytes: 0, damaged: 0 }),
  findOutage: () => undefined,
  isFull: false,
  generation: 0,
  [Symbol.asyncDispose]: () => Promise.resolve(),
};

/** Returns the hashes for which `hasFile` is false. */
export async function withoutFiles(
  blocks: Pick<BlockStore, "hasFile">,
  hashes: readonly string[],
): Promise<string[]> {
  const missing = new Set<string>();
  await eachLimited(hashes, FILE_CHECK_CONCURRENCY, async (hash) => {
    if (!await blocks.hasFile(hash)) missing.add(hash);
  });
  return hashes.filter((hash) => missing.has(hash));
}
