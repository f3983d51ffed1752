/**
 * Decodes and validates `aws-chunked` framing: `size[;chunk-signature=…]` CRLF data CRLF … `0[;…]`
 * CRLF trailers. The length and checksums of the whole body are checked in verified_body.ts.
 */

import { createHash, type Hash } from "node:crypto";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { ByteSource } from "./byte_source.ts";
import type { ChunkSignatures } from "./chunk_signatures.ts";

export type Trailers = ReadonlyMap<string, string>;

export interface ChunkedFraming {
  /** The signature verifier, or undefined if chunks and trailers are unsigned. */
  readonly signatures: ChunkSignatures | undefined;
  readonly hasTrailer: boolean;
  /** The announced trailer names, in lowercase. */
  readonly trailerNames: readonly string[];
}

const LINE_FEED = 0x0a;
const CRLF = "\r\n";

/** The part of the framing that the next byte belongs to. The tail follows the last header. */
type Expected = "header" | "data" | "line end" | "tail";

/**
 * Reads the data of an `aws-chunked` body. The data of all chunks in one read of the source is
 * joined in that read's buffer, because each later step has a cost for every piece. The last bytes
 * of a chunk are returned only after its signature is verified. `read` throws IncompleteBody (bad
 * framing), SignatureDoesNotMatch, InvalidChunkSizeError or MalformedTrailerError.
 */
export class AwsChunkedReader implements ByteSource {
  readonly #source: ByteSource;
  readonly #framing: ChunkedFraming;
  #expected: Expected = "header";
  /** The received start of the expected line or tail. */
  #text = "";
  #chunk: OpenChunk = NO_CHUNK;
  #trailers: Trailers | undefined;

  /** The reader overwrites the bytes that `source` returns. */
  constructor(source: ByteSource, framing: ChunkedFraming) {
    this.#source = source;
    this.#framing = framing;
  }

  async read(spare?: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#trailers !== undefined) return undefined;
    for (let wire = await this.#source.read(spare); wire; wire = await this.#source.read(wire)) {
      const data = this.#decode(wire);
      if (data.length > 0) return data;
    }
    this.#trailers = this.#parseTail();
    return undefined;
  }

  /** Returns the trailers. The result is empty until `read` has returned undefined. */
  trailers(): Trailers {
    return this.#trailers ?? new Map();
  }

  /** Consumes all of `wire`, and moves its data to the front. Returns a view of that data. */
  #decode(wire: Uint8Array): Uint8Array {
    let size = 0;
    for (let at = 0; at < wire.length;) {
      if (this.#expected !== "data") {
        at = this.#takeText(wire, at);
        continue;
      }
      const data = wire.subarray(at, at + this.#chunk.left);
      this.#takeData(data);
      if (at > size) wire.copyWithin(size, at, at + data.length);
      size += data.length;
      at += data.length;
    }
    return wire.subarray(0, size);
  }

  #takeData(data: Uint8Array): void {
    const chunk = this.#chunk;
    chunk.left -= data.length;
    chunk.hash?.update(data);
    if (chunk.left > 0) return;
    this.#checkSignature();
    this.#expected = "line end";
  }

  /**
   * Consumes the bytes from `start` that belong to the expected line or tail. Returns their end.
   */
  #takeText(wire: Uint8Array, start: number): number {
    const feed = this.#expected === "tail" ? -1 : wire.indexOf(LINE_FEED, start);
    const end = feed === -1 ? wire.length : feed + 1;
    if (this.#text.length + end - start > TEXT_BYTES_MAX[this.#expected]) throw badFraming();
    this.#text += latin1(wire, start, end);
    if (feed === -1) return end;
    const line = this.#text;
    this.#text = "";
    if (!line.endsWith(CRLF)) throw badFraming();
    if (this.#expected === "header") this.#openChunk(line.slice(0, -CRLF.length));
    else this.#expected = "header";
    return end;
  }

  #openChunk(header: string): void {
    const { signatures } = this.#framing;
    const { size, signature } = parseChunkHeader(header, signatures !== undefined);
    if (size > 0 && signatures !== undefined) checkNotLast(this.#chunk.size);
    const hash = signatures && createHash("sha256");
    this.#chunk = { size, left: size, signature, hash };
    this.#expected = size === 0 ? "tail" : "data";
    if (size === 0) this.#checkSignature();
  }

  #checkSignature(): void {
    const { hash, signature } = this.#chunk;
    if (hash !== undefined) this.#framing.signatures?.checkChunk(hash.digest("hex"), signature);
  }

  #parseTail(): Trailers {
    const { hasTrailer, trailerNames, signatures } = this.#framing;
    if (this.#expected !== "tail") throw badFraming();
    if (hasTrailer) return parseTrailers(this.#text, trailerNames, signatures);
    if (this.#text === CRLF) return new Map();
    throw badFraming();
  }
}

/** The length of the longest text in each part of the framing, including its CRLF. */
const TEXT_BYTES_MAX: Readonly<Record<Expected, number>> = {
  "header": LIMITS.chunkHeaderBytesMax,
  "data": 0,
  "line end": CRLF.length,
  "tail": LIMITS.trailerBytesMax,
};

/** Decodes a few bytes, for which a Buffer would cost more than the loop. */
function latin1(bytes: Uint8Array, start: number, end: number): string {
  let text = "";
  for (let at = start; at < end; at++) text += String.fromCharCode(bytes[at] ?? 0);
  return text;
}

function badFraming(): S3Error {
  return new S3Error("IncompleteBody", { message: "The body has invalid aws-chunked framing." });
}

interface ChunkHeader {
  readonly size: number;
  /** The chunk signature, or "" if chunks are unsigned. */
  readonly signature: string;
}

interface OpenChunk extends ChunkHeader {
  /** The number of data bytes that remain to be read. */
  left: number;
  /** The running hash of the chunk's data, or undefined if chunks are unsigned. */
  readonly hash: Hash | undefined;
}

/** The initial state. Its size is infinite so that it passes the minimum chunk size check. */
const NO_CHUNK: OpenChunk = { size: Infinity, left: 0, signature: "", hash: undefined };

// Twelve hex digits are enough for the largest object.
const SIGNED_HEADER = /^([0-9a-fA-F]{1,12});chunk-signature=([0-9a-f]{64})$/;
const UNSIGNED_HEADER = /^([0-9a-fA-F]{1,12})$/;

function parseChunkHeader(line: string, isSigned: boolean): ChunkHeader {
  const match = (isSigned ? SIGNED_HEADER : UNSIGNED_HEADER).exec(line);
  if (match === null) throw badFraming();
  const [, size = "", signature = ""] = match;
  return { size: Number.parseInt(size, 16), signature };
}

/** Throws InvalidChunkSizeError if `size` is too small for a chunk that is not the last. */
function checkNotLast(size: number): void {
  if (size >= LIMITS.signedChunkBytesMin) return;
  throw new S3Error("InvalidChunkSizeError", { details: { BadChunkSizeInBytes: String(size) } });
}

const SIGNATURE_NAME = "x-amz-trailer-signature";

/**
 * Parses `name:value` lines. Throws MalformedTrailerError unless there is exactly one line for each
 * announced name, plus the signature if the body is signed. Throws SignatureDoesNotMatch.
 *
 * Lines may end in CRLF or LF, and empty lines are ignored, because minio-go uses LF and puts an
 * empty line before the signature.
 */
function parseTrailers(
  text: string,
  announced: readonly string[],
  signatures: ChunkSignatures | undefined,
): Trailers {
  const trailers = splitLines(text);
  if (signatures !== undefined) checkTrailerSignature(trailers, signatures);
  const isAsAnnounced = trailers.size === announced.length &&
    announced.every((name) => trailers.has(name));
  if (!isAsAnnounced) throw new S3Error("MalformedTrailerError");
  return trailers;
}

function splitLines(text: string): Map<string, string> {
  const trailers = new Map<string, string>();
  for (const ended of text.split("\n")) {
    const line = ended.endsWith("\r") ? ended.slice(0, -1) : ended;
    if (line === "") continue;
    const colon = line.indexOf(":");
    const name = line.slice(0, Math.max(colon, 0)).toLowerCase();
    if (name === "" || trailers.has(name)) throw new S3Error("MalformedTrailerError");
    trailers.set(name, line.slice(colon + 1).trim());
  }
  return trailers;
}

/** Removes the signature from `trailers` and verifies it over the other lines, sorted by name. */
function checkTrailerSignature(trailers: Map<string, string>, signatures: ChunkSignatures): void {
  const given = trailers.get(SIGNATURE_NAME);
  if (given === undefined) throw new S3Error("MalformedTrailerError");
  trailers.delete(SIGNATURE_NAME);
  const lines = [...trailers].map(([name, value]) => `${name}:${value}\n`);
  signatures.checkTrailer(lines.sort().join(""), given);
}
