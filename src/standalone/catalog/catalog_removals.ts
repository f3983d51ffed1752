/**
 * Tells a removal by a request from one by hand. A backup has no rows for the files that no client
 * has listed, and could otherwise take their deletion through S3 for a loss.
 */

import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import type { CatalogStatements } from "./catalog_statements.ts";

export interface Removal {
  readonly sinceMs: number;
  readonly isRequested: boolean;
}

/** A file that another program has removed or moved, as the catalog last knew it. */
export interface RemovedRow extends Pick<ObjectRow, "key" | "size" | "etag" | "modified"> {
  readonly since: number;
}

/**
 * How long the row of a missing file is retained. The file may be on a disk that is mounted inside
 * its bucket, which looks the same as a deletion while it is unplugged.
 */
export const MISSING_MS_MAX = 30 * 24 * 3_600_000;
/** The size in a row of `missing` that records a request. No file can return to such a row. */
const REQUESTED = -1;
/** Selects the removals by hand in the bucket `?1`, and none in an earlier one with that name. */
const BY_HAND = `bucket = ?1 AND size != ${REQUESTED} AND ` +
  "since >= (SELECT created FROM buckets WHERE name = ?1)";
const BATCH = 1000;

export class CatalogRemovals {
  readonly #rows: CatalogStatements;

  constructor(rows: CatalogStatements) {
    this.#rows = rows;
  }

  /**
   * Records that a request has deleted or replaced a file that another program wrote. The row of a
   * file that went missing earlier stays, because that file may still return.
   */
  noteRequest(bucket: string, key: string, sinceMs: number): void {
    this.#rows.run(
      "INSERT INTO missing(bucket, key, size, modified, mtime, meta, since) " +
        `VALUES(?, ?, ${REQUESTED}, 0, 0, '{}', ?) ` +
        `ON CONFLICT DO UPDATE SET since = excluded.since WHERE size = ${REQUESTED}`,
      bucket,
      key,
      sinceMs,
    );
  }

  /** Returns what `noteRequest` or `CatalogSession.setObjectMissing` has recorded for the key. */
  find(bucket: string, key: string): Removal | undefined {
    const sql = "SELECT since, size FROM missing WHERE bucket = ? AND key = ?";
    const row = this.#rows.get<{ since: number; size: number }>(sql, bucket, key);
    return row && { sinceMs: row.since, isRequested: row.size === REQUESTED };
  }

  /** Returns the key's last removal by hand. */
  findByHand(bucket: string, key: string): RemovedRow | undefined {
    const sql =
      `SELECT key, size, etag, modified, since FROM missing WHERE ${BY_HAND} AND key = ?2`;
    return this.#rows.get<RemovedRow>(sql, bucket, key);
  }

  /** Returns the time of the bucket's last removal by hand, up to `untilMs`. */
  findLastMs(bucket: string, untilMs: number): number | undefined {
    const sql = `SELECT max(since) FROM missing WHERE ${BY_HAND} AND since <= ?2`;
    return this.#rows.value<number | null>(sql, bucket, untilMs) ?? undefined;
  }

  /** Yields the removals by hand in a period, newest first. Their keys may have files again. */
  *listBetween(bucket: string, sinceMs: number, untilMs: number): Generator<RemovedRow> {
    const sql = "SELECT key, size, etag, modified, since FROM missing INDEXED BY missing_by_time " +
      `WHERE ${BY_HAND} AND since >= ?2 AND since <= ?3 AND (since < ?3 OR key < ?4) ` +
      `ORDER BY since DESC, bucket DESC, key DESC LIMIT ${BATCH}`;
    let last: Pick<RemovedRow, "since" | "key"> | undefined = { since: untilMs + 1, key: "" };
    while (last !== undefined) {
      const rows: RemovedRow[] = this.#rows.all(sql, bucket, sinceMs, last.since, last.key);
      yield* rows;
      last = rows[BATCH - 1];
    }
  }

  /** Returns the buckets that have rows from before that time. */
  listBucketsBefore(timeMs: number): string[] {
    const sql = "SELECT DISTINCT bucket FROM missing INDEXED BY missing_by_time WHERE since < ?";
    return this.#rows.tuples<[string]>(sql, timeMs).flat();
  }

  /** Deletes up to `limit` rows from before that time. Returns false if there were none. */
  forget(bucket: string, timeMs: number, limit: number): boolean {
    const sql = "DELETE FROM missing WHERE bucket = ?1 AND key IN " +
      "(SELECT key FROM missing INDEXED BY missing_by_time WHERE since < ?2 AND bucket = ?1 LIMIT ?3)";
    return this.#rows.run(sql, bucket, timeMs, limit) > 0;
  }
}
