/** The directories that materialization has created and that are not yet in the catalog. */

import type { Catalog } from "../catalog/catalog.ts";
import type { ChangedKeys } from "../catalog/changed_keys.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";

/** The id in ChangedKeys that is changing while there are such directories. */
export const MADE_FOLDERS = "/";

export class NewDirectories {
  readonly #catalog: Catalog;
  readonly #movingFiles: ChangedKeys | undefined;
  readonly #made: DirectoryRow[] = [];

  constructor(catalog: Catalog, movingFiles: ChangedKeys | undefined) {
    this.#catalog = catalog;
    this.#movingFiles = movingFiles;
  }

  add(made: readonly DirectoryRow[]): void {
    if (made.length === 0) return;
    if (this.#made.length === 0) this.#movingFiles?.begin(MADE_FOLDERS);
    this.#made.push(...made);
  }

  /** Records the directories in the catalog. After a failure they remain for the next call. */
  async record(): Promise<void> {
    if (this.#made.length === 0) return;
    const made = this.#made.splice(0);
    try {
      await this.#catalog.transact((change) =>
        made.forEach((directory) => change.putDirectory(directory))
      );
      this.#movingFiles?.end(MADE_FOLDERS);
    } catch (error) {
      // Directories that were created in the meantime began a second change in `ChangedKeys`. End
      // it, because only one may stay open.
      if (this.#made.length > 0) this.#movingFiles?.end(MADE_FOLDERS);
      this.#made.unshift(...made);
      throw error;
    }
  }
}
