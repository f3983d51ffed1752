/** The destination of one bucket in an encrypted copy, where every key has only a history. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { findContentHash } from "../../../store/etag_hash.ts";
import { findObject, requireBucket } from "../../../store/find_object.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { copiesDeletions } from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { Finding } from "../../../jobs/finding.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import { originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { proveRoom } from "../../remote/round_trip.ts";
import { readBack } from "../../restore/read_back.ts";
import { HistoryWriter, readRecorded } from "../format/history_writer.ts";
import {
  bucketFolderOf,
  existingVersions,
  hasVersions,
  HISTORIES,
  isSaved,
  recordedIdOf,
  toRecorded,
} from "../format/key_history.ts";
import type { LocalKey } from "../format/local_keys.ts";
import { type ManifestDraft, type ManifestName, Manifests } from "../format/manifest.ts";
import { sealedNameOf, sealedPrefixOf } from "../format/sealed_history.ts";
import { sweepUploads } from "../format/unfinished_uploads.ts";
import { pastNameOf, pastPrefixOf } from "../past/key_past.ts";
import {
  type BucketTarget,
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
import { foldersOf, inspectSaved } from "./history_destination.ts";
import { pastHooksOf, RemotePast } from "./remote_past.ts";
import { ARCHIVED, isArchivedError } from "../../remote/archived.ts";
import { discardChunks } from "../sync/abandoned_uploads.ts";

export interface SealedDestinationOptions extends BucketTarget {
  readonly store: Store<unknown>;
  /** The server-wide target. */
  readonly root: RemoteBucket;
  /** The place where a plain copy has its ordinary objects. It is always empty. */
  readonly remote: RemoteBucket;
  /** Called after each attempt that may have changed the copy. */
  readonly onChange: () => void;
}

/** The names of all histories when the walk began, if they fit into one page. */
type Listing = ReadonlySet<string> | undefined;

const MISSING = { kind: "missing", reason: "the target does not have this object" } as const;

export class SealedDestination implements ServerCopy<Listing> {
  readonly kind = "server";
  readonly sharesSyncs = false;
  readonly isSealed = true;
  readonly #options: SealedDestinationOptions;
  /** The bucket as it was last found. An outdated one only prevents the sharing of lookups. */
  #lastBucket: BucketInfo | undefined;
  #listing: Listing;

  /** Takes ownership of `root` and `remote`. */
  constructor(options: SealedDestinationOptions) {
    this.#options = options;
    this.signal.addEventListener("abort", () => options.remote[Symbol.dispose]());
  }

  get signal(): AbortSignal {
    return this.#options.root.signal;
  }

  [Symbol.dispose](): void {
    this.#options.root[Symbol.dispose]();
    this.#options.remote[Symbol.dispose]();
  }

  async ping({ wasFull, ...options }: PingOptions = {}): Promise<void> {
    const { root } = this.#options;
    if (wasFull) await proveRoom(root.client, root.root);
    await root.ping(options);
  }

  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T> {
    return this.#options.root.within(timeoutMs, operations);
  }

  copy(key: string, options: CopyOptions): Promise<CopyResult> {
    return this.sharingLookups([key], () => this.#copy(key, options))
      .finally(this.#options.onChange);
  }

  async sharingLookups<T>(keys: readonly string[], work: () => Promise<T>): Promise<T> {
    // Without the bucket, `work` reports the failure.
    const bucket = this.#lastBucket ?? await this.#findBucket().catch(() => undefined);
    if (bucket === undefined) return await work();
    const { root, store } = this.#options;
    const path = bucketFolderOf(bucket.name, originOf(bucket));
    using held = new DisposableStack();
    for (const key of keys) {
      // In a cluster, no listing proves an absence, because another node may have written since.
      const folders = store.index.moves === undefined ? [] : this.#prefixesOf(key);
      held.use(root.hold(path + pastNameOf(key), folders.map((it) => path + pastPrefixOf(it))));
      held.use(root.hold(path + sealedNameOf(key), folders.map((it) => path + sealedPrefixOf(it))));
    }
    return await work();
  }

  async usePast<T>(work: (storage: RemotePast) => Promise<T>): Promise<T> {
    return work(await this.#openPast());
  }

  /** The target's order differs from that of the keys, so it cannot list a range of them. */
  async list({ after }: KeyRange): Promise<Listing> {
    if (after === undefined) this.#listing = await (await this.#openPast()).folder.findAllNames();
    return this.#listing;
  }

  async inspect(local: LocalKey, depth: Depth, listing?: Listing): Promise<Finding> {
    // The catch-up needs no lookup for an unlisted key, because the copy confirms its absence.
    if (depth === "record" && listing?.has(sealedNameOf(local.key)) === false) return MISSING;
    const storage = await this.#openPast();
    const compared = await compare(storage, local, depth).catch((error): Finding => {
      if (!isArchivedError(error)) throw error;
      return { kind: "archived", reason: ARCHIVED };
    });
    if (depth !== "bytes" || ["missing", "archived"].includes(compared.kind)) return compared;
    const read = await readBack(await (await storage.findKey(local.key)).listRestorable(Infinity));
    if (read?.kind !== "different") {
      return compared.kind === "verified" ? read ?? compared : compared;
    }
    return { ...read, reason: `its copy cannot be restored: ${read.reason}`, needsBytes: true };
  }

  async findExtras({ prefix, covers, token }: ExtrasQuery): Promise<ExtrasPage> {
    const { store, root, bucket, target } = this.#options;
    const storage = await this.#openPast();
    const path = bucketFolderOf(bucket, storage.origin);
    const page = await root.listPage(path + HISTORIES, token);
    const names = page.objects.map(({ key }) => key.slice(path.length));
    const keys = (await Array.fromAsync(storage.keysOf(names, prefix))).filter(covers);
    const extras = new Set<string>();
    await eachLimited(keys, INSPECT_CONCURRENCY, async (key) => {
      if (await findObject(store, { bucket, key, isBackground: true })) return;
      const history = await storage.folder.find(key);
      if (typeof history !== "object") return;
      // Without a past, nothing but `--delete-extra` ever deletes the content of a deleted key.
      const [first] = target.keepMs || existingVersions(history).length > 0
        ? existingVersions(history)
        : history.versions.filter(isSaved);
      if (first?.kind === "object") extras.add(key);
    });
    return { keys: keys.filter((key) => extras.has(key)), token: page.token };
  }

  async complete(sync: (key: string) => Promise<void>, hasGap: boolean): Promise<void> {
    const { target } = this.#options;
    // As in a plain copy, a key that the server lacks usually belongs to a lost file, and stays.
    for await (const keys of hasGap && !copiesDeletions(target) ? listExtras(this, target) : []) {
      await eachLimited(keys, INSPECT_CONCURRENCY, sync);
    }
    await (await this.#openPast()).folder.markComplete();
    this.#listing = undefined;
  }

  async deleteAbandoned(
    exclusively: (key: string, work: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const { store, bucket } = this.#options;
    const { folder } = await this.#openPast();
    await sweepUploads(folder, async (upload) => {
      const { id, key } = upload;
      if ((await folder.listSaved(key)).map(recordedIdOf).includes(id)) return true;
      // The upload of an existing version is running, or its retry will replace the chunks.
      if ((await readRecorded(store, { bucket, key })).map(recordedIdOf).includes(id)) return false;
      let isReleased = false;
      await exclusively(key, async () => {
        isReleased = await discardChunks(await this.#openPast(), upload);
      });
      return isReleased;
    });
  }

  async writeManifest(draft: ManifestDraft): Promise<ManifestName> {
    return new Manifests(this.#options.root, await this.#findBucket()).write(draft);
  }

  async #copy(key: string, options: CopyOptions): Promise<CopyResult> {
    const { mayDelete = false, isDeleted = () => false, isResend = false, keeping } = options;
    const { store, root, remote, target } = this.#options;
    const bucket = await this.#findBucket();
    const storage = new RemotePast(root, remote, bucket);
    const writer = await HistoryWriter.open({
      store,
      remote,
      isDeleted,
      isResend,
      folder: storage.folder,
      uploads: options.uploads,
      address: { bucket: bucket.name, key, pinned: options.pinned },
      copiesDeletions: mayDelete || copiesDeletions(target),
      isVersioned: bucket.versioning !== undefined,
      describeCopy: () => Promise.resolve(undefined),
      past: keeping && pastHooksOf(storage, key, keeping),
    });
    await writer.finish();
    return { outcome: writer.hasSaved ? "copied" : "unchanged", bytes: writer.sentBytes };
  }

  /** Starts with the whole bucket while an empty copy is filled, so one listing serves all keys. */
  #prefixesOf(key: string): string[] {
    return [...new Set([...this.#listing?.size === 0 ? [""] : [], ...foldersOf(key)])];
  }

  async #findBucket(): Promise<BucketInfo> {
    return this.#lastBucket = await requireBucket(this.#options.store, this.#options.bucket);
  }

  async #openPast(): Promise<RemotePast> {
    return new RemotePast(this.#options.root, this.#options.remote, await this.#findBucket());
  }
}

/** Checks the history, which is authenticated, and that its chunks exist with their sizes. */
async function compare(
  { folder }: RemotePast,
  { key, versions }: LocalKey,
  depth: Depth,
): Promise<Finding> {
  const differs = (reason: string): Finding => ({ kind: "different", reason });
  const history = await folder.find(key);
  if (history === undefined) return MISSING;
  if (history === "damaged") return differs("its history is damaged on the target");
  if (!hasVersions(history, [...versions.values()].map(toRecorded))) {
    return differs("the target has other versions or attributes");
  }
  for (const version of existingVersions(history).filter(isSaved)) {
    const hash = findContentHash(version.info) ?? version.savedHash;
    if (hash !== version.savedHash) return differs("the content differs");
  }
  return await inspectSaved(folder, history, depth);
}
