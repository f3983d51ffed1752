/**
 * Writes a record's row, and keeps its content, block references, digest piece and the totals
 * consistent with it.
 */

import type { BlockRefRows } from "./block_ref_rows.ts";
import { nameToText } from "./name_text.ts";
import type { CachedRecord, RecordCache } from "./record_cache.ts";
import {
  type ClusterRecord,
  mergeRecords,
  type RecordMark,
  type RecordName,
  stampOf,
} from "./record.ts";
import { type BlockRef, packBlocks } from "../../blocks/block.ts";
import { hashOfRecord } from "./record_digest.ts";
import type { RecordFeed } from "./record_feed.ts";
import { RecordPieces } from "./record_pieces.ts";
import { patchesToJson } from "./record_rows.ts";
import { TotalsChange } from "./record_totals.ts";
import type { Statements } from "../../../base/disk/statements.ts";

/** The writer of record rows. Every method must be called inside a transaction. */
export class RecordWriter {
  readonly #statements: Statements;
  readonly #feed: RecordFeed;
  readonly #known: RecordCache;
  readonly #references: BlockRefRows;
  readonly #pieces: RecordPieces;

  constructor(
    statements: Statements,
    feed: RecordFeed,
    known: RecordCache,
    references: BlockRefRows,
  ) {
    this.#statements = statements;
    this.#feed = feed;
    this.#known = known;
    this.#references = references;
    this.#pieces = new RecordPieces(statements);
  }

  apply(records: readonly ClusterRecord[]): void {
    const totals = new TotalsChange();
    for (const record of records) this.#apply(record, totals);
    totals.write(this.#statements);
  }

  purge(records: readonly { readonly name: RecordName; readonly stamp: string }[]): void {
    const totals = new TotalsChange();
    for (const { name, stamp } of records) {
      const text = nameToText(name);
      const known = this.#known.find(text);
      if (known === undefined || stampOf(known.record) !== stamp) continue;
      this.#known.forget(text);
      this.#remove(text, known, totals);
      const live = known.record.isDeleted ? 0 : -1;
      this.#pieces.add(text, { records: -1, live, hash: -known.hash });
    }
    totals.write(this.#statements);
  }

  rewriteInline(record: ClusterRecord, inline: Uint8Array<ArrayBuffer>): void {
    const name = nameToText(record);
    const known = this.#known.find(name);
    if (known?.record.version !== record.version) return;
    this.#statements.run("UPDATE bodies SET inline = ? WHERE id = ?", inline, known.body);
    this.#known.set(name, { ...known, record: { ...known.record, inline } });
  }

  #apply(incoming: ClusterRecord, totals: TotalsChange): void {
    const name = nameToText(incoming);
    const known = this.#known.find(name);
    if (known === undefined) this.#insert(name, incoming, totals);
    else if (known.record.version === incoming.version) this.#patch(name, known, incoming);
    else if (known.record.version < incoming.version) this.#replace(name, known, incoming, totals);
  }

  /** Merges newer patches into a record of the same version. */
  #patch(name: string, known: CachedRecord, incoming: RecordMark): void {
    const { patches } = mergeRecords<RecordMark>(known.record, incoming);
    const record = { ...known.record, patches };
    const stamp = stampOf(record);
    if (stamp === stampOf(known.record)) return;
    const hash = record.isDeleted ? 0 : hashOfRecord(name, stamp);
    this.#statements.run(
      "UPDATE records SET patches = ?, seq = ?, hash = ? WHERE deleted = ? AND name = ?",
      patchesToJson(patches),
      this.#feed.next(),
      hash,
      record.isDeleted ? 1 : 0,
      name,
    );
    this.#pieces.add(name, { records: 0, live: 0, hash: hash - known.hash });
    this.#known.set(name, { record, hash, body: known.body });
  }

  #insert(name: string, incoming: ClusterRecord, totals: TotalsChange): void {
    const { hash } = this.#add(name, incoming, totals);
    this.#pieces.add(name, { records: 1, live: incoming.isDeleted ? 0 : 1, hash });
  }

  #replace(name: string, known: CachedRecord, incoming: ClusterRecord, totals: TotalsChange): void {
    const isInPlace = !known.record.isDeleted && !incoming.isDeleted && known.body !== null &&
      hasBody(incoming);
    const { hash } = isInPlace
      ? this.#overwrite(name, known, known.body, incoming, totals)
      : this.#exchange(name, known, incoming, totals);
    const live = (incoming.isDeleted ? 0 : 1) - (known.record.isDeleted ? 0 : 1);
    this.#pieces.add(name, { records: 0, live, hash: hash - known.hash });
  }

  #exchange(
    name: string,
    known: CachedRecord,
    incoming: ClusterRecord,
    totals: TotalsChange,
  ): CachedRecord {
    // Adds the new references first, so that the count of a shared block never drops to zero.
    const distinct = incoming.isDeleted ? 0 : this.#references.add(incoming.blocks);
    this.#remove(name, known, totals);
    return this.#add(name, incoming, totals, distinct);
  }

  /**
   * Updates a record in place. This common case needs half the statements of a delete and an
   * insert.
   */
  #overwrite(
    name: string,
    known: CachedRecord,
    body: number,
    incoming: ClusterRecord,
    totals: TotalsChange,
  ): CachedRecord {
    const hash = hashOfRecord(name, stampOf(incoming));
    countBytes(totals, 1, incoming.blocks, this.#references.add(incoming.blocks));
    const { blocks } = known.record;
    countBytes(totals, -1, blocks, this.#references.release(blocks));
    this.#statements.run(
      "UPDATE bodies SET blocks = ?, inline = ? WHERE id = ?",
      packBlocks(incoming.blocks),
      incoming.inline ?? null,
      body,
    );
    this.#statements.run(
      "UPDATE records SET version = ?, seq = ?, hash = ?, patches = ?, data = ? WHERE deleted = 0 AND name = ?",
      incoming.version,
      this.#feed.next(),
      hash,
      patchesToJson(incoming.patches),
      JSON.stringify(incoming.data),
      name,
    );
    const written = { record: incoming, hash, body };
    this.#known.set(name, written);
    return written;
  }

  /** Inserts a record. The caller updates its piece. */
  #add(
    name: string,
    incoming: ClusterRecord,
    totals: TotalsChange,
    distinct = incoming.isDeleted ? 0 : this.#references.add(incoming.blocks),
  ): CachedRecord {
    const seq = this.#feed.next();
    const hash = incoming.isDeleted ? 0 : hashOfRecord(name, stampOf(incoming));
    const body = this.#addBody(seq, incoming);
    if (!incoming.isDeleted) countBytes(totals, 1, incoming.blocks, distinct);
    this.#statements.run(
      "INSERT INTO records(deleted, name, version, seq, hash, body, patches, data) VALUES(?, ?, ?, ?, ?, ?, ?, ?)",
      incoming.isDeleted ? 1 : 0,
      name,
      incoming.version,
      seq,
      hash,
      body,
      patchesToJson(incoming.patches),
      JSON.stringify(incoming.data),
    );
    totals.count(incoming.kind, incoming.isDeleted, 1);
    const written = { record: incoming, hash, body };
    this.#known.set(name, written);
    return written;
  }

  /** Stores a record's content and returns the row id, or null if the record has no content. */
  #addBody(id: number, incoming: ClusterRecord): number | null {
    if (!hasBody(incoming)) return null;
    const { blocks, inline } = incoming;
    this.#statements.run(
      "INSERT INTO bodies(id, blocks, inline) VALUES(?, ?, ?)",
      id,
      packBlocks(blocks),
      inline ?? null,
    );
    return id;
  }

  /** Deletes a record. The caller updates its piece. */
  #remove(name: string, { record, body }: CachedRecord, totals: TotalsChange): void {
    const { kind, isDeleted, blocks } = record;
    totals.count(kind, isDeleted, -1);
    this.#statements.run(
      "DELETE FROM records WHERE deleted = ? AND name = ?",
      isDeleted ? 1 : 0,
      name,
    );
    if (body !== null) this.#statements.run("DELETE FROM bodies WHERE id = ?", body);
    if (!isDeleted) countBytes(totals, -1, blocks, this.#references.release(blocks));
  }
}

function hasBody({ blocks, inline }: ClusterRecord): boolean {
  return blocks.length > 0 || inline !== undefined;
}

function countBytes(
  totals: TotalsChange,
  sign: 1 | -1,
  blocks: readonly BlockRef[],
  distinct: number,
): void {
  if (blocks.length === 0) return;
  totals.countBytes(sign * blocks.reduce((sum, { size }) => sum + size, 0), sign * distinct);
}
