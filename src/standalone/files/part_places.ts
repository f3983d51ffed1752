/**
 * Decides where the parts of multipart uploads are written. When possible, all parts share one file
 * and each is written at its final offset, so that completing the upload copies nothing. A part
 * that does not fit gets its own file, and the upload is then completed by copying.
 */

import { LIMITS } from "../../base/limits.ts";
import { S3Error } from "../../base/errors.ts";
import type { Body, BodyDigest } from "../../store/object_store.ts";
import type { PartRow } from "../../store/rows/catalog_rows.ts";

/** The location of a part: a temp file and an offset in it. */
export interface PartPlace {
  readonly temp: string;
  readonly offset: number;
  /** The maximum number of bytes that may be written at the offset. */
  readonly sizeMax: number;
  /** Whether the file may contain other parts. */
  readonly isShared: boolean;
}

/** The location fields for data that has its own file. */
export const WHOLE_FILE = { offset: 0, sizeMax: Infinity, isShared: false } as const;

/** The columns of a part's row that determine its location. */
type StoredPart = Pick<PartRow, "number" | "size" | "temp">;

/**
 * The shared file of one upload. The size of the first part to arrive sets the stride between
 * parts.
 */
interface SharedFile {
  readonly temp: string;
  readonly strideBytes: number;
  /** The numbers of the parts in flight. */
  readonly writing: Set<number>;
}

export class PartPlaces {
  readonly #newTempName: (bucket: string) => string;
  /** The shared files of the uploads that have parts in flight, by upload id. */
  readonly #shared = new Map<string, SharedFile>();

  constructor(newTempName: (bucket: string) => string) {
    this.#newTempName = newTempName;
  }

  /**
   * Reserves a location for a part with the declared `size`, until `release` is called. The
   * location never overlaps a stored part or a part in flight. `stored` is the existing part with
   * this number, and `first` is the upload's lowest-numbered part.
   */
  take(
    upload: string,
    { bucket, number, size }: {
      readonly bucket: string;
      readonly number: number;
      readonly size: number | undefined;
    },
    stored: StoredPart | undefined,
    first: StoredPart | undefined,
  ): PartPlace {
    const file = this.#shared.get(upload) ?? this.#findFile(bucket, first, size ?? 0);
    const offset = (number - 1) * file.strideBytes;
    const isFit = size !== undefined && size > 0 && size <= file.strideBytes &&
      offset + size <= LIMITS.objectBytesMax &&
      !file.writing.has(number) && stored?.temp !== file.temp;
    if (!isFit) return { temp: this.#newTempName(bucket), ...WHOLE_FILE };
    this.#shared.set(upload, file);
    file.writing.add(number);
    return { temp: file.temp, offset, sizeMax: size, isShared: true };
  }

  /** Releases a location that `take` reserved. */
  release(upload: string, number: number, place: PartPlace): void {
    const file = this.#shared.get(upload);
    if (!place.isShared || file === undefined) return;
    file.writing.delete(number);
    if (file.writing.size === 0) this.#shared.delete(upload);
  }

  /** Returns whether a part is being written to the upload's shared file. */
  isWriting(upload: string): boolean {
    return this.#shared.has(upload);
  }

  #findFile(bucket: string, first: StoredPart | undefined, size: number): SharedFile {
    const stride = first && strideOf(first.temp);
    if (first !== undefined && stride !== undefined) {
      return { temp: first.temp, strideBytes: stride, writing: new Set() };
    }
    return { temp: `${this.#newTempName(bucket)}.${size}`, strideBytes: size, writing: new Set() };
  }
}

/**
 * Returns the stride in a shared file's name (`NAME.STRIDE`), or undefined for the file of a single
 * part.
 */
function strideOf(temp: string): number | undefined {
  const [, stride] = temp.slice(temp.lastIndexOf("/") + 1).split(".");
  return stride === undefined ? undefined : Number(stride);
}

/** Returns the location of a stored part. */
export function placeOfPart({ number, size, temp }: StoredPart): PartPlace {
  const stride = strideOf(temp);
  if (stride === undefined) return { temp, ...WHOLE_FILE };
  return { temp, offset: (number - 1) * stride, sizeMax: size, isShared: true };
}

/** Returns the shared file if it contains all the parts contiguously from offset 0. */
export function findJoined(parts: readonly StoredPart[]): string | undefined {
  let end = 0;
  for (const part of parts) {
    const { temp, offset, isShared } = placeOfPart(part);
    if (!isShared || temp !== parts[0]?.temp || offset !== end) return undefined;
    end += part.size;
  }
  return parts[0]?.temp;
}

/** A body that a worker has written to the destination from `FileBlobs.openPlace`. */
export class ReceivedFile implements Body {
  /** Whether a blob has taken ownership of the file. */
  isTaken = false;

  constructor(readonly place: PartPlace, readonly mtime: number, readonly digest: BodyDigest) {}

  /**
   * Throws SlowDown so that the client retries. The body is read again only if default encryption
   * was enabled on the bucket while the body was arriving.
   */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    throw new S3Error("SlowDown");
  }
}
