/** Converts between table rows and the store's types. Object metadata is stored as opaque text. */

import { Buffer } from "node:buffer";
import type { BlockBlob } from "../../blocks/blobs/block_blobs.ts";
import { type BlockRef, unpackBlocks } from "../../blocks/block.ts";
import type { Random } from "../../../base/async/clock.ts";
import type { ObjectRow, VersionRow } from "../../../store/rows/catalog_rows.ts";
import type { Row } from "./statement.ts";

/** A row of `objects`. `body` is the id under which `refs` lists its blocks. */
export interface KeyRow extends ObjectRow {
  readonly revision: number;
  readonly body: number | null;
}

export interface PlacedRow extends VersionRow {
  readonly revision: number;
  readonly body: number | null;
}

export const METADATA_COLUMNS = "modified, size, etag, part_count, meta";
export const CONTENT_COLUMNS = "blocks, inline";

/** The modification time of a file, which the shared row type requires but no row here has. */
const NO_FILE = { mtime: 0 } as const;

export function keyRow(bucket: string, row: Row): KeyRow {
  return { ...row as unknown as KeyRow, ...NO_FILE, bucket, key: decodeKey(row["key"]) };
}

export function placedRow(bucket: string, row: Row): PlacedRow {
  const { place, is_null } = row;
  const facts = row as unknown as PlacedRow;
  const key = decodeKey(row["key"]);
  return { ...facts, ...NO_FILE, bucket, key, id: String(place), is_null: is_null ? 1 : 0 };
}

export function encodeKey(key: string): Buffer {
  return Buffer.from(key);
}

/** A bound above all keys, because the byte 0xff never occurs in UTF-8. */
export const PAST_KEYS = Buffer.from([0xff]);

export function decodeKey(bytes: unknown): string {
  return (bytes as Buffer).toString();
}

const BYTEA = 17;
const TEXT = 25;

/**
 * Encodes an array of strings or byte arrays in PostgreSQL's binary format, because the driver
 * would send bytes as hex. See `array_recv` in
 * https://github.com/postgres/postgres/blob/REL_18_STABLE/src/backend/utils/adt/arrayfuncs.c
 */
export function binaryArray(items: readonly (string | Uint8Array | null)[]): Buffer {
  const type = typeof items[0] === "string" ? TEXT : BYTEA;
  const pieces = items.flatMap((item) => {
    const bytes = typeof item === "string" ? Buffer.from(item) : item;
    return bytes === null ? [int32s(-1)] : [int32s(bytes.length), bytes];
  });
  return Buffer.concat([int32s(1, 1, type, items.length, 1), ...pieces]);
}

/** Encodes an array of integers in PostgreSQL's text format. */
export function numberArray(items: readonly number[]): string {
  return `{${items.join()}}`;
}

function int32s(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * numbers.length);
  for (const [index, number] of numbers.entries()) bytes.writeInt32BE(number, 4 * index);
  return bytes;
}

/** Returns the distinct hashes of the blocks, in binary. */
export function hashesOf(blocks: readonly BlockRef[]): Buffer[] {
  return Array.from(new Set(blocks.map(({ hash }) => hash)), (hash) => Buffer.from(hash, "hex"));
}

export function blocksOf(row: Row): readonly BlockRef[] {
  return unpackBlocks(row["blocks"] as Uint8Array | null);
}

export function blobOf(row: Row, heldSince: number): BlockBlob {
  const inline = row["inline"] as Buffer | null | undefined;
  return { blocks: blocksOf(row), inline: inline ? new Uint8Array(inline) : undefined, heldSince };
}

/** Returns a random positive 48-bit number, for use as an id or revision. */
export function newNumber(random: Random): number {
  return Buffer.from(random.bytes(6)).readUIntBE(0, 6) + 1;
}
