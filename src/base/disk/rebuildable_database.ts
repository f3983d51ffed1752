/** Opens and removes the SQLite files whose contents can be rebuilt from other data. */

import { type Database, openDatabase } from "./database.ts";
import { isDamage } from "./database_failure.ts";
import { diskFiles, type Files } from "./files.ts";

export interface RebuildableOptions {
  readonly path: string;
  readonly files?: Pick<Files, "remove">;
  readonly openDatabase?: (path: string) => Database;
  readonly onDamage?: (error: unknown) => void;
}

/** Returns the result of `prepare`. If that finds the file corrupt, an empty one replaces it. */
export function openRebuildable<T>(options: RebuildableOptions, prepare: (db: Database) => T): T {
  for (let isReplaced = false;; isReplaced = true) {
    let database: Database | undefined;
    try {
      database = (options.openDatabase ?? openDatabase)(options.path);
      return prepare(database);
    } catch (error) {
      database?.close();
      if (isReplaced || !isDamage(error)) throw error;
      options.onDamage?.(error);
      removeDatabase(options.path, options.files);
    }
  }
}

export function removeDatabase(path: string, files: Pick<Files, "remove"> = diskFiles): void {
  for (const suffix of ["-wal", "-shm", ""]) files.remove(path + suffix);
}
