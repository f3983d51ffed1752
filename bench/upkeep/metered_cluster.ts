/** Runs the nodes of a large data set, and measures the background work that an event causes. */

import { delay } from "../harness/delay.ts";
import type { Sample } from "../harness/results.ts";
import type { Subject } from "../harness/subject.ts";
import { memoryMb, resetPeakMemory } from "../harness/usage.ts";
import { type LargeCluster, startNode } from "../large/cluster.ts";
import { countReads, databaseCpuSeconds, STATISTICS_LAG_MS } from "./database_usage.ts";

/** The rows that heartbeats and polls may read in one `STATISTICS_LAG_MS`. */
const IDLE_ROWS_MAX = 900;
const EVENT_MS_MAX = 3_600_000;

export class MeteredCluster implements AsyncDisposable {
  readonly #nodes = new Map<number, Subject>();
  #stoppedCpuMs = 0;

  constructor(
    readonly cluster: LargeCluster & { readonly index: string },
    readonly databaseDir: string,
  ) {}

  node(number: number): Subject {
    const node = this.#nodes.get(number);
    if (node === undefined) throw new Error(`node ${number} is not running`);
    return node;
  }

  async start(number: number): Promise<void> {
    this.#nodes.set(number, await startNode(this.cluster, number));
  }

  async stop(number: number, how: "cleanly" | "kill" = "cleanly"): Promise<void> {
    await using node = this.node(number);
    this.#nodes.delete(number);
    this.#stoppedCpuMs += node.cpuMs();
    if (how === "cleanly") await node.stop();
  }

  /**
   * Measures from `event` until the database has read at least `rowsMin` rows and is idle again.
   */
  async measure(rowsMin: number, event: () => Promise<unknown>): Promise<Sample> {
    for (const { pid } of this.#nodes.values()) resetPeakMemory(pid);
    const endMs = performance.now() + EVENT_MS_MAX;
    const before = await this.#read();
    await event();
    let previous = before;
    let now = before;
    do {
      if (performance.now() > endMs) throw new Error("the nodes have not finished in time");
      await delay(STATISTICS_LAG_MS);
      previous = now;
      now = await this.#read();
    } while (now.rows - before.rows < rowsMin || now.rows - previous.rows > IDLE_ROWS_MAX);
    return {
      rows: now.rows - before.rows,
      statements: now.statements - before.statements,
      nodeSeconds: now.nodeSeconds - before.nodeSeconds,
      databaseSeconds: now.databaseSeconds - before.databaseSeconds,
      peakMb: Math.max(...this.#nodes.values().map(({ pid }) => memoryMb(pid, "VmHWM"))),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const node of this.#nodes.values()) await node[Symbol.asyncDispose]();
  }

  async #read() {
    const cpuMs = this.#nodes.values().reduce((ms, node) => ms + node.cpuMs(), this.#stoppedCpuMs);
    return {
      nodeSeconds: cpuMs / 1000,
      databaseSeconds: databaseCpuSeconds(this.databaseDir),
      ...await countReads(this.cluster.index),
    };
  }
}
