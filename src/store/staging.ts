/** Spools bodies that a handler must receive in full, or read twice, before it changes anything. */

import { createCipheriv, createHash } from "node:crypto";
import { systemRandom } from "../base/async/clock.ts";
import { diskFiles, type OpenFile } from "../base/disk/files.ts";
import { freeBytes } from "../base/bytes.ts";
import type { ChunkSource } from "../base/http/chunk_stream.ts";
import { KiB } from "../base/limits.ts";
import type { Body, BodyDigest } from "./object_store.ts";
import { DiskReserve } from "../base/disk/disk_reserve.ts";

const AES_BLOCK_BYTES = 16;
const STAGED_READ_BYTES = 64 * KiB;

/**
 * A complete body in a temporary file, which is removed on disposal. The file is encrypted with a
 * key that exists only in memory, because the body may be destined for encrypted objects.
 */
export interface StagedBody extends AsyncDisposable {
  readonly digest: BodyDigest;
  /** Reads the body from the start. It may be called repeatedly, but reads must not overlap. */
  read(): Body;
  /** Works like `read`, but holds no buffer of its own. The source does not own the file. */
  open(): ChunkSource;
}

export class Staging {
  readonly #directory: string;

  /**
   * `directory` is created on demand. The store removes files left by a crash when it next starts.
   */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Writes a body to a temporary file. Throws StorageFull and the body's errors. */
  async keep(body: Body): Promise<StagedBody> {
    const path = `${this.#directory}/${systemRandom.bytes(16).toHex()}`;
    const file = await diskFiles.openWritable(path);
    const discard = async () => {
      file.close();
      await diskFiles.discard(path);
    };
    const key = crypto.getRandomValues(new Uint8Array(32));
    try {
      const digest = await write(body, file, key, new DiskReserve(diskFiles, this.#directory));
      return {
        digest,
        read: () => read(file, key),
        open: () => openSource(file, key, digest.size),
        [Symbol.asyncDispose]: discard,
      };
    } catch (error) {
      await discard();
      throw error;
    }
  }
}

async function write(
  body: Body,
  file: OpenFile,
  key: Uint8Array,
  reserve: DiskReserve,
): Promise<BodyDigest> {
  const md5 = createHash("md5");
  let size = 0;
  for await (const chunk of body) {
    reserve.require(chunk.length);
    md5.update(chunk);
    const encrypted = crypt(key, size, chunk);
    await file.write(encrypted);
    // Frees the buffer now, because it would stay reachable until a slow client's next chunk.
    encrypted.buffer.transfer(0);
    size += chunk.length;
  }
  return { md5: md5.digest("hex"), size };
}

async function* read(file: OpenFile, key: Uint8Array): AsyncGenerator<Uint8Array> {
  file.seekSync(0);
  const buffer = new Uint8Array(STAGED_READ_BYTES);
  for (let position = 0;;) {
    const count = await file.read(buffer);
    if (count === 0) return;
    yield crypt(key, position, buffer.subarray(0, count));
    position += count;
  }
}

function openSource(file: OpenFile, key: Uint8Array, size: number): ChunkSource {
  file.seekSync(0);
  let position = 0;
  return {
    size,
    takesTurns: true,
    async read(buffer) {
      const count = await file.read(buffer);
      if (count === 0) throw new Error("a temporary file was truncated");
      const plain = crypt(key, position, buffer.subarray(0, count));
      buffer.set(plain);
      freeBytes(plain);
      position += count;
      return count;
    },
    close() {},
  };
}

/**
 * Encrypts or decrypts the bytes at a position of the file, with AES in counter mode. A cipher is
 * a runtime resource, so none is held between chunks: a reader may abandon the body.
 */
function crypt(key: Uint8Array, position: number, bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const counter = new Uint8Array(AES_BLOCK_BYTES);
  new DataView(counter.buffer).setBigUint64(8, BigInt(Math.floor(position / AES_BLOCK_BYTES)));
  const cipher = createCipheriv("aes-256-ctr", key, counter);
  cipher.update(new Uint8Array(position % AES_BLOCK_BYTES));
  const result = cipher.update(bytes);
  cipher.final();
  // A short result is part of a pool of buffers, which the caller must not transfer.
  const isPooled = result.length < result.buffer.byteLength;
  return isPooled ? new Uint8Array(result) : new Uint8Array(result.buffer as ArrayBuffer);
}
