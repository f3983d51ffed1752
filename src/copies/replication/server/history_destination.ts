/** The destination of one bucket on a server-wide target: ordinary copies, and their histories. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import type { BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import { Unsupported } from "../../../jobs/import_contract.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import { mayHaveLostMetadata } from "../../remote/lost_metadata.ts";
import { originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { BUCKET_LOCKED, isTargetFull, RemoteError } from "../../remote/remote_error.ts";
import { type BucketDestination, compareAndRead } from "../bucket/bucket_destination.ts";
import type { RangeListing } from "../bucket/range_listing.ts";
import { type Finding, VERIFIED } from "../../../jobs/finding.ts";
import {
  type CopyOptions,
  type Depth,
  type ExtrasPage,
  type ExtrasQuery,
  INSPECT_CONCURRENCY,
  type KeyRange,
  listExtras,
  type PingOptions,
  type ServerCopy,
} from "../targets/destination.ts";
import type { LocalKey } from "../format/local_keys.ts";
import { pastNameOf, pastPrefixOf } from "../past/key_past.ts";
import { keepPast } from "../past/past_keeper.ts";
import type { HistoryFolder } from "../format/history_folder.ts";
import { findCopy, HistoryWriter, readRecorded } from "../format/history_writer.ts";
import {
  bucketFolderOf,
  existingVersions,
  hasVersions,
  HISTORIES,
  historyNameOf,
  identityOf,
  isPlain,
  isSaved,
  type KeyHistory,
  type RecordedObject,
  type RecordedVersion,
  toRecorded,
} from "../format/key_history.ts";
import { type ManifestDraft, type ManifestName, Manifests } from "../format/manifest.ts";
import { pastHooksOf, RemotePast } from "./remote_past.ts";
import { refusesOverwrites } from "../format/revisions.ts";
import { readBackRemote } from "../../restore/read_back.ts";
import { findObject, requireBucket } from "../../../store/find_object.ts";
import { parentsOf } from "../../../base/disk/paths.ts";
import { ARCHIVED } from "../../remote/archived.ts";

export interface HistoryDestinationOptions {
  readonly store: Store<unknown>;
  readonly bucket: string;
  readonly ordinary: BucketDestination;
  /** The server-wide target. */
  readonly root: RemoteBucket;
  readonly copiesDeletions: boolean;
  /** Called after each attempt that may have changed the copy. */
  readonly onChange: () => void;
}

interface Listing {
  readonly copies: RangeListing;
  /** The names of all histories, if they fit into one page. */
  readonly histories: ReadonlySet<string> | undefined;
}

/** The errors of objects that cannot have an ordinary copy. Their history saves their content. */
const OBSTACLES = [
  "CustomerKey",
  "InsecureTransport",
  "EncryptionUnsupported",
  "KeyTooLongError",
  BUCKET_LOCKED,
];
/** The refusals of single objects that the client raises without a response from the target. */
const REFUSALS = ["LockDenied", "MetadataTooLarge", "UnsupportedKey"];
/** The number of content types for which a destination remembers whether the target alters them. */
const TYPES_MAX = 1000;
const CONTENT_LOST = "the saved content of one of its versions is damaged or missing";

export class HistoryDestination implements ServerCopy<Listing> {
  readonly kind = "server";
  readonly isSealed = false;
  readonly sharesSyncs = false;
  readonly #options: HistoryDestinationOptions;
  readonly #ordinary: BucketDestination;
  /** The bucket as it was last found. An outdated one only prevents the sharing of lookups. */
  #lastBucket: BucketInfo | undefined;
  /** Whether the target has returned each content type unchanged. Concurrent copies share this. */
  readonly #exactTypes = new Map<string | undefined, Promise<boolean>>();

  /** Takes ownership of `ordinary` and `root`. */
  constructor(options: HistoryDestinationOptions) {
    this.#options = options;
    this.#ordinary = options.ordinary;
    this.signal.addEventListener("abort", () => options.root[Symbol.dispose]());
  }

  get signal(): AbortSignal {
    return this.#ordinary.signal;
  }

  [Symbol.dispose](): void {
    this.#ordinary[Symbol.dispose]();
    this.#options.root[Symbol.dispose]();
  }

  ping(options?: PingOptions): Promise<void> {
    return this.#ordinary.ping(options);
  }

  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T> {
    return this.#ordinary.within(timeoutMs, operations);
  }

  findExtras(query: ExtrasQuery): Promise<ExtrasPage> {
    return this.#ordinary.findExtras(query);
  }

  copy(key: string, options: CopyOptions): Promise<CopyResult> {
    return this.#copy(key, options).finally(this.#options.onChange);
  }

  async #copy(key: string, options: CopyOptions): Promise<CopyResult> {
    const { mayDelete = false, isDeleted = () => false, isResend = false, keeping } = options;
    const { store, root, copiesDeletions } = this.#options;
    const bucket = await this.#findBucket();
    const address = { bucket: bucket.name, key, pinned: options.pinned };
    const storage = new RemotePast(root, this.#ordinary.remote, bucket);
    const keep = keeping &&
      ((next?: ObjectInfo) => keepPast(storage, { key, next, isDestructive: true }, keeping));
    const openWriter = () =>
      HistoryWriter.open({
        store,
        address,
        copiesDeletions,
        isDeleted,
        remote: this.#ordinary.remote,
        folder: storage.folder,
        isVersioned: bucket.versioning !== undefined,
        describeCopy: () => describeCopy(storage, key),
        past: keeping && pastHooksOf(storage, key, keeping),
        isResend,
        uploads: options.uploads,
      });
    let writer = bucket.versioning === undefined ? undefined : await openWriter();
    await writer?.prepare(mayDelete);
    let deletesCopy = mayDelete;
    if (keep && mayDelete) {
      // A deletion that follows this check has its own queue entry.
      deletesCopy = (await store.index.find(address))?.kind !== "object";
      if (deletesCopy) await keep();
    }
    let isRefused = false;
    const result = await this.#ordinary.copy(key, { ...options, mayDelete: deletesCopy }, keep)
      .catch((error): CopyResult => {
        if (!(error instanceof RemoteError)) throw error;
        isRefused = !OBSTACLES.includes(error.code);
        if (isRefused && (deletesCopy || !refusesObject(error))) throw error;
        return { outcome: "unchanged", bytes: 0 };
      });
    // A history would save the damaged bytes, and a restore would prefer them to the intact copy.
    if (result.outcome === "newer" && await this.#mayBeDamagedOriginal(bucket, key)) return result;
    // A new ordinary copy has a new identity, which outdates any history.
    const isDone = writer === undefined && result.outcome === "copied" && !isResend &&
      await this.#isSufficient(await readRecorded(store, address, false));
    // Without a copy to replace, nothing has recorded a deleted key's return or a move yet.
    if (isDone && keeping && (copiesDeletions || keeping.movedTo)) {
      await keepPast(storage, { key, next: "copied", isDestructive: false }, keeping);
    }
    if (isDone) return result;
    writer ??= await openWriter();
    await writer.finish(isRefused);
    const hasSaved = result.outcome === "unchanged" && writer.sentBytes > 0;
    return {
      outcome: hasSaved ? "copied" : result.outcome,
      bytes: result.bytes + writer.sentBytes,
    };
  }

  async sharingLookups<T>(keys: readonly string[], work: () => Promise<T>): Promise<T> {
    // Without the bucket, `work` reports the failure.
    const bucket = this.#lastBucket ?? await this.#findBucket().catch(() => undefined);
    if (bucket === undefined) return await work();
    const { root } = this.#options;
    const path = bucketFolderOf(bucket.name, originOf(bucket));
    using held = new DisposableStack();
    for (const key of keys) {
      const folders = foldersOf(key);
      const history = path + historyNameOf(key);
      held.use(this.#ordinary.remote.hold(key, folders));
      held.use(root.hold(path + pastNameOf(key), folders.map((it) => path + pastPrefixOf(it))));
      // The name of a history is a hash, whose first digit selects a sixteenth of them.
      const all = path + HISTORIES;
      held.use(root.hold(history, [all, history.slice(0, all.length + 1)]));
    }
    return await work();
  }

  async usePast<T>(work: (storage: RemotePast) => Promise<T>): Promise<T> {
    return work(await this.#openPast());
  }

  async list(range: KeyRange): Promise<Listing> {
    // Most buckets have few histories, so one listing spares a request for each plain key.
    const histories = await (await this.#openPast()).folder.findAllNames();
    return { copies: await this.#ordinary.list(range), histories };
  }

  inspect(local: LocalKey, depth: Depth, listing?: Listing): Promise<Finding> {
    const read = () => this.#readBack(local.key);
    return compareAndRead(local, depth, listing, (at) => this.#compare(local, at, listing), read);
  }

  async complete(sync: (key: string) => Promise<void>, hasGap: boolean): Promise<void> {
    const storage = await this.#openPast();
    // A target that copies deletions has received them from every release.
    await this.#syncStrays(storage, sync, hasGap && !this.#options.copiesDeletions);
    await this.#syncHistories(storage, sync, hasGap);
    await storage.folder.markComplete();
  }

  /** Does nothing, because only an encrypted copy has records of its unfinished uploads. */
  deleteAbandoned(): Promise<void> {
    return Promise.resolve();
  }

  async writeManifest(draft: ManifestDraft): Promise<ManifestName> {
    return new Manifests(this.#options.root, await this.#findBucket()).write(draft);
  }

  /**
   * Returns whether the ordinary copy that was just sent needs no history. No probe finds every
   * change that a target makes to metadata, so the copy is looked up, unless its only metadata is a
   * content type that the target has preserved before.
   */
  async #isSufficient(versions: readonly RecordedVersion[]): Promise<boolean> {
    const { remote } = this.#ordinary;
    const [version] = versions;
    if (version?.kind !== "object" || !isPlain(versions)) return false;
    if ((await remote.features()).origin !== undefined) return true;
    const { key, meta: { user, headers: { "content-type": type, ...others } } } = version.info;
    const earlier = Object.keys({ ...user, ...others }).length === 0 && this.#exactTypes.get(type);
    if (earlier && await earlier) return true;
    const isExact = findCopy(remote, key).then((copy) => !copy?.hasChangedMetadata);
    if (this.#exactTypes.has(type) || this.#exactTypes.size < TYPES_MAX) {
      this.#exactTypes.set(type, isExact.catch(() => false));
    }
    return await isExact;
  }

  /** Reads all versions of a key as a restore does, and discards their bytes. */
  async #readBack(key: string): Promise<Finding | undefined> {
    const storage = await this.#openPast();
    const list = async () => (await storage.findKey(key)).listRestorable(Infinity);
    return await readBackRemote(() => findCopy(this.#ordinary.remote, key), list);
  }

  /** Returns whether a file that differs from its copy may have been damaged without a record. */
  async #mayBeDamagedOriginal(bucket: BucketInfo, key: string): Promise<boolean> {
    const address = { bucket: bucket.name, key, isBackground: true };
    const info = await findObject(this.#options.store, address);
    const copy = await findCopy(this.#ordinary.remote, key);
    return info !== undefined && copy !== undefined &&
      mayHaveLostMetadata(info, originOf(bucket), copy);
  }

  async #findBucket(): Promise<BucketInfo> {
    return this.#lastBucket = await requireBucket(this.#options.store, this.#options.bucket);
  }

  async #openPast(): Promise<RemotePast> {
    return new RemotePast(this.#options.root, this.#ordinary.remote, await this.#findBucket());
  }

  async #compare(local: LocalKey, depth: Depth, listing?: Listing): Promise<Finding> {
    const versions = [...local.versions.values()].map(toRecorded);
    const isSpotCheck = listing === undefined && depth === "record";
    const ordinary = await this.#ordinary.compare(local, depth, listing?.copies);
    const skipsHistory = isSpotCheck || listing?.histories?.has(historyNameOf(local.key)) === false;
    if (skipsHistory && isPlain(versions) && ordinary.kind === "verified") return ordinary;
    // Saved content replaces an ordinary copy that the target cannot hold.
    const mayBeSaved = ordinary.kind === "uncopyable" ||
      (ordinary.kind === "different" && await refusesOverwrites(this.#options.root)) ||
      (isSpotCheck && ordinary.kind !== "verified");
    const isFaulty = !mayBeSaved && ordinary.kind !== "verified" && ordinary.kind !== "unverified";
    const mayBeCovered = !skipsHistory && ["missing", "different"].includes(ordinary.kind);
    if (isFaulty && !mayBeCovered) return ordinary;
    const { folder } = await this.#openPast();
    const history = await folder.find(local.key);
    if (isFaulty && !await this.#coversFault(history, versions)) return ordinary;
    if (history === "damaged") {
      return { kind: "different", reason: "its history is damaged on the target" };
    }
    const reason = await this.#findDifference(history, versions);
    if (reason !== undefined) return { kind: "different", reason };
    const isCurrent = history !== undefined && hasVersions(history, versions);
    const content = isCurrent ? await inspectSaved(folder, history, depth) : VERIFIED;
    if (content.kind !== "verified") return content;
    const isCurrentSaved = isCurrent && history.versions.slice(0, 1).some(isSaved);
    return isFaulty || (mayBeSaved && isCurrentSaved) ? VERIFIED : ordinary;
  }

  /** Returns whether the history has what the target refused or altered in the ordinary copy. */
  async #coversFault(
    history: KeyHistory | "damaged" | undefined,
    versions: readonly RecordedVersion[],
  ): Promise<boolean> {
    if (typeof history !== "object" || !hasVersions(history, versions)) return false;
    const copy = await findCopy(this.#ordinary.remote, history.key);
    if ((copy && identityOf(copy)) !== history.copy || copy?.isDamaged) return false;
    return history.versions.slice(0, 1).some(isSaved) || copy?.hasChangedMetadata === true;
  }

  async #findDifference(
    history: KeyHistory | undefined,
    versions: readonly RecordedVersion[],
  ): Promise<string | undefined> {
    if (history === undefined) {
      return isPlain(versions) ? undefined : "the target lacks its versions or attributes";
    }
    if (!hasVersions(history, versions)) {
      const isReplaced = isPlain(versions) && await this.#isOutdated(history);
      return isReplaced ? undefined : "the target has other versions or attributes";
    }
    if (versions[0]?.kind === "marker" && await this.#isOutdated(history)) {
      return "it is deleted, but the target has a later object";
    }
    return undefined;
  }

  /** Returns whether the ordinary copy was written after the history, so a restore prefers it. */
  async #isOutdated(history: KeyHistory): Promise<boolean> {
    const copy = await findCopy(this.#ordinary.remote, history.key);
    return copy !== undefined && identityOf(copy) !== history.copy;
  }

  /**
   * Syncs the objects that something else left on the target, such as an earlier bucket with this
   * name. Their histories must record them as deleted, or a restore would bring them back. This
   * bucket's own copies usually belong to lost files, so they stay current unless `includesOwn`.
   */
  async #syncStrays(
    { folder, origin }: RemotePast,
    sync: (key: string) => Promise<void>,
    includesOwn: boolean,
  ): Promise<void> {
    for await (const keys of listExtras(this, this.#ordinary.target)) {
      await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
        const copy = await findCopy(this.#ordinary.remote, key);
        if (copy === undefined || (copy.marker?.origin === origin && !includesOwn)) return;
        const history = await folder.find(key);
        if (typeof history !== "object" || history.copy !== identityOf(copy)) await sync(key);
      });
    }
  }

  /**
   * Syncs the keys that no longer exist although their histories say that they do, and the keys
   * without an ordinary copy that were sent before any past was kept.
   */
  async #syncHistories(
    storage: RemotePast,
    sync: (key: string) => Promise<void>,
    hasGap: boolean,
  ): Promise<void> {
    const { store, bucket } = this.#options;
    const needsPasts = this.#ordinary.target.keepMs && await storage.folder.isComplete();
    if (!hasGap && !needsPasts) return;
    for await (const history of storage.listHistories()) {
      if (existingVersions(history).length === 0) continue;
      const { key, copy } = history;
      const isDue = (hasGap && await store.index.find({ bucket, key }) === undefined) ||
        (needsPasts && copy === undefined && await storage.read(pastNameOf(key)) === undefined);
      if (isDue) await sync(key);
    }
  }
}

/**
 * Checks the chunks of the existing versions. As with ordinary copies, "record" accepts archives.
 */
export async function inspectSaved(
  folder: HistoryFolder,
  history: KeyHistory,
  depth: Depth,
): Promise<Finding> {
  let finding: Finding = VERIFIED;
  for (const version of existingVersions(history).filter(isSaved)) {
    const content = await folder.inspectContent(version, depth !== "record");
    if (content === "lost") return { kind: "different", reason: CONTENT_LOST };
    if (content === "archived") finding = { kind: "archived", reason: ARCHIVED };
  }
  return finding;
}

/** Returns whether the target has refused an object for its key, its size or its metadata. */
function refusesObject(error: RemoteError): boolean {
  if (error.isRetryable || isTargetFull(error)) return false;
  return error.status !== undefined || REFUSALS.includes(error.code);
}

/** Returns the prefixes of the folders above a key, outermost first, or else that of the bucket. */
export function foldersOf(key: string): string[] {
  const prefixes = parentsOf(key).map((parent) => `${parent}/`);
  return prefixes.length > 0 ? prefixes : [""];
}

async function describeCopy(storage: RemotePast, key: string): Promise<RecordedObject | undefined> {
  try {
    using object = await (await (await storage.findKey(key)).current?.describe())?.open();
    const info = object && { ...object.info, versionId: NULL_VERSION };
    return info && { kind: "object", info, parts: object?.parts };
  } catch (error) {
    if (error instanceof Unsupported) return undefined; // The copy is archived.
    throw error;
  }
}
