/** The destination of one bucket on a server-wide target: ordinary copies, and their histories. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import { compareUtf8, isKey } from "../../../store/names.ts";
import type { ObjectInfo, Target } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import {
  type ComparedBatch,
  type CompareQuery,
  type Difference,
  REMOTE_COMPARE_CONCURRENCY,
} from "../../remote/compare_bucket.ts";
import type { ContentVerdict } from "../../remote/compare_content.ts";
import { type CopyResult, findOrigin } from "../../remote/copy_object.ts";
import { originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { BucketDestination } from "../bucket_destination.ts";
import type { Confirmation, Destination, ExtrasPage, ExtrasQuery } from "../destination.ts";
import { HistoryFolder } from "./history_folder.ts";
import { findCopy, HistoryWriter, readVersions } from "./history_writer.ts";
import {
  describes,
  existingVersions,
  hasVersions,
  historyNameOf,
  identityOf,
  isPlain,
  isSaved,
  type KeyHistory,
  type RecordedVersion,
  toRecorded,
} from "./key_history.ts";

export interface HistoryDestinationOptions {
  readonly store: Store<unknown>;
  readonly ordinary: BucketDestination;
  /** The server-wide target. */
  readonly root: RemoteBucket;
  readonly copiesDeletions: boolean;
}

/** The errors of objects that cannot have an ordinary copy. Their history saves their content. */
const OBSTACLES = ["CustomerKey", "InsecureTransport", "EncryptionUnsupported", "KeyTooLongError"];
const NO_DIFFERENCES = { differences: [], unverified: [], verified: 0, compared: 0 };
const CONTENT_LOST = "the saved content of one of its versions is damaged or missing";

export class HistoryDestination implements Destination {
  readonly #options: HistoryDestinationOptions;
  readonly #ordinary: BucketDestination;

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

  ping(): Promise<void> {
    return this.#ordinary.ping();
  }

  connect(): Promise<void> {
    return this.#ordinary.connect();
  }

  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T> {
    return this.#ordinary.within(timeoutMs, operations);
  }

  findExtras(bucket: string, query: ExtrasQuery): Promise<ExtrasPage> {
    return this.#ordinary.findExtras(bucket, query);
  }

  async copy(target: Target, mayDelete: boolean, isResend = false): Promise<CopyResult> {
    const { store, root, copiesDeletions } = this.#options;
    const bucket = await store.findBucket(target.bucket);
    if (bucket === undefined) throw new S3Error("NoSuchBucket");
    const openWriter = () =>
      HistoryWriter.open({
        ...{ store, target, copiesDeletions, remote: this.#ordinary.remote },
        folder: new HistoryFolder(root, bucket.name, originOf(bucket)),
        isResend,
      });
    let writer = bucket.versioning === undefined ? undefined : await openWriter();
    await writer?.prepare();
    const result = await this.#ordinary.copy(target, mayDelete, isResend)
      .catch((error): CopyResult => {
        if (!(error instanceof RemoteError && OBSTACLES.includes(error.code))) throw error;
        return { outcome: "unchanged", bytes: 0 };
      });
    // A new ordinary copy has a new identity, which outdates any history.
    const isDone = writer === undefined && result.outcome === "copied" && !isResend &&
      await this.#isPlain(target);
    if (isDone) return result;
    writer ??= await openWriter();
    await writer.finish();
    const isSaved = result.outcome === "unchanged" && writer.sentBytes > 0;
    return { outcome: isSaved ? "copied" : result.outcome, bytes: result.bytes + writer.sentBytes };
  }

  /** Adds the differences of the histories to those of the ordinary copies. */
  async *compare(bucket: string, query: CompareQuery): AsyncGenerator<ComparedBatch> {
    const { store } = this.#options;
    const folder = await this.#openFolder(bucket);
    // Most buckets have few histories, so one listing spares a request for each plain key.
    const listed = await folder.listNames();
    const names = listed.token === undefined ? new Set(listed.names) : undefined;
    const after = query.after ? { key: query.after, versionId: undefined } : undefined;
    const keys = allVersions(store, bucket, { prefix: query.prefix, after });
    let next = await keys.next();
    let last = query.after ?? "";
    /** Takes the next keys up to `end`, but no more than one batch. */
    const take = async (end: string | undefined): Promise<RecordedVersion[][]> => {
      const taken: RecordedVersion[][] = [];
      for (; !next.done && taken.length < LIMITS.listKeysMax; next = await keys.next()) {
        const [{ key } = { key: "" }] = next.value.map(infoOf);
        if (end !== undefined && compareUtf8(key, end) > 0) break;
        taken.push(next.value.map(toRecorded));
        last = key;
      }
      return taken;
    };
    for await (let batch of this.#ordinary.compare(bucket, query)) {
      for (let taken; (taken = await take(batch.last)).length > 0;) {
        batch = await this.#compareKeys(batch, taken, { folder, names, query });
      }
      yield batch;
      last = batch.last;
    }
    for (let taken; (taken = await take(undefined)).length > 0;) {
      yield await this.#compareKeys({ ...NO_DIFFERENCES, last }, taken, { folder, names, query });
    }
    if (query.isVerifying) return;
    for await (const differences of this.#findStrays(bucket, folder)) {
      yield { ...NO_DIFFERENCES, differences, last };
    }
    await folder.markComplete();
  }

  async confirm(info: ObjectInfo): Promise<Confirmation> {
    const folder = await this.#openFolder(info.bucket);
    const version = toRecorded({ kind: "object", object: info, isLatest: true });
    const history = isPlain([version]) ? undefined : await folder.find(info.key);
    const [recorded] = existingVersions(history === "damaged" ? undefined : history);
    const isRecorded = recorded !== undefined && describes(recorded, version);
    if (isRecorded && isSaved(recorded) && await folder.hasContent(recorded)) {
      return { kind: "present" };
    }
    const confirmation = await this.#ordinary.confirm(info);
    if (confirmation.kind !== "present" || isRecorded || isPlain([version])) return confirmation;
    return { kind: "lost", reason: "the target has no record of this version" };
  }

  /** Reads the saved content of all versions, and the ordinary copy if a restore needs it. */
  async readBack(target: Target): Promise<ContentVerdict | undefined> {
    const folder = await this.#openFolder(target.bucket);
    const history = await folder.find(target.key);
    if (history === "damaged") return { kind: "different", reason: "its history is damaged" };
    const copy = history && await findCopy(this.#ordinary.remote, target.key);
    const isOutdated = copy !== undefined && identityOf(copy) !== history?.copy;
    const versions = isOutdated ? [] : existingVersions(history);
    for (const version of versions.filter(isSaved)) {
      if (!await folder.isContentIntact(version)) {
        return { kind: "different", reason: CONTENT_LOST };
      }
    }
    const [current] = versions;
    if (current?.kind === "marker" || (current && isSaved(current))) return { kind: "verified" };
    const [local] = await readVersions(this.#options.store, target);
    return local?.kind === "marker" ? undefined : await this.#ordinary.readBack(target);
  }

  async #isPlain(target: Target): Promise<boolean> {
    return isPlain(await readVersions(this.#options.store, target));
  }

  async #openFolder(bucket: string): Promise<HistoryFolder> {
    const { store, root } = this.#options;
    return new HistoryFolder(root, bucket, await findOrigin(store, bucket));
  }

  async #compareKeys(
    batch: ComparedBatch,
    keys: readonly (readonly RecordedVersion[])[],
    context: { folder: HistoryFolder; names: Set<string> | undefined; query: CompareQuery },
  ): Promise<ComparedBatch> {
    const { folder, names, query } = context;
    const differences = new Map(batch.differences.map((each) => [each.key, each]));
    const unverified = new Map(batch.unverified.map((each) => [each.key, each]));
    let { compared } = batch;
    await eachLimited(keys, REMOTE_COMPARE_CONCURRENCY, async (versions) => {
      const [current] = versions;
      if (current === undefined) return;
      const { key } = current.info;
      if (current.kind === "marker") compared++;
      const ordinary = differences.get(key);
      if (ordinary !== undefined && ordinary.kind !== "uncopyable") return;
      const history = names?.has(historyNameOf(key)) === false ? undefined : await folder.find(key);
      const reason = await this.#findDifference(folder, history, versions);
      if (reason !== undefined) {
        differences.set(key, { key, kind: "different", reason });
        unverified.delete(key);
      } else if (typeof history === "object" && history.versions.slice(0, 1).some(isSaved)) {
        differences.delete(key);
      }
    });
    return {
      ...batch,
      differences: [...differences.values()].sort((a, b) => compareUtf8(a.key, b.key)),
      unverified: [...unverified.values()],
      verified: query.isVerifying ? Math.max(0, compared - differences.size - unverified.size) : 0,
      compared,
    };
  }

  async #findDifference(
    folder: HistoryFolder,
    history: KeyHistory | "damaged" | undefined,
    versions: readonly RecordedVersion[],
  ): Promise<string | undefined> {
    if (history === "damaged") return "its history is damaged on the target";
    if (history === undefined) {
      return isPlain(versions) ? undefined : "the target lacks its versions or attributes";
    }
    if (!hasVersions(history, versions)) {
      const copy = isPlain(versions) && await findCopy(this.#ordinary.remote, history.key);
      const isOutdated = copy && identityOf(copy) !== history.copy;
      return isOutdated ? undefined : "the target has other versions or attributes";
    }
    for (const version of existingVersions(history).filter(isSaved)) {
      if (!await folder.hasContent(version)) return CONTENT_LOST;
    }
    return undefined;
  }

  /**
   * Yields the objects that something else left on the target, such as an earlier bucket with this
   * name. Their histories must record them as deleted, or a restore would bring them back.
   */
  async *#findStrays(bucket: string, folder: HistoryFolder): AsyncGenerator<Difference[]> {
    const origin = await findOrigin(this.#options.store, bucket);
    let token: string | undefined;
    do {
      const page = await this.findExtras(bucket, { prefix: "", covers: isKey, token });
      const strays: Difference[] = [];
      await eachLimited(page.keys, REMOTE_COMPARE_CONCURRENCY, async (key) => {
        const copy = await findCopy(this.#ordinary.remote, key);
        if (copy === undefined || copy.marker?.origin === origin) return;
        const history = await folder.find(key);
        if (typeof history === "object" && history.copy === identityOf(copy)) return;
        strays.push({ key, kind: "extra", reason: "only the target has this object" });
      });
      yield strays;
      token = page.token;
    } while (token !== undefined);
  }
}
