/** The places in which the standalone server can hold the bytes of an object or a part. */

import type { PartRow } from "../../store/rows/catalog_rows.ts";
import type { HotObject } from "../catalog/hot_objects.ts";
import type { SavedGrowth } from "../catalog/saved_growth.ts";
import type { PartName } from "../files/part_files.ts";
import type { PartPlace } from "../files/part_places.ts";
import type { Content } from "../files/sums/sum_store.ts";
import type { TempFiles } from "../files/temp_files.ts";
import type { ObjectFile } from "./object_file.ts";

export type FileBlob =
  | {
    readonly kind: "bytes";
    readonly bytes: Uint8Array<ArrayBuffer>;
    readonly hot?: HotObject;
    readonly growth?: BlobGrowth | undefined;
  }
  | ObjectFile
  /** A temp file, with the mtime that the key's file will have. */
  | {
    readonly kind: "temp";
    readonly temp: string;
    readonly mtime: number;
    /** The file's last byte, if it is known without a read. */
    readonly lastByte?: number | undefined;
    /** The parts of which the file was joined. */
    readonly parts?: readonly Content[] | undefined;
    readonly growth?: BlobGrowth | undefined;
  }
  | PartBlob;

/** The state with which a later append continues the object that a new blob becomes. */
export interface BlobGrowth extends SavedGrowth {
  /** Whether the blob has only the new bytes, which the journal adds to the key's file. */
  readonly isTail?: boolean;
  /** Stores the piece sums, once the object has been committed. */
  readonly saveSums?: () => void;
}

export type StoredBlob = Exclude<FileBlob, { kind: "bytes" }>;

export interface PartBlob {
  readonly kind: "part";
  readonly row: Pick<PartRow, "number" | "size" | "temp">;
  /** The MD5 of the part's stored bytes, once the part is recorded. */
  readonly md5?: string;
  /** The reserved range of the part file, which is held until the part is recorded. */
  readonly held?: { readonly name: PartName; readonly place: PartPlace };
}

export function pathOfBlob(temps: TempFiles, blob: StoredBlob): string {
  if (blob.kind === "file") return blob.path;
  return temps.path(blob.kind === "part" ? blob.row.temp : blob.temp);
}
