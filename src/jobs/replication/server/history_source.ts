/** Presents a server-wide target as the source of an import. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import type { Statement } from "../../../base/disk/database.ts";
import { openScratchDatabase } from "../../../base/disk/scratch_database.ts";
import { findContentHash } from "../../../store/etag_hash.ts";
import type * as api from "../../../store/object_store.ts";
import { idAfter, NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import { Account } from "../../account.ts";
import {
  type Evidence,
  IMPORT_CONCURRENCY,
  type ImportSource,
  type SourceObject,
} from "../../import/import_contract.ts";
import { readBackObjects } from "../../import/read_back.ts";
import { RemoteAttributes } from "../../import/remote_attributes.ts";
import { describeRemote, NO_META, required } from "../../import/remote_source.ts";
import { listCurrent } from "../../import/remote_versions.ts";
import type { Finding } from "../../finding.ts";
import { originOf } from "../../remote/marker.ts";
import { startReadAhead } from "../../remote/read_ahead.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { attributesAt, BUCKET_PAST, type BucketPast } from "../past/bucket_past.ts";
import { PASTS, type SavedObject, type StateAt, stateAt } from "../past/key_past.ts";
import { describeSaved, findPast, inBatches } from "../past/past_storage.ts";
import { HistoryFolder } from "./history_folder.ts";
import { HistoryProof, UNPROVEN_HISTORY } from "./history_proof.ts";
import { findCopy } from "./history_writer.ts";
import {
  historyNameOf,
  identityOf,
  isInCopy,
  type KeyHistory,
  type RecordedObject,
} from "./key_history.ts";
import { Manifests } from "./manifest.ts";
import { RemotePast } from "./remote_past.ts";
import { decodeDocument } from "./reserved_objects.ts";
import type { SavedBucket } from "./server_state.ts";

export interface HistorySourceOptions {
  readonly root: RemoteBucket;
  /** Opens the place of one bucket's ordinary copies. `cleanup` runs after its last use. */
  readonly openBucket: (bucket: string, cleanup: DisposableStack) => RemoteBucket;
  readonly buckets: readonly SavedBucket[];
  /** The time since which deletions and overwrites are undone, or Infinity. */
  readonly sinceMs: number;
  /** Whether only the deletions are undone. */
  readonly keepsOverwrites?: boolean;
  readonly account: Account;
  /** Returns whether the master key of an encrypted object is available. */
  readonly hasKey: (meta: api.ObjectMeta) => Promise<boolean>;
}

/** A version to restore, with the place of its content. */
type PlannedVersion =
  | { readonly kind: "marker"; readonly info: api.DeleteMarker }
  | (RecordedObject & { readonly isInCopy: boolean })
  /** An object that was overwritten or deleted, from the past of its key. */
  | { readonly kind: "past"; readonly info: api.ObjectInfo; readonly saved: SavedObject }
  /** An ordinary copy that no history describes. */
  | { readonly kind: "copy"; readonly info: api.ObjectInfo };

const PLAN_BATCH = 100;

/**
 * Restores all versions of one key, but discards their bytes. `remote` is the place of the bucket's
 * ordinary copies. Returns undefined if a restore would yield nothing for the key. Throws
 * RemoteError if the target fails as a whole.
 */
export async function readBackVersions(
  root: RemoteBucket,
  remote: RemoteBucket,
  bucket: api.BucketInfo,
  key: string,
): Promise<Finding | undefined> {
  const account = new Account();
  using source = new HistorySource({
    root,
    account,
    openBucket: () => remote,
    buckets: [{ info: bucket, hasObjects: true }],
    sinceMs: Infinity,
    hasKey: () => Promise.resolve(true),
  });
  const verdict = await readBackObjects(() => findCopy(remote, key), async function* (copy) {
    for (const version of await source.listKey(bucket, key, copy)) {
      yield version.kind === "marker"
        ? "marker"
        : source.open(await source.describe(version.object));
    }
  });
  return account.exitCode === 0 ? verdict : { kind: "different", reason: "its history is damaged" };
}

export class HistorySource implements ImportSource, Disposable {
  readonly #options: HistorySourceOptions;
  readonly #buckets: ReadonlyMap<string, SavedBucket>;
  /** The plans of the keys that have a history. An import lists each bucket three times. */
  readonly #plans = openScratchDatabase();
  readonly #insertPlan: Statement;
  readonly #findPlan: Statement;
  /** The recorded modes and times of the files, by bucket. */
  readonly #folders = new Map<string, BucketPast["folders"] | undefined>();
  readonly #planned = new Set<string>();
  readonly #versions = new WeakMap<api.VersionAddress, PlannedVersion>();
  readonly #described = new WeakMap<api.VersionAddress, SourceObject>();
  readonly #attributes = new RemoteAttributes({ hasLock: false, hasAcls: false });
  #open: { readonly bucket: string; readonly remote: RemoteBucket } | undefined;
  #cleanup = new DisposableStack();

  constructor(options: HistorySourceOptions) {
    this.#options = options;
    this.#buckets = new Map(options.buckets.map((bucket) => [bucket.info.name, bucket]));
    this.#plans.exec("CREATE TEMP TABLE plans (bucket, key, versions, PRIMARY KEY (bucket, key))");
    this.#insertPlan = this.#plans.prepare("INSERT OR REPLACE INTO plans VALUES (?, ?, ?)");
    this.#findPlan = this.#plans.prepare("SELECT 1 FROM plans WHERE bucket = ? AND key = ?");
  }

  [Symbol.dispose](): void {
    this.#cleanup.dispose();
    this.#plans.close();
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return Promise.resolve(this.#options.buckets.map(({ info }) => info));
  }

  async *listKeys(name: string): AsyncGenerator<readonly api.ListedVersionEntry[]> {
    const { info: bucket, hasObjects } = required(this.#buckets.get(name));
    if (!hasObjects) return;
    startReadAhead(this.#options.root.client);
    if (!this.#planned.has(name)) await this.#planBucket(bucket);
    yield* this.#listPlans(bucket);
    for await (const [copy] of listCurrent(this.#remoteOf(name))) {
      if (copy !== undefined) yield* this.#listUnplanned(bucket, copy.key, copy);
    }
  }

  /**
   * Returns what `listKeys` would yield for one key, without a listing. Call it on a new source.
   */
  async listKey(
    bucket: api.BucketInfo,
    key: string,
    copy: RemoteObject | undefined,
  ): Promise<api.ListedVersionEntry[]> {
    await this.#planHistory(bucket, historyNameOf(key));
    return [...this.#listPlans(bucket), ...copy ? this.#listUnplanned(bucket, key, copy) : []]
      .flat();
  }

  /** A restore deletes nothing, so it never needs to deny a version. */
  has(): Promise<boolean> {
    return Promise.resolve(true);
  }

  async describe(listed: api.ObjectInfo): Promise<api.ObjectInfo> {
    const version = required(this.#versions.get(listed));
    const object = version.kind === "past"
      ? { ...await describeSaved(this.#pastOf(listed.bucket), version.saved).open(), info: listed }
      : version.kind !== "object"
      ? await this.#describeCopy(listed)
      : version.isInCopy
      ? await this.#describeRecordedCopy(listed, version)
      : this.#describeSaved(listed, version);
    const { account, sinceMs, keepsOverwrites } = this.#options;
    // The record of an earlier time may lack a later file, which would then get the usual mode.
    const isLater = keepsOverwrites || object.info.modifiedMs > sinceMs;
    const { bucket, key } = listed;
    const file = attributesAt(this.#folders.get(bucket), object.info, isLater ? Infinity : sinceMs);
    if (file.doubt !== undefined) account.add("notVerified", `${bucket}/${key}`, file.doubt);
    this.#described.set(object.info, { ...object, file });
    return object.info;
  }

  open(address: api.VersionAddress): Promise<SourceObject> {
    return Promise.resolve(required(this.#described.get(address)));
  }

  async #planBucket(bucket: api.BucketInfo): Promise<void> {
    const { root, account, sinceMs, keepsOverwrites } = this.#options;
    const { name } = bucket;
    const folder = this.#folderOf(name);
    if (!await folder.isComplete()) {
      account.add(
        "notVerified",
        name,
        "its first copy had not finished, so objects may be missing",
      );
    }
    const proof = new HistoryProof(new Manifests(root, bucket), this.#buckets.get(name)?.manifest);
    let token: string | undefined;
    do {
      const page = await folder.listNames(token);
      await eachLimited(
        page.names,
        IMPORT_CONCURRENCY,
        (it) => this.#planHistory(bucket, it, proof),
      );
      token = page.token;
    } while (token !== undefined);
    const record = await this.#pastOf(name).read(BUCKET_PAST);
    this.#folders.set(name, record && decodeDocument<BucketPast>(record)?.folders);
    // A versioned bucket gets its overwritten objects back as noncurrent versions.
    if (sinceMs < Infinity && !keepsOverwrites && bucket.versioning === undefined) {
      for await (const names of inBatches(this.#pastOf(name).listNames(PASTS), PLAN_BATCH)) {
        await eachLimited(names, IMPORT_CONCURRENCY, (it) => this.#planPast(name, it));
      }
    }
    this.#planned.add(name);
  }

  /** Replaces the plan of a key whose object at that time is no longer its ordinary copy. */
  async #planPast(bucket: string, pastName: string): Promise<void> {
    const { account, sinceMs } = this.#options;
    const storage = this.#pastOf(bucket);
    const past = await findPast(storage, pastName);
    if (past === "damaged") {
      account.add("failed", `${bucket} (${pastName})`, "the past of a key is damaged");
    }
    if (typeof past !== "object") return;
    const state = stateAt(past, (await storage.findKey(past.key)).current, sinceMs, 0);
    if (state.kind === "notKept") {
      account.add("leftOut", `${bucket}/${past.key}`, explainNotKept(state));
    } else if (state.kind === "present" && state.saved !== undefined) {
      const version: PlannedVersion = { kind: "past", info: state.saved.info, saved: state.saved };
      this.#insertPlan.run(bucket, JSON.stringify(past.key), JSON.stringify([version]));
    }
  }

  async #planHistory(
    bucket: api.BucketInfo,
    historyName: string,
    proof?: HistoryProof,
  ): Promise<void> {
    const { account, sinceMs } = this.#options;
    const { name } = bucket;
    const history = await this.#folderOf(name).findByName(historyName);
    if (history === undefined) return;
    if (history === "damaged") {
      const reason = "the history of a key is damaged, so only its ordinary copy is restored";
      return account.add("failed", `${name} (${historyName})`, reason);
    }
    const copy = await findCopy(this.#remoteOf(name), history.key);
    const versions = planKey(bucket, history, copy, sinceMs);
    if (await proof?.isInDoubt(history, copy, versions.filter(({ kind }) => kind !== "copy"))) {
      account.add("notVerified", `${name}/${history.key}`, UNPROVEN_HISTORY);
    }
    // JSON escapes a NUL, at which node:sqlite would end the key.
    this.#insertPlan.run(name, JSON.stringify(history.key), JSON.stringify(versions));
  }

  *#listPlans(bucket: api.BucketInfo): Generator<api.ListedVersionEntry[]> {
    const list = this.#plans.prepare(
      "SELECT key, versions FROM plans WHERE bucket = ? AND key > ? ORDER BY key LIMIT ?",
    );
    for (let after = "";;) {
      const rows = list.all(bucket.name, after, PLAN_BATCH) as { key: string; versions: string }[];
      if (rows.length === 0) return;
      for (const row of rows) {
        const versions: PlannedVersion[] = JSON.parse(row.versions);
        if (versions.length > 0) {
          yield versions.map((it, at) => this.#entryOf(bucket, it, at === 0));
        }
        after = row.key;
      }
    }
  }

  /** Yields an ordinary copy as the key's only version, unless the key has a history. */
  *#listUnplanned(
    bucket: api.BucketInfo,
    key: string,
    copy: Pick<RemoteObject, "size" | "modifiedMs">,
  ): Generator<api.ListedVersionEntry[]> {
    if (this.#findPlan.get(bucket.name, JSON.stringify(key))) return;
    yield [this.#entryOf(bucket, planCopy(bucket.name, key, copy, NULL_VERSION), true)];
  }

  #entryOf(
    { versioning }: api.BucketInfo,
    version: PlannedVersion,
    isLatest: boolean,
  ): api.ListedVersionEntry {
    if (version.kind === "marker") return { kind: "marker", marker: version.info, isLatest };
    const id = versionIdOf(version.info);
    const versionId = versioning === undefined && id === NULL_VERSION ? undefined : id;
    const object = { ...version.info, partCount: version.info.partCount, versionId };
    this.#versions.set(object, version);
    return { kind: "object", object, isLatest };
  }

  async #describeCopy(listed: api.ObjectInfo): Promise<SourceObject> {
    const place = { remote: this.#remoteOf(listed.bucket), key: listed.key, versionId: undefined };
    const copy = await describeRemote(place, listed, this.#attributes);
    // A lock that no history records comes from the target, such as its default retention.
    const { lock: _, ...meta } = copy.info.meta;
    return { ...copy, info: { ...copy.info, meta } };
  }

  /** Combines the recorded metadata with the content of the ordinary copy, which is plaintext. */
  async #describeRecordedCopy(
    listed: api.ObjectInfo,
    { parts }: RecordedObject,
  ): Promise<SourceObject> {
    const copy = await this.#describeCopy(listed);
    const { encryption, contentHash: _, ...meta } = listed.meta;
    if (encryption === undefined) {
      const hash = findContentHash(listed);
      const evidence: Evidence = hash === undefined ? withOwnParts(copy) : { kind: "hash", hash };
      return { ...copy, info: listed, parts, evidence };
    }
    // Without `bytes`, the store encrypts the plaintext again, with the same master key if it can.
    const { bytes: _bytes, ...request } = encryption;
    const keyId = await this.#options.hasKey(listed.meta) ? request.keyId : "";
    const info = { ...listed, meta: { ...meta, encryption: { ...request, keyId } } };
    return { ...copy, info, parts, evidence: withOwnParts(copy) };
  }

  #describeSaved(info: api.ObjectInfo, version: RecordedObject): SourceObject {
    // If the server was lost before it updated the history, the content is saved without a hash.
    const hash = version.savedHash ?? findContentHash(info);
    return {
      info,
      parts: version.parts,
      evidence: hash === undefined
        ? { kind: "none", reason: "the source recorded no hash" }
        : { kind: "hash", hash },
      body: () => this.#folderOf(info.bucket).readContent(version),
      [Symbol.dispose]() {},
    };
  }

  #folderOf(name: string): HistoryFolder {
    const { info } = required(this.#buckets.get(name));
    return new HistoryFolder(this.#options.root, name, originOf(info));
  }

  #pastOf(name: string): RemotePast {
    const { info } = required(this.#buckets.get(name));
    return new RemotePast(this.#options.root, this.#remoteOf(name), info);
  }

  /** An import works on one bucket at a time, so only one client is open. */
  #remoteOf(bucket: string): RemoteBucket {
    if (this.#open?.bucket !== bucket) {
      this.#cleanup.dispose();
      this.#cleanup = new DisposableStack();
      this.#open = { bucket, remote: this.#options.openBucket(bucket, this.#cleanup) };
    }
    return this.#open.remote;
  }
}

export function explainNotKept({ contentMs, isUncertain }: StateAt & { kind: "notKept" }): string {
  const cause = isUncertain
    ? "uncertain, because the time of a change is unknown"
    : "no longer kept";
  const remedy = contentMs === undefined ? "" : `: try --at=${new Date(contentMs).toISOString()}`;
  return `its state at that time is ${cause}${remedy}`;
}

/** Returns the versions to restore, newest first. */
function planKey(
  { name, versioning }: api.BucketInfo,
  history: KeyHistory,
  copy: RemoteObject | undefined,
  sinceMs: number,
): PlannedVersion[] {
  const kept = history.versions.filter(({ kind, info, removedMs = Infinity }) =>
    removedMs >= sinceMs && (kind === "object" || info.modifiedMs < sinceMs)
  );
  if (kept.some(({ removedMs }) => removedMs !== undefined)) {
    kept.sort((a, b) => b.info.modifiedMs - a.info.modifiedMs);
  }
  const versions = kept.map((version): PlannedVersion =>
    version.kind === "marker"
      ? version
      : { ...version, isInCopy: version.savedHash === undefined && isInCopy(version.info, copy) }
  );
  if (copy === undefined) return versions;
  const isLater = identityOf(copy) !== history.copy;
  // While versioning is suspended, a delete marker replaces the version that the copy holds.
  const deletedMs = history.deletedMs ?? history.versions[0]?.info.modifiedMs ?? -Infinity;
  if (!isLater && (versions.length > 0 || deletedMs < sinceMs)) return versions;
  const { modifiedMs } = copy.marker ?? copy;
  const isRecorded = kept.some((version) =>
    version.kind === "object" && version.info.modifiedMs === modifiedMs &&
    isInCopy(version.info, copy)
  );
  if (isRecorded && versioning !== undefined) return versions;
  // The version id of a write that the history missed is unknown, so it gets a repeatable one.
  const ids = versions.map(({ info }) => versionIdOf(info));
  const last = ids.find((id) => id !== NULL_VERSION);
  const id = versioning === "Enabled" && ids.length > 0
    ? idAfter(modifiedMs, last, "0".repeat(12))
    : NULL_VERSION;
  return [planCopy(name, history.key, copy, id), ...versions.filter((_, at) => ids[at] !== id)];
}

function planCopy(
  bucket: string,
  key: string,
  { size, modifiedMs }: Pick<RemoteObject, "size" | "modifiedMs">,
  versionId: string,
): PlannedVersion {
  const info = { bucket, key, size, modifiedMs, versionId, etag: "", partCount: undefined };
  return { kind: "copy", info: { ...info, meta: NO_META } };
}

/** Returns the evidence of a copy in a form that does not depend on the parts that are restored. */
function withOwnParts({ evidence, parts = [] }: SourceObject): Evidence {
  const partSizes = parts.map(({ size }) => size);
  if (evidence.kind === "hash") return { ...evidence, partSizes: evidence.partSizes ?? partSizes };
  const candidate = evidence.candidate &&
    { candidate: { ...evidence.candidate, partSizes: evidence.candidate.partSizes ?? partSizes } };
  return { ...evidence, ...candidate };
}
