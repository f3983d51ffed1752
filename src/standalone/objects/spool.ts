/** Streams a body to a temp file. Receiving, hashing and writing run concurrently. */

import { allSettled, pollIfDue } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import { KiB, MiB } from "../../base/limits.ts";
import type { Files, OpenFile } from "../../base/disk/files.ts";
import type { BodyMd5 } from "../../base/hashes/body_md5.ts";
import { type FileEnd, type PartPlace, partsRemoved, WHOLE_FILE } from "../files/part_places.ts";
import type { DiskReserve } from "../../base/disk/disk_reserve.ts";
import { isShortOfRoom } from "./cache_room.ts";
import type { TempFiles } from "../files/temp_files.ts";
import { look } from "../../base/disk/lookups.ts";

const SYNC_AHEAD_BYTES = 8 * MiB; // a large write starts an fsync after this many new bytes
/** The write buffer of a body that has no ring in the MD5 worker. */
const SPOOL_BUFFER_BYTES = 256 * KiB;
/** A smaller body keeps its row short, because its first append can read it again in 2 ms. */
const SAVED_MD5_BYTES_MIN = MiB;

export interface SpoolOptions {
  readonly temps: TempFiles;
  readonly files: Files;
  readonly reserve: DiskReserve;
  /** Lets caches give way for the next bytes. It is called only while the disk is nearly full. */
  readonly makeRoom?: (bytes: number) => Promise<void>;
  /** The result of `CacheRoom.reservesOf`. The default is 1. */
  readonly reserves?: number;
  /** The target bucket, which determines the temp directory. */
  readonly bucket: string;
  readonly openMd5: () => BodyMd5;
  /** Whether `end` syncs the file. */
  readonly isSynced: boolean;
  /** The modification time to set on the file. */
  readonly mtime: number;
  /** The destination. The default is a new temp file. */
  readonly place?: PartPlace;
  /** Called with the temp file's name before the file is opened. */
  readonly prepare?: (temp: string) => void | Promise<void>;
}

/**
 * Writes one body to a temp file. The caller must finish with `end` or `discard`, both of which
 * wait for I/O in flight. A background failure surfaces at the next await. The empty `catch`
 * handlers prevent an unhandled rejection until then.
 */
export class Spool {
  readonly #options: SpoolOptions;
  readonly #place: PartPlace;
  readonly #opening: Promise<OpenFile>;
  readonly #md5: BodyMd5;
  /** A ring buffer. Each half is written to the file while the other half is being filled. */
  readonly #ring: Uint8Array;
  #size = 0;
  #written = 0;
  #syncedTo = 0;
  #isSyncing = false;
  #syncing: Promise<void> = Promise.resolve();
  #writing: Promise<void> = Promise.resolve();

  constructor(options: SpoolOptions) {
    const { temps, openMd5, bucket } = options;
    const place = options.place ?? { temp: temps.newName(bucket), ...WHOLE_FILE };
    this.#options = options;
    this.#place = place;
    this.#md5 = openMd5();
    this.#ring = this.#md5.ring ?? new Uint8Array(SPOOL_BUFFER_BYTES);
    this.#opening = openAt(options, place);
    this.#opening.catch(() => {});
  }

  /** Copies the chunk, so the caller may reuse its buffer. Throws StorageFull. */
  async take(chunk: Uint8Array): Promise<void> {
    // Concurrent uploads always have data ready, and would delay new requests for 61 long turns.
    await pollIfDue();
    const halfBytes = this.#ring.length / 2;
    for (let rest = chunk; rest.length > 0;) {
      const piece = rest.subarray(0, halfBytes - this.#size % halfBytes);
      await this.#md5.take(piece);
      if (this.#md5.ring === undefined) this.#ring.set(piece, this.#size % this.#ring.length);
      this.#size += piece.length;
      if (this.#size % halfBytes === 0) await this.#write();
      rest = rest.subarray(piece.length);
    }
  }

  /** Returns the name of the temp file, which the caller now owns. */
  async end(): Promise<{ temp: string; md5: string; end: FileEnd }> {
    const { temps, isSynced, mtime } = this.#options;
    const file = await this.#opening;
    await this.#write();
    await this.#writing;
    await this.#syncing;
    await file.backdate(mtime);
    if (isSynced) await allSettled([file.sync(), temps.syncFolder(this.#place.temp)]);
    await requireFile(this.#options, this.#place);
    const lastByte = this.#ring[(this.#size - 1) % this.#ring.length];
    const words = this.#size >= SAVED_MD5_BYTES_MIN ? await this.#md5.saveWords?.() : undefined;
    const growth = words === undefined ? undefined : { md5: words };
    const md5 = await this.#md5.digest();
    file.close();
    this.#releaseBuffers();
    return { temp: this.#place.temp, md5, end: { lastByte, growth } };
  }

  /** Removes the temp file, unless it is shared with other parts. */
  async discard(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#syncing.catch(() => {});
    const file = await this.#opening.catch(() => undefined);
    file?.close();
    this.#releaseBuffers();
    if (!this.#place.isShared) await this.#options.temps.discard([this.#place.temp]);
  }

  #releaseBuffers(): void {
    this.#md5[Symbol.dispose]();
    // Frees a private ring now, because it is probably too old for a minor garbage collection.
    const { buffer } = this.#ring;
    if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
  }

  /** Waits for the previous write, then starts writing the buffered bytes. */
  async #write(): Promise<void> {
    const start = this.#written % this.#ring.length;
    const bytes = this.#ring.subarray(start, start + this.#size - this.#written);
    const file = await this.#opening;
    await this.#writing;
    if (bytes.length === 0) return;
    this.#written += bytes.length;
    if (this.#written > this.#place.sizeMax) throw new S3Error("IncompleteBody");
    const { reserve, reserves, makeRoom } = this.#options;
    // Only a recorder leaves no reserve. It must notice a log that fills the disk during an upload.
    if (reserves === 0) reserve.forgetMeasurement();
    if (await look(() => isShortOfRoom(reserve, bytes.length))) await makeRoom?.(bytes.length);
    await look(() => reserve.require(bytes.length, reserves));
    this.#writing = file.write(bytes);
    this.#writing.catch(() => {});
    this.#syncAhead();
  }

  /**
   * Syncs in the background while the body arrives, so that the final sync has little left to do.
   */
  #syncAhead(): void {
    const { files, temps, isSynced } = this.#options;
    const isDue = this.#written - this.#syncedTo >= SYNC_AHEAD_BYTES;
    if (!isSynced || !isDue || this.#isSyncing) return;
    this.#isSyncing = true;
    this.#syncedTo = this.#written;
    // The syncs are chained, so that a later success cannot hide an earlier failure.
    this.#syncing = this.#syncing
      .then(() => files.sync(temps.path(this.#place.temp)))
      .finally(() => this.#isSyncing = false);
    this.#syncing.catch(() => {});
  }
}

/** Throws if another program, such as `rsync --delete`, has removed the temp file. */
async function requireFile({ files, temps }: SpoolOptions, place: PartPlace): Promise<void> {
  if (await look(() => files.statExpected(temps.path(place.temp)))) return;
  const message = "Another program has removed the upload's temporary file; try again.";
  throw place.isShared ? partsRemoved() : new S3Error("ServiceUnavailable", { message });
}

async function openAt(options: SpoolOptions, place: PartPlace): Promise<OpenFile> {
  const { files, temps, prepare } = options;
  const { temp, offset } = place;
  await prepare?.(temp);
  if (place.isShared) await requireFile(options, place);
  const file = await files.openWritable(temps.path(temp));
  try {
    if (offset > 0) file.seekSync(offset);
    return file;
  } catch (error) {
    file.close();
    throw error;
  }
}
