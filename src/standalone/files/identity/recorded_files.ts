/** Compares a directory with samples of the catalog, to tell a bucket's disk from another one. */

import type { ObjectRow } from "../../../store/rows/catalog_rows.ts";
import { findArrival } from "../../../store/rows/object_row.ts";
import type { CatalogSession } from "../../catalog/catalog_session.ts";
import { CTIME_LAG_MS } from "../../catalog/file_evidence.ts";
import { keyToAliasPath, keyToPath, keyToPortablePath } from "../key_path.ts";
import type { TempFilesOptions } from "../temp_files.ts";
import type { Proof } from "./identity.ts";

export interface RecordedFilesOptions extends Pick<TempFilesOptions, "files" | "places"> {
  /** Returns the catalog. Without one, every bucket counts as empty. */
  readonly rows?: () => CatalogSession;
}

export const COMPARED_ROWS = 100;
const SAMPLED_ROWS = 50;

export class RecordedFiles {
  readonly #options: RecordedFilesOptions;
  /** The samples of the buckets that are not served, whose catalog therefore does not change. */
  readonly #samples = new Map<string, readonly ObjectRow[]>();

  constructor(options: RecordedFilesOptions) {
    this.#options = options;
  }

  hasObjects(bucket: string): boolean {
    return this.listAfter(bucket, "", 1).length > 0;
  }

  listAfter(bucket: string, key: string, limit: number = COMPARED_ROWS): ObjectRow[] {
    return this.#options.rows?.().firstObjects(bucket, limit, key) ?? [];
  }

  /**
   * Returns objects that are spread evenly over the bucket. That reads all keys, so the result is
   * cached until `forgetSample`.
   */
  sample(bucket: string): readonly ObjectRow[] {
    const take = (): ObjectRow[] =>
      this.#options.rows?.().sampleObjects(bucket, SAMPLED_ROWS) ?? [];
    return this.#samples.getOrInsertComputed(bucket, take);
  }

  forgetSample(bucket: string): void {
    this.#samples.delete(bucket);
  }

  hasFile({ bucket, key, size }: ObjectRow, needsSize: boolean): boolean {
    const { files, places } = this.#options;
    return [keyToPath, keyToAliasPath, keyToPortablePath].some((toPath) => {
      const stat = files.stat(`${places.pathOf(bucket)}/${toPath(key)}`);
      return stat !== undefined && (!needsSize || stat.kind === "symlink" || stat.size === size);
    });
  }

  hasHalfOf(rows: readonly ObjectRow[], needsSize: boolean): boolean {
    return 2 * rows.filter((row) => this.hasFile(row, needsSize)).length >= rows.length;
  }

  /** Returns whether the directory has at least half of the bucket's first files. */
  mayHoldFiles(bucket: string, needsSize: boolean = false): boolean {
    return this.hasHalfOf(this.listAfter(bucket, ""), needsSize);
  }

  provides(bucket: string, proof: Proof): boolean {
    if (proof.kind === "none") return true;
    const isOriginal = (row: ObjectRow): boolean => this.#isOriginal(row, proof.notBeforeMs);
    return this.listAfter(bucket, "").some(isOriginal) || this.sample(bucket).some(isOriginal);
  }

  /**
   * Judges a file by its change time, which no copy preserves. A copy has a later one than the
   * catalog knows, and a file that a mount point hides has an earlier one than `notBeforeMs`.
   */
  #isOriginal({ bucket, key, modified, meta }: ObjectRow, notBeforeMs: number): boolean {
    const { files, places, rows } = this.#options;
    const ctimeMs = files.stat(`${places.pathOf(bucket)}/${keyToPath(key)}`, true)?.ctimeMs;
    if (ctimeMs === undefined || ctimeMs + CTIME_LAG_MS <= notBeforeMs) return false;
    const hashedMs = rows?.().findObject(bucket, key)?.ctime ?? 0;
    return ctimeMs <= Math.max(hashedMs, findArrival(meta) ?? modified);
  }
}
