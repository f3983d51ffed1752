/** Runs one step of `zs3 replication verify`: the local keys, the target's, and their past. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { shell } from "../../../base/shell.ts";
import type { Omission } from "../../../store/folder_tree.ts";
import { isKey } from "../../../store/names.ts";
import {
  commonPrefix,
  copiesDeletions,
  findRule,
  holdsVersions,
  keepSettingsOf,
} from "../../../store/rules/replication_targets.ts";
import type { DifferenceKind } from "../../../jobs/finding.ts";
import {
  type Depth,
  INSPECT_CONCURRENCY,
  isEncrypted,
  type OpenTarget,
  usePastOf,
} from "../targets/destination.ts";
import { readVersions, sizeOf } from "../format/local_keys.ts";
import { CHANGING, isLost, NOT_COPIED_YET, readQueue, resendLost } from "../sync/lost_copies.ts";
import { loadKnownPast, type PastPage, verifyPastPage } from "./verify_past.ts";
import { verifyManifest } from "./verify_manifest.ts";
import type { TargetStore } from "../targets/target_store.ts";
import { withMissingKeys } from "./missing_master_keys.ts";
import {
  batchBytesOf,
  type InspectedKey,
  inspectKeys,
  type KeyFinding,
  walk,
} from "../sync/walk.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { LIMITS } from "../../../base/limits.ts";
import { loadProgress } from "../targets/progress.ts";
import { REPLICATION_RETRY_MS } from "../sync/key_copier.ts";
import { findIntactPast } from "../past/past_storage.ts";
import {
  findUnanswered,
  findUnfinishedRestore,
  type GuardedTarget,
  isEmpty,
  isRemovalRecorded,
  type Objection,
} from "./extra_guard.ts";

export interface VerifyQuery {
  readonly depth: Exclude<Depth, "record">;
  /** The `next` of the previous step. */
  readonly after?: string | undefined;
  /** Whether to delete the copies of the keys and versions that the server no longer has. */
  readonly deletesExtra?: boolean;
  /** Whether to delete those copies too that the server may have lost, or may never have had. */
  readonly isConfirmed?: boolean;
  /** Whether to accept that the past has lost records. `deletesExtra` implies it. */
  readonly acceptsLosses?: boolean;
}

/** The response of the endpoint. Each compared key is verified, unverified or a difference. */
export interface VerifiedBatch {
  readonly differences: readonly Difference[];
  /** The keys without a difference whose content could not be compared. */
  readonly unverified: readonly Omit<Difference, "kind">[];
  readonly verified: number;
  readonly compared: number;
  /** The number of earlier states that were read back intact. They do not count as keys. */
  readonly pastStates?: number;
  /** The entries of the directory that the copy does not hold. Only the last step has them. */
  readonly omissions?: readonly Omission[];
  /** The differing keys that were sent again, and are now intact. The response omits them. */
  readonly repaired?: readonly string[];
  /** The keys whose extra copies were deleted. */
  readonly deleted?: readonly string[];
  /** Present in the last step if extra copies were to be deleted, but the target keeps them. */
  readonly keepsExtras?: true;
  /** The keys whose lost records of the past were accepted. */
  readonly acceptedLosses?: readonly string[];
  /** The position to pass as `after`, or undefined at the end. */
  readonly next?: string | undefined;
  /** Whether a rule copies deletions. */
  readonly deletes: boolean;
}

interface Difference {
  readonly key: string;
  readonly kind: DifferenceKind;
  readonly reason: string;
  /** Present if the key still waits for its first copy. */
  readonly isPending?: true;
}

interface VerifiedTarget extends GuardedTarget {
  readonly timers: Timers;
  readonly targets: TargetStore;
  /** Has the replicator retry the failures that were just stored. */
  readonly adoptFailures: () => Promise<void>;
}

interface Step {
  readonly findings: readonly (KeyFinding & { readonly isRepaired?: boolean })[];
  readonly next: string | undefined;
  readonly foreign?: ReadonlySet<string> | undefined;
}

/** Precedes a continuation token of the target in a position. No key starts with it. */
const TARGET_POSITION = "../";
/** Precedes the name of a record of the past in a position. */
const PAST_POSITION = "../../";
const EMPTY_BUCKET = { reason: "the bucket is empty on this server", isDoubt: true } as const;
const FOREIGN = { reason: "another server or an earlier bucket copied it", isDoubt: true } as const;
const REPAIRED = ". It was sent again, and is now intact";
const STUCK = {
  kind: "uncopyable",
  reason: "its change is queued, but replication is failing or behind: see zs3 replication status",
} as const;
/** The time for which a comparison waits for the queued changes of keys that differ. */
const QUEUE_MS_MAX = 10_000;
/** The attempts that a repair waits for, so that a transient failure does not end it. */
const REPAIR_ATTEMPTS = 3;
/** The limits of a repair: the time for it to start, and its lowest speed. */
const REPAIR_START_MS_MAX = 60_000;
const REPAIR_BYTES_PER_MS_MIN = 100;

/** Has lost copies sent again. */
export async function verifyBatch(
  open: VerifiedTarget,
  query: VerifyQuery,
): Promise<VerifiedBatch> {
  const { depth, after = "", deletesExtra = false, acceptsLosses = false } = query;
  const position = after || undefined;
  if (position === undefined) await open.store.index.expireScans?.(open.bucket);
  const pastAfter = position?.startsWith(PAST_POSITION) ? position.slice(PAST_POSITION.length) : "";
  const step = pastAfter
    ? { findings: [], next: undefined }
    : await inspectNext(open, { depth, deletesExtra }, position);
  const { findings: present, deleted } = await settleExtras(open, step, query);
  const past = depth === "bytes" && step.next === undefined && open.target.keepMs
    ? await usePastOf(open.destination, async (storage) =>
      verifyPastPage(storage, pastAfter, {
        known: await loadKnownPast(open.store, open),
        bytesMax: batchBytesOf(open.target),
        acceptsLosses: acceptsLosses || deletesExtra,
      }))
    : undefined;
  const next = past?.next ? PAST_POSITION + past.next : step.next;
  if (next === undefined) present.push(...await verifyManifest(open, open.targets));
  const repaired = step.findings.filter((it) => it.isRepaired).map(({ key }) => key);
  return {
    ...(past ? tallyPast(past, present) : tally(present)),
    ...(deletesExtra && { deleted }),
    ...(deletesExtra && next === undefined && !holdsVersions(open.target) && { keepsExtras: true }),
    ...(past?.accepted?.length && { acceptedLosses: past.accepted }),
    ...(repaired.length > 0 && { repaired }),
    next,
    deletes: copiesDeletions(open.target),
  };
}

/** Counts a page of the past, together with the findings for present keys. */
export function tallyPast(
  { findings }: PastPage,
  present: readonly KeyFinding[] = [],
): Omit<VerifiedBatch, "deletes"> {
  const others = findings.filter(({ kind }) => kind !== "verified");
  return { ...tally([...present, ...others]), pastStates: findings.length - others.length };
}

export function tally(findings: readonly KeyFinding[]): Omit<VerifiedBatch, "deletes"> {
  const differences: Difference[] = [];
  const unverified: Omit<Difference, "kind">[] = [];
  for (const found of findings) {
    if (found.kind === "verified") continue;
    const { key, kind, reason, isPending } = found;
    if (kind === "unverified") unverified.push({ key, reason });
    else differences.push({ key, kind, reason, ...(isPending && { isPending }) });
  }
  const verified = findings.length - differences.length - unverified.length;
  return { differences, unverified, verified, compared: findings.length };
}

async function inspectNext(
  open: VerifiedTarget,
  { depth, deletesExtra }: VerifyQuery,
  position?: string,
): Promise<Step> {
  const { target, destination } = open;
  const token = position?.startsWith(TARGET_POSITION)
    ? position.slice(TARGET_POSITION.length)
    : undefined;
  if (token === undefined) {
    for await (const inspected of walk(open, depth, position)) {
      const next = inspected.at(-1)?.key;
      if (depth === "bytes") {
        const findings = await repair(open, inspected);
        return { findings: await withMissingKeys(open.store, inspected, findings), next };
      }
      const queued = await awaitQueued(open, inspected.filter(isLost).map(({ key }) => key));
      const findings = await resendLost(open, inspected);
      await open.adoptFailures();
      if (!queued.isStuck) return { findings, next };
      return { findings: await explainStuck(open, inspected, queued.keys), next };
    }
    // A walk of an empty bucket sends no request, and so would pass during an outage.
    await destination.ping({ mayBeFull: true });
  }
  // A single bucket's target keeps expired and evicted objects, which look like any other extra.
  if (!holdsVersions(target)) return { findings: [], next: undefined };
  // An object that only the target has is expected unless its rule copies deletions.
  const takesAll = deletesExtra === true;
  // The past of an encrypted copy accounts for each such object, unless it was put back.
  const coversAll = takesAll || Boolean(isEncrypted(destination) && target.keepMs);
  if (!coversAll && !copiesDeletions(target)) return { findings: [], next: undefined };
  const covers = (key: string): boolean => {
    const rule = findRule(target, key);
    return rule !== undefined && (coversAll || rule.copiesDeletions);
  };
  const findExtras = () => destination.findExtras({ prefix: commonPrefix(target), covers, token });
  const page = await findExtras();
  const extras = new Set(page.keys);
  // A removal that the past has recorded is no difference, although its content is still in place.
  const candidates = target.keepMs && !takesAll ? page.keys : [];
  await eachLimited(candidates, INSPECT_CONCURRENCY, async (key) => {
    if (await isRemovalRecorded(open, key, !copiesDeletions(target))) extras.delete(key);
  });
  const queued = await awaitQueued(open, deletesExtra ? [] : [...extras]);
  // A change may have left the queue since the listing, so the other keys are listed again.
  const isRechecked = !deletesExtra && extras.size > queued.keys.size;
  const remaining = isRechecked ? new Set((await findExtras()).keys) : extras;
  const requeued = isRechecked ? await readQueue(open.store, open.bucket, target) : undefined;
  const extra = { kind: "extra", reason: "only the target has this object" } as const;
  const classify = (key: string) => {
    if (queued.keys.has(key)) return queued.isStuck ? STUCK : CHANGING;
    return remaining.has(key) && !requeued?.has(key) ? extra : CHANGING;
  };
  return {
    findings: Array.from(extras, (key) => ({ key, ...classify(key) })),
    next: page.token && TARGET_POSITION + page.token,
    foreign: page.foreign,
  };
}

/** Explains the differences of a copy that is failing or behind. `queued` keys have a change. */
async function explainStuck(
  { store, bucket, target }: VerifiedTarget,
  inspected: readonly InspectedKey[],
  queued: ReadonlySet<string>,
): Promise<KeyFinding[]> {
  const { comparedMs, failures } = await loadProgress(store, bucket, target);
  return inspected.map((found) => {
    const { key, kind } = found;
    if (kind === "different" && queued.has(key)) return { ...found, ...STUCK };
    const isPending = kind === "missing" && (comparedMs === 0 || queued.has(key)) &&
      !failures.some((failure) => failure.key === key);
    return isPending ? { ...found, ...NOT_COPIED_YET } : found;
  });
}

/**
 * Waits until the changes that are now queued for these keys have been processed, and returns the
 * keys that had any. A queue that is merely slow ends the wait, but does not count as stuck.
 */
async function awaitQueued(
  { store, bucket, target, timers }: VerifiedTarget,
  keys: readonly string[],
): Promise<{ keys: ReadonlySet<string>; isStuck: boolean }> {
  if (keys.length === 0) return { keys: new Set(), isStuck: false };
  const first = await readQueue(store, bucket, target);
  const changed = new Set(keys.filter((key) => first.has(key)));
  if (changed.size === 0) return { keys: changed, isStuck: false };
  const endMs = timers.elapsed() + QUEUE_MS_MAX;
  for (let queued = first;; queued = await readQueue(store, bucket, target)) {
    const { outage, isBehind, failures } = await loadProgress(store, bucket, target);
    const isStuck = Boolean(outage) || isBehind || failures.some(({ key }) => changed.has(key));
    const isWaiting = (key: string): boolean =>
      (queued.get(key)?.[0]?.timeMs ?? Infinity) <= (first.get(key)?.at(-1)?.timeMs ?? 0);
    if (isStuck || !changed.values().some(isWaiting)) return { keys: changed, isStuck };
    if (timers.elapsed() > endMs) return { keys: changed, isStuck };
    await sleep(timers, REPLICATION_RETRY_MS);
  }
}

/** Has the lost copies sent again, and reads them back. A key that is changing is unverified. */
async function repair(
  open: VerifiedTarget,
  inspected: readonly InspectedKey[],
): Promise<Step["findings"]> {
  const findings = new Map<string, Step["findings"][number]>(inspected.map((it) => [it.key, it]));
  for (const waiting = inspected.filter(isLost); waiting.length > 0;) {
    const settled = await resendLost(open, waiting.splice(0, LIMITS.replicationFailuresMax));
    for (const found of settled) findings.set(found.key, found);
    await open.adoptFailures();
    const lost = settled.filter(isLost);
    if (!await awaitAttempts(open, lost)) continue;
    for (const again of await inspectKeys(open.destination, lost, "bytes")) {
      const first = findings.get(again.key);
      if (again.kind !== "verified" || first === undefined || first.kind === "verified") continue;
      const repaired = { ...first, reason: first.reason + REPAIRED, isRepaired: true };
      findings.set(again.key, first.kind === "unverified" ? again : repaired);
    }
  }
  return [...findings.values()];
}

/** Waits until the replicator has tried to send the keys. Returns false if it cannot. */
async function awaitAttempts(
  { store, bucket, target, timers }: VerifiedTarget,
  lost: readonly InspectedKey[],
): Promise<boolean> {
  const keys = new Set(lost.map(({ key }) => key));
  const endMs = lost.reduce(
    (ms, it) => ms + sizeOf(it) / REPAIR_BYTES_PER_MS_MIN,
    timers.elapsed() + REPAIR_START_MS_MAX,
  );
  for (; timers.elapsed() < endMs; await sleep(timers, REPLICATION_RETRY_MS)) {
    const { failures, outage } = await loadProgress(store, bucket, target);
    if (outage !== undefined) break;
    if (!failures.some(({ key, attempts }) => attempts < REPAIR_ATTEMPTS && keys.has(key))) {
      return true;
    }
  }
  return false;
}

/**
 * Adds the next step to the findings of the extra copies. With `deletesExtra`, it instead deletes
 * those to which nothing objects, and replaces their findings with the state afterwards.
 */
async function settleExtras(
  open: VerifiedTarget,
  { findings: before, foreign }: Step,
  { depth, deletesExtra = false, isConfirmed }: VerifyQuery,
): Promise<{ findings: KeyFinding[]; deleted: string[] }> {
  const { store, bucket } = open;
  const findings = before.filter(({ kind }) => kind !== "extra");
  const deleted: string[] = [];
  if (findings.length === before.length) return { findings, deleted };
  if (deletesExtra) await awaitRemovals(open);
  const common = await findUnanswered(open) ?? [];
  const hasNothing = await isEmpty(store, bucket);
  const jobs = deletesExtra ? undefined : await open.listRestores();
  await eachLimited(before, INSPECT_CONCURRENCY, async (found) => {
    if (found.kind !== "extra") return;
    const { key } = found;
    const doubts = [hasNothing ? EMPTY_BUCKET : [], foreign?.has(key) ? FOREIGN : []].flat();
    const objections: Objection[] = [
      common,
      // A restore can begin at any time, so each deletion looks for one.
      findUnfinishedRestore(jobs ?? await open.listRestores(), bucket, key) ?? [],
      doubts.length > 0 && await isRemovalRecorded(open, key) ? [] : doubts,
    ].flat();
    if (deletesExtra && objections.every(({ isDoubt }) => isDoubt && isConfirmed)) {
      const remaining = await deleteExtra(open, key, depth);
      if (remaining?.kind !== "newer") deleted.push(key);
      findings.push(...remaining ? [remaining] : []);
      return;
    }
    findings.push({ ...found, reason: found.reason + advise(bucket, objections, deletesExtra) });
  });
  return { findings, deleted };
}

/**
 * Recommends a deletion only if nothing objects to it, and names everything that --yes overrides.
 */
function advise(bucket: string, objections: readonly Objection[], deletesExtra: boolean): string {
  const restore = shell`zs3 restore ${bucket} brings back what the server has lost`;
  if (objections.length === 0) {
    return `. If you removed it on purpose, --delete-extra deletes this copy. Otherwise, ${restore}`;
  }
  const firm = objections.find(({ isDoubt }) => !isDoubt);
  const reason = firm?.reason ?? objections.map((it) => it.reason).join(", and ");
  const override = deletesExtra ? ", and --yes deletes what may be the last copy" : "";
  return `. It is kept, because ${reason}${firm ? "" : `: ${restore}${override}`}`;
}

/** Waits until the queued removals by hand have reached the copy, whose past dates them. */
async function awaitRemovals(open: VerifiedTarget): Promise<void> {
  const queued = await readQueue(open.store, open.bucket, open.target);
  const keys = [...queued].filter(([, all]) => all.some(({ kind }) => kind === "missing"));
  await awaitQueued(open, keys.map(([key]) => key));
}

/** Deletes the extra copies of a key. Returns the finding for whatever remains of the key. */
async function deleteExtra(
  { store, bucket, destination, target }: OpenTarget,
  key: string,
  depth: Depth,
): Promise<KeyFinding | undefined> {
  const { keepMs } = target;
  // The extra copy may be the only content of a state that is due. The next expiry counts it.
  const usage = { objects: 0, bytes: 0 };
  const past = keepMs ? await usePastOf(destination, (it) => findIntactPast(it, key)) : undefined;
  // An expired state needs no record, for which a full target would have no room.
  const isExpired = past?.states.every(({ id }) => id === undefined);
  const keeping = keepMs && !isExpired
    ? { ...keepSettingsOf(target), keepMs, nowMs: Date.now(), usage }
    : undefined;
  const options = { mayDelete: true, isDeleted: () => true, keeping };
  if (!isKey(key) || (await destination.copy(key, options)).outcome === "kept") {
    const reason = "only the target has this object, and another writer stored it: delete it there";
    return { key, kind: "newer", reason };
  }
  const versions = await readVersions(store, { bucket, key }, true);
  if (versions.size === 0) return undefined;
  // The replicator does not serialize this deletion, which may have hit a concurrent copy.
  await destination.copy(key, { keeping });
  return { key, ...await destination.inspect({ key, versions }, depth) };
}
