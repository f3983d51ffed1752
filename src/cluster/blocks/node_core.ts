/** Assembles the parts of a node that do not depend on where the cluster keeps its index. */

import { Background, type RunInBackground } from "../../base/async/background.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import type { Random } from "../../base/async/clock.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import type { Md5Thread } from "../../base/hashes/md5_thread.ts";
import { type MasterKey, MasterKeys } from "../../store/encryption/master_keys.ts";
import type { KeyIndex } from "../../store/key_index.ts";
import { Store } from "../../store/store.ts";
import { Counters } from "../members/counters.ts";
import { EventSubscriptions } from "../members/event_subscriptions.ts";
import { Peers, type PeersOptions, VIEW_CALL_MS } from "../members/peers.ts";
import type { QuorumTerms } from "../members/quorum_terms.ts";
import { ignoreUnavailable } from "../members/unavailable.ts";
import type { Transport } from "../transport/transport.ts";
import { type BlockBlob, BlockBlobs, type BlockBlobsOptions } from "./block_blobs.ts";
import { BlockExchange, type BlockExchangeOptions } from "./block_exchange.ts";
import type { BodyIntakeOptions } from "./body_intake.ts";
import { Leases } from "./leases.ts";
import { REPAIR_DELAY_MS, Upkeep, type UpkeepOptions } from "./upkeep.ts";
import { BLOCK_MEMORY_BYTES_MAX, RECORD_INLINE_BYTES_MAX } from "./block.ts";

/** The options that peer nodes and PostgreSQL nodes have in common. */
export interface NodeOptions {
  readonly transport: Transport;
  readonly timers: Timers;
  readonly random: Random;
  readonly terms: QuorumTerms;
  readonly gcGraceMs: number;
  readonly goneAfterMs: number;
  /** The master keys, which must be the same on all nodes. The first one encrypts new objects. */
  readonly encryptionKeys?: readonly MasterKey[];
  /** Hashes incoming bodies off the main thread. */
  readonly md5Thread?: Md5Thread;
  readonly onDamaged?: BlockBlobsOptions["onDamaged"];
  /** Receives the errors of background work, which is retried. */
  readonly onFault: (what: string, error: unknown) => void;
}

type NodeCoreOptions =
  & NodeOptions
  & Pick<PeersOptions & BlockExchangeOptions & UpkeepOptions, KindSpecific>;

type KindSpecific =
  | "membership"
  | "placement"
  | "references"
  | "blocks"
  | "dht"
  | "rules"
  | "onOutcome";

export class NodeCore {
  readonly counters = new Counters();
  readonly background: Background;
  readonly peers: Peers;
  readonly exchange: BlockExchange;
  readonly upkeep: Upkeep;
  readonly intake: BodyIntakeOptions;
  /** The scan interval: a quarter of the grace period, clamped to between a second and a minute. */
  readonly upkeepIntervalMs: number;
  readonly #options: NodeCoreOptions;
  #scanNow = () => {};

  constructor(options: NodeCoreOptions) {
    const { timers, gcGraceMs, md5Thread } = options;
    const parts = { ...options, counters: this.counters, leases: new Leases(timers, gcGraceMs) };
    this.#options = options;
    this.background = new Background(timers, options.onFault);
    this.peers = new Peers(parts);
    const exchange = this.exchange = new BlockExchange({
      ...parts,
      peers: this.peers,
      run: this.run,
      onMissed: (hash, holder) => this.upkeep.noteMissed(hash, holder),
    });
    this.upkeep = new Upkeep({ ...parts, exchange, signal: this.background.signal });
    this.upkeepIntervalMs = Math.min(Math.max(gcGraceMs / 4, 1_000), 60_000);
    const memory = new Semaphore(BLOCK_MEMORY_BYTES_MAX);
    const inlineBytes = RECORD_INLINE_BYTES_MAX;
    this.intake = { exchange, memory, timers, leaseMs: gcGraceMs, inlineBytes, md5Thread };
  }

  /** Runs work once in the background. An unreachable peer or index is not reported as a fault. */
  readonly run: RunInBackground = (what, work) =>
    this.background.run(what, () => work().catch(ignoreUnavailable));

  /** Repeats work, with the error handling of `run`. */
  readonly every: Background["every"] = (what, intervalMs, work) =>
    this.background.every(what, intervalMs, () => work().catch(ignoreUnavailable));

  /** Returns the store over `index`, and the subscriptions to changes made through any node. */
  createStore<Index extends KeyIndex<BlockBlob>>(
    index: Index,
    prepare: BlockBlobsOptions["prepare"],
  ): { readonly store: Store<BlockBlob, Index>; readonly listening: EventSubscriptions } {
    const { exchange, intake, peers, run } = this;
    const blobs = new BlockBlobs({ exchange, intake, prepare, onDamaged: this.#options.onDamaged });
    const store = new Store(index, blobs, new MasterKeys(this.#options.encryptionKeys ?? []));
    return {
      store,
      listening: new EventSubscriptions({ ...this.#options, peers, run, local: store.listeners }),
    };
  }

  /** Starts scanning and repairing, and returns a function that triggers a scan immediately. */
  startUpkeep(isReady: () => boolean, scanIntervalMsMax = Infinity): () => void {
    const whenReady = (work: () => Promise<void>) => () => isReady() ? work() : Promise.resolve();
    const intervalMs = Math.min(this.upkeepIntervalMs, scanIntervalMsMax);
    this.every("repairing blocks", REPAIR_DELAY_MS, whenReady(() => this.upkeep.repair()));
    const { exchange, background: { signal } } = this;
    const recheck = () =>
      exchange.lost.recheck(this.#options.references, (hash) => exchange.fetch({ hash }), signal);
    this.every("searching for lost blocks", REPAIR_DELAY_MS, whenReady(recheck));
    this.#scanNow = this.every("scanning blocks", intervalMs, whenReady(() => this.upkeep.scan()));
    return this.#scanNow;
  }

  /** Triggers the scan that a change of members requires, and waits briefly for its result. */
  async awaitScan(): Promise<void> {
    const { timers } = this.#options;
    const waitMs = VIEW_CALL_MS / 2; // A peer that asks for a report gives up after `VIEW_CALL_MS`.
    const endMs = timers.elapsed() + waitMs;
    while (!this.upkeep.isCurrent && timers.elapsed() < endMs) {
      this.#scanNow();
      await sleep(timers, waitMs / 20);
    }
  }
}
