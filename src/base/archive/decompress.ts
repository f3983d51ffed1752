/** Decompresses a tar archive in the formats that MinIO's clients use, detected by magic number. */

import { pipeline, type Transform } from "node:stream";
import { constants, createGunzip, createZstdDecompress } from "node:zlib";
import { pollIfDue } from "../async/concurrency.ts";
import { invalidRequest, notImplemented } from "../errors.ts";
import { MiB } from "../limits.ts";
import { knownMemoryLimit } from "../memory.ts";
import { decompressS2, S2_BLOCK_BYTES_MAX } from "./s2_stream.ts";
import { READ_BUFFER_BYTES } from "../disk/files.ts";

type Bytes = AsyncIterable<Uint8Array>;

interface Format {
  readonly name: string;
  readonly magic: readonly number[];
  /** The most memory that the decompressor takes, if that exceeds its chunks. */
  readonly bytesMax?: number;
  /** The decompressor, or undefined for a format that is recognized but not supported. */
  readonly decompress: ((compressed: Bytes, first: Uint8Array) => Bytes) | undefined;
}

const chunkSize = READ_BUFFER_BYTES;

// An archive chooses its window, however small it is. Only `--long` and `--ultra` exceed 8 MiB.
const ZSTD_WINDOW_LOG_MAX = 27; // Zstandard's own default
const USUAL_ZSTD_WINDOW_BYTES = 8 * MiB;
/** The part of the memory limit that the server needs in addition to a window. */
const SERVER_BYTES = 64 * MiB;

/** The tar end-of-archive marker: two blocks of zeros. */
const END = new Uint8Array(1024);

const FORMATS: readonly Format[] = [
  {
    name: "gzip",
    magic: [0x1f, 0x8b],
    decompress: (compressed) => through(compressed, createGunzip({ chunkSize })),
  },
  {
    name: "Zstandard",
    magic: [0x28, 0xb5, 0x2f, 0xfd],
    bytesMax: 2 ** ZSTD_WINDOW_LOG_MAX,
    decompress: decompressZstd,
  },
  {
    name: "S2",
    magic: [0xff, 0x06, 0x00, 0x00],
    bytesMax: 2 * S2_BLOCK_BYTES_MAX,
    decompress: (compressed) => withEndMarker(decompressS2(compressed)),
  },
  { name: "LZ4", magic: [0x04, 0x22, 0x4d, 0x18], decompress: undefined },
  { name: "bzip2", magic: [0x42, 0x5a, 0x68], decompress: undefined },
  { name: "xz", magic: [0xfd, 0x37, 0x7a, 0x58, 0x5a], decompress: undefined },
  { name: "zip", magic: [0x50, 0x4b, 0x03, 0x04], decompress: undefined },
];

/**
 * Yields the decompressed archive. The first chunk must contain the whole magic number. Input
 * without a known magic number is treated as plain tar. Throws NotImplemented for an unsupported
 * format, and the decompressor's own error for corrupt data.
 */
export async function* decompress(compressed: Bytes): AsyncGenerator<Uint8Array> {
  const chunks = compressed[Symbol.asyncIterator]();
  const first = await chunks.next();
  if (first.done === true) return;
  for await (
    const chunk of openFormat(first.value)(startingWith(first.value, chunks), first.value)
  ) {
    await pollIfDue(); // A few compressed bytes can keep the thread busy for seconds.
    yield chunk;
  }
}

/** Returns the most memory that `decompress` takes for an archive with this first chunk. */
export function decompressorBytes(first: Uint8Array): number {
  return chunkSize + (findFormat(first)?.bytesMax ?? 0);
}

function findFormat(first: Uint8Array): Format | undefined {
  return FORMATS.find(({ magic }) => magic.every((byte, at) => first[at] === byte));
}

function openFormat(first: Uint8Array): NonNullable<Format["decompress"]> {
  const format = findFormat(first);
  if (format === undefined) return withEndMarker;
  if (format.decompress !== undefined) return format.decompress;
  throw notImplemented(
    `Archives in ${format.name} format cannot be extracted. Use tar with gzip, Zstandard or S2.`,
  );
}

/**
 * Throws InvalidRequest before the window would exceed the process's memory limit. A window takes
 * memory only as the output fills it, so either the window or the output must fit.
 */
async function* decompressZstd(compressed: Bytes, first: Uint8Array): AsyncGenerator<Uint8Array> {
  const roomBytes = Math.max(knownMemoryLimit() - SERVER_BYTES, USUAL_ZSTD_WINDOW_BYTES);
  const fittingLog = Math.min(Math.floor(Math.log2(roomBytes)), ZSTD_WINDOW_LOG_MAX);
  const fits = findZstdWindowBytes(first) <= 2 ** fittingLog;
  // The decompressor also applies this limit to the later frames.
  const params = { [constants.ZSTD_d_windowLogMax]: fits ? fittingLog : ZSTD_WINDOW_LOG_MAX };
  let size = 0;
  for await (const chunk of through(compressed, createZstdDecompress({ chunkSize, params }))) {
    size += chunk.length;
    if (!fits && size > roomBytes) {
      throw invalidRequest(
        "The archive's Zstandard window does not fit into the server's memory. " +
          "Compress it without --long or --ultra.",
      );
    }
    yield chunk;
  }
}

/**
 * Returns the window of the first frame (RFC 8878, section 3.1.1.1). A frame with the
 * single-segment flag declares none, because its whole content is its window.
 */
function findZstdWindowBytes([, , , , flags = 0, window = 0]: Uint8Array): number {
  const isSingleSegment = (flags & 0x20) !== 0;
  return isSingleSegment ? 0 : 2 ** (10 + (window >> 3)) * (1 + (window & 7) / 8);
}

/**
 * Appends the end-of-archive marker, which MinIO's Go client omits. A duplicate marker is harmless,
 * and a truncated entry is still detected.
 */
async function* withEndMarker(archive: Bytes): AsyncGenerator<Uint8Array> {
  yield* archive;
  yield END;
}

async function* startingWith(
  first: Uint8Array,
  others: AsyncIterator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  yield first;
  yield* { [Symbol.asyncIterator]: () => others };
}

/**
 * Pipes the input through `transform`. The callback is empty because the returned stream throws any
 * error to its reader.
 */
function through(compressed: Bytes, transform: Transform): Bytes {
  catchNativeErrors(transform);
  return pipeline(compressed, transform, () => {});
}

/**
 * Makes every error of the native decompressor fail its stream. Deno 2.9.6 catches one only in the
 * first output buffer of each input chunk. A later one is uncaught, and the stream never ends. Deno
 * keeps the native functions under symbols of the handle.
 */
function catchNativeErrors(transform: Transform): void {
  const handle: Record<symbol, unknown> = Reflect.get(transform, "_handle") ?? {};
  for (const key of Object.getOwnPropertySymbols(handle)) {
    const native = handle[key];
    if (typeof native !== "function") continue;
    handle[key] = (...values: unknown[]): unknown => {
      try {
        return native.apply(handle, values);
      } catch (error) {
        transform.destroy(error as Error);
      }
    };
  }
}
