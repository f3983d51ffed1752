/** Remembers on disk which items a restore has finished, and why the others have failed so far. */

import type { Statement } from "../../base/disk/database.ts";
import { openScratchDatabase } from "../../base/disk/scratch_database.ts";
import type { AccountItem } from "../account.ts";

const PAGE_ROWS = 1000;

export class KeyLedger implements Disposable {
  readonly #database = openScratchDatabase();
  readonly #find: Statement;
  readonly #settle: Statement;
  readonly #defer: Statement;

  constructor() {
    this.#database.exec("CREATE TEMP TABLE items (subject PRIMARY KEY, problem)");
    this.#find = this.#database.prepare("SELECT problem FROM items WHERE subject = ?");
    this.#settle = this.#database.prepare("REPLACE INTO items VALUES (?, NULL)");
    this.#defer = this.#database.prepare("INSERT OR IGNORE INTO items VALUES (?, ?)");
  }

  [Symbol.dispose](): void {
    this.#database.close();
  }

  stateOf(subject: string): "unseen" | AccountItem["outcome"] | "settled" {
    // JSON escapes a NUL, at which node:sqlite would end the string.
    const row = this.#find.get(JSON.stringify(subject)) as { problem: string | null } | undefined;
    if (row === undefined) return "unseen";
    return row.problem === null ? "settled" : JSON.parse(row.problem).outcome;
  }

  settle(subject: string): void {
    this.#settle.run(JSON.stringify(subject));
  }

  /** Records a problem that counts unless another source settles the item. */
  defer(item: AccountItem): void {
    this.#defer.run(JSON.stringify(item.subject), JSON.stringify(item));
  }

  *listProblems(): Generator<AccountItem> {
    const list = this.#database.prepare(
      "SELECT * FROM items WHERE subject > ? AND problem NOT NULL ORDER BY subject LIMIT ?",
    );
    for (let after: string | undefined = ""; after !== undefined;) {
      const rows = list.all(after, PAGE_ROWS) as Record<"subject" | "problem", string>[];
      for (const { problem } of rows) yield JSON.parse(problem);
      after = rows.at(-1)?.subject;
    }
  }
}
