/**
 * An LRU cache of records that includes the writes of the open transaction. Each write looks up its
 * bucket twice and the previous record three times.
 */

import { LRUCache } from "lru-cache";
import { KiB, MiB } from "../../../base/limits.ts";
import type { GroupCommit } from "../../../base/disk/group_commit.ts";
import type { ClusterRecord } from "./record.ts";
import { type BodyRow, type HeadRow, rowToRecord, WHOLE } from "./record_rows.ts";

const RECORD_CACHE_BYTES_MAX = 32 * MiB;
const CACHED_RECORD_BYTES_MAX = 64 * KiB; // the largest record that is cached

export interface CachedRecord {
  readonly record: ClusterRecord;
  /** The `hash` column, described in records_schema.ts. */
  readonly hash: number;
  readonly body: number | null;
}

const SELECT = `${WHOLE} WHERE deleted IN (0, 1) AND name = ?`;

export class RecordCache {
  readonly #group: Pick<GroupCommit, "statements" | "abandoned">;
  /** The cached records by encoded name (name_text.ts). "none" caches the absence of a record. */
  readonly #known = new LRUCache<string, CachedRecord | "none">({
    maxSize: RECORD_CACHE_BYTES_MAX,
    maxEntrySize: CACHED_RECORD_BYTES_MAX,
    sizeCalculation: (known, name) => sizeOf(name, known),
  });
  #abandoned: number;

  constructor(group: Pick<GroupCommit, "statements" | "abandoned">) {
    this.#group = group;
    this.#abandoned = group.abandoned;
  }

  find(name: string): CachedRecord | undefined {
    this.#clearAfterRollback();
    let known = this.#known.get(name);
    if (known === undefined) this.#known.set(name, known = this.#read(name));
    return known === "none" ? undefined : known;
  }

  /** Caches a record. Must be called in the transaction that writes it. */
  set(name: string, known: CachedRecord): void {
    this.#clearAfterRollback();
    this.#known.set(name, known);
  }

  /** Removes a record from the cache. Must be called in the transaction that deletes it. */
  forget(name: string): void {
    this.#known.delete(name);
  }

  #read(name: string): CachedRecord | "none" {
    const row = this.#group.statements.get<HeadRow & BodyRow & { hash: number }>(SELECT, name);
    if (row === undefined) return "none";
    return { record: rowToRecord(row), hash: row.hash, body: row.body };
  }

  /** Clears the cache after a rollback, because it may contain uncommitted records. */
  #clearAfterRollback(): void {
    const { abandoned } = this.#group;
    if (abandoned === this.#abandoned) return;
    this.#abandoned = abandoned;
    this.#known.clear();
  }
}

/** Estimates the memory size of a cache entry, in bytes. */
function sizeOf(name: string, known: CachedRecord | "none"): number {
  if (known === "none") return 200 + name.length;
  const { data, blocks, inline } = known.record;
  let chars = 0;
  for (const value of Object.values(data)) chars += typeof value === "string" ? value.length : 100;
  return 1000 + name.length + chars + 150 * blocks.length + (inline?.length ?? 0);
}
