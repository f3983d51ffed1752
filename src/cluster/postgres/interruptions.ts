/**
 * Decides whether the nodes and their database may be images of a running cluster. A node has a row
 * from the time when it is ready until it stops normally. A starting node that finds such rows
 * waits, unless a running node reports that it is not waiting.
 */

import type { Random } from "../../base/async/clock.ts";
import type { Timers } from "../../base/async/timers.ts";
import type { JsonObject } from "../../base/json.ts";
import { ImageWait } from "../members/image_wait.ts";
import { succeeds } from "../members/unavailable.ts";
import type { Reply } from "../transport/transport.ts";
import type { Database } from "./index/database.ts";
import { insertState, RUNNING } from "./index/state_rows.ts";
import { bindQuery, statement } from "./index/statement.ts";

export interface InterruptionsOptions {
  readonly id: string;
  readonly database: Database;
  readonly timers: Timers;
  readonly random: Random;
  /** Returns the result of `describe` on each of the other running nodes. */
  readonly askOthers: () => Promise<readonly (Reply | undefined)[]>;
}

const FIND_SILENCE = statement(
  `SELECT extract(epoch FROM now()) * 1000 - max(seen) AS silent FROM nodes
    JOIN objects ON bucket = ${RUNNING} AND key = convert_to(id, 'UTF8') WHERE NOT is_removed`,
);
const FIND_RUN = statement(`SELECT 1 FROM objects WHERE bucket = ${RUNNING} AND etag = $1`);
const ENTER = statement(`${insertState(RUNNING)} DO UPDATE SET etag = $3 WHERE objects.etag <> $3`);
const LEAVE = statement(`DELETE FROM objects WHERE bucket = ${RUNNING} AND key = $1`);

export class Interruptions {
  readonly wait: ImageWait;
  readonly #options: InterruptionsOptions;
  /** The id of this process in its row, which shows that it uses this copy of the database. */
  readonly #run: string;
  #state: "starting" | "running" | "stopping" = "starting";

  constructor(options: InterruptionsOptions) {
    this.#options = options;
    this.#run = options.random.bytes(8).toHex();
    this.wait = new ImageWait(options.timers);
  }

  /** Begins the wait. Must precede the first heartbeat, which would make an old row look recent. */
  async open(): Promise<void> {
    const [row] = await this.#options.database.read(bindQuery(FIND_SILENCE));
    this.wait.begin(Number(row?.["silent"] ?? Infinity));
    await this.#leave();
  }

  /** Adopts a running node's shorter wait, and writes this node's row, in case of a restore. */
  async round(): Promise<void> {
    const { id, database, askOthers } = this.#options;
    for (const reply of this.wait.isActive ? await askOthers() : []) {
      if (reply === undefined) continue;
      const rows = await database.read(bindQuery(FIND_RUN, String(reply.data["run"])));
      if (rows.length > 0) this.wait.follow(reply.data, false);
    }
    if (this.#state === "stopping") return;
    this.#state = "running";
    await database.read(bindQuery(ENTER, id, 0, this.#run));
  }

  describe(): JsonObject {
    return { imageWaitMs: this.wait.remainingMs, run: this.#run };
  }

  /** Records a normal stop, unless the database is unreachable. It may be called again. */
  async close(): Promise<void> {
    if (this.#state === "starting") return;
    this.#state = "stopping";
    await succeeds(this.#leave());
  }

  async #leave(): Promise<void> {
    const { id, database } = this.#options;
    if (!this.wait.isActive) await database.read(bindQuery(LEAVE, id));
  }
}
