/**
 * A SQLite table of the blocks on this node, which avoids directory scans. The table is only a
 * cache of the files, so writes do not wait for it to be durable, and a corrupt one is recreated.
 */

import { type Database, migrate } from "../../../base/disk/database.ts";
import {
  openRebuildable,
  type RebuildableOptions,
} from "../../../base/disk/rebuildable_database.ts";
import type { Durability } from "../../../base/disk/group_commit.ts";
import { hashToBytes } from "../block.ts";
import { prepareSharedMemory } from "../../../base/disk/shared_memory.ts";
import { Statements } from "../../../base/disk/statements.ts";

export interface HeldBlock {
  readonly size: number;
  /** Whether the block's file and its directory entry are known to be on stable storage. */
  readonly isSynced: boolean;
}

/** The schema migrations, which `migrate` applies in order. */
const MIGRATIONS: readonly string[] = [
  `
  CREATE TABLE blocks(
    hash BLOB PRIMARY KEY, size INTEGER NOT NULL, synced INTEGER NOT NULL
  ) WITHOUT ROWID;
  `,
];

export class BlockIndex {
  readonly #database: Database;
  readonly #statements: Statements;
  #blocks: number;
  #bytes: number;

  private constructor(database: Database) {
    this.#database = database;
    this.#statements = new Statements(database);
    const sql = "SELECT count(*) AS blocks, total(size) AS bytes FROM blocks";
    const totals = this.#statements.get<{ blocks: number; bytes: number }>(sql);
    this.#blocks = totals?.blocks ?? 0;
    this.#bytes = totals?.bytes ?? 0;
  }

  /** Creates or opens the index. Throws if a newer version of zs3 wrote it. */
  static open(options: RebuildableOptions & { readonly durability: Durability }): BlockIndex {
    const synchronous = options.durability === "strict" ? "NORMAL" : "OFF";
    prepareSharedMemory(options.path);
    return openRebuildable(options, (database) => {
      database.exec(
        `PRAGMA journal_mode = WAL; PRAGMA synchronous = ${synchronous}; PRAGMA cache_size = -8192`,
      );
      migrate(database, MIGRATIONS, "the index of blocks");
      return new BlockIndex(database);
    });
  }

  close(): void {
    this.#database.close();
  }

  /** The number of blocks and their total size. */
  get totals(): { readonly blocks: number; readonly bytes: number } {
    return { blocks: this.#blocks, bytes: this.#bytes };
  }

  find(hash: string): HeldBlock | undefined {
    const row = this.#statements.get<{ size: number; synced: number }>(
      "SELECT size, synced FROM blocks WHERE hash = ?",
      hashToBytes(hash),
    );
    return row === undefined ? undefined : { size: row.size, isSynced: row.synced !== 0 };
  }

  put(hash: string, { size, isSynced }: HeldBlock): void {
    const known = this.find(hash);
    this.#statements.run(
      "REPLACE INTO blocks(hash, size, synced) VALUES(?, ?, ?)",
      hashToBytes(hash),
      size,
      isSynced ? 1 : 0,
    );
    this.#blocks += known === undefined ? 1 : 0;
    this.#bytes += size - (known?.size ?? 0);
  }

  delete(hash: string): void {
    const row = this.#statements.runReturning<{ size: number }>(
      "DELETE FROM blocks WHERE hash = ? RETURNING size",
      hashToBytes(hash),
    );
    if (row === undefined) return;
    this.#blocks--;
    this.#bytes -= row.size;
  }

  /** Lists the hashes that sort after `after`, in ascending order. */
  list(after: string, limit: number): string[] {
    return this.#statements.tuples<[string]>(
      "SELECT lower(hex(hash)) FROM blocks WHERE hash > ? ORDER BY hash LIMIT ?",
      hashToBytes(after),
      limit,
    ).map(([hash]) => hash);
  }

  /** Lists all hashes that begin with the two hex digits. */
  listFolder(digits: string): string[] {
    return this.#statements.tuples<[string]>(
      "SELECT lower(hex(hash)) FROM blocks WHERE hash >= ? AND hash <= ?",
      hashToBytes(digits),
      hashToBytes(digits + "ff".repeat(31)),
    ).map(([hash]) => hash);
  }
}
