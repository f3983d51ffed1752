/** Chooses among the sources of one bucket. Each is asked only for what the nearer ones lack. */

import { pollIfDue } from "../../../base/async/concurrency.ts";
import { ScratchSet } from "../../../base/disk/scratch_set.ts";
import { systemReason } from "../../../base/start_error.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import type { KeyAddress, ObjectInfo, VersionAddress } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { isMadeAfter, NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { Account } from "../../../jobs/account.ts";
import { storeSource } from "../../import/store_source.ts";
import { readVersions } from "../../replication/format/local_keys.ts";
import { findChangedAttributes, type Folders } from "../../replication/past/bucket_past.ts";
import type { CopyReader, KeyReader } from "../../replication/past/copy_reader.ts";
import { stateIdOf } from "../../replication/past/key_past.ts";
import type { Policy } from "../plan/plan_step.ts";
import { isSelected, type Selection } from "../plan/restore_contract.ts";
import type { ObjectOffer, Offer, Task } from "../plan/task.ts";
import { type Copy, Source } from "./source.ts";
import { parentsOf } from "../../../base/disk/paths.ts";
import { compose, markTime } from "../../../base/marks.ts";

/** A key, with its readers in the copies that have been asked for it. */
export interface ListedKey {
  readonly key: string;
  readonly readers: Map<Source, KeyReader | undefined>;
}

/** Deno reports a ctime in whole seconds, and the kernel's clock for it lags by a few ticks. */
const STAMP_LAG_MS = 1_100;
/** The number of changed keys beyond which a listing checks the copy sooner than lookups do. */
const LOOKUPS_MAX = 10_000;
const FOLDERS_MAX = 100;
const LOCAL_VERSIONS = "local versions";
const UNCONFIRMED = "no copy confirms the local versions of that time, which omit versions " +
  "that were deleted or changed by hand";

export class Sources implements AsyncDisposable {
  /** The copies, nearest first. */
  readonly all: readonly Source[];
  /** The number of objects that `listKeys` has left out, because they have not changed. */
  skipped = 0;
  /** The keys that have changed since the selected time, which a plan and its run share. */
  #changed: ScratchSet | undefined;
  readonly #selection: Selection;
  readonly #versions: Store<unknown> | undefined;
  readonly #isWithheld: ((version: ObjectInfo) => Promise<boolean>) | undefined;
  readonly #listed = new Set<Source>();

  /**
   * `versions` is the server's store, if the bucket's own versions are a source. `isWithheld`
   * excludes single versions.
   */
  constructor(
    copies: readonly Copy[],
    selection: Selection,
    versions?: Store<unknown>,
    isWithheld?: (version: ObjectInfo) => Promise<boolean>,
  ) {
    this.#isWithheld = isWithheld;
    this.all = copies.map((copy) => new Source(copy, selection));
    this.#selection = selection;
    this.#versions = versions;
  }

  /** Whether the nearest copy is on another server. */
  get isRemote(): boolean {
    return /^https?:/.test(this.all[0]?.url ?? "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#changed?.[Symbol.dispose]();
    for (const source of this.all) await source[Symbol.asyncDispose]();
  }

  /**
   * Lists the copies until one lacks nothing, and then the keys that only `store` has. `onOpen`
   * precedes the keys of each copy. `skipsUnchanged` leaves out the keys that the nearest copy and
   * `store` both show to be as they were at the selected time.
   */
  async *listKeys(
    onOpen: (reader: CopyReader) => Promise<void>,
    store?: Store<unknown>,
    skipsUnchanged = false,
  ): AsyncGenerator<ListedKey> {
    const { bucket, path } = this.#selection;
    using seen = this.all.length > 1 || store ? new ScratchSet() : undefined;
    for (const source of this.all) {
      const reader = await source.open();
      if (reader === undefined) continue;
      await onOpen(reader);
      this.#listed.add(source);
      if (store && skipsUnchanged && source === this.all[0]) {
        this.#changed ??= await this.#findChanged(source, reader, store);
        for await (const key of this.#changed?.values() ?? []) yield { key, readers: new Map() };
        if (this.#changed !== undefined) return;
      }
      for await (const found of source.listKeys(reader)) {
        const { key } = found;
        if (seen?.add(key) !== false) yield { key, readers: new Map([[source, found]]) };
      }
      if (source.knowsAllKeys && source.gaps.size === 0) break;
    }
    if (store === undefined) return;
    const readers = new Map(this.all.map((source) => [source, undefined]));
    for await (const [entry] of allVersions(store, bucket, { prefix: path, skipsHashing: true })) {
      const key = entry && infoOf(entry).key;
      if (key && isSelected(path, key) && seen?.add(key)) yield { key, readers };
    }
  }

  /** Returns the nearest copy's record of the folders, if that is known to match the disk. */
  async findWatchedFolders(): Promise<Folders | undefined> {
    await this.all[0]?.open();
    return this.all[0]?.watchedFolders;
  }

  /** Returns the folders that enclose the visited keys, or undefined if there are many. */
  async listVisitedFolders(): Promise<string[] | undefined> {
    const prefixes = new Set([""]);
    for await (const key of this.#changed?.values() ?? []) {
      for (const parent of parentsOf(key)) prefixes.add(`${parent}/`);
      if (prefixes.size > FOLDERS_MAX) return undefined;
    }
    return this.#changed && [...prefixes];
  }

  /** Returns an upper bound for the bytes from the nearest copy. The restore reports any error. */
  async measure(): Promise<number> {
    const reader = await this.all[0]?.open();
    return await reader?.measure(this.#selection.path).catch(() => Infinity) ?? 0;
  }

  /** Returns the task that gives a key its state at the selected time. */
  taskOf(listed: ListedKey, policy: Policy): Task {
    const isCopied = async (info: ObjectInfo): Promise<boolean> => {
      for (const [{ reader }, found] of listed.readers) {
        const latest = reader?.record?.keepMs && await found?.at(Infinity).catch(() => undefined);
        if (latest && "info" in latest && stateIdOf(latest.info) === stateIdOf(info)) return true;
      }
      return false;
    };
    return { key: listed.key, policy, offers: this.#offerStates(listed), isCopied };
  }

  /** Offers the copies of one version whose records fit. */
  async *offerVersion(
    { key, versionId = NULL_VERSION }: VersionAddress,
    fits: (copy: ObjectInfo) => boolean,
  ): AsyncGenerator<Offer> {
    let problem: Offer | undefined;
    for (const source of this.all) {
      try {
        const found = await (await source.open())?.openKey(key);
        const listed = await found?.listVersions(Infinity);
        for (const version of listed?.versions ?? []) {
          // A copy without a history does not know the id.
          const isCandidate = [versionId, NULL_VERSION].includes(versionIdOf(version.info));
          if (version.kind !== "object" || !isCandidate) continue;
          using object = await version.open();
          if (fits(object.info)) yield source.offerObject(version, Infinity);
        }
        if (listed?.problem?.outcome === "failed") {
          problem ??= { kind: "missing", ...listed.problem };
        }
      } catch (error) {
        const failure = source.explain(error, key);
        problem ??= failure;
      }
    }
    if (problem !== undefined) yield problem;
  }

  /**
   * Enters what no source could supply. Returns the time as of which the selection is complete.
   * `isCovered` means that a past which is too short need not have lost anything.
   */
  finish(account: Account, isCovered: boolean): string | undefined {
    const { bucket, atMs = Infinity } = this.#selection;
    const down = this.all.filter(({ outage }) => outage !== undefined);
    for (const { url, outage } of down) {
      const outcome = down.length === this.all.length ? "failed" : "notVerified";
      account.add(outcome, url, `this copy could not be read: ${systemReason(outage)}`);
    }
    for (const { reader } of this.all) reader?.enterOmissions?.(account);
    if (this.all.length === 0) account.add("notVerified", bucket, UNCONFIRMED);
    const listed = [...this.#listed];
    const whole = listed.find(({ knowsAllKeys, gaps }) => knowsAllKeys && gaps.size === 0);
    if (whole !== undefined || listed.length === 0) return whole?.completeAsOf;
    const gaps = new Map(listed.toReversed().flatMap((source) => [...source.gaps]));
    if (listed.some(({ knowsAllKeys }) => knowsAllKeys)) gaps.delete(bucket);
    for (const it of gaps.values().flatMap((items) => items)) {
      account.add(it.outcome, it.subject, { message: it.reason, marks: it.marks });
    }
    const reachMs = Math.min(...listed.map(({ reader }) => reader?.reachMs ?? Infinity));
    if (reachMs > atMs) {
      const reach = reachMs === Infinity
        ? "keep no past"
        : compose("reach back to ", markTime(reachMs));
      const [kept] = listed.flatMap(({ reader }) => reader?.keptFolder ?? []);
      const reason = kept === undefined
        ? compose("its copies ", reach, ", so files may be missing or have later content")
        : `--at does not read a backup's deleted and replaced files: copy them from ${kept}/TIME/${bucket}`;
      account.add(isCovered || this.#versions ? "notVerified" : "leftOut", bucket, reason);
    }
    return undefined;
  }

  /** Returns undefined if all keys must be visited. */
  async #findChanged(
    source: Source,
    reader: CopyReader,
    store: Store<unknown>,
  ): Promise<ScratchSet | undefined> {
    const { bucket, path, atMs = Infinity } = this.#selection;
    using cleanup = new DisposableStack();
    const changed = cleanup.use(new ScratchSet());
    const add = (key: string): unknown => isSelected(path, key) && changed.add(key);
    if (!await source.findChanged(reader, add)) return undefined;
    // The task of a key reports a failed lookup.
    const find = (key: string) =>
      store.index.find({ bucket, key }).then((it) => it?.kind, () => "object");
    // A file that is named by itself is always read, because it may have decayed unnoticed.
    if (path !== "" && await find(path)) add(path);
    const folders = source.watchedFolders;
    const { tree, fileChanges } = store.index;
    const reported = fileChanges?.findReported(bucket, atMs);
    const folder = path === "" || path.endsWith("/") ? path : `${path}/`;
    let objects = 0;
    if (folders && tree && reported) {
      objects = await tree.findSuspects(bucket, folder, atMs, add);
      const { keys, prefixes } = findChangedAttributes(folders, atMs);
      // The catalog does not show a write that has kept the size and the time of a file.
      [...keys, ...reported.keys].forEach(add);
      const trees = reported.trees.map((it) => folder.startsWith(it) ? folder : it);
      for (const prefix of new Set([...prefixes, ...trees])) {
        if (prefix.startsWith(folder)) await compareFiles(store, bucket, prefix, atMs, add);
      }
    } else objects = await compareFiles(store, bucket, folder, atMs, add);
    const keys = new Set<string>();
    for await (const key of changed.values()) {
      await pollIfDue(); // Cached lookups need no I/O, and would keep other requests waiting.
      if (keys.size < LOOKUPS_MAX) keys.add(key);
      const mayBeCounted = key.startsWith(folder) &&
        await tree?.mayExist({ bucket, key }) !== false;
      if (mayBeCounted && await find(key) === "object") objects--;
    }
    const isFew = folders !== undefined && keys.size < LOOKUPS_MAX;
    if (!await source.hasAll(reader, isFew ? keys : undefined)) return undefined;
    this.skipped = Math.max(0, objects);
    cleanup.move();
    return changed;
  }

  /** Offers the exact state. Only if no copy should have it, offers the nearest earlier one. */
  async *#offerStates(listed: ListedKey): AsyncGenerator<Offer> {
    const local = await this.#findLocal(listed.key);
    const inexact: Offer[] = [];
    let isExpected = false;
    for (const source of this.all) {
      const offer = await askFor(listed, source).catch((error) => source.explain(error));
      if (offer === undefined || offer.kind === "marker") continue;
      if (offer.kind === "missing" || offer.knownMs !== undefined) inexact.push(offer);
      else if (offer.kind === "object") yield* withLocal(offer, local);
      else if (!isExpected) return yield offer;
      isExpected ||= offer.kind === "missing"
        ? offer.outcome === "failed"
        : offer.knownMs === undefined;
    }
    const missing = inexact.filter((offer) => offer.kind === "missing");
    if (isExpected) return yield* missing.filter(({ outcome }) => outcome === "failed");
    const objects = inexact.filter((offer) => offer.kind === "object")
      .sort((a, b) => (b.knownMs ?? 0) - (a.knownMs ?? 0));
    for (const offer of objects) {
      if (offer.info.etag === objects[0]?.info.etag) yield* withLocal(offer, local);
    }
    if (objects.length > 0) return;
    // A key that a complete copy does not list was absent, even if it has an older version.
    const isAbsent = inexact.length === 0 && this.#listed.values().some((it) => it.knowsAllKeys);
    if (isAbsent) yield { kind: "absent" };
    else if (local) yield { ...local, doubt: missing.length > 0 ? UNCONFIRMED : undefined };
    else yield missing[0] ?? { kind: "absent", knownMs: 0 };
  }

  async #findLocal(key: string): Promise<ObjectOffer | undefined> {
    const store = this.#versions;
    const { bucket, atMs } = this.#selection;
    if (store === undefined || atMs === undefined) return undefined;
    const version = (await readVersions(store, { bucket, key }, true)).entries()
      .find(([id, { info }]) =>
        id === NULL_VERSION ? info.modifiedMs <= atMs : !isMadeAfter(id, atMs)
      )?.[1];
    if (version?.kind !== "object" || await this.#isWithheld?.(version.info)) return undefined;
    const { info } = version;
    const file = { mtimeMs: store.index.tree?.findMtime(info) ?? info.modifiedMs, mode: undefined };
    return { ...version, url: LOCAL_VERSIONS, file, open: () => storeSource(store).open(info) };
  }
}

/** Returns whether the ctime of the key's file allows for a change after that time. */
export async function isTouched(
  store: Store<unknown>,
  address: KeyAddress,
  atMs: number,
): Promise<boolean> {
  return (await store.index.tree?.findChangedMs(address) ?? 0) + STAMP_LAG_MS > atMs;
}

/** Works like `FolderTree.findSuspects`, but also finds the files with a later ctime. */
async function compareFiles(
  store: Store<unknown>,
  bucket: string,
  prefix: string,
  atMs: number,
  add: (key: string) => void,
): Promise<number> {
  let objects = 0;
  for await (const [entry] of allVersions(store, bucket, { prefix, skipsHashing: true })) {
    if (entry === undefined) continue;
    await pollIfDue();
    const info = infoOf(entry);
    const isObject = entry.kind === "object";
    if (isObject) objects++;
    if (info.modifiedMs > atMs || (isObject && await isSuspect(store, info, atMs))) add(info.key);
  }
  return objects;
}

/** Counts a failed lookup too, so that the key's task reports the error and the others go on. */
async function isSuspect(
  store: Store<unknown>,
  { bucket, key }: KeyAddress,
  atMs: number,
): Promise<boolean> {
  try {
    return await isTouched(store, { bucket, key }, atMs) || await store.isDamaged({ bucket, key });
  } catch {
    return true;
  }
}

async function askFor({ key, readers }: ListedKey, source: Source): Promise<Offer | undefined> {
  if (!readers.has(source)) readers.set(source, await (await source.open())?.openKey(key));
  const found = readers.get(source);
  if (found === undefined) return undefined;
  return source.outage === undefined
    ? await source.offerState(found)
    : source.explain(source.outage);
}

/** Prefers a local version that has the same content, or that the copy does not know. */
function withLocal(offer: ObjectOffer, local: ObjectOffer | undefined): ObjectOffer[] {
  if (local === undefined) return [offer];
  if (local.info.etag === offer.info.etag) {
    // Only the copy records the file's access, but its record may still lack the file's date.
    const isUndated = offer.file?.mtimeMs === offer.info.modifiedMs;
    const file = offer.file && isUndated
      ? { ...offer.file, mtimeMs: (local.file ?? offer.file).mtimeMs }
      : offer.file ?? local.file;
    return [{ ...offer, ...local, file }, offer];
  }
  const isLater = versionIdOf(local.info) !== NULL_VERSION &&
    local.info.modifiedMs > offer.info.modifiedMs;
  return isLater ? [{ ...local, doubt: offer.doubt && UNCONFIRMED }] : [offer];
}
