/** Open objects of the FileStore, which serve one version from memory or from a file. */

import type { Disk } from "../../base/disk/disk.ts";
import type { OpenFile } from "../../base/disk/files.ts";
import { type ChunkSource, openChunkStream } from "../../base/http/chunk_stream.ts";
import { KiB } from "../../base/limits.ts";
import type { ByteRange, ObjectInfo, OpenObject } from "../../store/object_store.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import { FileReader } from "./file_reader.ts";
import type { Span } from "./sums/piece_sums.ts";

/**
 * The largest body that is read in one piece. It fits an encrypted chunk with its nonce and tag.
 * Larger ones would cause full garbage collections, whereas the listener frees a stream's buffers.
 */
const UNSTREAMED_BYTES_MAX = READ_WHOLE_BYTES_MAX + KiB;

/** Checks the bytes of a file before they are sent. */
export interface RangeVerifier {
  /** Returns whether the range needs a check. */
  covers(range: Span): boolean;
  /** Returns a short range, or undefined if its check has to wait. */
  readSync(reader: FileReader, range: Span): Uint8Array<ArrayBuffer> | undefined;
  /** `isRange` means that the caller has named the range, which may still be the whole file. */
  open(reader: FileReader, range: Span, isRange: boolean): ChunkSource;
}

export interface FileReading {
  readonly verifier?: RangeVerifier | undefined;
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
    const end = (range?.end ?? this.info.size - 1) + 1;
    const span = { start, end };
    const { disk } = this.#reading;
    const verifier = this.#reading.verifier?.covers(span) ? this.#reading.verifier : undefined;
    const reader = new FileReader(this.#file, disk, end);
    if (end - start <= UNSTREAMED_BYTES_MAX && disk.isDirect) {
      const bytes = verifier ? verifier.readSync(reader, span) : readUnchecked(reader, span);
      if (bytes !== undefined) {
        reader.close();
        return bytes;
      }
    }
    const source = verifier?.open(reader, span, range !== undefined);
    const stream = openChunkStream(source ?? openUnchecked(reader, span));
    this.#isHandedOver = true;
    return stream;
  }

  [Symbol.dispose](): void {
    if (!this.#isHandedOver) this.#file.close();
  }
}

type ObjectSize = Pick<ObjectInfo, "bucket" | "key" | "size">;

/**
 * Reads a small file and closes it. The read is synchronous, because an asynchronous one costs ten
 * times as much for small bodies.
 */
export function readSmallFile(
  { bucket, key, size }: ObjectSize,
  file: OpenFile,
): Uint8Array<ArrayBuffer> {
  using _closed = file;
  const bytes = new Uint8Array(size);
  for (let at = 0; at < size;) {
    const count = file.readSync(bytes.subarray(at));
    if (count === 0) {
      throw new Error(`the file of ${bucket}/${key} was truncated while it was being read`);
    }
    at += count;
  }
  return bytes;
}

function readUnchecked(reader: FileReader, { start, end }: Span): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(end - start);
  reader.fillSync(bytes, start);
  return bytes;
}

function openUnchecked(reader: FileReader, { start, end }: Span): ChunkSource {
  let offset = start;
  return {
    size: end - start,
    async read(buffer, isPaced) {
      await reader.fill(buffer, offset, isPaced);
      offset += buffer.length;
      return buffer.length;
    },
    close: () => reader.close(),
  };
}
