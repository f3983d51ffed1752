/** Injects faults into a real cluster under a client workload, and checks the resulting history. */

import { printLine } from "../../src/cli/print.ts";
import { systemTimers } from "../../src/base/async/timers.ts";
import { S3Error } from "../../src/base/errors.ts";
import type { Tally } from "../sim/client_request.ts";
import { assertAlike } from "../sim/convergence.ts";
import { ConnectionLost, type NodeConnection } from "../sim/node_connection.ts";
import { Workload } from "../sim/workload.ts";
import { withSeed } from "../support/seed.ts";
import { all, type TestCluster } from "./cluster_test.ts";
import { httpDoor, REAL_WORKLOAD } from "./http_doors.ts";

export interface WorkloadTerms {
  /** The test's `import.meta.url`. */
  readonly file: string;
  readonly stepsEach: number;
  /** Whether the clients repeat their steps until the faults have ended. */
  readonly isRepeated?: boolean;
  /** Waits for the cluster to recover. The default is `TestCluster.whole`, which needs peers. */
  readonly whole?: () => Promise<void>;
  /** Returns the nodes that clients currently use. By default, these are the running nodes. */
  readonly asked?: () => readonly number[];
  /**
   * Returns whether the node has been healthy since `sinceMs`, so that its responses are counted.
   * By default, all responses are counted.
   */
  readonly wasWell?: (number: number, sinceMs: number) => boolean;
}

/** The outcomes of the requests to healthy nodes. */
export interface Outcome {
  answered: number;
  unavailable: number;
  lost: number;
  /** The longest latency of a request that succeeded or was refused because of the stored state. */
  slowestMs: number;
}

/**
 * Runs the workload while `hurt` injects and heals faults, waits for the cluster to recover, and
 * returns the outcomes of the requests. Throws GuaranteeViolation if the history is inconsistent or
 * the nodes do not converge.
 */
export async function underWorkload(
  cluster: TestCluster,
  terms: WorkloadTerms,
  hurt: (outcome: Readonly<Outcome>) => Promise<void>,
): Promise<Outcome> {
  const { file, stepsEach, asked = () => cluster.real.running, wasWell = () => true } = terms;
  const { whole = () => cluster.whole() } = terms;
  const outcome = { answered: 0, unavailable: 0, lost: 0, slowestMs: 0 };
  await withSeed(file, async ({ seed }) => {
    const toNode = cluster.numbers.map((number) => {
      const door = httpDoor(`node ${number}`, cluster.store(number), () => workload.contents);
      return watched(door, outcome, (sinceMs) => wasWell(number, sinceMs));
    });
    const doors = () => asked().flatMap((number) => toNode[number - 1] ?? []);
    const timers = systemTimers;
    const workload: Workload = new Workload({ ...REAL_WORKLOAD, seed, doors, timers, stepsEach });
    await workload.prepare();
    let { isRepeated = false } = terms;
    await all([workload.run(() => isRepeated), hurt(outcome).finally(() => isRepeated = false)]);
    await whole();
    await workload.readAll();
    workload.check();
    const objects = await assertAlike(doors(), workload.contents);
    printLine(Deno.stdout, `${describe(workload.tally)}; ${objects} objects in the end`);
    printLine(Deno.stdout, `over nodes that worked: ${JSON.stringify(outcome)}`);
  });
  return outcome;
}

/** Wraps the `NodeConnection` to record the outcomes of requests while its node is healthy. */
function watched(
  { node, request }: NodeConnection,
  outcome: Outcome,
  wasWell: (sinceMs: number) => boolean,
): NodeConnection {
  return {
    node,
    request: async (ask) => {
      const startMs = performance.now();
      const note = (error?: unknown) => {
        if (!wasWell(startMs)) return;
        const ms = Math.round(performance.now() - startMs);
        if (error instanceof ConnectionLost) outcome.lost++;
        else if (error instanceof S3Error && error.code === "ServiceUnavailable") {
          outcome.unavailable++;
        } else {
          outcome.answered++;
          outcome.slowestMs = Math.max(outcome.slowestMs, ms);
        }
      };
      try {
        const answer = await request(ask);
        note();
        return answer;
      } catch (error) {
        note(error);
        throw error;
      }
    },
  };
}

function describe({ ok, refused, unavailable, lost, slowestMs }: Tally): string {
  return `${ok} answers, the slowest after ${Math.round(slowestMs)} ms; ${refused} refusals, ` +
    `${unavailable} times unavailable, ${lost} connections lost`;
}

export function wait(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
