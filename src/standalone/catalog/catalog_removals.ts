/**
 * Tells a removal by a request from one by hand. A backup has no rows for the files that no client
 * has listed, and could otherwise take their deletion through S3 for a loss.
 */

import type { CatalogStatements } from "./catalog_statements.ts";

export interface Removal {
  readonly sinceMs: number;
  readonly isRequested: boolean;
}

/**
 * How long the row of a missing file is retained. The file may be on a disk that is mounted inside
 * its bucket, which looks the same as a deletion while it is unplugged.
 */
export const MISSING_MS_MAX = 30 * 24 * 3_600_000;
/** The size in a row of `missing` that records a request. No file can return to such a row. */
const REQUESTED = -1;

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
}
