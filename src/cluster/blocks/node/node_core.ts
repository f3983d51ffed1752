/** Assembles the parts of a node that do not depend on where the cluster keeps its index. */

import { abortable } from "@std/async/abortable";
import { Background, type RunInBackground } from "../../../base/async/background.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import type { Random } from "../../../base/async/clock.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import type { Database } from "../../../base/disk/database.ts";
import type { Md5Thread } from "../../../base/hashes/md5_thread.ts";
import { splitBodyMemory } from "../../../base/memory.ts";
import type { LoopRecords } from "../../../base/async/run_record.ts";
import { type MasterKey, MasterKeys } from "../../../store/encryption/master_keys.ts";
import type { KeyIndex } from "../../../store/key_index.ts";
import { Store } from "../../../store/store.ts";
import { awaitDirectLinks } from "../../members/await_direct_links.ts";
import { Counters } from "../../members/counters.ts";
import { EventSubscriptions } from "../../members/event_subscriptions.ts";
import { type MemberKey, nodeOf } from "../../members/member.ts";
import { Peers, type PeersOptions, VIEW_CALL_MS } from "../../members/peers.ts";
import type { QuorumTerms } from "../../members/quorum_terms.ts";
import { Relay } from "../../members/relay.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { PeerError, type Transport } from "../../transport/transport.ts";
import { type BlockBlob, BlockBlobs, type BlockBlobsOptions } from "../blobs/block_blobs.ts";
import { BlockExchange, type BlockExchangeOptions } from "../exchange/block_exchange.ts";
import type { BodyIntakeOptions } from "../blobs/body_intake.ts";
import { Leases } from "../ledger/leases.ts";
import { Ledger, openMemoryLedger } from "../ledger/ledger.ts";
import { REPAIR_DELAY_MS } from "../upkeep/repair_queue.ts";
import { withRoomGate } from "../exchange/room_gate.ts";
import type { LossCount } from "../../members/removal.ts";
import { Drain } from "./drain.ts";
import { countLoss, type ListObjects, type ListReferenced } from "./last_copies.ts";
import { checkStop, type StopQuestion, type StopVerdict } from "./stop_check.ts";
import { Upkeep, type UpkeepOptions } from "../upkeep/upkeep.ts";
import { isIndexShared } from "../references.ts";
import { RECORD_INLINE_BYTES_MAX } from "../block.ts";

/** The options that peer nodes and PostgreSQL nodes have in common. */
export interface NodeOptions {
  readonly transport: Transport;
  readonly timers: Timers;
  readonly random: Random;
  readonly terms: QuorumTerms;
  readonly gcGraceMs: number;
  readonly goneAfterMs: number;
  /** The database from `openLedgerFile`. Without it, every start restarts the grace periods. */
  readonly ledgerDatabase?: Database | undefined;
  /** The value of `--max-body-memory`. */
  readonly bodyMemoryBytesMax?: number | undefined;
  /** The master keys, which must be the same on all nodes. The first one encrypts new objects. */
  readonly encryptionKeys?: readonly MasterKey[];
  /** Hashes incoming bodies off the main thread. */
  readonly md5Thread?: Md5Thread;
  readonly onDamaged?: BlockBlobsOptions["onDamaged"];
  /** Called when this node was removed, and the cluster no longer needs it. */
  readonly onDrained?: () => void;
  /** Receives the errors of background work, which is retried. */
  readonly onFault: (what: string, error: unknown) => void;
  readonly loops?: LoopRecords | undefined;
}

type NodeCoreOptions =
  & NodeOptions
  & { readonly recheckMsMax?: number }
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
  /** The transport for all calls. Every incoming message must pass through its `receive`. */
  readonly relay: Relay;
  readonly peers: Peers;
  readonly exchange: BlockExchange;
  readonly upkeep: Upkeep;
  readonly drain: Drain;
  readonly intake: BodyIntakeOptions;
  /** A quarter of the grace period, clamped to between a second and a minute. */
  readonly upkeepIntervalMs: number;
  readonly #options: NodeCoreOptions;
  readonly #ledger: Ledger;
  #wake = () => {};

  constructor(options: NodeCoreOptions) {
    const { timers, gcGraceMs, md5Thread } = options;
    const ledger = this.#ledger = new Ledger(options.ledgerDatabase ?? openMemoryLedger(), timers);
    const parts = { ...options, counters: this.counters, leases: new Leases(ledger, gcGraceMs) };
    this.#options = options;
    this.background = new Background(timers, options.onFault, options.loops);
    this.relay = new Relay({ ...options, background: this.background });
    this.peers = new Peers({ ...parts, transport: this.relay });
    const { peers, relay, run } = this;
    const exchange = this.exchange = new BlockExchange({ ...parts, peers, relay, run });
    this.upkeepIntervalMs = Math.min(Math.max(gcGraceMs / 4, 1_000), 60_000);
    const recheckMs = Math.min(this.upkeepIntervalMs, options.recheckMsMax ?? Infinity);
    const { signal } = this.background;
    this.upkeep = new Upkeep({ ...parts, exchange, ledger, recheckMs, signal });
    this.drain = new Drain({ ...options, exchange, peers, signal });
    const memory = new Semaphore(splitBodyMemory(options.bodyMemoryBytesMax).outgoingBytes);
    const inlineBytes = RECORD_INLINE_BYTES_MAX;
    const gated = withRoomGate(exchange, { ...options, peers });
    this.intake = { exchange: gated, memory, timers, leaseMs: gcGraceMs, inlineBytes, md5Thread };
  }

  /**
   * Runs work once in the background. The status does not record a peer's failure, because the
   * work may never run again to succeed, and the status already names a peer that is in trouble.
   */
  readonly run: RunInBackground = (what, work) => {
    const ignorePeer = (error: unknown): void => {
      if (!(error instanceof PeerError)) throw error;
    };
    this.background.run(what, this.#tolerant(what, () => work().catch(ignorePeer)));
  };

  /** Repeats work. An unreachable peer or index is not reported as a fault. */
  readonly every: Background["every"] = (what, intervalMs, work) =>
    this.background.every(what, intervalMs, this.#tolerant(what, work));

  /** Returns the store over `index`, and the subscriptions to changes made through any node. */
  createStore<Index extends KeyIndex<BlockBlob>>(
    index: Index,
    prepare: BlockBlobsOptions["prepare"],
  ): { readonly store: Store<BlockBlob, Index>; readonly listening: EventSubscriptions } {
    const { exchange, intake, peers, run } = this;
    const blobs = new BlockBlobs({ exchange, intake, prepare, onDamaged: this.#options.onDamaged });
    const store = new Store(index, blobs, new MasterKeys(this.#options.encryptionKeys ?? []));
    this.drain.store = store;
    return {
      store,
      listening: new EventSubscriptions({ ...this.#options, peers, run, local: store.listeners }),
    };
  }

  /** See await_direct_links.ts. */
  awaitDirectLinks(onNotice: (text: string) => void): Promise<void> {
    const { relay, background: { signal } } = this;
    return awaitDirectLinks({ relay, timers: this.#options.timers, signal, onNotice });
  }

  /** Checks whether a member may be stopped. */
  checkStop(question: StopQuestion): Promise<StopVerdict> {
    const { exchange, peers, background: { signal } } = this;
    return checkStop({ ...this.#options, exchange, peers, signal }, question);
  }

  /** See last_copies.ts. */
  countLoss(
    members: readonly MemberKey[],
    list: ListReferenced,
    listObjects: ListObjects,
  ): Promise<LossCount> {
    const { exchange, background: { signal } } = this;
    return countLoss({ ...this.#options, exchange, signal }, members, list, listObjects);
  }

  /** Returns the fields of this node's report that describe its links and its repair. */
  describeFaults(): Record<"brokenLinks" | "clearTextTo" | "repairWaits", string[]> {
    const { brokenLinks, clearTextTo } = this.relay;
    return { brokenLinks, clearTextTo, repairWaits: this.upkeep.listWaits() };
  }

  /** Starts the upkeep, and returns a function that triggers its next round immediately. */
  startUpkeep(isReady: () => boolean): () => void {
    const { upkeep, exchange, background: { signal } } = this;
    const { blocks, references } = this.#options;
    const whenReady = (work: () => Promise<void>) => () => isReady() ? work() : Promise.resolve();
    const roundMs = Math.min(this.upkeepIntervalMs, REPAIR_DELAY_MS);
    this.every("saving the ledger", roundMs, () => Promise.resolve(this.#ledger.flush()));
    this.every("repairing blocks", REPAIR_DELAY_MS, whenReady(() => upkeep.repair()));
    if (isIndexShared(references)) {
      const probeMs = Math.min(Math.max(this.#options.goneAfterMs / 4, 1_000), 60_000);
      const probe = (member: MemberKey) => this.relay.isInContact(nodeOf(member));
      this.every("probing members", probeMs, whenReady(() => upkeep.probeMembers(probe)));
    }
    const recheck = () =>
      exchange.lost.recheck(references, (hash) => exchange.fetch({ hash }), signal);
    this.every("searching for lost blocks", REPAIR_DELAY_MS, whenReady(recheck));
    return this.#wake = this.every("scanning blocks", roundMs, async () => {
      // A shutdown must not wait for the listing of a large disk.
      await (blocks.reconciled && abortable(blocks.reconciled(), signal));
      if (isReady() && !signal.aborted) await upkeep.round();
    });
  }

  /**
   * Waits briefly until the count of missing copies reflects `prepare` and all earlier changes.
   * Returns false if that takes too long, or if `prepare` resolves to false.
   */
  async updateMissing(prepare: () => Promise<boolean>): Promise<boolean> {
    const { timers } = this.#options;
    // A peer that asks for a report gives up after `VIEW_CALL_MS`.
    const waitMs = 0.7 * VIEW_CALL_MS;
    const endMs = timers.elapsed() + waitMs;
    let isUpdated = () => false;
    this.run("counting missing copies", async () => {
      if (!await prepare()) return;
      isUpdated = this.upkeep.requestUpdate();
      this.#wake();
    });
    while (!isUpdated() && timers.elapsed() < endMs) await sleep(timers, waitMs / 100);
    return isUpdated();
  }

  /** Shows an unreachable peer or index only in the status, and rethrows any other error. */
  #tolerant(what: string, work: () => Promise<void>): () => Promise<void> {
    return () =>
      work().catch((error) => {
        ignoreUnavailable(error);
        this.#options.loops?.noteError(what, error);
      });
  }
}
