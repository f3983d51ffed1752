/** The catalog's queries for events that have not been delivered yet. */

import type { EventRow } from "../../store/rows/catalog_rows.ts";
import type { CatalogStatements } from "./catalog_statements.ts";
import type { EventQueue } from "../../store/model.ts";

export class CatalogEvents {
  readonly #rows: CatalogStatements;

  constructor(rows: CatalogStatements) {
    this.#rows = rows;
  }

  /** Skips from queue to queue, so that the cost is bounded by `countMax` for each. */
  listQueues(countMax = -1): EventQueue[] {
    const first = (where: string, ...values: string[]) =>
      this.#rows.get<EventRow>(
        `SELECT bucket, target, seq FROM events WHERE ${where} ORDER BY bucket, target, seq LIMIT 1`,
        ...values,
      );
    const heads: EventRow[] = [];
    for (let head = first("TRUE"); head !== undefined;) {
      heads.push(head);
      head = first("bucket = ? AND target > ?", head.bucket, head.target) ??
        first("bucket > ?", head.bucket);
    }
    const sql = "SELECT ?1 AS bucket, ?2 AS target, count(*) AS waiting " +
      "FROM (SELECT 1 FROM events WHERE bucket = ?1 AND target = ?2 LIMIT ?3)";
    return heads.sort((a, b) => a.seq - b.seq)
      .flatMap(({ bucket, target }) => this.#rows.all<EventQueue>(sql, bucket, target, countMax));
  }

  /** Returns the sequence number of the latest event, even if that has been deleted. */
  lastSeq(): number {
    const sql = "SELECT seq FROM sqlite_sequence WHERE name = 'events'";
    return this.#rows.get<{ seq: number }>(sql)?.seq ?? 0;
  }

  /** Returns a queue's events, oldest first. */
  list(
    { bucket, target }: Pick<EventQueue, "bucket" | "target">,
    limit: number,
    after: number,
  ): EventRow[] {
    return this.#rows.all(
      "SELECT * FROM events WHERE bucket = ? AND target = ? AND seq > ? ORDER BY seq LIMIT ?",
      bucket,
      target,
      after,
      limit,
    );
  }

  /**
   * Appends an event. Its sequence number is derived from the time, so that the numbers keep
   * increasing even after the catalog is lost.
   */
  add({ bucket, key, target, text }: Omit<EventRow, "seq">, timeMs: number): void {
    this.#rows.run(
      "INSERT INTO events(seq, bucket, key, target, text) " +
        "SELECT max(?, 1 + coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'events'), 0)), ?, ?, ?, ?",
      timeMs * 1000,
      bucket,
      key,
      target,
      text,
    );
  }

  delete(seq: number): void {
    this.#rows.run("DELETE FROM events WHERE seq = ?", seq);
  }
}
