/**
 * Notices the loss of commits that are more recent than the node's mark, which is what a failover
 * to an asynchronous standby usually loses. It looks up their receipts once more.
 */

import type { Database } from "./database.ts";
import { addHold, ROLLED_BACK } from "./holds.ts";
import { RECEIPT_HORIZON } from "./state_rows.ts";
import { bindQuery, statement } from "./statement.ts";

const FIND_LOST = statement(
  `SELECT 1 FROM unnest($1::bigint[]) AS committed
    WHERE committed >= coalesce((SELECT revision FROM objects WHERE bucket = ${RECEIPT_HORIZON}), 0)
      AND NOT EXISTS(SELECT 1 FROM receipts WHERE id = committed OFFSET 0) LIMIT 1`,
);

export class CommitWatch {
  readonly #database: Database;
  readonly #receipts: string[] = [];

  constructor(database: Database) {
    this.#database = database;
  }

  get isPending(): boolean {
    return this.#receipts.length > 0;
  }

  /**
   * Records a rollback if a commit since the previous call is missing. The first call starts the
   * watch, and calls must not overlap. Throws ServiceUnavailable.
   */
  async verify(): Promise<void> {
    this.#database.onCommit = (receipt) => this.#receipts.push(receipt);
    const receipts = [...this.#receipts];
    if (receipts.length === 0) return;
    const lost = await this.#database.read(bindQuery(FIND_LOST, receipts));
    if (lost.length > 0) await addHold(this.#database, ROLLED_BACK);
    this.#receipts.splice(0, receipts.length);
  }
}
