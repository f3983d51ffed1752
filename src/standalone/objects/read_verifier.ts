/** Decides how the bytes that a request reads from an object's file are checked. */

import { hash as hashAtOnce } from "node:crypto";
import { look } from "../../base/disk/lookups.ts";
import { ignoreThrown } from "../../base/errors.ts";
import type { ChunkSource } from "../../base/http/chunk_stream.ts";
import { BlobGone, ChangedWhileRead, type ReadPurpose } from "../../store/blobs.ts";
import { EtagHash } from "../../store/etag_hash.ts";
import { isUnchangedOrGrown } from "../catalog/file_evidence.ts";
import { hashFile, hashOpenFile } from "../files/file_hash.ts";
import type { RangeVerifier } from "../files/file_object.ts";
import type { FileReader } from "../files/file_reader.ts";
import { CheckedRange, type PieceCheck, readCheckedSync } from "../files/sums/checked_range.ts";
import type { Run, Span } from "../files/sums/piece_sums.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { findPartSizes, type HashedFile, throwIfDamaged } from "./object_file.ts";

/** The longest wait of a ranged download for sums. Clients time out after 30 or 60 seconds. */
const RANGE_WAIT_MS_MAX = 20_000;

type Context = Pick<
  FileStoreContext,
  "catalog" | "files" | "damaged" | "tree" | "sums" | "learner"
>;

/**
 * Compares all bytes of a small object with its hash. On a mismatch it records the damage and
 * throws ObjectDamaged, or throws BlobGone if the file was edited or replaced.
 */
export function createWholeCheck(
  context: Context,
  { blob, content }: HashedFile,
): (bytes: Uint8Array) => void | Promise<void> {
  const partSizes = findPartSizes(context, blob);
  return (bytes) => {
    // A one-shot hash avoids creating a native object for each small read.
    const hash = partSizes && new EtagHash(partSizes);
    hash?.update(bytes);
    const found = hash?.digest() ?? hashAtOnce("md5", bytes);
    if (found === content.hash) return;
    return Promise.resolve(throwIfDamaged(context, blob, found)).then(() => {
      throw new BlobGone();
    });
  };
}

/**
 * Throws BlobGone unless a file that has grown still starts with the bytes of its object. The
 * request can then be repeated, whereas a later mismatch would end it.
 */
export async function requireSameStart(context: Context, file: HashedFile): Promise<void> {
  const { blob, content: { hash, size } } = file;
  const partSizes = findPartSizes(context, blob);
  if (await hashFile(context.files, blob.path, size, { partSizes }) !== hash) throw new BlobGone();
}

/** Checks one read of a large file. The read fails with ObjectDamaged if the file is damaged. */
export class FileVerifier implements RangeVerifier {
  readonly #context: Context;
  readonly #file: HashedFile;
  readonly #purpose: ReadPurpose;

  constructor(context: Context, file: HashedFile, purpose: ReadPurpose) {
    this.#context = context;
    this.#file = file;
    this.#purpose = purpose;
  }

  /** A range of an encrypted file is read for its decryption, which authenticates every chunk. */
  covers(range: Span): boolean {
    return this.#isWhole(range) || this.#file.info.meta.encryption === undefined;
  }

  readSync(reader: FileReader, range: Span): Uint8Array<ArrayBuffer> | undefined {
    return readCheckedSync(reader, range, this.#pieceCheck(reader, false));
  }

  open(reader: FileReader, range: Span, isRange: boolean): ChunkSource {
    // A player asks for the range `0-`, and would not wait for the hash at its end.
    const isRangedDownload = isRange && this.#purpose === "download";
    if (this.#find(range.start) === undefined) {
      // On the main thread, the ranges of all connections share one pass over the file.
      if (isRangedDownload) this.#context.catalog.requireWriter();
      else if (this.#isWhole(range)) return this.#openLearning(reader);
    }
    return new CheckedRange(reader, range, this.#pieceCheck(reader, isRangedDownload));
  }

  #isWhole({ start, end }: Span): boolean {
    return end - start === this.#file.content.size;
  }

  #find(offset: number): Run | undefined {
    return this.#context.sums.find(this.#file.content, offset);
  }

  #pieceCheck(reader: FileReader, isRangedDownload: boolean): PieceCheck {
    return {
      find: (offset) => this.#find(offset),
      isProven: () => isRangedDownload && this.#context.learner.isProven(this.#file),
      prove: () => this.#prove(reader, isRangedDownload ? RANGE_WAIT_MS_MAX : undefined),
      noteWrongSum: () => this.#context.sums.distrustSaved(this.#file.content),
    };
  }

  /** Reads a whole file that has no sums. Its hash is compared before its last chunk is sent. */
  #openLearning(reader: FileReader): ChunkSource {
    const { blob, content: { hash: expected, size } } = this.#file;
    const recorder = this.#context.sums.record();
    let hash: EtagHash | undefined;
    let offset = 0;
    return {
      size,
      read: async (buffer, isPaced) => {
        hash ??= new EtagHash(this.#partSizes());
        await reader.fill(buffer, offset, isPaced);
        hash.update(buffer);
        recorder.update(buffer);
        offset += buffer.length;
        if (offset < size) return buffer.length;
        const found = hash.digest();
        if (found !== expected) {
          await throwIfDamaged(this.#context, blob, found);
          throw this.#changedError();
        }
        await recorder.save(expected);
        return buffer.length;
      },
      close: () => {
        reader.close();
        void recorder[Symbol.asyncDispose]();
      },
    };
  }

  async #prove(reader: FileReader, waitMsMax: number | undefined): Promise<void> {
    const { content: { hash, size } } = this.#file;
    if (
      await this.#findState() === "present" &&
      await this.#context.learner.learn(this.#file, waitMsMax).catch(ignoreThrown(BlobGone))
    ) return;
    // Only this read still has a file that was replaced or moved, and it may well be sound.
    if (await this.#findState() === "replaced") {
      const options = { partSizes: this.#partSizes(), sums: this.#context.sums };
      if (await reader.rewound((file) => hashOpenFile(file, size, options)) === hash) return;
    }
    throw this.#changedError();
  }

  /** Returns what has happened to the open file at its path. A file that has grown is present. */
  async #findState(): Promise<"present" | "edited" | "replaced"> {
    const { path, stat: seen } = this.#file.blob;
    const now = await look(() => this.#context.files.stat(path));
    if (now === undefined || (seen !== undefined && now.ino !== seen.ino)) return "replaced";
    return seen === undefined || isUnchangedOrGrown(seen, now) ? "present" : "edited";
  }

  #partSizes(): number[] | undefined {
    try {
      return findPartSizes(this.#context, this.#file.blob);
    } catch (error) {
      throw error instanceof BlobGone ? this.#changedError() : error;
    }
  }

  /** Only a verification runs within `retryOnBlobGone`. Other reads may have sent bytes. */
  #changedError(): Error {
    return this.#purpose === "verification" ? new BlobGone() : new ChangedWhileRead();
  }
}
