/** Opens the file of a blob, and makes sure that it still belongs to the blob's version. */

import { BlobGone, type ReadPurpose } from "../../store/blobs.ts";
import { findHashedFile, type ObjectFile } from "./object_file.ts";
import { createWholeCheck, FileVerifier, requireSameStart } from "./read_verifier.ts";
import { hashStateOf, NOT_HASHED } from "../../store/etag_hash.ts";
import { ADOPTED_HASH_BYTES_MAX } from "./file_reconciler.ts";
import { isUnchangedOrGrown } from "../catalog/file_evidence.ts";
import { FileReader } from "../files/file_reader.ts";
import { BytesObject, FileObject } from "../files/file_object.ts";
import { checksDownloads, type FileStoreContext } from "./file_store_context.ts";
import { errorCodeOf, type OpenFile, openToRead } from "../../base/disk/files.ts";
import type { KeyAddress, ObjectInfo, OpenObject } from "../../store/object_store.ts";
import { TRAILER_BYTES } from "../../store/encryption/chunk_format.ts";
import { endsWithTrailer, NEWLINE } from "../../store/encryption/trailer.ts";
import { READ_WHOLE_BYTES_MAX } from "../../store/hashed_body.ts";
import { look } from "../../base/disk/lookups.ts";
import { readObject } from "../files/file_steps.ts";
import { openAppended } from "../journal/pending_append.ts";
import { type FileBlob, pathOfBlob, type StoredBlob } from "./file_blob.ts";

export class BlobReader {
  readonly #context: FileStoreContext;

  constructor(context: FileStoreContext) {
    this.#context = context;
  }

  open(info: ObjectInfo, blob: FileBlob, purpose: ReadPurpose): Promise<OpenObject> {
    return blob.kind === "bytes"
      ? Promise.resolve(new BytesObject(info, blob.bytes))
      : this.#openObject(info, blob, purpose);
  }

  async #openObject(info: ObjectInfo, blob: StoredBlob, purpose: ReadPurpose): Promise<OpenObject> {
    const { bucket, key, size } = info;
    if (size > READ_WHOLE_BYTES_MAX) {
      const disk = this.#context.tree.disks.of(bucket);
      const file = await this.openFile(blob, info);
      try {
        const verifier = blob.kind === "file"
          ? await this.#findVerifier(info, blob, purpose)
          : undefined;
        return new FileObject(info, file, { verifier, disk });
      } catch (error) {
        file.close();
        throw error;
      }
    }
    const bytes = await this.readSmall({ bucket, key, size }, blob);
    if (blob.kind === "file" && blob.hot) {
      this.#context.catalog.read.hot.cacheBytes(blob.hot, bytes);
    }
    return new BytesObject(info, bytes);
  }

  async #findVerifier(
    { bucket, key, size }: ObjectInfo,
    blob: ObjectFile,
    purpose: ReadPurpose,
  ): Promise<FileVerifier | undefined> {
    const context = this.#context;
    const isChecked = purpose === "download"
      ? checksDownloads(context, bucket)
      : purpose !== "comparison";
    if (!isChecked && !blob.hasGrown) return undefined;
    const file = findHashedFile(blob);
    if (file === undefined) {
      const info = blob.hot?.info;
      if (info && hashStateOf(info) === NOT_HASHED) {
        context.learner.onWanted({ bucket, key });
      }
      return undefined;
    }
    // Only the hash tells an append from a longer rewrite in place.
    if (blob.hasGrown && size <= ADOPTED_HASH_BYTES_MAX) await requireSameStart(context, file);
    const isExempt = purpose === "download" && !isChecked;
    return isExempt ? undefined : new FileVerifier(context, file, purpose);
  }

  looksEncrypted(blob: FileBlob): boolean | Promise<boolean> {
    if (blob.kind === "bytes") return endsWithTrailer(blob.bytes);
    if (blob.kind === "temp" && (blob.lastByte ?? NEWLINE) !== NEWLINE) return false;
    return this.#endsWithTrailer(pathOfBlob(this.#context.temps, blob));
  }

  async #endsWithTrailer(path: string): Promise<boolean> {
    const { files } = this.#context;
    const start = ((await look(() => files.stat(path)))?.size ?? 0) - TRAILER_BYTES;
    using file = start < 0 ? undefined : await openToRead(files, path);
    file?.seekSync(start);
    const tail = new Uint8Array(TRAILER_BYTES);
    // The first read updates the access time, and so can wait for the file system's journal.
    return await file?.read(tail) === TRAILER_BYTES && endsWithTrailer(tail);
  }

  /** Reads and verifies a small object. */
  async readSmall(
    object: Pick<ObjectInfo, "bucket" | "key" | "size">,
    blob: StoredBlob,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const { tree } = this.#context;
    const file = blob.kind === "file" ? findHashedFile(blob) : undefined;
    const verify = file && createWholeCheck(this.#context, file);
    const read = (path: string) =>
      tree.disks.of(object.bucket).measure(
        object.size,
        () => tree.run(object.bucket, readObject, path, object),
      );
    const bytes = blob.kind === "file" && blob.append !== undefined
      ? await this.readEnd(object, blob, object.size)
      : await this.#access(blob, read, object, { isHashCompared: verify !== undefined });
    await verify?.(bytes);
    return bytes;
  }

  /** Reads up to `count` bytes from the end of an object, without verifying them. */
  async readEnd(
    object: Pick<ObjectInfo, "bucket" | "key" | "size">,
    blob: FileBlob,
    count: number,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const start = Math.max(0, object.size - count);
    if (blob.kind === "bytes") return blob.bytes.subarray(start);
    using file = await this.openFile(blob, object);
    const bytes = new Uint8Array(object.size - start);
    const disk = this.#context.tree.disks.of(object.bucket);
    await new FileReader(file, disk, object.size).fill(bytes, start, true);
    return bytes;
  }

  async openFile(blob: StoredBlob, target?: KeyAddress): Promise<OpenFile> {
    const { files } = this.#context;
    const append = blob.kind === "file" ? blob.append : undefined;
    const open = (path: string) =>
      append === undefined ? openToRead(files, path) : openAppended(files, path, append);
    return await this.#access(blob, open, target, { release: (file) => file.close() });
  }

  /**
   * Opens the blob's file with `open`. Throws BlobGone unless the file belonged to the blob's
   * version. On a separate disk it does if the version is current when the call is queued.
   * `release` receives a result that is not returned.
   */
  async #access<T>(
    blob: StoredBlob,
    open: (path: string) => T | undefined | Promise<T | undefined>,
    target: KeyAddress | undefined,
    { isHashCompared, release }: { isHashCompared?: boolean; release?: (value: T) => void },
  ): Promise<T> {
    let opening: ReturnType<typeof open>;
    try {
      opening = open(pathOfBlob(this.#context.temps, blob));
      const isThere = this.isThere(blob, isHashCompared);
      const value = await opening;
      if (!await isThere || value === undefined) throw new BlobGone();
      return value;
    } catch (error) {
      await Promise.resolve(opening).then((value) => value && release?.(value), () => {});
      if (error instanceof BlobGone) throw error;
      // A write to a longer key may just have moved the file, and put a directory in its place.
      if (errorCodeOf(error) === "EISDIR" || !await this.isThere(blob)) throw new BlobGone();
      throw target ? await look(() => this.#context.tree.explainReadError(target, error)) : error;
    }
  }

  /**
   * Returns whether a file that was just opened still belongs to the blob's version. A caller that
   * compares the hash notices a replaced file by itself, which saves a system call.
   */
  isThere(blob: FileBlob, isHashCompared: boolean = false): boolean | Promise<boolean> {
    if (blob.kind !== "file") return true;
    const { read } = this.#context.catalog;
    if (blob.hot !== undefined) {
      return read.isCurrent(blob.hot) && (isHashCompared || this.#isSameFile(blob));
    }
    const row = blob.noncurrent;
    if (row === undefined) return blob.stat === undefined || this.#isSameFile(blob);
    return read.findVersionAt(row.bucket, row.key, row.id)?.etag === row.etag;
  }

  /**
   * Returns whether the path still has the file that the lookup saw, which may have grown. A rename
   * or another program replaces a file before its row changes. Never rejects.
   */
  async #isSameFile(blob: ObjectFile): Promise<boolean> {
    const { path, stat: seen, hot } = blob;
    if (seen === undefined) return true;
    try {
      const now = await look(() => this.#context.files.stat(path));
      blob.hasGrown = now?.size !== hot?.row.size;
      return now !== undefined && isUnchangedOrGrown(seen, now);
    } catch {
      return false; // The next attempt's lookup reports a disk that keeps failing.
    }
  }
}
