/**
 * Reassembles an object's content from its shards. MinIO compresses a part, encrypts it, and cuts
 * it into blocks. Each block is divided into data shards and extended with parity shards. A drive's
 * part file holds one shard of every block, each preceded by its hash.
 */

import { concat } from "@std/bytes/concat";
import { type HashCreator, HighwayHash } from "highwayhasher";
import { parentOf } from "../../base/disk/paths.ts";
import { decompressS2 } from "../../base/archive/s2_stream.ts";
import { decryptPart } from "./dare.ts";
import { reconstructShard } from "./reed_solomon.ts";
import type { Shard, ShardedObject } from "./version_quorum.ts";
import type { MinioPart } from "./xl_meta.ts";
import { READ_BUFFER_BYTES } from "../../base/disk/files.ts";

const HASH_BYTES = 32;
/** The fixed HighwayHash key of all MinIO installations, from cmd/bitrot.go. */
export const HASH_KEY = Uint8Array.fromHex(
  "4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0",
);

let loadingHashes: Promise<HashCreator> | undefined;

/**
 * Yields the content of a version. `objectKey` is needed if MinIO encrypted it. Throws if too few
 * shards of some block match their hashes.
 */
export async function* readObject(
  version: ShardedObject,
  objectKey?: Uint8Array,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const { notes } = version;
  const hashes = await (loadingHashes ??= HighwayHash.loadModule());
  for (const part of version.parts) {
    let bytes: AsyncIterable<Uint8Array> = readBlocks(version, part, hashes);
    if (objectKey !== undefined) {
      const number = notes.has("encrypted-multipart") ? part.number : undefined;
      bytes = decryptPart(bytes, objectKey, number);
    }
    for await (const piece of notes.has("compression") ? decompressS2(bytes) : bytes) {
      yield piece as Uint8Array<ArrayBuffer>;
    }
  }
}

/** Yields a file's content. */
export async function* readFile(path: string): AsyncGenerator<Uint8Array> {
  using file = await openRegularFile(path);
  const buffer = new Uint8Array(READ_BUFFER_BYTES);
  for (let count = await file.read(buffer); count !== null; count = await file.read(buffer)) {
    yield buffer.slice(0, count);
  }
}

/** Yields the stored bytes of a part. Parity is read only in place of a damaged or lost shard. */
async function* readBlocks(
  { shards, dataShards, blockBytes }: ShardedObject,
  { number, storedSize }: MinioPart,
  hashes: HashCreator,
): AsyncGenerator<Uint8Array> {
  using opened = new DisposableStack();
  const readers = shards.map((shard) =>
    [shard.shardIndex, openShard(shard, number, opened)] as const
  );
  const stride = HASH_BYTES + Math.ceil(blockBytes / dataShards);
  for (let block = 0; block * blockBytes < storedSize; block++) {
    const length = Math.min(blockBytes, storedSize - block * blockBytes);
    const shardBytes = Math.ceil(length / dataShards);
    const intact = new Map<number, Uint8Array>();
    let failure: unknown = new Error("too few of its drives are available");
    for (const [index, read] of readers) {
      if (intact.size === dataShards) break;
      try {
        const stored = await read(block * stride, HASH_BYTES + shardBytes);
        intact.set(index, verifyShard(stored, shardBytes, hashes));
      } catch (error) {
        failure = error;
      }
    }
    if (intact.size < dataShards) throw failure;
    const data = Array.from(
      { length: dataShards },
      (_, index) => intact.get(index) ?? reconstructShard(intact, index),
    );
    yield concat(data).subarray(0, length);
  }
}

/** Returns a function that reads a range of one drive's part. The file is opened on first use. */
function openShard({ folder, inline }: Shard, part: number, opened: DisposableStack) {
  let file: Deno.FsFile | undefined;
  return async (offset: number, length: number): Promise<Uint8Array> => {
    if (inline !== undefined) return inline.subarray(offset, offset + length);
    file ??= opened.use(await openRegularFile(`${folder}/part.${part}`));
    file.seekSync(offset, Deno.SeekMode.Start);
    const buffer = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const count = await file.read(buffer.subarray(filled));
      if (count === null) break;
      filled += count;
    }
    return buffer.subarray(0, filled);
  };
}

/** Returns the shard that follows its hash in `stored`. Throws if it is truncated or corrupt. */
function verifyShard(stored: Uint8Array, length: number, hashes: HashCreator): Uint8Array {
  const shard = stored.subarray(HASH_BYTES);
  const hash = hashes.create(HASH_KEY);
  hash.append(shard);
  const isWrong = hash.finalize256().toHex() !== stored.subarray(0, HASH_BYTES).toHex();
  if (isWrong || shard.length < length) throw new Error("its content is corrupt");
  return shard;
}

/** Opens a file. Rejects symbolic links, which could point to any file on this machine. */
async function openRegularFile(path: string): Promise<Deno.FsFile> {
  const folder = await Deno.lstat(parentOf(path));
  if (folder.isSymlink || !(await Deno.lstat(path)).isFile) throw new Error("it isn't a file");
  return await Deno.open(path);
}
