/**
 * Describes where the parts of multipart uploads are written. When possible, all parts share one
 * file and each is written at its final offset, so that completing the upload copies nothing. A
 * part that does not fit gets its own file, and the upload is then completed by copying.
 */

import type { SavedGrowth } from "../catalog/saved_growth.ts";
import { nameOf } from "../../base/disk/paths.ts";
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
 * Returns the stride in a shared file's name (`NAME.STRIDE`), or undefined for the file of a single
 * part.
 */
export function strideOf(temp: string): number | undefined {
  const [, stride] = nameOf(temp).split(".");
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

/** Returns the error for a multipart upload whose stored parts are gone. */
export function partsRemoved(): S3Error {
  const message = "Another program has removed the parts of this upload from the server's disk.";
  return new S3Error("NoSuchUpload", { message });
}

/** The facts about a received file that save a read of it. */
export interface FileEnd {
  readonly lastByte?: number | undefined;
  /** The unfinished MD5 of a large file. */
  readonly growth?: SavedGrowth | undefined;
}

/** A body that a worker has written to the destination from `FileBlobs.openPlace`. */
export class ReceivedFile implements Body {
  /** Whether a blob has taken ownership of the file. */
  isTaken = false;

  constructor(
    readonly place: PartPlace,
    readonly mtime: number,
    readonly digest: BodyDigest,
    readonly end?: FileEnd,
  ) {}

  /**
   * Throws SlowDown so that the client retries. The body is read again only if default encryption
   * was enabled on the bucket while the body was arriving.
   */
  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    throw new S3Error("SlowDown");
  }
}
