/** Tracks the current outages of a store, and logs the start and the end of each. */

import { type Action, advise, describeProblem, type Problem } from "../problem.ts";

export interface OutageLog {
  /**
   * Reports a background failure that will be retried. `error` is omitted if `what` is a complete
   * description.
   */
  onFault(what: string, error?: unknown): void;
  /** Reports that a fault has ended. */
  onRecovery(what: string): void;
}

/** The refusal of a full disk. It is part of the peer protocol. */
export const DISK_FULL = "the disk is full";

export class Outages {
  readonly #log: Partial<OutageLog>;
  /** The outages, keyed by bucket name or DATA_DIR. */
  readonly #problems = new Map<string, Problem>();

  constructor(log: Partial<OutageLog>) {
    this.#log = log;
  }

  /** Starts an outage, unless it is already active. */
  begin(subject: string, message: string, actions: readonly Action[]): void {
    if (this.#problems.has(subject)) return;
    const problem: Problem = { kind: "directory-outage", subject, message, actions };
    this.#problems.set(subject, problem);
    this.#log.onFault?.(describeProblem(problem));
  }

  list(): Problem[] {
    return [...this.#problems.values()];
  }

  /** Ends an outage and logs `news`. Does nothing if the outage is not active. */
  end(affected: string, news: string): void {
    if (this.#problems.delete(affected)) this.#log.onRecovery?.(news);
  }
}

/** The key for outages of the whole data directory. It cannot be a bucket name. */
const DATA_DIR = "";

/** Returns a `GroupCommitOptions.onMoved` callback that reports a missing data directory. */
export function noteDataDir(outages: Outages, dataDir: string): (isGone: boolean) => void {
  return (isGone) => {
    if (!isGone) return outages.end(DATA_DIR, `the data directory ${dataDir} is back`);
    const message = `the data directory ${dataDir} was removed, moved away or replaced: requests ` +
      "get 503 until it is restored";
    const actions = advise(
      `Mount its disk, or put it back at ${dataDir}`,
      "To serve a different directory, restart zs3",
    );
    outages.begin(DATA_DIR, message, actions);
  };
}

/** Implements `ObjectStore.findOutage` for a data directory. */
export function findDiskOutage(
  of: "reads" | "writes",
  catalog: { isInPlace(): boolean; findWriteOutage(): string | undefined },
  reserve: { readonly isFull: boolean } | undefined,
): string | undefined {
  if (!catalog.isInPlace()) return "the data directory is missing";
  if (of === "reads") return undefined;
  return catalog.findWriteOutage() ?? (reserve?.isFull ? DISK_FULL : undefined);
}
