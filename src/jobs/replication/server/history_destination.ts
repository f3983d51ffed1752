/** The destination of one bucket on a server-wide target: ordinary copies, and their histories. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import { isKey } from "../../../store/names.ts";
import type { BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { BUCKET_LOCKED, RemoteError } from "../../remote/remote_error.ts";
import { type BucketDestination, compareAndRead } from "../bucket/bucket_destination.ts";
import type { RangeListing } from "../bucket/range_listing.ts";
import { type Finding, VERIFIED } from "../../finding.ts";
import {
  type ConsumeCopy,
  type Depth,
  type Destination,
  type ExtrasPage,
  type ExtrasQuery,
  INSPECT_CONCURRENCY,
  type KeyRange,
  type PingOptions,
} from "../destination.ts";
import type { LocalKey } from "../local_keys.ts";
import { pastNameOf } from "../past/key_past.ts";
import { type Keeping, keepPast } from "../past/past_keeper.ts";
import type { PastSource } from "../past/past_source.ts";
import type { HistoryFolder } from "./history_folder.ts";
import { readBackVersions } from "./history_source.ts";
import { findCopy, HistoryWriter, readRecorded } from "./history_writer.ts";
import {
  existingVersions,
  hasVersions,
  historyNameOf,
  identityOf,
  isPlain,
  isSaved,
  type KeyHistory,
  recordedIdOf,
  type RecordedVersion,
  toRecorded,
} from "./key_history.ts";
import { type ManifestDraft, type ManifestName, Manifests } from "./manifest.ts";
import { openRemotePast, pastHooksOf, RemotePast } from "./remote_past.ts";
import { refusesOverwrites } from "./revisions.ts";

export interface HistoryDestinationOptions {
  readonly store: Store<unknown>;
  readonly bucket: string;
  readonly ordinary: BucketDestination;
  /** The server-wide target. */
  readonly root: RemoteBucket;
  readonly copiesDeletions: boolean;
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
const CONTENT_LOST = "the saved content of one of its versions is damaged or missing";

export class HistoryDestination implements Destination<Listing> {
  readonly url: string;
  readonly #options: HistoryDestinationOptions;
  readonly #ordinary: BucketDestination;

  /** Takes ownership of `ordinary` and `root`. */
  constructor(options: HistoryDestinationOptions) {
    this.url = options.ordinary.url;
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

  async copy(
    key: string,
    mayDelete: boolean,
    isResend = false,
    keeping?: Keeping,
  ): Promise<CopyResult> {
    const { store, root, copiesDeletions } = this.#options;
    const bucket = await this.#findBucket();
    const address = { bucket: bucket.name, key };
    const storage = new RemotePast(root, this.#ordinary.remote, bucket);
    const keep = keeping &&
      ((next?: ObjectInfo) => keepPast(storage, { key, next, isDestructive: true }, keeping));
    const openWriter = () =>
      HistoryWriter.open({
        ...{ store, address, copiesDeletions, remote: this.#ordinary.remote },
        folder: storage.folder,
        past: keeping && pastHooksOf(storage, key, keeping),
        isResend,
      });
    let writer = bucket.versioning === undefined ? undefined : await openWriter();
    await writer?.prepare();
    if (keep && mayDelete) {
      // A deletion that follows this check has its own queue entry.
      mayDelete = (await store.index.find(address))?.kind !== "object";
      if (mayDelete) await keep();
    }
    const result = await this.#ordinary.replace(key, mayDelete, isResend, keep)
      .catch((error): CopyResult => {
        if (!(error instanceof RemoteError && OBSTACLES.includes(error.code))) throw error;
        return { outcome: "unchanged", bytes: 0 };
      });
    // A new ordinary copy has a new identity, which outdates any history.
    const isDone = writer === undefined && result.outcome === "copied" && !isResend &&
      isPlain(await readRecorded(store, address));
    // Without a copy to replace, nothing has recorded the return of a deleted key yet.
    if (isDone && keeping && copiesDeletions) {
      await keepPast(storage, { key, next: "copied", isDestructive: false }, keeping);
    }
    if (isDone) return result;
    writer ??= await openWriter();
    await writer.finish();
    const hasSaved = result.outcome === "unchanged" && writer.sentBytes > 0;
    return {
      outcome: hasSaved ? "copied" : result.outcome,
      bytes: result.bytes + writer.sentBytes,
    };
  }

  async usePast<T>(work: (storage: RemotePast) => Promise<T>): Promise<T> {
    return work(await this.#openPast());
  }

  async readPast<T>(_atMs: number, work: (source: PastSource) => Promise<T>): Promise<T> {
    const bucket = await this.#findBucket();
    return work(await openRemotePast(this.#options.root, this.#ordinary.remote, bucket));
  }

  async list(range: KeyRange): Promise<Listing> {
    // Most buckets have few histories, so one listing spares a request for each plain key.
    const histories = await (await this.#openPast()).folder.findAllNames();
    return { copies: await this.#ordinary.list(range), histories };
  }

  inspect(local: LocalKey, depth: Depth, listing?: Listing): Promise<Finding> {
    const { root, ordinary: { remote } } = this.#options;
    const read = async () => readBackVersions(root, remote, await this.#findBucket(), local.key);
    return compareAndRead(local, depth, listing, (at) => this.#compare(local, at, listing), read);
  }

  async read(info: ObjectInfo, consume: ConsumeCopy): Promise<void> {
    const { folder } = await this.#openPast();
    const history = await folder.find(info.key);
    const id = recordedIdOf({ kind: "object", info });
    const saved = existingVersions(history === "damaged" ? undefined : history).filter(isSaved)
      .find((version) => recordedIdOf(version) === id);
    if (saved === undefined) await this.#ordinary.read(info, consume);
    else await consume(folder.readContent(saved), true);
  }

  async complete(sync: (key: string) => Promise<void>, hasGap: boolean): Promise<void> {
    const storage = await this.#openPast();
    // A target that copies deletions has received them from every release.
    await this.#syncStrays(storage, sync, hasGap && !this.#options.copiesDeletions);
    await this.#syncHistories(storage, sync, hasGap);
    await storage.folder.markComplete();
  }

  async writeManifest(draft: ManifestDraft): Promise<ManifestName> {
    return new Manifests(this.#options.root, await this.#findBucket()).write(draft);
  }

  async #findBucket(): Promise<BucketInfo> {
    const bucket = await this.#options.store.findBucket(this.#options.bucket);
    if (bucket === undefined) throw new S3Error("NoSuchBucket");
    return bucket;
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
    if (!mayBeSaved && ordinary.kind !== "verified" && ordinary.kind !== "unverified") {
      return ordinary;
    }
    const { folder } = await this.#openPast();
    const history = await folder.find(local.key);
    if (history === "damaged") {
      return { kind: "different", reason: "its history is damaged on the target" };
    }
    const reason = await this.#findDifference(folder, history, versions);
    if (reason !== undefined) return { kind: "different", reason };
    const isCurrentSaved = history && hasVersions(history, versions) &&
      history.versions.slice(0, 1).some(isSaved);
    return mayBeSaved && isCurrentSaved ? VERIFIED : ordinary;
  }

  async #findDifference(
    folder: HistoryFolder,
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
    for (const version of existingVersions(history).filter(isSaved)) {
      if (!await folder.hasContent(version)) return CONTENT_LOST;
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
    let token: string | undefined;
    do {
      const page = await this.findExtras({ prefix: "", covers: isKey, token });
      await eachLimited(page.keys, INSPECT_CONCURRENCY, async (key) => {
        const copy = await findCopy(this.#ordinary.remote, key);
        if (copy === undefined || (copy.marker?.origin === origin && !includesOwn)) return;
        const history = await folder.find(key);
        if (typeof history !== "object" || history.copy !== identityOf(copy)) await sync(key);
      });
      token = page.token;
    } while (token !== undefined);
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
