/** Assigns the places of parts (see part_places.ts), and manages the lifetime of their files. */

import { LIMITS } from "../../base/limits.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { PartRow } from "../../store/rows/catalog_rows.ts";
import { type PartPlace, placeOfPart, strideOf, WHOLE_FILE } from "./part_places.ts";
import type { TempFiles } from "./temp_files.ts";

export interface PartName {
  readonly bucket: string;
  readonly uploadId: string;
  readonly number: number;
}

/** The shared file of one upload. The size of the first part to arrive sets its stride. */
interface SharedFile {
  readonly temp: string;
  readonly strideBytes: number;
  /** The numbers of the parts in flight. */
  readonly writing: Set<number>;
  /** The creation of the file, once it has begun. */
  creating?: Promise<void>;
}

const CREATED = Promise.resolve();

export class PartFiles {
  readonly #catalog: Catalog;
  readonly #temps: TempFiles;
  /** The shared files of the uploads that have parts in flight, by upload id. */
  readonly #shared = new Map<string, SharedFile>();
  /**
   * The shared files that may be hard-linked to a completed object, and so must not be written
   * again.
   */
  readonly #joined = new Set<string>();

  constructor(catalog: Catalog, temps: TempFiles) {
    this.#catalog = catalog;
    this.#temps = temps;
  }

  /**
   * Reserves a location for a part, until `release` is called. The location never overlaps a stored
   * part or a part in flight.
   */
  take({ bucket, uploadId, number }: PartName, sizeHint: number | undefined): PartPlace {
    const { read } = this.#catalog;
    const [first] = read.uploads.listParts(uploadId, 0, 1);
    const size = first !== undefined && this.#joined.has(first.temp) ? undefined : sizeHint;
    const stored = read.uploads.findPart(uploadId, number);
    const file = this.#shared.get(uploadId) ?? this.#findFile(bucket, first, size ?? 0);
    const offset = (number - 1) * file.strideBytes;
    const isFit = size !== undefined && size > 0 && size <= file.strideBytes &&
      offset + size <= LIMITS.objectBytesMax &&
      !file.writing.has(number) && stored?.temp !== file.temp;
    if (!isFit) return { temp: this.#temps.newName(bucket), ...WHOLE_FILE };
    this.#shared.set(uploadId, file);
    file.writing.add(number);
    return { temp: file.temp, offset, sizeMax: size, isShared: true };
  }

  /**
   * Runs `create` unless the reserved shared file has been created before. If another program has
   * removed that file, a new one would have zeros in place of the earlier parts.
   */
  async createOnce(uploadId: string, create: () => Promise<void>): Promise<void> {
    const file = this.#shared.get(uploadId);
    if (file !== undefined) await (file.creating ??= create());
  }

  /** Releases a reservation after the part has been recorded or has failed. */
  async releaseReservation({ uploadId, number }: PartName, place: PartPlace): Promise<void> {
    const file = place.isShared ? this.#shared.get(uploadId) : undefined;
    file?.writing.delete(number);
    if (file?.writing.size === 0) this.#shared.delete(uploadId);
    await this.#discardUnused(uploadId, number, place);
  }

  /** Removes the file of a replaced part, unless other parts use it. */
  async discard(part: PartRow): Promise<void> {
    await this.#discardUnused(part.upload, part.number, placeOfPart(part));
  }

  /**
   * Closes a shared file to further parts, so that it can become the object's file. Returns false
   * if a part is still being written.
   */
  close(uploadId: string, temp: string): boolean {
    if (this.#shared.has(uploadId)) return false;
    this.#joined.add(temp);
    return true;
  }

  /** Removes the files of a completed or aborted upload. */
  async discardAll(temps: readonly string[]): Promise<void> {
    for (const temp of temps) this.#joined.delete(temp);
    await this.#temps.discard(temps);
  }

  /** Returns the shared file of `first`, the lowest-numbered part, or else a new one. */
  #findFile(bucket: string, first: PartRow | undefined, size: number): SharedFile {
    const stride = first && strideOf(first.temp);
    if (first !== undefined && stride !== undefined) {
      return { temp: first.temp, strideBytes: stride, writing: new Set(), creating: CREATED };
    }
    const temp = `${this.#temps.newName(bucket)}.${size}`;
    return { temp, strideBytes: size, writing: new Set() };
  }

  /** Removes the file of part `number`, unless a stored part or a part in flight uses it. */
  async #discardUnused(uploadId: string, number: number, place: PartPlace): Promise<void> {
    const { temp, isShared } = place;
    if (isShared && this.#shared.has(uploadId)) return;
    const { uploads } = this.#catalog.read;
    // A file that is in use nearly always has this part or a neighbor, which avoids a long search.
    if (uploads.hasPartIn(uploadId, temp, number - 1, number + 1)) return;
    if (isShared && uploads.hasPartIn(uploadId, temp, 1, LIMITS.partNumberMax)) return;
    await this.discardAll([temp]);
  }
}
