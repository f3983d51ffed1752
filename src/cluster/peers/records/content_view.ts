/**
 * Direct access to a node's records and blocks on disk. It reads through read-only connections, so
 * it works whether or not the node is running.
 */

import { RECORDS_TITLE } from "../../../base/disk/database_damage.ts";
import { type DiskViews, openDiskViews } from "../../blocks/disks/disk_view.ts";
import { BlockRefRows } from "./block_ref_rows.ts";
import { clusterPath } from "../../../base/disk/data_dir.ts";
import {
  copyDatabase,
  type Database,
  migrate,
  openDatabase,
  openDatabaseToRead,
} from "../../../base/disk/database.ts";
import type { Files } from "../../../base/disk/files.ts";
import type { Json } from "../../../base/json.ts";
import type { ClusterRecord } from "./record.ts";
import { type BodyRow, type HeadRow, rowToRecord, WHOLE } from "./record_rows.ts";
import type { BlockRef } from "../../blocks/block.ts";
import { RECORDS_MIGRATIONS } from "./records_schema.ts";
import { Statements } from "../../../base/disk/statements.ts";

/** A record name in its database encoding (name_text.ts). */
export type RecordText = string;

export class ContentView implements Disposable {
  /** Whether the data directory holds the records that refer to its blocks. */
  readonly hasRecords: boolean;
  readonly disks: DiskViews;
  readonly #database: Database;
  readonly #records: Statements;
  readonly #references: BlockRefRows;

  private constructor(database: Database, disks: DiskViews, hasRecords = true) {
    this.hasRecords = hasRecords;
    this.disks = disks;
    this.#database = database;
    this.#records = new Statements(database);
    this.#references = new BlockRefRows(this.#records);
  }

  /**
   * Opens a peer's data directory. Throws if it does not belong to a node, or if its database is
   * corrupt or from a newer release.
   */
  static open(dataDir: string, files: Files): ContentView {
    return ContentView.#open(dataDir, () => openDiskViews(dataDir, files));
  }

  /** Works like `open`, but shows no blocks, and touches none of their disks or indexes. */
  static openRecords(dataDir: string): ContentView {
    const none = { isListed: false, present: [], absent: [], [Symbol.dispose]() {} };
    return ContentView.#open(dataDir, () => none);
  }

  static #open(dataDir: string, openDisks: () => DiskViews): ContentView {
    const path = clusterPath(dataDir);
    const database = openDatabaseToRead(
      path,
      RECORDS_MIGRATIONS.length,
      RECORDS_TITLE,
      RECORDS_MIGRATIONS,
    );
    try {
      return new ContentView(database, openDisks());
    } catch (error) {
      database.close();
      throw error;
    }
  }

  /** Opens the data directory of a node whose metadata is in PostgreSQL. */
  static openBlocks(dataDir: string, files: Files): ContentView {
    const database = openDatabase(":memory:");
    migrate(database, RECORDS_MIGRATIONS, RECORDS_TITLE);
    return new ContentView(database, openDiskViews(dataDir, files), false);
  }

  isIndexed(hash: string): boolean {
    return this.disks.present.some((disk) => disk.isIndexed(hash));
  }

  hasFile(hash: string): boolean {
    return this.disks.present.some((disk) => disk.hasFile(hash));
  }

  /** Returns a block's bytes, or undefined if the block is missing or damaged. */
  async read(hash: string): Promise<Uint8Array<ArrayBuffer> | undefined> {
    for (const disk of this.disks.present) {
      const verdict = await disk.verify(hash);
      if (verdict?.isSound) return verdict.bytes;
    }
    return undefined;
  }

  /** Returns the names of live records or of tombstones after `after`, in ascending order. */
  names(isDeleted: boolean, after: RecordText, limit: number): RecordText[] {
    const sql = "SELECT name FROM records WHERE deleted = ? AND name > ? ORDER BY name LIMIT ?";
    return this.#records.all<{ name: string }>(sql, isDeleted ? 1 : 0, after, limit)
      .map(({ name }) => name);
  }

  /** Returns a record, or undefined if there is none. Throws if its row cannot be decoded. */
  find(isDeleted: boolean, name: RecordText): ClusterRecord | undefined {
    const sql = `${WHOLE} WHERE deleted = ? AND name = ?`;
    const row = this.#records.get<HeadRow & BodyRow>(sql, isDeleted ? 1 : 0, name);
    return row && rowToRecord(row);
  }

  /** Works like `RecordStore.getValue`. */
  getValue(name: string): Json | undefined {
    const sql = "SELECT value FROM node_values WHERE name = ?";
    const row = this.#records.get<{ value: string }>(sql, name);
    return row === undefined ? undefined : JSON.parse(row.value) as Json;
  }

  references(after: string, limit: number): readonly BlockRef[] {
    return this.#references.list(after, limit);
  }

  /**
   * Copies the committed records to a new database at `path`, without an fsync. The caller must not
   * read records during the copy.
   */
  async copyRecordsTo(path: string): Promise<void> {
    await copyDatabase(this.#database, path);
  }

  [Symbol.dispose](): void {
    this.disks[Symbol.dispose]();
    this.#database.close();
  }
}
