/**
 * Wraps the replication job, whose code a single server loads only if it has a target or
 * receives a request about replication. On such a server, every new target arrives through `load`.
 */

import { reportProblems } from "../../base/problem.ts";
import { targetsOf } from "../../store/rules/replication_targets.ts";
import type { CopyCheck } from "../../jobs/copy_check.ts";
import type { Pass } from "../../jobs/scheduler.ts";
import type { Replication, ReplicationOptions, ReplicationStatus } from "./replication.ts";
import { listProgress } from "./targets/progress.ts";
import { listFormerTargets, listServerTargets } from "./targets/server_target.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";

const NO_COPIES: CopyCheck = {
  isDown: false,
  findHold: () => Promise.resolve(undefined),
  isInFlight: () => false,
  forget: () => Promise.resolve(),
  [Symbol.asyncDispose]: () => Promise.resolve(),
};

export class LazyReplication implements AsyncDisposable {
  readonly #options: ReplicationOptions;
  readonly #opened = new AsyncDisposableStack();
  #loading: Promise<Replication> | undefined;
  #job: Replication | undefined;
  /** Whether the job had work at startup. */
  #wasUsed: Promise<boolean> | undefined;

  constructor(options: ReplicationOptions) {
    this.#options = options;
  }

  get backlog(): number {
    return this.#job?.backlog ?? 0;
  }

  /** See `Replication.isPaused`. */
  get isPaused(): boolean {
    return this.#job?.isPaused ?? !this.#options.isAlone;
  }

  load(): Promise<Replication> {
    return this.#loading ??= import("./replication.ts").then(({ Replication }) =>
      this.#job = this.#opened.use(new Replication(this.#options))
    );
  }

  async run(pass: Pass): Promise<void> {
    await (await this.#loadIfUsed())?.run(pass);
  }

  async status(): Promise<ReplicationStatus> {
    return await (await this.#loadIfUsed())?.status() ?? reportProblems([]);
  }

  async checkCopies(bucket: string): Promise<CopyCheck> {
    return await (await this.#loadIfUsed())?.copies.open(bucket) ?? NO_COPIES;
  }

  /** See `TargetClocks.compare`. */
  async compareClocks(bucket: string): Promise<() => boolean> {
    return await (await this.#loadIfUsed())?.clocks.compare(bucket) ?? (() => false);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([this.#wasUsed, this.#loading]);
    await this.#opened.disposeAsync();
  }

  async #loadIfUsed(): Promise<Replication | undefined> {
    // After an error, the job itself reads the records again and reports what it finds.
    this.#wasUsed ??= mayHaveTargets(this.#options).catch(() => true);
    return await this.#wasUsed || this.#loading !== undefined ? this.load() : undefined;
  }
}

/** Also counts a rebuilt bucket and the progress of a target, which are the traces of a loss. */
async function mayHaveTargets({ store, declared, isAlone }: ReplicationOptions): Promise<boolean> {
  return !isAlone || declared.length > 0 ||
    (await store.listBuckets()).some((it) => targetsOf(it.settings).length > 0 || isRebuilt(it)) ||
    (await listServerTargets(store)).length > 0 || (await listProgress(store)).length > 0 ||
    (await listFormerTargets(store)).length > 0;
}
