import { type Database, openDatabase, pageCachePragma } from "./database.ts";

/**
 * Opens a database for data that may not fit in memory. Create its tables with `CREATE TEMP TABLE`:
 * SQLite keeps those in a private, unlinked file, so nothing remains after a crash. An empty file
 * name would have the same effect, but Deno allows it only with all permissions.
 */
export function openScratchDatabase(): Database {
  const database = openDatabase(":memory:");
  try {
    // SQLite creates the file when its cache overflows. Forcing that now makes a small job take
    // the same path as a large one.
    database.exec(`PRAGMA temp_store = FILE; PRAGMA temp.cache_size = 1;
      CREATE TEMP TABLE probe AS SELECT zeroblob(100000); DROP TABLE probe`);
    database.exec(pageCachePragma().replace("cache_size", "temp.cache_size"));
  } catch {
    // No temporary directory is writable, as in a container with a read-only root.
    database.exec("PRAGMA temp_store = MEMORY");
  }
  return database;
}
