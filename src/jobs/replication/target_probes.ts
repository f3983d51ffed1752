/**
 * Probes the servers of all active targets, so that an idle target that stops answering is noticed.
 * Each round probes only a few targets of a server, in turn, however many buckets it receives.
 * Every node probes for itself, so its reports rest on no other node's state.
 */

import { type Background, storeBackground } from "../../base/async/background.ts";
import type { Timers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { isDirectory, type ReplicationTarget } from "../../store/rules/replication_targets.ts";
import { isServerDown, RemoteError } from "../remote/remote_error.ts";
import { reasonOf } from "./key_copier.ts";
import type { TargetStore } from "./target_store.ts";

/** The interval between the rounds for a server. After a failure, each `update` starts one. */
export const PROBE_INTERVAL_MS = 15_000;
/** A round probes this many targets that last answered, and as many that last failed. */
export const PROBES_PER_ROUND = 3;
const PROBE_TIMEOUT_MS = 10_000;
/** The age at which a round no longer counts as evidence. */
export const PROBE_STALE_MS = 120_000;

export interface TargetProbesOptions {
  readonly targets: Pick<TargetStore, "openDestination">;
  readonly timers: Timers;
  readonly log: Log;
}

interface Server {
  /** The targets by `idOf`, least recently probed first. */
  readonly targets: Map<string, ProbedTarget>;
  isProbing: boolean;
  /** The end of the last round, in elapsed time. */
  probedMs: number;
  /** The failure of the last round, if it concerns the whole server. */
  outage?: string | undefined;
}

interface ProbedTarget {
  readonly target: ReplicationTarget;
  /** The failure that concerns only this target, such as a missing bucket. */
  readonly outage?: string | undefined;
  /** Whether the target's bucket does not exist, so that its copies are gone. */
  readonly isLost?: boolean;
}

export class TargetProbes implements AsyncDisposable {
  readonly #options: TargetProbesOptions;
  readonly #background: Background;
  readonly #servers = new Map<string, Server>();

  constructor(options: TargetProbesOptions) {
    this.#options = options;
    this.#background = storeBackground(options.timers, options.log);
  }

  /** Replaces the set of targets, and starts the rounds that are due in the background. */
  update(active: readonly ReplicationTarget[]): void {
    const byOrigin = Map.groupBy(active, originOf);
    for (const origin of this.#servers.keys()) {
      if (!byOrigin.has(origin)) this.#servers.delete(origin);
    }
    for (const [origin, targets] of byOrigin) {
      const server: Server = this.#servers.get(origin) ??
        { targets: new Map(), isProbing: false, probedMs: -Infinity };
      this.#servers.set(origin, server);
      const ids = new Set(targets.map(idOf));
      for (const id of server.targets.keys()) if (!ids.has(id)) server.targets.delete(id);
      for (const target of targets) {
        server.targets.set(idOf(target), { ...server.targets.get(idOf(target)), target });
      }
      const isDue = this.#options.timers.elapsed() - server.probedMs >= PROBE_INTERVAL_MS ||
        [server, ...server.targets.values()].some(({ outage }) => outage !== undefined);
      if (!isDue || server.isProbing) continue;
      server.isProbing = true;
      this.#background.run(
        "replication",
        () => this.#probeRound(server).finally(() => server.isProbing = false),
      );
    }
  }

  /** Returns the result of the recent probes, or undefined if there were none. */
  find(target: ReplicationTarget): { readonly outage: string | undefined } | undefined {
    const server = this.#servers.get(originOf(target));
    if (server === undefined) return undefined;
    if (this.#options.timers.elapsed() - server.probedMs > PROBE_STALE_MS) return undefined;
    return { outage: server.outage ?? server.targets.get(idOf(target))?.outage };
  }

  /** Returns whether the last probe has found that the target's bucket does not exist. */
  isLost(target: ReplicationTarget): boolean {
    return this.#servers.get(originOf(target))?.targets.get(idOf(target))?.isLost === true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#background[Symbol.asyncDispose]();
  }

  async #probeRound(server: Server): Promise<void> {
    const chosen = [...Map.groupBy(server.targets.values(), ({ outage }) => !outage).values()]
      .flatMap((group) => group.slice(0, PROBES_PER_ROUND).map(({ target }) => target));
    const errors = await Promise.all(chosen.map((target) => this.#probe(target)));
    server.outage = errors.every(isServerDown) ? reasonOf(errors[0]) : undefined;
    server.probedMs = this.#options.timers.elapsed();
    for (const [index, target] of chosen.entries()) {
      const error = server.outage === undefined ? errors[index] : undefined;
      const isLost = error instanceof RemoteError && error.code === "NoSuchBucket";
      // Deleting the entry first moves it to the end of the line.
      if (!server.targets.delete(idOf(target))) continue;
      server.targets.set(idOf(target), { target, outage: error && reasonOf(error), isLost });
    }
  }

  async #probe(target: ReplicationTarget): Promise<Error | undefined> {
    try {
      using destination = await this.#options.targets.openDestination(
        target,
        this.#background.signal,
      );
      await destination.within(PROBE_TIMEOUT_MS, destination.ping());
      return undefined;
    } catch (error) {
      if (error instanceof RemoteError || error instanceof S3Error) return error;
      throw error;
    }
  }
}

function originOf({ url }: ReplicationTarget): string {
  return isDirectory({ url }) ? url : new URL(url).origin;
}

/** Identifies a target with its credentials, whose ciphertext is new each time that it is added. */
function idOf({ id, sealed }: ReplicationTarget): string {
  return `${id} ${sealed}`;
}
