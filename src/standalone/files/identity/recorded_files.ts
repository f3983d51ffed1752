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

  /** Returns whether the directory has at least half of the bucket's first files. */
  mayHoldFiles(bucket: string, needsSize: boolean = false): boolean {
    const rows = this.listAfter(bucket, "");
    return 2 * rows.filter((row) => this.hasFile(row, needsSize)).length >= rows.length;
  }

  provides(bucket: string, proof: Proof): boolean {
    return proof.kind === "none" || this.hasOriginal(bucket, proof.notBeforeMs);
  }

  /**
   * Looks for an original file among the first ones and a sample. It judges by the change time,
   * which no copy preserves. A new copy has a later one than the catalog knows. An old copy, or a
   * file that a mount point hides, has an earlier one than was recorded, or than `notBeforeMs`.
   */
  hasOriginal(bucket: string, notBeforeMs: number): boolean {
    const { files, places, rows } = this.#options;
    return this.#listCandidates(bucket).some(({ key, size, modified, meta }) => {
      const stat = files.stat(`${places.pathOf(bucket)}/${keyToPath(key)}`, true);
      if (stat?.ctimeMs === undefined || stat.size !== size) return false;
      const hashedMs = rows?.().findObject(bucket, key)?.ctime ?? 0;
      if (stat.ctimeMs + CTIME_LAG_MS <= Math.max(notBeforeMs, hashedMs)) return false;
      return stat.ctimeMs <= Math.max(hashedMs, findArrival(meta) ?? modified);
    });
  }

  *#listCandidates(bucket: string): Generator<ObjectRow> {
    yield* this.listAfter(bucket, "");
    yield* this.sample(bucket);
  }
}
