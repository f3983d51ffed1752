import { type Database, openDatabase, pageCachePragma, type Statement } from "./database.ts";

const PAGE_ROWS = 1000;

/** A set of strings that may not fit in memory. JSON escapes a NUL, which node:sqlite cuts off. */
export class ScratchSet implements Disposable {
  readonly #database = openScratchDatabase();
  readonly #add: Statement;
  readonly #delete: Statement;
  #has: Statement | undefined;

  constructor() {
    this.#database.exec("CREATE TEMP TABLE items (item PRIMARY KEY) WITHOUT ROWID");
    // The transaction is never committed, because a commit costs more than adding an item.
    this.#database.exec("BEGIN");
    this.#add = this.#database.prepare("INSERT OR IGNORE INTO items VALUES (?)");
    this.#delete = this.#database.prepare("DELETE FROM items WHERE item = ?");
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }

  /** Returns whether the item is new. */
  add(item: string): boolean {
    return this.#add.run(JSON.stringify(item)).changes > 0;
  }

  has(item: string): boolean {
    this.#has ??= this.#database.prepare("SELECT 1 FROM items WHERE item = ?");
    return this.#has.all(JSON.stringify(item)).length > 0;
  }

  /** Returns whether the item was in the set. */
  delete(item: string): boolean {
    return this.#delete.run(JSON.stringify(item)).changes > 0;
  }

  async *values(): AsyncGenerator<string> {
    const list = this.#database.prepare("SELECT * FROM items WHERE item > ? ORDER BY item LIMIT ?");
    for (let after: string | undefined = ""; after !== undefined;) {
      const rows = list.all(after, PAGE_ROWS) as { item: string }[];
      for (const { item } of rows) yield JSON.parse(item);
      after = rows.at(-1)?.item;
    }
  }
}

/**
 * Opens a database for data that may not fit in memory. Create its tables with `CREATE TEMP TABLE`:
 * SQLite keeps those in a private, unlinked file, so nothing remains after a crash. An empty file
 * name would have the same effect, but Deno allows it only with all permissions.
 */
function openScratchDatabase(): Database {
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
