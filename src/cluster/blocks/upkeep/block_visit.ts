/**
 * Examines a batch of blocks. A visit deletes the unreferenced blocks whose grace period has ended,
 * deletes surplus copies once every home (a member that should store the block) has one, queues the
 * missing copies, and records in the ledger when each block needs its next visit.
 *
 * A node with a local index finds its own missing blocks without any messages, and pulls them. With
 * a shared index the nodes probe each other and push, so that no node has to read the whole index.
 */

import type { Timers } from "../../../base/async/timers.ts";
import type { RecheckSchedule } from "./recheck_schedule.ts";
import type { Dht } from "../../dht/dht.ts";
import type { MemberKey } from "../../members/member.ts";
import { ignoreUnavailable, succeeds } from "../../members/unavailable.ts";
import { findHeld } from "../block.ts";
import { CHANGED, type LedgerEntry } from "../ledger/ledger.ts";
import { type BlockPlacement, placeOfBlock } from "../placement/placement.ts";
import { isIndexShared } from "../references.ts";
import { REPAIR_DELAY_MS, type RepairQueue, type RepairQueueOptions } from "./repair_queue.ts";
import type { SpareCopies } from "./spare_copies.ts";

const FULL_RECHECK_MS = 5_000; // a full node's `recheckMs`, since writes may wait for the space

export interface VisitOptions extends RepairQueueOptions {
  readonly placement: BlockPlacement;
  readonly dht: Pick<Dht, "announce">;
  readonly timers: Timers;
  readonly rules: { readonly isGarbage: typeof isGarbage };
  readonly gcGraceMs: number;
  /** The shortest interval between the visits of a block that waits for another node. */
  readonly recheckMs: number;
}

interface Visit extends VisitOptions {
  readonly queue: RepairQueue;
  readonly spares: SpareCopies;
  readonly rechecks: RecheckSchedule;
  /** The members that did not answer a probe, and are not asked again. */
  readonly unreachable: Set<MemberKey>;
  /** The blocks that were leased or changed during this visit. None of them is deleted. */
  readonly changed: ReadonlySet<string>;
  readonly removed: Set<string>;
  /** The blocks that a spare holds in place of a home for which this node is responsible. */
  readonly covered: Set<string>;
}

interface Block {
  readonly hash: string;
  readonly entry: LedgerEntry | undefined;
  readonly isHeld: boolean;
  readonly isReferenced: boolean;
  readonly homes: readonly MemberKey[];
}

/** Decides whether an unreferenced block may be deleted. The simulator mutates this rule. */
export function isGarbage(
  facts: { readonly isLeased: boolean; readonly isPastGrace: boolean; readonly isSynced: boolean },
): boolean {
  return !facts.isLeased && facts.isPastGrace && facts.isSynced;
}

/** Visits the blocks. Throws ServiceUnavailable when the index is unavailable. */
export async function visitBlocks(
  options: Omit<Visit, "changed" | "removed" | "covered">,
  hashes: readonly string[],
): Promise<void> {
  const { membership, placement, references, blocks, ledger, queue } = options;
  using watch = ledger.watch();
  const visit = {
    ...options,
    changed: watch.changed,
    removed: new Set<string>(),
    covered: new Set<string>(),
  };
  const referenced = await references.find(hashes);
  const { epoch } = placement;
  const listed = ledger.findListed(hashes);
  const held = findHeld(blocks, hashes);
  const all = hashes.map((hash): Block => ({
    hash,
    entry: listed.has(hash) ? ledger.find(hash) : undefined,
    isHeld: held.has(hash),
    isReferenced: referenced.has(hash),
    homes: placement.homes(placeOfBlock(hash)),
  }));
  const isChecked = new Set(all.filter((block) => block.isReferenced || isUploading(visit, block)));
  const lacking = new Map<string, readonly MemberKey[]>(
    all.map((block) => [block.hash, mustPull(visit, block) ? [membership.self] : []]),
  );
  const redundant = await probeHomes(visit, [...isChecked].filter(({ isHeld }) => isHeld), lacking);
  await dropSurplus(visit, redundant, epoch);
  await collectGarbage(visit, all);
  await excludeCovered(visit, lacking);
  queue.update(lacking);
  const updates = all.filter(({ hash }) => !watch.changed.has(hash))
    .map((block) => ({ block, next: planVisit(visit, block, isChecked.has(block)) }))
    .filter(({ block, next }) => !isSameEntry(block.entry, next));
  if (updates.length === 0) return;
  ledger.transact(() => updates.forEach(({ block, next }) => ledger.put(block.hash, next)));
}

/**
 * Returns whether the block's copies must be checked although it has no reference yet. A shared
 * index does not report the reference that ends an upload.
 */
function isUploading({ references, ledger, leases }: Visit, { entry }: Block): boolean {
  return isIndexShared(references) && leases.endOf(entry) > ledger.nowMs &&
    (entry?.leasedMs ?? 0) + REPAIR_DELAY_MS <= ledger.nowMs;
}

/** Removes the copies from `lacking` that a spare holds because their home refuses blocks. */
async function excludeCovered(
  { spares, unreachable, covered }: Visit,
  lacking: Map<string, readonly MemberKey[]>,
): Promise<void> {
  for (const home of new Set([...lacking.values()].flat())) {
    if (unreachable.has(home) && !spares.isCutOff(home)) continue;
    if (!await spares.isRefusing(home).catch(ignoreUnavailable)) continue;
    const absent = [...lacking].filter(([, homes]) => homes.includes(home));
    const uncovered = await spares.findUncovered(home, absent.map(([hash]) => hash), unreachable);
    for (const [hash, homes] of absent.filter(([hash]) => !uncovered.has(hash))) {
      lacking.set(hash, homes.filter((other) => other !== home));
      covered.add(hash);
    }
  }
}

function mustPull({ membership, references }: Visit, block: Block): boolean {
  return !isIndexShared(references) && block.isReferenced && !block.isHeld &&
    block.homes.includes(membership.self);
}

/** Finds the copies that this node should push, and returns its copies that no home needs. */
async function probeHomes(
  visit: Visit,
  held: readonly Block[],
  lacking: Map<string, readonly MemberKey[]>,
): Promise<Block[]> {
  const { membership: { self }, references, dht } = visit;
  const surplus = held.filter(({ homes }) => !homes.includes(self));
  // Readers use the DHT to find a block that is stored outside its homes.
  dht.announce(surplus.map(({ hash }) => placeOfBlock(hash)));
  const unconfirmed = await probe(visit, isIndexShared(references) ? held : surplus, "peek");
  if (isIndexShared(references)) {
    for (const { hash, homes } of held) {
      const members = unconfirmed.get(hash) ?? [];
      // Only the first home that has the block sends it, or this node if no home has it.
      const sender = homes.find((home) => !members.includes(home)) ?? self;
      if (sender === self) lacking.set(hash, members);
    }
  }
  return surplus.filter(({ hash, homes, isReferenced }) =>
    isReferenced && homes.length > 0 && !unconfirmed.has(hash)
  );
}

/**
 * Deletes surplus copies after leasing the copy of each home. A copy that was itself leased during
 * the visit is retained, so nodes with different views cannot all rely on each other: the node
 * whose visit began last has homes that keep their copies. An earlier lease is no obstacle, because
 * the new leases of the homes outlast it.
 */
async function dropSurplus(
  visit: Visit,
  redundant: readonly Block[],
  epoch: BlockPlacement["epoch"],
): Promise<void> {
  const { placement, timers, gcGraceMs, changed } = visit;
  // The deletions must end well before the leases of the homes do.
  const endMs = timers.elapsed() + gcGraceMs / 2;
  const unconfirmed = await probe(visit, redundant, "lease");
  for (const { hash } of redundant) {
    if (!placement.isSettled || placement.epoch !== epoch || timers.elapsed() > endMs) return;
    if (unconfirmed.has(hash) || changed.has(hash)) continue;
    await remove(visit, hash, "blocks_handed_over");
  }
}

/** Returns the other homes that do not confirm each block, using one message to each. */
async function probe(
  { membership, exchange, spares, unreachable }: Visit,
  blocks: readonly Block[],
  mode: "peek" | "lease",
): Promise<Map<string, MemberKey[]>> {
  const copies = blocks.flatMap(({ hash, homes }) => homes.map((home) => ({ hash, home })))
    .filter(({ home }) => home !== membership.self);
  const unconfirmed = new Map<string, MemberKey[]>();
  await Promise.all(Array.from(Map.groupBy(copies, ({ home }) => home), async ([home, asked]) => {
    const hashes = asked.map(({ hash }) => hash);
    const missing = unreachable.has(home) || spares.isCutOff(home)
      ? hashes
      : await exchange.missingOn(home, hashes, mode).catch((error) => {
        ignoreUnavailable(error);
        unreachable.add(home);
        return hashes;
      });
    for (const hash of missing) unconfirmed.set(hash, [...unconfirmed.get(hash) ?? [], home]);
  }));
  return unconfirmed;
}

/**
 * Deletes the unreferenced blocks whose grace period has ended.
 *
 * A writer holds a lease on its blocks, and renews it if half of it has passed before the write is
 * acknowledged. The index's answer that a block is unreferenced is therefore trusted for a quarter
 * of the lease period.
 */
async function collectGarbage(visit: Visit, all: readonly Block[]): Promise<void> {
  const { references, ledger, leases, rules, gcGraceMs, signal } = visit;
  const askedMs = ledger.nowMs;
  const isPastGrace = (entry?: LedgerEntry) =>
    (findGraceStart(visit, entry) ?? Infinity) + gcGraceMs <= askedMs;
  const due = all.filter(({ entry, isHeld, isReferenced }) =>
    isHeld && !isReferenced && isPastGrace(entry)
  ).map(({ hash }) => hash);
  if (due.length === 0) return;
  const isCaughtUp = await succeeds(references.catchUp());
  for (const hash of await references.find(due)) ledger.noteChange(hash);
  for (const hash of due) {
    const facts = {
      isLeased: leases.isLeased(hash),
      isPastGrace: isPastGrace(ledger.find(hash)),
      isSynced: isCaughtUp && ledger.nowMs - askedMs < gcGraceMs / 4,
    };
    if (rules.isGarbage(facts) && !signal.aborted) await remove(visit, hash, "blocks_collected");
  }
}

/**
 * Returns the start of the block's grace period, if it has begun. In a shared index, a writer's
 * reference can come and go unseen, so the period does not begin before the writer's lease ends.
 */
function findGraceStart({ references, leases }: Visit, entry?: LedgerEntry): number | undefined {
  const startMs = entry?.unreferencedMs ?? undefined;
  return isIndexShared(references) && (startMs ?? 0) < leases.endOf(entry) ? undefined : startMs;
}

async function remove(visit: Visit, hash: string, counter: string): Promise<void> {
  await visit.leases.whileRemoving(hash, () => visit.blocks.remove(hash));
  visit.removed.add(hash);
  visit.counters.add(counter);
}

/** Returns the block's new entry, or undefined if only a change can make another visit useful. */
function planVisit(visit: Visit, block: Block, isChecked: boolean): LedgerEntry | undefined {
  const { membership, references, blocks, leases, ledger: { nowMs }, recheckMs } = visit;
  const { hash, entry, isReferenced, homes } = block;
  const leasedMs = entry?.leasedMs ?? null;
  const visitAt = (dueMs: number) => ({ leasedMs, unreferencedMs: null, dueMs });
  const soonMs = nowMs + (blocks.isFull ? Math.min(recheckMs, FULL_RECHECK_MS) : recheckMs);
  if (visit.removed.has(hash)) return undefined;
  // Nothing reports that the spare has lost its copy, or that the home has room again.
  if (visit.covered.has(hash)) return visitAt(visit.rechecks.plan(nowMs));
  if (!block.isHeld) return undefined; // The repair queue takes over an absent block.
  if (isChecked && !homes.includes(membership.self)) {
    return visitAt(blocks.isFull ? soonMs : visit.rechecks.plan(nowMs));
  }
  const leaseEndMs = leases.endOf(entry);
  if (isIndexShared(references) && leaseEndMs > nowMs) {
    return visitAt(isChecked ? leaseEndMs : CHANGED);
  }
  if (isReferenced) return undefined;
  const unreferencedMs = findGraceStart(visit, entry) ?? nowMs;
  const endMs = Math.max(unreferencedMs + visit.gcGraceMs, leaseEndMs);
  return { leasedMs, unreferencedMs, dueMs: endMs > nowMs ? endMs : soonMs };
}

function isSameEntry(a: LedgerEntry | undefined, b: LedgerEntry | undefined): boolean {
  return a?.dueMs === b?.dueMs && a?.unreferencedMs === b?.unreferencedMs;
}
