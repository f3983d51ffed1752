/** Converts between records and database rows. */

import { textToName } from "./name_text.ts";
import type { ClusterRecord, RecordHead, RecordMark } from "./record.ts";
import { unpackBlocks } from "../../blocks/block.ts";

/** The start of a query for rows of the type `HeadRow & BodyRow`, with their hashes. */
export const WHOLE = "SELECT deleted, name, version, patches, data, hash, body, blocks, inline " +
  "FROM records LEFT JOIN bodies ON bodies.id = body";

/** The columns that determine which copy of a record is newer. */
export interface MarkRow {
  readonly version: string;
  /** The patches as JSON, or null if there are none. */
  readonly patches: string | null;
}

export interface HeadRow extends MarkRow {
  readonly deleted: number;
  readonly name: string;
  /** The record's data as JSON. */
  readonly data: string;
}

export interface BodyRow {
  /** The id of the row in `bodies`, or null if the record has no content. */
  readonly body: number | null;
  readonly blocks: Uint8Array | null;
  readonly inline: Uint8Array<ArrayBuffer> | null;
}

export function rowToMark({ version, patches }: MarkRow): RecordMark {
  return {
    version,
    patches: patches === null ? {} : JSON.parse(patches) as ClusterRecord["patches"],
  };
}

export function rowToHead(row: HeadRow): RecordHead {
  const { kind, bucket, key, sub } = textToName(row.name);
  const { version, patches } = rowToMark(row);
  const isDeleted = row.deleted !== 0;
  return { kind, bucket, key, sub, version, isDeleted, data: JSON.parse(row.data), patches };
}

export function rowToRecord(row: HeadRow & BodyRow): ClusterRecord {
  const blocks = unpackBlocks(row.blocks);
  const isInline = row.body !== null && row.blocks === null;
  return {
    ...rowToHead(row),
    blocks,
    inline: isInline ? row.inline ?? new Uint8Array() : undefined,
  };
}

export function patchesToJson(patches: ClusterRecord["patches"]): string | null {
  for (const _ in patches) return JSON.stringify(patches);
  return null;
}
