/**
 * A node's record store in SQLite, with group commit (group_commit.ts). Reads use the writing
 * connection, so they see applied records before those are durable.
 */

import { type Random, systemRandom } from "../../../base/async/clock.ts";
import { RECORDS_TITLE } from "../../../base/disk/database_damage.ts";
import { BlockRefRows } from "./block_ref_rows.ts";
import type {
  Change,
  NameBound,
  RangeDigest,
  RecordRange,
  RecordStore,
  RecordStoreStats,
} from "./content_store.ts";
import { GroupCommit, type GroupCommitOptions } from "../../../base/disk/group_commit.ts";
import {
  kindToTexts,
  nameToText,
  PAST_NAMES,
  rangeToTexts,
  type TextBounds,
  textToName,
} from "./name_text.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { type ClusterRecord, type RecordHead, type RecordName, stampOf } from "./record.ts";
import type { BlockRef } from "../../blocks/block.ts";
import type { Json } from "../../../base/json.ts";
import { EMPTY_DIGEST } from "./record_digest.ts";
import { RecordCache } from "./record_cache.ts";
import { findDiskOutage } from "../../../base/disk/outages.ts";
import { RecordFeed } from "./record_feed.ts";
import { RecordPieces } from "./record_pieces.ts";
import {
  type BodyRow,
  type HeadRow,
  type MarkRow,
  rowToHead,
  rowToMark,
  rowToRecord,
  WHOLE,
} from "./record_rows.ts";
import { bucketRange } from "./record_ranges.ts";
import { addsData, sizeOf } from "./record_space.ts";
import { readTotals } from "./record_totals.ts";
import { RecordWriter } from "./record_writer.ts";
import { RECORDS_MIGRATIONS } from "./records_schema.ts";
import type { DiskReserve } from "../../../base/disk/disk_reserve.ts";
import type { Statements } from "../../../base/disk/statements.ts";

export interface DiskRecordsOptions extends Omit<GroupCommitOptions, "title" | "migrations"> {
  readonly random?: Random;
  /**
   * The free-space check for records that add data. The others skip it, so that deletion works on a
   * full disk.
   */
  readonly reserve?: Pick<DiskReserve, "require" | "isFull">;
}

const HEAD = "SELECT name, version, patches, data FROM records";
const CHANGE = "SELECT name, version, patches, seq FROM records";

/** A row of `HEAD`. The driver creates arrays much faster than objects. */
type HeadTuple = [name: string, version: string, patches: string | null, data: string];

interface ChangeRow extends MarkRow {
  readonly name: string;
  readonly seq: number;
}

export class DiskRecords implements RecordStore {
  onRelease?: (hash: string) => void;
  readonly #group: GroupCommit;
  readonly #statements: Statements;
  readonly #feed: RecordFeed;
  readonly #known: RecordCache;
  readonly #writer: RecordWriter;
  readonly #pieces: RecordPieces;
  readonly #references: BlockRefRows;
  readonly #reserve: DiskRecordsOptions["reserve"];
  #purges = 0;
  /** The digest of all records, which anti-entropy requests periodically. */
  #wholeDigest: { readonly revision: string; readonly digest: RangeDigest } | undefined;

  private constructor(group: GroupCommit, feed: RecordFeed, { reserve }: DiskRecordsOptions) {
    this.#group = group;
    this.#statements = group.statements;
    this.#feed = feed;
    this.#known = new RecordCache(group);
    this.#references = new BlockRefRows(group.statements, (hash) => this.onRelease?.(hash));
    this.#writer = new RecordWriter(group.statements, feed, this.#known, this.#references);
    this.#pieces = new RecordPieces(group.statements);
    this.#reserve = reserve;
  }

  /**
   * Creates or opens the database. Throws if the file is not a records database or is from a newer
   * release.
   */
  static async open(options: DiskRecordsOptions): Promise<DiskRecords> {
    const { random = systemRandom } = options;
    const group = GroupCommit.open({
      ...options,
      title: RECORDS_TITLE,
      migrations: RECORDS_MIGRATIONS,
    });
    try {
      return new DiskRecords(group, await RecordFeed.open(group, random), options);
    } catch (error) {
      await group.close();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#group.close();
  }

  get feedId(): string {
    return this.#feed.id;
  }

  get lastSeq(): number {
    return this.#feed.lastSeq;
  }

  /** A value that changes whenever the records do. */
  get revision(): string {
    return `${this.lastSeq} ${this.#purges} ${this.#group.abandoned}`;
  }

  find(name: RecordName): ClusterRecord | undefined {
    return this.#known.find(nameToText(name))?.record;
  }

  findOutage(of: "reads" | "writes"): string | undefined {
    return findDiskOutage(of, this.#group, this.#reserve);
  }

  async apply(records: readonly ClusterRecord[]): Promise<void> {
    const live = records.filter(({ isDeleted }) => !isDeleted);
    // The comparison is too slow for every write, and matters only near the reserve.
    const added = live.length > 0 && this.#reserve?.isFull
      ? live.filter((record) => addsData(record, this.find(record)))
      : live;
    if (added.length > 0) this.#reserve?.require(added.reduce((sum, one) => sum + sizeOf(one), 0));
    await this.#group.transact(() => this.#writer.apply(records));
  }

  scan(range: RecordRange, limit: number): readonly ClusterRecord[] {
    return this.#scanWhole(rangeToTexts(range), limit);
  }

  scanHeads(range: RecordRange, limit: number): readonly RecordHead[] {
    const bounds = rangeToTexts(range);
    return this.#statements
      .tuples<HeadTuple>(scanQuery(HEAD, bounds), bounds.lower, bounds.before, limit)
      .map(([name, version, patches, data]) =>
        rowToHead({ deleted: 0, name, version, patches, data })
      );
  }

  listBuckets(): readonly ClusterRecord[] {
    return this.#scanWhole(kindToTexts("bucket"), Number.MAX_SAFE_INTEGER);
  }

  hasObjects(bucket: string): boolean {
    return (["object", "version"] as const).some((kind) =>
      this.scanHeads(bucketRange(kind, bucket), 1).length > 0
    );
  }

  changesAfter(seq: number, limit: number): readonly Change[] {
    // Every list page asks this of each node, and usually nothing has changed.
    if (seq >= this.lastSeq) return [];
    return this.#statements
      .all<ChangeRow>(`${CHANGE} WHERE seq > ? ORDER BY seq LIMIT ?`, seq, limit)
      .map(rowToChange);
  }

  names(after: NameBound, until: NameBound, limit: number): readonly Omit<Change, "seq">[] {
    const { low, high } = toTexts(after, until);
    const half = (deleted: number) =>
      `SELECT name, version, patches FROM records WHERE deleted = ${deleted} AND name > ?1 AND name <= ?2`;
    return this.#statements
      .all<MarkRow & { name: string }>(
        `SELECT * FROM (${half(0)} UNION ALL ${half(1)}) ORDER BY name LIMIT ?3`,
        low,
        high,
        limit,
      )
      .map((row) => ({ name: textToName(row.name), stamp: stampOf(rowToMark(row)) }));
  }

  digest(after: NameBound, until: NameBound): RangeDigest {
    const { low, high, isEmpty } = toTexts(after, until);
    if (isEmpty) return EMPTY_DIGEST;
    if (after !== undefined || until !== undefined) return this.#pieces.digest(low, high);
    const { revision } = this;
    if (this.#wholeDigest?.revision !== revision) {
      this.#wholeDigest = { revision, digest: this.#pieces.digest(low, high) };
    }
    return this.#wholeDigest.digest;
  }

  split(after: NameBound, until: NameBound, parts: number): readonly RecordName[] {
    const { low, high, isEmpty } = toTexts(after, until);
    return isEmpty ? [] : this.#pieces.split(low, high, parts).map(textToName);
  }

  tombstones(
    afterSeq: number,
    untilSeq: number,
    beforeVersion: string,
    limit: number,
  ): readonly Change[] {
    return this.#statements
      .all<ChangeRow>(
        `${CHANGE} WHERE deleted = 1 AND seq > ? AND seq <= ? AND version < ? ORDER BY seq LIMIT ?`,
        afterSeq,
        untilSeq,
        beforeVersion,
        limit,
      )
      .map(rowToChange);
  }

  async purge(records: readonly Pick<Change, "name" | "stamp">[]): Promise<void> {
    await this.#group.transact(() => {
      if (records.length > 0) this.#purges++;
      this.#writer.purge(records);
    });
  }

  /** Replaces the inline bytes of a record, unless a newer version has replaced the record. */
  async rewriteInline(record: ClusterRecord, inline: Uint8Array<ArrayBuffer>): Promise<void> {
    await this.#group.transact(() => this.#writer.rewriteInline(record, inline));
  }

  isReferenced(hash: string): boolean {
    return this.#references.has(hash);
  }

  references(after: string, limit: number): readonly BlockRef[] {
    return this.#references.list(after, limit);
  }

  stats(): RecordStoreStats {
    return readTotals(this.#statements);
  }

  getValue(name: string): Json | undefined {
    const sql = "SELECT value FROM node_values WHERE name = ?";
    const row = this.#statements.get<{ value: string }>(sql, name);
    return row === undefined ? undefined : JSON.parse(row.value) as Json;
  }

  async setValue(name: string, value: Json): Promise<void> {
    const sql = "REPLACE INTO node_values(name, value) VALUES(?, ?)";
    await this.#group.transact(() => void this.#statements.run(sql, name, JSON.stringify(value)));
  }

  #scanWhole(bounds: TextBounds, limit: number): ClusterRecord[] {
    return this.#statements
      .all<HeadRow & BodyRow>(scanQuery(WHOLE, bounds), bounds.lower, bounds.before, limit)
      .map(rowToRecord);
  }
}

/** Returns a query for live records. Its parameters are the two bounds and the limit. */
function scanQuery(select: string, { isLowerIncluded, isDescending }: TextBounds): string {
  const isAbove = isLowerIncluded ? ">=" : ">";
  const order = isDescending ? "name DESC" : "name";
  return `${select} WHERE deleted = 0 AND name ${isAbove} ? AND name < ? ORDER BY ${order} LIMIT ?`;
}

function toTexts(
  after: NameBound,
  until: NameBound,
): { readonly low: string; readonly high: string; readonly isEmpty: boolean } {
  const low = after === undefined ? "" : nameToText(after);
  const high = until === undefined ? PAST_NAMES : nameToText(until);
  return { low, high, isEmpty: compareUtf8(low, high) >= 0 };
}

function rowToChange(row: ChangeRow): Change {
  return { name: textToName(row.name), stamp: stampOf(rowToMark(row)), seq: row.seq };
}
