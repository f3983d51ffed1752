/** Reads the entries of a tar archive, which may be compressed. */

import type { ParsedTarEntry } from "modern-tar";
import { invalidRequest, S3Error } from "../errors.ts";
import { MiB } from "../limits.ts";
import { yieldToEventLoop } from "../async/concurrency.ts";
import { decompress } from "./decompress.ts";

const ARCHIVE_BYTES_PER_TURN = 1 * MiB; // bytes extracted before yielding to the event loop

export type ArchiveEntry = ParsedTarEntry;

/**
 * Yields the entries one at a time. The caller must read or cancel an entry's body before it
 * receives the next entry.
 *
 * Throws InvalidRequest for an invalid or truncated archive, EntityTooLarge if the decompressed
 * size exceeds `bytesMax`, and NotImplemented for an unsupported compression format. Errors from
 * `input` are rethrown unchanged. An entry's body stream may report any of these failures with an
 * arbitrary error type.
 */
export async function* readArchive(
  input: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<ArchiveEntry> {
  // The package creates an error at its top level, which would slow every start of the bundle.
  const { createTarDecoder } = await import("modern-tar");
  // An error of the input is recorded, so that it is not reported as a corrupt archive.
  let failure: { readonly reason: unknown } | undefined;
  async function* source(): AsyncGenerator<Uint8Array> {
    try {
      yield* input;
    } catch (reason) {
      failure = { reason };
      throw reason;
    }
  }
  const decompressed = limit(decompress(source()), bytesMax);
  try {
    const entries = ReadableStream.from(decompressed).pipeThrough(
      createTarDecoder({ strict: true }),
    );
    for await (const entry of entries) {
      // The decoder replaces invalid bytes, which would give different files the same key.
      if (entry.header.name.includes("\uFFFD")) {
        await entry.body.cancel();
        throw invalidRequest("A file name in the archive is not UTF-8.");
      }
      yield entry;
    }
  } catch (cause) {
    if (failure !== undefined) throw failure.reason;
    if (cause instanceof S3Error) throw cause;
    throw new S3Error("InvalidRequest", {
      message: "The body is not a complete tar archive.",
      cause,
    });
  }
}

/** Discards an entry's body. If the archive is damaged there, `readArchive` throws next. */
export async function skipEntry(body: ArchiveEntry["body"]): Promise<void> {
  await body.cancel().catch(() => {});
}

async function* limit(
  bytes: AsyncIterable<Uint8Array>,
  bytesMax: number,
): AsyncGenerator<Uint8Array> {
  let size = 0;
  let turns = 0;
  for await (const chunk of bytes) {
    size += chunk.length;
    // Decompression never yields to the event loop by itself. Without this, 1 GB of zeros blocks
    // other requests for 0.6 s.
    if (size > (turns + 1) * ARCHIVE_BYTES_PER_TURN) {
      turns++;
      await yieldToEventLoop();
    }
    if (size > bytesMax) {
      throw new S3Error("EntityTooLarge", {
        message: "The decompressed archive is too large.",
        details: { MaxSizeAllowed: String(bytesMax) },
      });
    }
    yield chunk;
  }
}
