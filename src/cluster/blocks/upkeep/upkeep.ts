/**
 * Schedules the repair and garbage collection of blocks, in both kinds of cluster. The work follows
 * the changes: a block is visited (block_visit.ts) after it is leased, lost, referenced or
 * released, and again when its entry in the ledger is due. An idle, healthy node therefore visits
 * nothing.
 *
 * A scan visits all blocks. It runs at full speed whenever the missing copies are unknown: at
 * startup, and after a change of the placement or of a disk. As a safety net, it also runs once a
 * day, at one batch per round.
 */

import { sleep } from "../../../base/async/timers.ts";
import { RunRecord } from "../../../base/async/run_record.ts";
import type { JobStatus } from "../../../jobs/scheduler.ts";
import type { MemberKey } from "../../members/member.ts";
import { visitBlocks, type VisitOptions } from "./block_visit.ts";
import { placeOfBlock } from "../placement/placement.ts";
import { BATCH_BLOCKS, hashBatches } from "../references.ts";
import { RecheckSchedule } from "./recheck_schedule.ts";
import { RepairQueue } from "./repair_queue.ts";
import { type MemberProbe, SpareCopies } from "./spare_copies.ts";

export const ROUTINE_SCAN_MS = 24 * 3_600_000;
const ROUND_WORK_MS = 500; // the time that a round spends on visits that are not urgent
const UNREACHABLE_MS = 15_000; // how long a long round skips a member that did not answer

export type UpkeepOptions = VisitOptions;

/** The placement under which no copy was missing, and the time left until the routine scan. */
export interface ScanResult {
  readonly epoch: string;
  readonly routineInMs: number;
}

/** A scan in progress. */
interface Scan {
  readonly layout: string;
  readonly requests: number;
  /** Whether the scan skips the blocks that no suspect should hold. */
  readonly isPartial: boolean;
  readonly after: string;
}

export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #queue: RepairQueue;
  readonly #spares: SpareCopies;
  readonly #rechecks: RecheckSchedule;
  readonly #unreachable = new Set<MemberKey>();
  #scan: Scan | undefined;
  #scannedLayout: string | undefined;
  #scanRequests = 0;
  /** The members that have requested a scan which has not completed yet. */
  readonly #suspects = new Set<MemberKey>();
  #routineScanMs = Infinity;
  /** The number of calls of `requestUpdate`, and how many of them have been served. */
  readonly #updates = { requested: 0, served: 0 };
  readonly #scans: RunRecord;
  readonly #repairs: RunRecord;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#scans = new RunRecord("block scan", options.timers);
    this.#repairs = new RunRecord("block repair", options.timers);
    this.#spares = new SpareCopies(options);
    this.#rechecks = new RecheckSchedule(options.recheckMs);
    this.#queue = new RepairQueue(options, this.#spares);
  }

  /** The number of missing copies that this node is responsible for. */
  get missing(): number {
    return this.#queue.counts.values().reduce((sum, count) => sum + count, 0);
  }

  /** The number of missing copies, or undefined while an unfinished scan has found none. */
  get knownMissing(): number | undefined {
    return this.missing > 0 || this.isCurrent ? this.missing : undefined;
  }

  /** The number of blocks that wait for their grace period to end. */
  get waiting(): number {
    return this.#options.ledger.aged;
  }

  /** Whether a scan has completed since the last event that requires one. */
  get isCurrent(): boolean {
    return this.#scannedLayout === this.#layout && this.#suspects.size === 0;
  }

  /** Breaks `missing` down by the member that lacks the copies. */
  missingByMember(): ReadonlyMap<MemberKey, number> {
    return this.#queue.counts;
  }

  /** See `RepairQueue.listWaits`. */
  listWaits(): string[] {
    return this.#queue.listWaits();
  }

  jobs(): JobStatus[] {
    return [
      { ...this.#scans.status(), backlog: this.waiting },
      { ...this.#repairs.status(), backlog: this.missing },
    ];
  }

  /** Schedules a visit of a block that was lost, or whose references have changed. */
  noteChange(hash: string): void {
    this.#options.ledger.noteChange(hash);
  }

  /** Schedules an urgent scan of the blocks that the member should hold, and may have lost. */
  requestScanFor(member: MemberKey): void {
    this.#suspects.add(member);
    this.#scanRequests++;
  }

  /** Schedules a scan for each member that has become cut off, or has returned. */
  async probeMembers(probe: MemberProbe): Promise<void> {
    for (const member of await this.#spares.probeMembers(probe)) this.requestScanFor(member);
  }

  requestRoutineScan(): void {
    this.#routineScanMs = 0;
  }

  /** Returns a function that tells whether `missing` reflects every change before this call. */
  requestUpdate(): () => boolean {
    const request = ++this.#updates.requested;
    return () => this.#updates.served >= request && this.isCurrent;
  }

  /** Saves the ledger, and returns a result unless a copy may be missing. Call this last. */
  suspend(): ScanResult | undefined {
    const { ledger, placement, timers } = this.#options;
    if (!this.isCurrent || this.missing > 0) return undefined;
    ledger.flush();
    const routineInMs = this.#scan ? 0 : this.#routineScanMs - timers.elapsed();
    return { epoch: String(placement.epoch), routineInMs };
  }

  /** Replaces the scan at startup, for a node that has all of its blocks. */
  resume({ epoch, routineInMs }: ScanResult): void {
    const { blocks, timers } = this.#options;
    this.#scannedLayout = `${blocks.generation} ${epoch}`;
    this.#routineScanMs = Math.min(this.#routineScanMs, timers.elapsed() + routineInMs);
  }

  /** Runs a round that includes a complete scan. */
  scan(): Promise<void> {
    this.#requestUrgentScan();
    return this.round();
  }

  /** Makes the visits that are due. Throws ServiceUnavailable when the index is unavailable. */
  round(): Promise<void> {
    return this.#scans.track(() => this.#round());
  }

  /** Creates the queued copies. */
  repair(): Promise<void> {
    const onError = (error: unknown) => this.#repairs.noteError(error);
    return this.#repairs.track(() => this.#queue.repair(onError));
  }

  /** A value that changes whenever the result of earlier scans becomes invalid. */
  get #layout(): string {
    const { placement, blocks } = this.#options;
    return `${blocks.generation} ${placement.epoch}`;
  }

  async #round(): Promise<void> {
    const { ledger, timers, signal } = this.#options;
    const endMs = timers.elapsed() + ROUND_WORK_MS;
    for (let startMs = -Infinity; !signal.aborted; await sleep(timers, 0)) {
      const isLong = timers.elapsed() - startMs > UNREACHABLE_MS;
      if (isLong) {
        startMs = timers.elapsed();
        this.#unreachable.clear();
      }
      // Deletions come first, because the other visits need disk space for the ledger.
      const due = ledger.listDue(BATCH_BLOCKS);
      await this.#visitDue(due);
      ledger.flush();
      if (isLong || this.#updates.served < this.#updates.requested) await this.#visitChanged();
      await this.#advanceScan();
      if (this.isCurrent && (due.length < BATCH_BLOCKS || timers.elapsed() > endMs)) return;
    }
  }

  async #visitDue(hashes: readonly string[]): Promise<void> {
    const before = this.missing;
    await this.#visit(hashes);
    if (this.missing <= before || !this.isCurrent) return;
    // A spare may have lost its disk, and the remaining visits could take hours to show that.
    if (this.#rechecks.isStretched(this.#options.ledger.nowMs)) this.#requestUrgentScan();
  }

  #requestUrgentScan(): void {
    this.#scannedLayout = undefined;
    this.#scanRequests++;
  }

  async #visitChanged(): Promise<void> {
    const { ledger, timers, signal } = this.#options;
    const { requested } = this.#updates;
    ledger.flush();
    const list = (after: string, limit: number) => ledger.listChanged(after, limit);
    for await (const hashes of hashBatches(list, timers)) {
      if (signal.aborted) return;
      await this.#visit(hashes);
    }
    this.#updates.served = requested;
  }

  /** Visits the next batch of the scan, if one is in progress or due. */
  async #advanceScan(): Promise<void> {
    const scan = this.#scan = this.#findScan();
    if (scan === undefined) return;
    const { hashes, last } = this.#listBatch(scan);
    await this.#visit(hashes);
    if (last !== undefined) this.#scan = { ...scan, after: last };
    else if (scan.requests === this.#scanRequests) {
      this.#scan = undefined;
      this.#scannedLayout = scan.layout;
      this.#suspects.clear();
    }
  }

  /**
   * Returns the next blocks that may need a visit, and the end of their range unless it is the
   * last.
   */
  #listBatch({ after, isPartial }: Scan): { hashes: string[]; last: string | undefined } {
    const { membership, placement, references, blocks, ledger } = this.#options;
    const homes = (hash: string) => placement.homes(placeOfBlock(hash));
    const held = blocks.list(after, BATCH_BLOCKS);
    if (references.list === undefined) {
      const isWanted = (hash: string) =>
        !isPartial || homes(hash).some((home) => this.#suspects.has(home));
      return { hashes: held.filter(isWanted), last: held[BATCH_BLOCKS - 1] };
    }
    // With a local index, a comparison of the two lists shows which blocks are in order.
    const referenced = references.list(after, BATCH_BLOCKS);
    const [last] = [held, referenced].flatMap((page) => page[BATCH_BLOCKS - 1] ?? []).sort();
    const isHeld = new Set(held);
    const isReferenced = new Set(referenced);
    const listed = ledger.findListed(held);
    const isInOrder = (hash: string) =>
      isReferenced.has(hash) && !listed.has(hash) &&
      isHeld.has(hash) === homes(hash).includes(membership.self);
    const hashes = [...isHeld.union(isReferenced)]
      .filter((hash) => (last === undefined || hash <= last) && !isInOrder(hash));
    return { hashes, last };
  }

  /** Returns the scan in progress, or a new one if that is outdated or another is due. */
  #findScan(): Scan | undefined {
    const { timers } = this.#options;
    const scan = this.#scan;
    const layout = this.#layout;
    const requests = this.#scanRequests;
    if (scan?.layout === layout && scan.requests === requests) return scan;
    if (this.#scannedLayout !== layout) this.#scannedLayout = undefined;
    if (scan?.isPartial === false) this.requestRoutineScan(); // A routine scan was interrupted.
    if (this.isCurrent && timers.elapsed() < this.#routineScanMs) return undefined;
    const isPartial = this.#scannedLayout === layout && this.#suspects.size > 0;
    if (!isPartial) this.#routineScanMs = timers.elapsed() + ROUTINE_SCAN_MS;
    this.#rechecks.reset();
    return { layout, requests, isPartial, after: "" };
  }

  async #visit(hashes: readonly string[]): Promise<void> {
    if (hashes.length === 0) return;
    this.#options.counters.add("blocks_visited", hashes.length);
    const state = { queue: this.#queue, spares: this.#spares, unreachable: this.#unreachable };
    await visitBlocks({ ...this.#options, ...state, rechecks: this.#rechecks }, hashes);
  }
}
