/** Stores the past of one bucket on a server-wide S3 target, next to the histories of its keys. */

import { findContentHash } from "../../../store/etag_hash.ts";
import type { Body, ObjectInfo } from "../../../store/object_store.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import {
  type Evidence,
  IMPORT_CONCURRENCY,
  type SourceObject,
  Unsupported,
} from "../../import/import_contract.ts";
import { RemoteAttributes } from "../../import/remote_attributes.ts";
import { download } from "../../import/remote_read.ts";
import { describeRemote, NO_META } from "../../import/remote_source.ts";
import { copyWithin } from "../../remote/copy_within.ts";
import { originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { pastNameOf, PASTS, type SavedObject, stateIdOf } from "../past/key_past.ts";
import { type Keeping, keepPast } from "../past/past_keeper.ts";
import { openPastSource, type PastSource } from "../past/past_source.ts";
import {
  type BucketId,
  type CopiedKey,
  type CopiedVersion,
  type CurrentObject,
  describeSaved,
  findPast,
  inBatches,
  type PastStorage,
} from "../past/past_storage.ts";
import { HistoryFolder } from "./history_folder.ts";
import { HistoryProof, UNPROVEN_HISTORY } from "./history_proof.ts";
import { findCopy, type PastHooks } from "./history_writer.ts";
import {
  bucketFolderOf,
  existingVersions,
  HISTORIES,
  identityOf,
  isInCopy,
  isSaved,
  type KeyHistory,
  recordedIdOf,
  type RecordedObject,
} from "./key_history.ts";
import { type ManifestName, Manifests } from "./manifest.ts";
import { damaged, deleteBytes, findBytes, putBytes } from "./reserved_objects.ts";

/** `root` is the server-wide target, and `remote` the place of the bucket's ordinary copies. */
export async function openRemotePast(
  root: RemoteBucket,
  remote: RemoteBucket,
  bucket: BucketId,
  manifest?: ManifestName,
): Promise<PastSource> {
  await root.features();
  const storage = new RemotePast(root, remote, bucket, manifest);
  const source = await openPastSource(storage, await storage.folder.isComplete());
  storage.isIndexed = source.reachMs !== undefined;
  return source;
}

export function pastHooksOf(storage: RemotePast, key: string, keeping: Keeping): PastHooks {
  return {
    record([newest], copy) {
      const isUnlisted = copy === undefined && newest !== undefined;
      if (newest?.kind !== "object") {
        return keepPast(
          storage,
          { key, next: undefined, isDestructive: false, isUnlisted },
          keeping,
        );
      }
      const change = isInCopy(newest.info, copy)
        ? { next: "copied", isDestructive: false } as const
        : { next: newest.info, isDestructive: true, saved: savedVersionOf(newest) };
      return keepPast(storage, { key, isUnlisted, ...change }, keeping);
    },
    async listUsed() {
      const past = await findPast(storage, pastNameOf(key));
      if (typeof past !== "object") return [];
      return past.states.flatMap(({ saved }) => saved?.savedHash ? recordedIdOf(saved) : []);
    },
  };
}

/** Describes a version whose content its history has saved. */
function savedVersionOf({ info, parts, savedHash = "" }: RecordedObject): SavedObject {
  return { kind: "object", info, parts, savedHash, evidence: { kind: "hash", hash: savedHash } };
}

export class RemotePast implements PastStorage {
  readonly origin: string;
  readonly folder: HistoryFolder;
  /** Whether `past/` names the keys without an ordinary copy. If not, only their histories do. */
  isIndexed = true;
  readonly #root: RemoteBucket;
  readonly #remote: RemoteBucket;
  readonly #bucket: string;
  readonly #path: string;
  readonly #proof: HistoryProof;
  readonly #attributes = new RemoteAttributes({ hasLock: false, hasAcls: false });

  constructor(root: RemoteBucket, remote: RemoteBucket, bucket: BucketId, manifest?: ManifestName) {
    this.#proof = new HistoryProof(new Manifests(root, bucket), manifest);
    this.#root = root;
    this.#remote = remote;
    this.origin = originOf(bucket);
    this.#bucket = bucket.name;
    this.#path = bucketFolderOf(bucket.name, this.origin);
    this.folder = new HistoryFolder(root, bucket.name, this.origin);
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    await this.#root.features();
    return await findBytes(this.#root, this.#path + name);
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return putBytes(this.#root, this.#path + name, bytes);
  }

  delete(name: string): Promise<void> {
    return deleteBytes(this.#root, this.#path + name);
  }

  async *listNames(start: string, after?: string): AsyncGenerator<string> {
    for await (const { key } of this.#root.list(this.#path + start, after && this.#path + after)) {
      yield key.slice(this.#path.length);
    }
  }

  listNamesAfter(after: string): AsyncIterable<string> {
    return this.listNames(PASTS, after || undefined);
  }

  async *listKeys(prefix: string): AsyncGenerator<string> {
    for await (const { key } of this.#remote.list(prefix)) yield key;
    if (this.isIndexed) return;
    for await (const { key } of this.listHistories()) if (key.startsWith(prefix)) yield key;
  }

  async *listHistories(): AsyncGenerator<KeyHistory> {
    for await (const names of inBatches(this.listNames(HISTORIES), IMPORT_CONCURRENCY)) {
      const found = await Promise.all(names.map((name) => this.folder.findByName(name)));
      yield* found.filter((history) => typeof history === "object");
    }
  }

  async findKey(key: string): Promise<CopiedKey> {
    const [found, copy] = await Promise.all([this.folder.find(key), findCopy(this.#remote, key)]);
    const history = found === "damaged" ? undefined : found;
    const isInDoubt = async (): Promise<boolean> =>
      history !== undefined &&
      await this.#proof.isInDoubt(history, copy, existingVersions(history));
    // An ordinary copy supersedes a history that does not describe it, except for its versions.
    const doubt = copy === undefined && await isInDoubt() ? UNPROVEN_HISTORY : undefined;
    return {
      current: this.#findCurrent(key, history, copy),
      problem: found === "damaged" ? "its history is damaged" : doubt,
      listVersions: async () => {
        const versions = this.#versionsOf(history);
        if (versions.length > 0 && await isInDoubt()) throw new Error(UNPROVEN_HISTORY);
        return versions;
      },
    };
  }

  async *readSaved(saved: SavedObject): Body {
    if (saved.savedHash !== undefined) return yield* this.folder.readContent(saved);
    const key = this.#fileOf(saved);
    const object = await this.#root.head(key);
    if (object === undefined) throw damaged(key);
    yield* download({ remote: this.#root, key, versionId: undefined }, object);
  }

  /** Spares the chunks that the key's history still uses. */
  async discard(saved: SavedObject): Promise<void> {
    if (saved.savedHash === undefined) return await deleteBytes(this.#root, this.#fileOf(saved));
    const history = await this.folder.find(saved.info.key);
    const isUsed = history === "damaged" ||
      history?.versions.some((version) => recordedIdOf(version) === recordedIdOf(saved));
    if (!isUsed) await this.folder.deleteContent(saved);
  }

  #fileOf(saved: SavedObject): string {
    return `${this.#path}versions/${recordedIdOf(saved)}`;
  }

  #versionsOf(history: KeyHistory | undefined): CopiedVersion[] {
    const versions = existingVersions(history);
    if (versions.every(({ info }) => versionIdOf(info) === NULL_VERSION)) return [];
    return versions.filter((it) => it.kind === "marker" || isSaved(it)).map((version) => ({
      versionId: versionIdOf(version.info),
      modifiedMs: version.info.modifiedMs,
      describe: version.kind === "marker"
        ? undefined
        : () => Promise.resolve(describeSaved(this, savedVersionOf(version))),
    }));
  }

  #findCurrent(
    key: string,
    stored: KeyHistory | undefined,
    copy: RemoteObject | undefined,
  ): CurrentObject | undefined {
    const history = copy === undefined || identityOf(copy) === stored?.copy ? stored : undefined;
    const [newest] = existingVersions(history);
    if (newest !== undefined && isSaved(newest) && !isInCopy(newest.info, copy)) {
      const saved = savedVersionOf(newest);
      return {
        id: stateIdOf(newest.info),
        fromMs: newest.info.modifiedMs,
        describe: () => Promise.resolve(describeSaved(this, saved)),
        save: () => Promise.resolve(saved),
      };
    }
    if (copy === undefined) return undefined;
    const recorded = history?.versions.filter((version) => version.kind === "object")
      .find(({ info }) => isInCopy(info, copy));
    const { modifiedMs } = copy.marker ?? copy;
    return {
      id: identityOf(copy),
      // A file can be dated in the future.
      fromMs: modifiedMs > Date.now() ? copy.modifiedMs : modifiedMs,
      deletedMs: newest?.kind === "marker" ? newest.info.modifiedMs : history?.deletedMs,
      describe: async () => {
        const object = await this.#describe(key, copy, recorded);
        return { info: object.info, open: () => Promise.resolve(object) };
      },
      save: () => this.#save(key, copy, recorded),
    };
  }

  /** Combines the ordinary copy, which is plaintext, with the metadata in its history. */
  async #describe(
    key: string,
    { size, modifiedMs, etag, marker }: RemoteObject,
    recorded: RecordedObject | undefined,
  ): Promise<SourceObject> {
    const place = { remote: this.#remote, key, versionId: undefined };
    const listed: ObjectInfo = {
      ...{ bucket: this.#bucket, key, size, modifiedMs, etag },
      ...{ meta: NO_META, partCount: undefined, versionId: undefined },
    };
    const findNone = () => Promise.resolve(undefined);
    const object = await describeRemote(place, listed, this.#attributes, findNone);
    if (
      object.info.size !== size || object.info.modifiedMs !== (marker?.modifiedMs ?? modifiedMs)
    ) {
      throw new Error("it changed on the target while it was read");
    }
    // A lock that the history does not record is the target's own.
    const { lock: _lock, ...own } = object.info.meta;
    if (recorded === undefined) return { ...object, info: { ...object.info, meta: own } };
    const { info, parts } = recorded;
    const hash = info.meta.encryption === undefined ? findContentHash(info) : undefined;
    if (hash !== undefined) return { ...object, info, parts, evidence: { kind: "hash", hash } };
    const { encryption: _key, contentHash: _hash, checksum: _checksum, ...meta } = info.meta;
    return {
      ...object,
      info: { ...object.info, versionId: info.versionId, meta: { ...own, ...meta } },
    };
  }

  async #save(
    key: string,
    copy: RemoteObject,
    recorded: RecordedObject | undefined,
  ): Promise<SavedObject | undefined> {
    // The history of a versioned key has just saved the version, because it became noncurrent.
    const savedHash = recorded && (recorded.savedHash ?? findContentHash(recorded.info));
    if (recorded && savedHash && await this.folder.hasContent(recorded)) {
      return savedVersionOf({ ...recorded, savedHash });
    }
    if (copy.isDamaged) return undefined;
    try {
      const { info, parts, evidence: given } = await this.#describe(key, copy, recorded);
      const evidence: Evidence = JSON.parse(JSON.stringify(given));
      const saved = { kind: "object", info, parts, evidence } as const;
      const from = { remote: this.#remote, key, versionId: undefined };
      await copyWithin(from, copy, this.#root.locate(this.#fileOf(saved))).catch((error) => {
        // A bucket lock refuses only the overwrite of what an earlier attempt has saved.
        if (error?.code !== "ObjectLockedByBucketPolicy") throw error;
      });
      return saved;
    } catch (error) {
      if (error instanceof Unsupported) return undefined;
      throw error;
    }
  }
}
