/**
 * The standalone server's Blobs. A small body is committed with its journal entry. A larger body is
 * written to a temp file that is later renamed to the key's path.
 */

import type { DiskReserve } from "../../base/disk/disk_reserve.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { type BodyMd5, openBodyMd5 } from "../../base/hashes/body_md5.ts";
import {
  BlobGone,
  type Blobs,
  type BlobTarget,
  type ReadPurpose,
  type TakeTurn,
} from "../../store/blobs.ts";
import { findHashedFile, recordDamage, requireSound } from "./object_file.ts";
import { FileVerifier } from "./read_verifier.ts";
import { allSettled } from "../../base/async/concurrency.ts";
import { discardChunks, openChunkStream } from "../../base/http/chunk_stream.ts";
import { multipartEtag } from "../../store/rules/multipart.ts";
import { FileBuckets } from "./file_buckets.ts";
import { hashFile } from "../files/file_hash.ts";
import { FileReader } from "../files/file_reader.ts";
import { isProtected } from "../files/protected_files.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import {
  type FileAccess,
  isMissing,
  type OpenFile,
  WRITE_BUFFER_BYTES,
} from "../../base/disk/files.ts";
import type {
  Body,
  BodyDigest,
  KeyAddress,
  ObjectInfo,
  OpenObject,
  UploadAddress,
} from "../../store/object_store.ts";
import { inheritAccess } from "../files/folder_access.ts";
import { findAccessOfCopy } from "../files/private_folders.ts";
import {
  type FileEnd,
  findJoined,
  type PartPlace,
  partsRemoved,
  placeOfPart,
  ReceivedFile,
  strideOf,
  WHOLE_FILE,
} from "../files/part_places.ts";
import { openPartsMd5 } from "./parts_md5.ts";
import { knownMd5, receiveBody, type ReceiveOptions } from "./receive.ts";
import { backdatedMtime, RESTORED } from "../files/temp_files.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import { look } from "../../base/disk/lookups.ts";
import {
  beginCopy,
  dateFile,
  endCopy,
  linkFile,
  renameFile,
  setAccess,
} from "../files/file_steps.ts";
import { checkPathLength } from "../files/new_paths.ts";
import { type FileBlob, type PartBlob, pathOfBlob } from "./file_blob.ts";
import { FileAppender } from "./file_appender.ts";
import { requireFolderNames } from "./owners_files.ts";
import { BlobReader } from "./blob_reader.ts";

/** The destination of a body that a worker receives. */
export interface BodyPlace {
  readonly place: PartPlace;
  /** The modification time to set on the file. */
  readonly mtime: number;
  /** The result of `Md5Thread.shareWithOtherThread`. */
  readonly md5Memory?: SharedArrayBuffer | undefined;
  /** The id under which the worker takes slots of that memory. */
  readonly md5Owner?: number;
  /** The facts about the body, once the worker has received it. */
  readonly end?: FileEnd | undefined;
}

/** Converts a received file to a blob. */
export function receivedBlob(
  { bucket, part }: BlobTarget,
  { place, mtime, digest, end }: ReceivedFile,
): { blob: FileBlob; digest: BodyDigest } {
  const { temp } = place;
  if (part === undefined) return { blob: { kind: "temp", temp, mtime, ...end }, digest };
  const row = { number: part.number, size: digest.size, temp };
  return { blob: { kind: "part", row, held: { name: { bucket, ...part }, place } }, digest };
}

export class FileBlobs implements Blobs<FileBlob> {
  readonly appender: FileAppender;
  readonly #context: FileStoreContext;
  readonly #buckets: FileBuckets;
  readonly #reader: BlobReader;

  readonly #noteFailure = (error: unknown): never => {
    this.#context.probe.noteFailure();
    throw error;
  };

  constructor(context: FileStoreContext) {
    this.#context = context;
    this.#buckets = new FileBuckets(context);
    this.#reader = new BlobReader(context);
    this.appender = new FileAppender(context, {
      reader: this.#reader,
      write: (target, body) => this.write(target, body),
      requireRoom: (bucket, bytes) => this.#requireRoom(bucket, bytes),
    });
  }

  async write(target: BlobTarget, body: Body): Promise<{ blob: FileBlob; digest: BodyDigest }> {
    if (body instanceof ReceivedFile) {
      body.isTaken = true;
      return receivedBlob(target, body);
    }
    const options = this.#receiveOptions(target, await this.#prepare(target));
    if (target.part !== undefined) return await this.#writePart(target, target.part, body, options);
    const received = await receiveBody(body, { ...options, bytesMax: INLINE_BODY_BYTES_MAX })
      .catch(this.#noteFailure);
    const blob: FileBlob = received.kind === "bytes"
      ? received
      : { kind: "temp", temp: received.temp, mtime: options.mtime, ...received.end };
    return { blob, digest: received.digest };
  }

  /**
   * Allocates a destination for a body that a worker receives. The worker must pass it back to
   * `write` as a ReceivedFile, or to `discard`.
   */
  async openPlace(target: BlobTarget): Promise<BodyPlace> {
    await this.#prepare(target);
    const { temps, partFiles, md5Thread, clock } = this.#context;
    const { bucket, part, sizeHint } = target;
    const md5Memory = md5Thread.shareWithOtherThread(sizeHint);
    const place = part === undefined
      ? { temp: temps.newName(bucket), ...WHOLE_FILE }
      : partFiles.take({ bucket, ...part }, sizeHint);
    try {
      await this.#prepareTemp(target, place.temp);
    } catch (error) {
      if (part !== undefined) await partFiles.releaseReservation({ bucket, ...part }, place);
      throw error;
    }
    return { place, mtime: backdatedMtime(clock), md5Memory };
  }

  /** See `CacheRoom.make`. */
  makeRoom(bucket: string, bytes: number, uploadId?: string): Promise<void> {
    return this.#context.room.make(bucket, bytes, uploadId);
  }

  /** See `SumsLearner.onWanted`. */
  wantHash(file: KeyAddress): void {
    this.#context.learner.onWanted(file);
  }

  async copy(source: FileBlob, to: KeyAddress): Promise<FileBlob> {
    await this.#prepare(to);
    if (source.kind === "bytes") return source;
    const { files, tree, temps } = this.#context;
    const path = pathOfBlob(temps, source);
    const size = (await look(() => files.stat(path)))?.size;
    const seen = source.kind === "file" ? source.stat : undefined;
    if (size === undefined || (seen !== undefined && seen.size !== size)) throw new BlobGone();
    const row = source.kind === "file" ? source.hot?.row ?? source.noncurrent : undefined;
    if (size <= INLINE_BODY_BYTES_MAX) {
      const { bucket, key } = row ?? to;
      return { kind: "bytes", bytes: await this.#reader.readSmall({ bucket, key, size }, source) };
    }
    const hashed = source.kind === "file" ? findHashedFile(source) : undefined;
    using readable = await this.#reader.openFile(source, row);
    const verify = async (): Promise<void> => {
      if (hashed === undefined) return;
      const verifier = new FileVerifier(this.#context, hashed, "verification");
      const disk = tree.disks.of(hashed.info.bucket);
      const source = verifier.open(
        new FileReader(readable, disk, size),
        { start: 0, end: size },
        false,
      );
      await discardChunks(openChunkStream(source));
    };
    await this.#requireRoom(to.bucket, size);
    return await this.#newFile(to, async (temp) => {
      const inherited = await tree.run(to.bucket, beginCopy, temp);
      try {
        // The kernel also copies the mode. The source is checked meanwhile.
        await allSettled([files.copy(path, temp), verify()]);
      } catch (error) {
        // A write to a longer key moves the file, and puts a directory in its place.
        throw isMissing(error) ? new BlobGone() : error;
      }
      if (!await this.#reader.isThere(source)) throw new BlobGone();
      if ((await tree.run(to.bucket, endCopy, temp, inherited))?.size !== size) {
        throw new BlobGone();
      }
    });
  }

  findAccessOfCopy(
    source: FileBlob,
    from: KeyAddress,
    to: KeyAddress,
  ): Promise<FileAccess | undefined> {
    // The temp file of a pending upload will get the access of the file that it replaces.
    const isOwn = source.kind === "file" && (!source.hot || source.path.endsWith(RESTORED));
    return findAccessOfCopy(this.#context.tree, from, isOwn ? source.path : undefined, to);
  }

  async restrict(blob: FileBlob, to: KeyAddress, access: FileAccess): Promise<FileBlob> {
    const { files, tree } = this.#context;
    // The journal cannot record an access, so a small copy needs a temp file too.
    const fill = async (path: string): Promise<void> => {
      if (blob.kind !== "bytes") {
        await tree.run(to.bucket, renameFile, pathOfBlob(this.#context.temps, blob), path);
      } else {
        using file = await files.openWritable(path);
        await file.write(blob.bytes);
      }
      await tree.run(to.bucket, setAccess, path, access);
    };
    const restricted = await this.#newFile(to, fill, { suffix: RESTORED });
    return blob.kind === "temp" ? { ...restricted, parts: blob.parts } : restricted;
  }

  async backdate(
    blob: FileBlob,
    { bucket }: KeyAddress,
    mtime: number,
  ): Promise<FileBlob | undefined> {
    const { tree, temps, clock, isStrict } = this.#context;
    if (!tree.places.folders.has(bucket) || mtime >= backdatedMtime(clock)) return undefined;
    if (blob.kind === "temp") {
      await temps.create(blob.temp, isStrict, (path) => tree.run(bucket, dateFile, path, mtime));
    }
    return Object.assign({}, blob, { mtime });
  }

  async join(
    parts: readonly FileBlob[],
    to: UploadAddress,
    takeTurn?: TakeTurn,
  ): Promise<FileBlob> {
    await this.#prepare(to);
    const rows = parts.flatMap((part) => part.kind === "part" ? part.row : []);
    const size = rows.reduce((sum, row) => sum + row.size, 0);
    const link = (temp: string) => this.#linkJoined(to, rows, size, temp);
    const contents = parts.flatMap((part) =>
      part.kind === "part" && part.md5 ? { hash: part.md5, size: part.row.size } : []
    );
    const joined = await this.#newFile(to, async (temp) => {
      using _turn = await takeTurn?.(size);
      await this.#requireRoom(to.bucket, size);
      using target = await this.#context.files.openWritable(temp);
      for (const row of rows) await this.#append(to, row, target);
    }, { link });
    // This comes last, because the sweep would remove the sums during a long copy of the parts.
    await this.#context.sums.join(multipartEtag(contents.map(({ hash }) => hash)), contents);
    return { ...joined, parts: contents };
  }

  async requireIntact(blob: FileBlob): Promise<void> {
    if (blob.kind !== "temp" || blob.parts === undefined) return;
    const partSizes = blob.parts.map(({ size }) => size);
    const size = partSizes.reduce((sum, size) => sum + size, 0);
    const found = await hashFile(this.#context.files, pathOfBlob(this.#context.temps, blob), size, {
      partSizes,
    });
    if (found === multipartEtag(blob.parts.map(({ hash }) => hash))) return;
    const message = "A part was damaged on the server's disk; upload the parts again.";
    throw new S3Error("InvalidPart", { message });
  }

  open(info: ObjectInfo, blob: FileBlob, purpose: ReadPurpose = "download"): Promise<OpenObject> {
    return this.#reader.open(info, blob, purpose);
  }

  openMd5(sizeHint: number | undefined): BodyMd5 {
    return openBodyMd5(this.#context.md5Thread.share(sizeHint), sizeHint);
  }

  hashesParts(size: number): boolean {
    return size > INLINE_BODY_BYTES_MAX;
  }

  evictCached({ bucket, key }: KeyAddress): void {
    const { hot } = this.#context.catalog.read;
    if (hot.find(bucket, key)?.bytes !== undefined) hot.forget(bucket, key);
  }

  requireSound(info: ObjectInfo): void {
    requireSound(this.#context, info);
  }

  noteDamage(blob: FileBlob): void {
    if (blob.kind !== "file") return;
    // If the disk fails now, the next read finds the damage again.
    Promise.resolve(look(() => recordDamage(this.#context, blob))).catch(() => {});
  }

  forgetDamage(info: ObjectInfo): void {
    if (this.#context.damaged.has(info)) this.#context.damaged.remove(info);
  }

  looksEncrypted(blob: FileBlob): boolean | Promise<boolean> {
    return this.#reader.looksEncrypted(blob);
  }

  async discard(blob: FileBlob): Promise<void> {
    const { journal, partFiles, temps } = this.#context;
    if (blob.kind === "part" && blob.held) {
      await partFiles.releaseReservation(blob.held.name, blob.held.place);
    }
    if (blob.kind === "temp" && !journal.usesTemp(blob.temp)) {
      await temps.discard([blob.temp]);
    }
  }

  /**
   * Fails fast before the body is read, and applies backpressure while the journal is full or disk
   * space is low. Returns the reserve of the bucket's disk.
   */
  async #prepare({ bucket, key, part, sizeHint }: BlobTarget): Promise<DiskReserve> {
    const { faults, folders, journal, reserve, room, tree } = this.#context;
    const { versioning } = await this.#buckets.get(bucket);
    if (room.isUsed) await room.admit(bucket, sizeHint, part?.uploadId);
    await folders.prepareWrite(bucket, key);
    const own = await look(() => {
      checkPathLength(tree, bucket, key, versioning !== undefined);
      if (part !== undefined) requireFolderNames(this.#context, bucket, key);
      const isLarge = part !== undefined || (sizeHint ?? Infinity) > INLINE_BODY_BYTES_MAX;
      if (isLarge && isProtected(tree, bucket, key)) throw faults.noteDenied(bucket);
      if (!tree.isBehindLink(bucket, key)) return folders.reserveOf(bucket);
      throw accessDenied(
        "A directory in the path of this key is a symbolic link; zs3 doesn't write through links.",
      );
    });
    if (part === undefined) await journal.admit();
    if (reserve.isShort) await tree.temps.waitForDeletions();
    return own;
  }

  /** Accounts for a file of `bytes`, for which caches give way. Throws StorageFull. */
  async #requireRoom(bucket: string, bytes: number): Promise<void> {
    const { folders, room } = this.#context;
    await room.admit(bucket, bytes);
    await room.make(bucket, bytes);
    await look(() => folders.reserveOf(bucket).require(bytes, room.reservesOf(bucket)));
  }

  async #writePart(
    target: BlobTarget,
    part: NonNullable<BlobTarget["part"]>,
    body: Body,
    options: Omit<ReceiveOptions, "bytesMax">,
  ): Promise<{ blob: FileBlob; digest: BodyDigest }> {
    const { partFiles } = this.#context;
    const name = { bucket: target.bucket, ...part };
    const place = partFiles.take(name, target.sizeHint);
    try {
      const { digest } = await receiveBody(body, { ...options, bytesMax: -1, place });
      return receivedBlob(target, new ReceivedFile(place, options.mtime, digest));
    } catch (error) {
      await partFiles.releaseReservation(name, place);
      return this.#noteFailure(error);
    }
  }

  #receiveOptions(target: BlobTarget, reserve: DiskReserve): Omit<ReceiveOptions, "bytesMax"> {
    const { bucket, sizeHint, partSizes, contentHash, isUnhashed } = target;
    const { temps, files, isStrict, clock, sums, verifiesReads } = this.#context;
    const openMd5 = (size: number | undefined) => isUnhashed ? knownMd5("") : this.openMd5(size);
    return {
      temps,
      files,
      reserve,
      reserves: this.#context.room.reservesOf(bucket),
      makeRoom: (bytes) => this.makeRoom(bucket, bytes, target.part?.uploadId),
      bucket,
      openMd5: () => partSizes ? openPartsMd5(partSizes, openMd5) : openMd5(sizeHint),
      mtime: backdatedMtime(clock),
      isSynced: isStrict,
      sums: verifiesReads && !isUnhashed ? sums : undefined,
      contentHash,
      prepare: (temp) => this.#prepareTemp(target, temp),
    };
  }

  /** Gives a temp file the access of a new file of the key, and creates a shared part file. */
  #prepareTemp({ bucket, key, part }: BlobTarget, temp: string): void | Promise<void> {
    const { partFiles, temps, tree } = this.#context;
    const inherit = () => tree.run(bucket, inheritAccess, { bucket, key }, temp);
    if (part === undefined || strideOf(temp) === undefined) return inherit();
    return partFiles.createOnce(part.uploadId, async () => {
      await inherit();
      await tree.run(bucket, beginCopy, temps.path(temp));
    });
  }

  /**
   * Creates a temp file for the key by calling `fill` with its path, unless `link` can provide one.
   * Syncs the file if durability is strict.
   */
  async #newFile(
    to: KeyAddress,
    fill: (path: string) => Promise<void>,
    { link, suffix = "" }: { link?: (path: string) => Promise<boolean>; suffix?: string } = {},
  ): Promise<Extract<FileBlob, { kind: "temp" }>> {
    const { tree, temps, isStrict, clock } = this.#context;
    const temp = temps.newName(to.bucket) + suffix;
    const mtime = backdatedMtime(clock);
    await temps.create(temp, isStrict, async (path) => {
      if (!await link?.(path)) {
        await this.#prepareTemp(to, temp);
        await fill(path);
      }
      await tree.run(to.bucket, dateFile, path, mtime);
    }).catch(this.#noteFailure);
    return { kind: "temp", temp, mtime };
  }

  /**
   * Hard-links the upload's shared part file to `to` if it already has exactly the object's
   * content. Returns whether it did.
   */
  async #linkJoined(
    { bucket, uploadId }: UploadAddress,
    rows: readonly PartBlob["row"][],
    size: number,
    to: string,
  ): Promise<boolean> {
    const { tree, partFiles, temps } = this.#context;
    const joined = findJoined(rows);
    if (joined === undefined || !partFiles.close(uploadId, joined)) return false;
    return await tree.run(bucket, linkFile, temps.path(joined), to, size);
  }

  async #append(to: UploadAddress, row: PartBlob["row"], target: OpenFile): Promise<void> {
    const { temp, offset } = placeOfPart(row);
    using source = await this.#reader.openFile({ kind: "temp", temp, mtime: 0 }).catch((error) => {
      const stored = this.#context.catalog.read.uploads.findPart(to.uploadId, row.number);
      throw error instanceof BlobGone && stored?.temp === temp ? partsRemoved() : error;
    });
    source.seekSync(offset);
    const buffer = new Uint8Array(WRITE_BUFFER_BYTES);
    for (let left = row.size; left > 0;) {
      const count = await source.read(buffer.subarray(0, left));
      if (count === 0) throw new Error("the file of an uploaded part was truncated");
      await target.write(buffer.subarray(0, count));
      left -= count;
    }
  }
}
