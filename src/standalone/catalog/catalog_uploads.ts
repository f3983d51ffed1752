/** The catalog's queries for multipart uploads, their parts, and completed uploads. */

import type { CompletedRow, PartRow, TextRange, UploadRow } from "../../store/rows/catalog_rows.ts";
import { type CatalogStatements, rangeSql, rangeValues, tableOf } from "./catalog_statements.ts";

const UPLOADS = tableOf<UploadRow>(
  "uploads",
  "id, bucket, key, initiated, initiator, meta, checksum",
);
const PARTS = tableOf<PartRow>("parts", "upload, number, size, etag, modified, checksum, temp");
const COMPLETED = tableOf<CompletedRow>("completed", "id, bucket, key, completed, object");

export class CatalogUploads {
  readonly #rows: CatalogStatements;

  constructor(rows: CatalogStatements) {
    this.#rows = rows;
  }

  find(id: string): UploadRow | undefined {
    return this.#rows.get("SELECT * FROM uploads WHERE id = ?", id);
  }

  /**
   * Returns uploads ordered by key and id. The key `range.from` contributes only the uploads after
   * `afterId`.
   */
  scan(bucket: string, range: TextRange, afterId: string, limit: number): UploadRow[] {
    const sql = `SELECT * FROM uploads WHERE bucket = ? AND ${rangeSql("key", range)} ` +
      "AND (key <> ? OR id > ?) ORDER BY key, id LIMIT ?";
    return this.#rows.all(sql, bucket, ...rangeValues(range), range.from, afterId, limit);
  }

  listOfBucket(bucket: string): UploadRow[] {
    return this.#rows.all("SELECT * FROM uploads WHERE bucket = ?", bucket);
  }

  put(row: UploadRow): void {
    this.#rows.put(UPLOADS, row);
  }

  /** Deletes the rows of the upload and its parts. The caller removes the parts' files. */
  delete(id: string): void {
    this.#rows.run("DELETE FROM uploads WHERE id = ?", id);
    this.#rows.run("DELETE FROM parts WHERE upload = ?", id);
  }

  /** Returns parts in ascending order of their numbers. */
  listParts(upload: string, after: number, limit: number): PartRow[] {
    return this.#rows.all(
      "SELECT * FROM parts WHERE upload = ? AND number > ? ORDER BY number LIMIT ?",
      upload,
      after,
      limit,
    );
  }

  findPart(upload: string, number: number): PartRow | undefined {
    return this.#rows.get("SELECT * FROM parts WHERE upload = ? AND number = ?", upload, number);
  }

  /** Returns whether the temp file has a part with a number from `first` to `last`. */
  hasPartIn(upload: string, temp: string, first: number, last: number): boolean {
    const sql =
      "SELECT 1 FROM parts WHERE upload = ? AND number BETWEEN ? AND ? AND temp = ? LIMIT 1";
    return this.#rows.value<number>(sql, upload, first, last, temp) !== undefined;
  }

  /** Returns the names of the temp files of all parts. */
  listPartTemps(): string[] {
    return this.#rows.all<{ temp: string }>("SELECT temp FROM parts").map((row) => row.temp);
  }

  putPart(row: PartRow): void {
    this.#rows.put(PARTS, row);
  }

  findCompleted(id: string): CompletedRow | undefined {
    return this.#rows.get("SELECT * FROM completed WHERE id = ?", id);
  }

  putCompleted(row: CompletedRow): void {
    this.#rows.put(COMPLETED, row);
  }

  forgetCompleted(id: string): void {
    this.#rows.run("DELETE FROM completed WHERE id = ?", id);
  }

  forgetCompletedBefore(time: number): void {
    this.#rows.run("DELETE FROM completed WHERE completed < ?", time);
  }

  count(): number {
    return this.#rows.value<number>("SELECT count(*) FROM uploads") ?? 0;
  }
}
