/**
 * Handles meetings with nodes of other used clusters. Each conflict is logged once. A lone node
 * halts, which means that it stops serving, so that no load balancer mixes the two stores.
 */

import type { Timers } from "../../../base/async/timers.ts";
import { LIMITS } from "../../../base/limits.ts";
import { advise, describeProblem, type Problem, type Step } from "../../../base/problem.ts";
import { count } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import { nodesCommand } from "../../members/problems.ts";
import type { Contact } from "../../transport/transport.ts";
import type { RecordStore } from "../records/content_store.ts";
import { type ClusterRules, mustHalt, type Side } from "../rules.ts";

const CONFLICT_AGE_MS_MAX = 45_000; // exceeds the interval at which a refused node calls again
const HALT = "cluster.halt";

const KEEP_BOTH = "To keep both, give one a new ZS3_CLUSTER_SECRET, with the old secret in " +
  "ZS3_PREVIOUS_SECRET, and remove each cluster's addresses from the other's --bootstrap";

/** The persisted reason for a halt. It applies only while the cluster secret stays the same. */
type Halt = { readonly address: string; readonly message: string; readonly secret: string };

export interface ConflictsOptions {
  readonly self: Contact;
  readonly records: Pick<RecordStore, "getValue" | "setValue">;
  readonly timers: Timers;
  readonly rules: Pick<ClusterRules, "mustHalt">;
  /** The node's fingerprints (origin.ts), which an offline node does not have. */
  readonly origin: { readonly secret: string; readonly createdMs: number } | undefined;
  /** Returns the command that copies this node's objects to the node at the address. */
  readonly describeHandOver?: ((address: string) => string) | undefined;
  readonly onHalt: () => void;
  readonly onNotice: (text: string) => void;
}

export class Conflicts {
  readonly #options: ConflictsOptions;
  /** The latest conflict with the node at each address. */
  readonly #latest = new Map<string, { readonly problem: Problem; readonly atMs: number }>();
  #halt: Halt | undefined;

  constructor(options: ConflictsOptions) {
    this.#options = options;
    const saved = options.records.getValue(HALT) as Halt | null | undefined;
    // An offline node has no origin, and serves only the operator's command.
    if (saved && saved.secret === options.origin?.secret) this.#halt = saved;
  }

  get isHalted(): boolean {
    return this.#halt !== undefined;
  }

  /** The time at which this node was created, or 0 if that is unknown. */
  get createdMs(): number {
    return Math.floor(this.#options.origin?.createdMs ?? 0);
  }

  /** Returns the reason for the halt, or else one of the conflicts that still exist. */
  find(): Problem | undefined {
    if (this.#halt !== undefined) return this.#describeHalt(this.#halt);
    const sinceMs = this.#options.timers.elapsed() - CONFLICT_AGE_MS_MAX;
    return this.#latest.values().find(({ atMs }) => atMs >= sinceMs)?.problem;
  }

  /** Records a conflict, and halts this node if it must yield. */
  record(own: Side, other: Side): Problem {
    const { records, timers, rules, origin, onHalt, onNotice } = this.#options;
    const message = `${describeSide(own)}, and ${describeSide(other)}. Both hold data, so they ` +
      "stay apart";
    if (rules.mustHalt(own, other)) {
      this.#halt = { address: other.address, message, secret: origin?.secret ?? "" };
      onHalt();
      onNotice(describeProblem(this.#describeHalt(this.#halt)));
      // A halt that was not saved is repeated at the next meeting.
      records.setValue(HALT, this.#halt).catch(() => {});
    }
    if (this.#halt !== undefined) return this.#describeHalt(this.#halt);
    const problem = conflictProblem(message, findRemedy(own, other, this.#handOver(other.address)));
    const known = this.#latest.get(other.address);
    if (known?.problem.message !== message) onNotice(describeProblem(problem));
    if (this.#latest.size >= LIMITS.membersEverMax) this.#latest.clear();
    this.#latest.set(other.address, { problem, atMs: timers.elapsed() });
    return problem;
  }

  /** Records that the node at the address is a member of this cluster now. */
  resolve(address: string): void {
    this.#latest.delete(address);
  }

  /** Ends the halt, until this node meets another store again. */
  async resume(): Promise<void> {
    if (this.#halt === undefined) return;
    await this.#options.records.setValue(HALT, null);
    this.#halt = undefined;
    this.#latest.clear();
  }

  #handOver(address: string): string {
    return this.#options.describeHandOver?.(address) ?? shell`zs3 nodes hand-over ${address}`;
  }

  #describeHalt({ address, message }: Halt): Problem {
    const confirm = nodesCommand("confirm", this.#options.self.address);
    const command = this.#handOver(address);
    return conflictProblem(
      `${message}. This node has stopped serving, and keeps its data`,
      [KEEP_BOTH, ["If the other store is gone for good, run:", confirm], [
        "Otherwise, copy this node's objects into the other store, and then start this node with " +
        "an empty data directory. To copy them, run on this machine:",
        command,
      ]],
    );
  }
}

/** Two clusters that keep serving both offer to yield, because neither knows which is wanted. */
function findRemedy(own: Side, other: Side, handOver: string): Step[] {
  if (other.isLone && (!other.isServing || mustHalt(other, own))) {
    return [
      `${other.address} has stopped serving. Run zs3 status on it, which prints the command ` +
      "that copies its objects into this store",
    ];
  }
  return [KEEP_BOTH, [
    "To give this cluster up, stop its nodes, and copy its data into the other. " +
    "Add the data directories of its other nodes with --from, and run:",
    handOver,
  ]];
}

function conflictProblem(message: string, steps: readonly Step[]): Problem {
  return { kind: "cluster-conflict", subject: "", message, actions: advise(...steps) };
}

function describeSide({ address, id, members }: Side): string {
  return `${address} belongs to the cluster ${id} with ${count(members, "member")}`;
}
