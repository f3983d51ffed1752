/** Open objects of the FileStore, which serve one version from memory or from a file. */

import type { Disk } from "../../base/disk/disk.ts";
import type { OpenFile } from "../../base/disk/files.ts";
import { openChunkStream } from "../../base/http/chunk_stream.ts";
import { KiB } from "../../base/limits.ts";
import type { ByteRange, ObjectInfo, OpenObject } from "../../store/object_store.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";

/** The duration of a read from which its file counts as cold, even on a disk that seemed fast. */
const COLD_READ_MS = 30;
/**
 * The largest body that is read in one piece. It fits an encrypted chunk with its nonce and tag.
 * Larger ones would cause full garbage collections, whereas the listener frees a stream's buffers.
 */
const UNSTREAMED_BYTES_MAX = READ_WHOLE_BYTES_MAX + KiB;

/** Inspects the chunks of a whole object before they are sent. An error fails the stream. */
export type Verifier = (chunk: Uint8Array, isLast: boolean) => void | Promise<void>;

export interface FileReading {
  readonly verify?: Verifier | undefined;
  readonly disk: Disk;
}

/**
 * An object whose data is in memory. This is a class because V8 is slow to create object literals
 * with `[Symbol.dispose]`, which costs 2 to 4% of a small GET.
 */
export class BytesObject implements OpenObject {
  readonly #bytes: Uint8Array<ArrayBuffer>;

  constructor(readonly info: ObjectInfo, bytes: Uint8Array<ArrayBuffer>) {
    this.#bytes = bytes;
  }

  body(range?: ByteRange): Uint8Array<ArrayBuffer> {
    return range === undefined ? this.#bytes : this.#bytes.subarray(range.start, range.end + 1);
  }

  [Symbol.dispose](): void {}
}

/** An object that is backed by a file, of which it takes ownership. */
export class FileObject implements OpenObject {
  readonly info: ObjectInfo;
  readonly #file: OpenFile;
  readonly #reading: FileReading;
  #isHandedOver = false;

  constructor(info: ObjectInfo, file: OpenFile, reading: FileReading) {
    this.info = info;
    this.#file = file;
    this.#reading = reading;
  }

  body(range?: ByteRange): ReadableStream<Uint8Array<ArrayBuffer>> | Uint8Array<ArrayBuffer> {
    const start = range?.start ?? 0;
    const size = (range?.end ?? this.info.size - 1) - start + 1;
    const { disk } = this.#reading;
    const verify = size === this.info.size ? this.#reading.verify : undefined;
    if (size <= (verify ? READ_WHOLE_BYTES_MAX : UNSTREAMED_BYTES_MAX) && disk.isDirect) {
      return disk.measure(size, () => readSlice(this.info, this.#file, start, size));
    }
    if (start > 0) this.#file.seekSync(start);
    const stream = readStream(this.#file, start, size, { verify, disk });
    this.#isHandedOver = true;
    return stream;
  }

  [Symbol.dispose](): void {
    if (!this.#isHandedOver) this.#file.close();
  }
}

type ObjectSize = Pick<ObjectInfo, "bucket" | "key" | "size">;

/**
 * Reads a range and closes the file. The read is synchronous, because an asynchronous one costs ten
 * times as much for small bodies.
 */
export function readSlice(
  info: ObjectSize,
  file: OpenFile,
  start: number,
  size: number,
): Uint8Array<ArrayBuffer> {
  using _closed = file;
  const bytes = new Uint8Array(size);
  if (start > 0) file.seekSync(start);
  for (let at = 0; at < size;) {
    const count = file.readSync(bytes.subarray(at));
    if (count === 0) {
      throw new Error(
        `the file of ${info.bucket}/${info.key} was truncated while it was being read`,
      );
    }
    at += count;
  }
  return bytes;
}

function readStream(
  file: OpenFile,
  start: number,
  size: number,
  { verify, disk }: FileReading,
): ReadableStream<Uint8Array<ArrayBuffer>> {
  let left = size;
  let cachedEnd = 0;
  let hasWaited = false;
  const deviceReads = disk.countDeviceReads();
  // Reading a cached file ahead would copy it twice.
  const isCold = (): boolean =>
    (hasWaited || disk.state === "slow") && disk.countDeviceReads() > deviceReads;
  return openChunkStream({
    size,
    async read(buffer, isPaced) {
      const offset = start + size - left;
      const startMs = performance.now();
      if (offset >= cachedEnd && left > buffer.length && isCold()) {
        cachedEnd = offset + await disk.readAhead(file, left);
        file.seekSync(offset);
      }
      // An asynchronous read switches threads twice, which takes a third of a download's CPU time.
      const count = isPaced && disk.isDirect
        ? disk.measure(buffer.length, () => file.readSync(buffer))
        : await file.read(buffer);
      if (count === 0) throw new Error("the file was truncated while it was being read");
      hasWaited ||= performance.now() - startMs > COLD_READ_MS;
      left -= count;
      if (verify !== undefined) await verify(buffer.subarray(0, count), left === 0);
      return count;
    },
    close: () => file.close(),
  });
}
