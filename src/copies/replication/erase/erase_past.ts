/** Erases from one copy everything of a file or a folder that the server no longer has. */

import { eachLimited, inBatches } from "../../../base/async/concurrency.ts";
import { sleep, type Timers } from "../../../base/async/timers.ts";
import { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { LIMITS } from "../../../base/limits.ts";
import { allObjects } from "../../../store/all_versions.ts";
import { isKey } from "../../../store/names.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { isDirectory } from "../../../store/rules/replication_targets.ts";
import { VersionEraser } from "../../remote/erase_versions.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { isFullReason, isTargetFull, unlessStatus } from "../../remote/remote_error.ts";
import { isSelected } from "../../restore/plan/restore_contract.ts";
import { isInCopy, type RecordedObject } from "../format/key_history.ts";
import { readVersions } from "../format/local_keys.ts";
import {
  type KeyPast,
  type KeyState,
  pastNameOf,
  savedOf,
  stateIdOf,
  statesOf,
} from "../past/key_past.ts";
import { replacePast } from "../past/past_keeper.ts";
import { findPast, listPasts, type PastStorage } from "../past/past_storage.ts";
import { reasonOf, REPLICATION_RETRY_MS } from "../sync/key_copier.ts";
import { readQueue } from "../sync/lost_copies.ts";
import type { Replicator } from "../sync/replicator.ts";
import {
  findRemote,
  INSPECT_CONCURRENCY,
  listExtras,
  type OpenTarget,
  usePastOf,
} from "../targets/destination.ts";
import { forgetLeftUpload, listLeftUploads } from "../targets/left_uploads.ts";
import { bucketUrlOf } from "../targets/server_target.ts";
import { loadProgress } from "../targets/progress.ts";
import { RemotePast } from "../server/remote_past.ts";
import { eraseDropped } from "./erase_dropped.ts";
import { eraseEarlierHistories, listHiddenHistories } from "./erase_sealed.ts";
import { etagOf, listRelatedKeys, type Place } from "./related_keys.ts";
import { eraseUpload, isAbandoned, listPartial } from "./erase_uploads.ts";
import { deleteUnrecorded, listUnsent } from "../verify/erase_full.ts";

export interface EraseRequest {
  /** A key or a folder. */
  readonly path: string;
  readonly isDryRun: boolean;
}

/** The result or the preview of erasing from one copy. Scripts depend on this type. */
export interface ErasedCopy {
  readonly url: string;
  /** Whether this is the copy of a deleted bucket with the same name. */
  readonly isDeletedBucket?: true;
  /** The number and the size of the earlier objects. */
  objects: number;
  bytes: number;
  /** The number of their keys, and the first of those keys. */
  files: number;
  readonly keys: string[];
  /** The number of keys of which content may remain in the copy, and the first of them. */
  remainingFiles: number;
  readonly remaining: { readonly key: string; readonly reason: string }[];
  /** The reason why the copy could not be searched completely. */
  problem?: string | undefined;
}

export interface ErasedTarget extends OpenTarget {
  readonly timers: Timers;
  /** Returns the target's replicator, unless another node is responsible for the bucket. */
  readonly wake: () => Promise<Replicator | undefined>;
  /** Whether the target refuses writes for lack of space, so that the queue cannot advance. */
  readonly isFull?: boolean | undefined;
}

/** The copy of a deleted bucket, which has neither a destination nor a replicator. */
export interface DeletedCopy extends Pick<ErasedTarget, "store" | "bucket" | "timers"> {
  /** Whether a later bucket has the name, and therefore owns the ordinary copies. */
  readonly isReused: boolean;
}

interface Erasure extends Omit<DeletedCopy, "isReused">, EraseRequest {
  /** The target, or undefined if the bucket is deleted. */
  readonly open: ErasedTarget | undefined;
  /** Whether the ordinary copies are those of another bucket, and must be left alone. */
  readonly sparesCopies: boolean;
  readonly storage: PastStorage | undefined;
  /** The place of the ordinary copies, and the versions there. A mirror has neither. */
  readonly s3: { readonly remote: RemoteBucket; readonly versions: VersionEraser } | undefined;
  readonly isVersioned: boolean;
  readonly result: ErasedCopy;
  /** The ETags of the content that has been found at the path. */
  readonly etags: ScratchSet;
  /** The keys whose records a full target has refused. Absent when they are tried again. */
  readonly refused: ScratchSet | undefined;
}

type SearchedCopy = Omit<Erasure, keyof EraseRequest | "result" | "etags" | "refused">;

/** The content of one key in the copy that the server no longer has. */
interface Leftovers {
  readonly past: KeyPast | undefined;
  /** The sizes by `KeyState.id`. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly saved: readonly RecordedObject[];
  /** Whether some of it is still a copy or a version, rather than a saved state. */
  readonly isInPlace: boolean;
}

/** The time for which queued changes may take to reach the past, from which they are erased. */
const QUEUE_MS_MAX = 60_000;
const PRESERVED = "the target has refused to delete it, because of a lock or a missing " +
  "permission, so it stays readable there";
const OUTDATED = "the target has not accepted the present content, so its copy is an earlier one";
const RELATED = "it is an earlier name or has had the same content, so erase its past too";

export function emptyResult(url: string): ErasedCopy {
  return { url, objects: 0, bytes: 0, files: 0, keys: [], remainingFiles: 0, remaining: [] };
}

/** Adds to `result` as it goes, and throws if the copy cannot be searched. */
export async function erasePast(
  given: ErasedTarget,
  request: EraseRequest,
  result: ErasedCopy,
): Promise<void> {
  const { store, bucket, target, destination } = given;
  await destination.ping({ mayBeFull: true });
  // The record of a queued deletion may be the first write that the target refuses.
  const isFull = given.isFull || await awaitQueue(given, request.path).then(
    () => false,
    (error) => (!isDirectory(target) && isFullReason(reasonOf(error))) || Promise.reject(error),
  );
  const open = { ...given, isFull };
  for await (const key of isFull ? listUnsent(open, request.path) : []) {
    noteRemaining(result, key, OUTDATED);
  }
  const isVersioned = (await store.findBucket(bucket))?.versioning !== undefined;
  const run = (storage?: PastStorage): Promise<void> =>
    eraseKeys({ ...open, ...request, open, storage, isVersioned, sparesCopies: false, result });
  await (destination.kind === "bucket" ? run() : destination.usePast(run));
}

/** Works like `erasePast`, for the past of a deleted bucket. */
export function eraseDeletedPast(
  copy: DeletedCopy,
  storage: PastStorage,
  request: EraseRequest,
  result: ErasedCopy,
): Promise<void> {
  const sparesCopies = copy.isReused && storage.ordinary !== undefined && !isSealed(storage);
  const facts = { open: undefined, isVersioned: true, sparesCopies };
  return eraseKeys({ ...copy, ...request, ...facts, storage, result });
}

/**
 * Adds to `result` the keys that still have content of the files that left for a place in another
 * bucket. `unsent` are the keys whose moves the copy has yet to record. Changes nothing.
 */
export async function noteMovedAway(
  open: ErasedTarget,
  place: Place,
  unsent: readonly string[],
  result: ErasedCopy,
): Promise<void> {
  const { store, bucket, destination } = open;
  const isVersioned = (await store.findBucket(bucket))?.versioning !== undefined;
  await usePastOf(destination, async (storage) => {
    using keys = new ScratchSet();
    for (const key of unsent) keys.add(key);
    for await (const key of listRelatedKeys(open, storage, place)) keys.add(key);
    const s3 = await openVersions({ open, storage });
    const copy = { ...open, open, storage, s3, isVersioned, sparesCopies: false };
    for await (const key of keys.values()) {
      if (await hasEarlierContent(copy, key)) noteRemaining(result, key, RELATED);
    }
  });
}

async function openVersions(
  { open, storage }: Pick<Erasure, "open" | "storage">,
): Promise<Erasure["s3"]> {
  const remote = storage ? storage.ordinary : open && await findRemote(open);
  return remote && { remote, versions: await VersionEraser.open(remote) };
}

async function eraseKeys(given: Omit<Erasure, "s3" | "etags" | "refused">): Promise<void> {
  const { path, result } = given;
  const s3 = await openVersions(given);
  using etags = new ScratchSet();
  using refused = new ScratchSet();
  const erasure = { ...given, s3, etags, refused };
  await eraseUploads(erasure);
  // The keys are collected first, because erasing them changes the listings.
  using keys = new ScratchSet();
  for await (const key of listKeys(erasure)) {
    if (isKey(key) && isSelected(path, key)) keys.add(key);
  }
  await eraseEach(erasure, keys, eraseKey);
  await eraseEach({ ...erasure, refused: undefined }, refused, async (erasure, key, replicator) => {
    const { live, found } = await inspectKey(erasure, key);
    await deleteLeftovers(erasure, key, live, found, replicator);
  });
  await noteRelated(erasure, keys);
  const doubt = s3?.versions.doubt;
  result.problem ??= doubt && `the target may retain versions that cannot be listed: ${doubt}`;
  result.keys.sort();
}

async function eraseEach(
  erasure: Erasure,
  keys: ScratchSet,
  erase: typeof eraseKey,
): Promise<void> {
  const { open, isDryRun, result } = erasure;
  for await (const batch of inBatches(keys.values(), LIMITS.listKeysMax)) {
    await eachLimited(batch, INSPECT_CONCURRENCY, async (key) => {
      const replicator = isDryRun ? undefined : await open?.wake();
      const work = () => erase(erasure, key, replicator);
      await (replicator?.copier.exclusively(key, work) ?? work()).catch(async (error) => {
        await open?.destination.ping({ mayBeFull: true });
        noteRemaining(result, key, reasonOf(error));
      });
    });
  }
}

async function eraseUploads(erasure: Erasure): Promise<void> {
  const { store, bucket, open, storage, s3, path, isDryRun, result } = erasure;
  if (s3 === undefined) return;
  const progress = open &&
    ((await open.wake())?.progress ?? await loadProgress(open.store, open.bucket, open.target));
  const url = open?.target.url ?? bucketUrlOf(result, bucket);
  const folder = storage?.folder?.place.path;
  const left = (await listLeftUploads(store, bucket))
    .filter((it) => it.url === url && (it.kind === "parts" || (it.folder ?? folder) === folder));
  const uploads = [...progress?.uploads ?? [], ...left];
  const all = storage instanceof RemotePast
    ? await listPartial(uploads, storage, s3.versions, path)
    : uploads;
  using keys = new ScratchSet();
  // The first check avoids waiting for the running upload of an existing file.
  for (const it of all) {
    if (isSelected(path, it.key) && await isAbandoned(erasure, it)) keys.add(it.key);
  }
  await eraseEach(erasure, keys, async (_erasure, key, replicator) => {
    for (const upload of all.filter((it) => it.key === key)) {
      if (!await isAbandoned(erasure, upload)) continue;
      if (!isDryRun && !await eraseUpload(erasure, s3.versions, upload)) throw new Error(PRESERVED);
      replicator?.copier.uploads.remove(upload.id);
      const record = !isDryRun && left.find(({ id }) => id === upload.id);
      if (record) await forgetLeftUpload(store, record);
      noteErased(result, key, 1, upload.size);
    }
  });
}

/** Waits for the queued changes, which would otherwise add to the past after it was erased. */
async function awaitQueue(
  { store, bucket, target, timers }: ErasedTarget,
  path: string,
): Promise<void> {
  const startMs = timers.now();
  const endMs = timers.elapsed() + QUEUE_MS_MAX;
  for (; timers.elapsed() < endMs; await sleep(timers, REPLICATION_RETRY_MS)) {
    const queued = await readQueue(store, bucket, target);
    const { outage, failures } = await loadProgress(store, bucket, target);
    const failure = failures.find(({ key }) => isSelected(path, key));
    if (failure) throw new Error(`${failure.key} has not been copied: ${failure.reason}`);
    const isWaiting = queued.entries().some(([key, [first]]) =>
      isSelected(path, key) && (first?.timeMs ?? 0) <= startMs
    );
    if (!isWaiting) return;
    if (outage !== undefined) throw new Error(outage);
  }
  throw new Error("changes of these files are still queued");
}

/** Yields every key that may have earlier content, some of them more than once. */
async function* listKeys(erasure: Erasure): AsyncGenerator<string> {
  const { store, bucket, open, storage, s3, path, result } = erasure;
  if (s3?.versions.isVersioned) {
    yield* isSealed(storage)
      ? listHiddenHistories(storage, s3.versions, path)
      : s3.versions.listHidden(s3.remote, path);
    for await (const { key } of open ? allObjects(store, bucket, { prefix: path }) : []) yield key;
  }
  if (storage !== undefined) {
    const onDamaged = (name: string) => result.problem = `its record ${name} is damaged`;
    // Without a past, only the histories name the keys that have no ordinary copy.
    yield* storage.listKeys(path, onDamaged, () => Promise.resolve(!open?.target.keepMs));
    for await (const { key } of listPasts(storage, path)) yield key;
    return;
  }
  if (open === undefined) return;
  for await (const keys of listExtras(open.destination, open.target, path)) yield* keys;
}

async function eraseKey(
  erasure: Erasure,
  key: string,
  replicator: Replicator | undefined,
): Promise<void> {
  const { isDryRun, result, etags } = erasure;
  const { live, found, objects, bytes } = await inspectKey(erasure, key);
  // All empty files have the same ETag.
  for (const [id, size] of found.sizes) if (size > 0) etags.add(etagOf(id));
  if (!isDryRun && found.sizes.size > 0) {
    await deleteLeftovers(erasure, key, live, found, replicator).catch((error) => {
      if (!isTargetFull(error) || erasure.refused === undefined) throw error;
      erasure.refused.add(key);
    });
  }
  if (objects === 0 && found.past === undefined && !erasure.open?.isFull) return;
  const isPreserved = !isDryRun &&
    (await eraseRetained(erasure, key, live, found.saved)).isPreserved;
  if (!(isDryRun && found.isInPlace) && await isOutdated(erasure, key, live)) {
    noteRemaining(result, key, OUTDATED);
  } else if (isPreserved) noteRemaining(result, key, PRESERVED);
  if (objects > 0 && !isPreserved) noteErased(result, key, objects, bytes);
}

function noteErased(result: ErasedCopy, key: string, objects: number, bytes: number): void {
  result.objects += objects;
  result.bytes += bytes;
  if (result.keys.includes(key)) return;
  if (++result.files <= LIMITS.unverifiedPrintedMax) result.keys.push(key);
}

/** Returns the server's objects of a key, and what else the copy has of it. Changes nothing. */
async function inspectKey(erasure: SearchedCopy, key: string) {
  const { store, bucket, open, isVersioned } = erasure;
  const versions = open
    ? [...(await readVersions(store, { bucket, key }, isVersioned)).values()]
    : [];
  const live = versions.flatMap(({ kind, info }) => kind === "object" ? info : []);
  const found = await findLeftovers(erasure, key, live);
  // The noncurrent versions are counted before the deletions, which add to them.
  const retained = await eraseRetained({ ...erasure, isDryRun: true }, key, live, []);
  const bytes = found.sizes.values().reduce((sum, size) => sum + size, retained.bytes);
  return { live, found, objects: found.sizes.size + retained.objects, bytes };
}

/**
 * Returns whether the ordinary copy of an existing key has content that the server has replaced.
 */
async function isOutdated(
  { s3 }: Erasure,
  key: string,
  live: readonly ObjectInfo[],
): Promise<boolean> {
  const copy = s3 && live.length > 0 ? await unlessStatus([400], s3.remote.head(key)) : undefined;
  return copy !== undefined && !live.some((info) => isInCopy(info, copy));
}

/** Names the other keys that still have content of these files. They may also have other files. */
async function noteRelated(erasure: Erasure, erased: ScratchSet): Promise<void> {
  const { store, bucket, open, storage, path, etags, result } = erasure;
  using related = new ScratchSet();
  if (storage) {
    for await (const key of listRelatedKeys(erasure, storage, erasure, etags)) {
      related.add(key);
    }
  }
  // Only the catalog knows the moves that are queued, and those in a copy that keeps no past.
  const addOldKeys = (key: string): void =>
    store.index.moves?.listOldKeys({ bucket, key }).forEach((name) => related.add(name));
  if (open !== undefined) {
    for await (const key of erased.values()) addOldKeys(key);
    for await (const { key } of allObjects(store, bucket, { prefix: path })) {
      if (isSelected(path, key)) addOldKeys(key);
    }
  }
  for await (const key of related.values()) {
    if (isSelected(path, key)) continue;
    if (await hasEarlierContent(erasure, key)) noteRemaining(result, key, RELATED);
  }
}

/** Returns whether the copy or the server has more of a key than its current object. */
async function hasEarlierContent(copy: SearchedCopy, key: string): Promise<boolean> {
  const { store, bucket } = copy;
  const { live, objects } = await inspectKey(copy, key);
  const isCurrent = live.length > 0 && (await store.index.find({ bucket, key }))?.kind === "object";
  return objects > 0 || live.length > Number(isCurrent);
}

async function findLeftovers(
  { open, storage, s3, isVersioned, sparesCopies }: SearchedCopy,
  key: string,
  live: readonly ObjectInfo[],
): Promise<Leftovers> {
  const past = storage && await findPast(storage, pastNameOf(key));
  if (past === "damaged") throw new Error("the record of its past is damaged");
  const ids = new Set(live.map(stateIdOf));
  const earlier = past?.states.filter(({ id }) => id !== undefined && !ids.has(id)) ?? [];
  const sizes = new Map(
    earlier.flatMap(({ id = "", saved }) => saved ? [[id, saved.info.size]] : []),
  );
  const saved: RecordedObject[] = [...savedOf(earlier).values()];
  // Without versions, the only other content of an existing key is its current copy.
  if (live.length > 0 && !isVersioned) return { past, sizes, saved, isInPlace: false };
  const copied = sparesCopies ? undefined : await (await storage?.findKey(key))?.listRestorable(0);
  const extras = (copied?.versions ?? []).flatMap(({ kind, info }) => kind === "object" ? info : [])
    .filter((info) => !ids.has(stateIdOf(info)));
  for (const info of extras) sizes.set(stateIdOf(info), info.size);
  const copy = storage || !s3 ? undefined : await unlessStatus([400], s3.remote.head(key));
  const isExtra = copy !== undefined && !live.some((info) => isInCopy(info, copy));
  if (isExtra) sizes.set("", copy.size);
  const removed = await storage?.listRemoved?.(key) ?? [];
  if (sparesCopies) { for (const { info } of removed) sizes.set(stateIdOf(info), info.size); }
  saved.push(...removed);
  // On a full target, the history has not recorded the deletion yet.
  if (live.length === 0 && open?.isFull) saved.push(...await storage?.folder?.listSaved(key) ?? []);
  return { past, sizes, saved, isInPlace: extras.length > 0 || isExtra };
}

/** Deletes the content before the record, which is the only means of finding that content. */
async function deleteLeftovers(
  { open, storage, timers, sparesCopies }: Erasure,
  key: string,
  live: readonly ObjectInfo[],
  { past, isInPlace }: Leftovers,
  replicator: Replicator | undefined,
): Promise<void> {
  const ids = new Set(live.map(stateIdOf));
  const isKept = ({ id }: KeyState): boolean => id !== undefined && ids.has(id);
  const isGone = open?.isFull && live.length === 0 && storage &&
    await deleteUnrecorded(open, storage, key);
  if (isInPlace && !isGone) {
    await open?.destination.copy(key, {
      mayDelete: true,
      isDeleted: () => true,
    });
  }
  if (storage === undefined) return;
  const used = savedOf(past?.states.filter(isKept) ?? []);
  const deletesCopy = isInPlace && open === undefined;
  if (!await storage.purge(key, { deletesCopy, isExpired: () => true, used })) {
    throw new Error(PRESERVED);
  }
  replicator?.renewManifest();
  if (past === undefined) return;
  const current = sparesCopies ? undefined : (await storage.findKey(key)).current;
  const [last, ...older] = statesOf(past, current);
  if (last === undefined) return;
  const { fromMs, move, isMoved } = last;
  // The record itself stays, because the manifest would take its absence for a loss.
  const present = isKept(last) ? last : { fromMs, move, isMoved };
  // A gap makes a restore leave an existing file alone, whereas an absence lets --delete remove it.
  const before = live.length > 0 ? older.filter(isKept) : [{ fromMs: 0, untilMs: fromMs }];
  const erased: KeyPast = {
    origin: past.origin,
    key,
    copy: current?.id,
    states: [present, ...before],
    isUnlisted: live.length > 0 ? past.isUnlisted : undefined,
    copyBytes: current && past.copyBytes,
  };
  const usage = replicator?.progress.past ?? { objects: 0, bytes: 0 };
  const keeping = replicator?.copier.keepingOf(usage) ??
    { keepMs: open?.target.keepMs ?? 0, nowMs: timers.now(), usage };
  await replacePast(storage, past, erased, keeping);
}

/** Deletes the target's own versions of the key's copy and of the erased states. */
async function eraseRetained(
  { s3, storage, isDryRun, sparesCopies }: SearchedCopy & Pick<Erasure, "isDryRun">,
  key: string,
  live: readonly ObjectInfo[],
  saved: readonly RecordedObject[],
) {
  const nothing = { objects: 0, bytes: 0, isPreserved: false };
  if (s3 === undefined || (isDryRun && !s3.versions.isVersioned)) return nothing;
  const { remote, versions } = s3;
  const copy = isDryRun ? undefined : await unlessStatus([400], remote.head(key));
  const isNeeded = live.some((info) => isInCopy(info, copy));
  const erased = isSealed(storage)
    ? await eraseEarlierHistories(storage, versions, key, isDryRun)
    : sparesCopies
    ? nothing
    : await versions.erase(remote, key, { isNeeded, isDryRun });
  const dropped = storage instanceof RemotePast && !storage.folder.isSealed
    ? await eraseDropped(storage, versions, key, isDryRun)
    : nothing;
  let isPreserved = erased.isPreserved || dropped.isPreserved;
  for (const { remote, key } of saved.flatMap((it) => storage?.locateSaved?.(it) ?? [])) {
    isPreserved = (await versions.erase(remote, key, { isNeeded: false, isDryRun })).isPreserved ||
      isPreserved;
  }
  // A dropped state is usually a noncurrent version of the ordinary copy too, and counts once.
  return { ...(dropped.objects > erased.objects ? dropped : erased), isPreserved };
}

function isSealed(storage: PastStorage | undefined): storage is RemotePast {
  return storage instanceof RemotePast && storage.folder.isSealed;
}

function noteRemaining(result: ErasedCopy, key: string, reason: string): void {
  if (++result.remainingFiles <= LIMITS.checkProblemsMax) result.remaining.push({ key, reason });
}
