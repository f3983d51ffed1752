/** Stores the past of one bucket on a server-wide S3 target, next to the histories of its keys. */

import { folderPrefixOf } from "../../../base/disk/paths.ts";
import { matchRemovals, type VersionRemoval } from "../../../store/rules/replication_queue.ts";
import { findContentHash } from "../../../store/etag_hash.ts";
import type { Body, BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import {
  type Evidence,
  IMPORT_CONCURRENCY,
  type SourceObject,
  Unsupported,
} from "../../../jobs/import_contract.ts";
import { RemoteAttributes } from "../../import/remote_attributes.ts";
import { download } from "../../import/remote_read.ts";
import { describeRemote, NO_META } from "../../import/remote_source.ts";
import { copyWithin } from "../../remote/copy_within.ts";
import { type BucketId, originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { isBucketLocked } from "../../remote/remote_error.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { hasReappeared, PASTS, type SavedObject, stateIdOf } from "../past/key_past.ts";
import { isCopied, type Keeping, keepPast } from "../past/past_keeper.ts";
import {
  type CopiedKey,
  type CopiedVersion,
  type CurrentObject,
  describeSaved,
  findIntactPast,
  type PastStorage,
  type Purge,
  type RestorableVersion,
} from "../past/past_storage.ts";
import { HistoryFolder } from "../format/history_folder.ts";
import { HistoryProof, UNPROVEN_HISTORY } from "../format/history_proof.ts";
import { asPlaintext, findCopy, type PastHooks } from "../format/history_writer.ts";
import {
  bucketFolderOf,
  existingVersions,
  HISTORIES,
  historyNameOf,
  identityOf,
  isInCopy,
  isSaved,
  type KeyHistory,
  recordedIdOf,
  type RecordedObject,
  type RecordedVersion,
} from "../format/key_history.ts";
import { type ManifestName, Manifests } from "../format/manifest.ts";
import {
  damaged,
  deleteBytes,
  deleteInOrder,
  findBytes,
  putBytes,
} from "../format/reserved_objects.ts";
import { selectVersions, type UnrecordedCopy } from "../format/select_versions.ts";
import { type CopyReader, openCopyReader } from "../past/copy_reader.ts";
import { allSettled, inBatches } from "../../../base/async/concurrency.ts";
import { type ManifestExpectations, OUTDATED_HISTORY } from "../format/manifest_expectations.ts";
import { findFolderEnd, findNamedKey, sealedPrefixOf } from "../format/sealed_history.ts";

export interface RemotePastOptions {
  readonly manifest?: ManifestName | undefined;
  /** The time at which the target's own versions show a copy without a past. */
  readonly retainedMs?: number | undefined;
  /** The reader of the tags of ordinary copies, which counts those that may not be read. */
  readonly attributes?: RemoteAttributes | undefined;
  readonly expectations?: ManifestExpectations | undefined;
}

/** `root` is the server-wide target, and `remote` the place of the bucket's ordinary copies. */
export async function openRemotePast(
  root: RemoteBucket,
  remote: RemoteBucket,
  bucket: BucketId,
  options: RemotePastOptions = {},
): Promise<CopyReader> {
  await root.features();
  const storage = new RemotePast(root, remote, bucket, options);
  const isComplete = await storage.folder.isComplete();
  const reader = await openCopyReader(storage, isComplete, options.retainedMs);
  storage.isIndexed = Boolean(reader.record?.keepMs) && reader.record?.witnessedMs !== undefined;
  return reader;
}

export function pastHooksOf(storage: RemotePast, key: string, keeping: Keeping): PastHooks {
  return {
    nowMs: keeping.nowMs,
    record([newest], copy, deleted) {
      const isUnlisted = copy === undefined && newest !== undefined;
      const removed = deleted.map((it) => ({
        id: recordedIdOf(it),
        removedMs: it.removedMs ?? keeping.nowMs,
        isUnexplained: it.isUnexplained,
        bytes: isSaved(it) ? it.info.size : 0,
      }));
      if (storage.folder.isSealed) {
        // A sealed key has only its history, so a new version overwrites the previous one there.
        const next = newest?.kind === "object" ? newest.info : undefined;
        return keepPast(storage, { key, next, isDestructive: true, removed }, keeping);
      }
      if (newest?.kind !== "object") {
        const change = { key, next: undefined, isDestructive: false, isUnlisted, removed };
        return keepPast(storage, change, keeping);
      }
      const change = isInCopy(newest.info, copy)
        ? { next: "copied", isDestructive: false } as const
        : { next: newest.info, isDestructive: true, saved: savedVersionOf(newest) };
      return keepPast(storage, { key, isUnlisted, removed, ...change }, keeping);
    },
    async listUsed() {
      const { states = [] } = await findIntactPast(storage, key) ?? {};
      return states.flatMap(({ saved }) => saved?.savedHash ? recordedIdOf(saved) : []);
    },
  };
}

/** Describes a version whose content its history has saved. */
function savedVersionOf(version: RecordedObject): SavedObject {
  const { info, parts, savedHash = "", chunkDigests } = version;
  const evidence = { kind: "hash", hash: savedHash } as const;
  return { kind: "object", info, parts, savedHash, chunkDigests, evidence };
}

export class RemotePast implements PastStorage {
  readonly origin: string;
  readonly folder: HistoryFolder;
  readonly ordinary: RemoteBucket;
  /** Whether `past/` names the keys without an ordinary copy. If not, only their histories do. */
  isIndexed = true;
  readonly #root: RemoteBucket;
  readonly #bucket: string;
  readonly #versioning: BucketInfo["versioning"];
  readonly #path: string;
  readonly #proof: HistoryProof;
  readonly #attributes: RemoteAttributes;
  readonly #expectations: ManifestExpectations | undefined;
  /** The digests of all histories, once they are listed, and whether their keys have been. */
  #histories: Map<number, boolean> | undefined;

  constructor(
    root: RemoteBucket,
    remote: RemoteBucket,
    bucket: BucketId & Partial<BucketInfo>,
    { manifest, attributes, expectations }: RemotePastOptions = {},
  ) {
    this.#expectations = expectations;
    this.#attributes = attributes ?? new RemoteAttributes({ hasLock: false, hasAcls: false });
    this.#versioning = bucket.versioning;
    this.#proof = new HistoryProof(new Manifests(root, bucket), manifest);
    this.#root = root;
    this.ordinary = remote;
    this.origin = originOf(bucket);
    this.#bucket = bucket.name;
    this.#path = bucketFolderOf(bucket.name, this.origin);
    this.folder = new HistoryFolder(root, bucket.name, this.origin);
  }

  locateSaved(saved: RecordedObject): { remote: RemoteBucket; key: string }[] {
    const keys = saved.savedHash === undefined
      ? [this.#fileOf(saved)]
      : this.folder.listChunks(saved);
    return keys.map((key) => ({ remote: this.#root, key }));
  }

  async listRemoved(key: string): Promise<SavedObject[]> {
    return (await this.folder.listSaved(key)).filter((it) => it.removedMs).map(savedVersionOf);
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    await this.#root.features();
    return await findBytes(this.#root, this.#path + name);
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return putBytes(this.#root, this.#path + name, bytes);
  }

  async delete(name: string): Promise<void> {
    await deleteBytes(this.#root, this.#path + name);
  }

  async *listNames(start: string, after?: string, pageSize?: number): AsyncGenerator<string> {
    const objects = this.#root.list(this.#path + start, after && this.#path + after, pageSize);
    for await (const { key } of objects) yield key.slice(this.#path.length);
  }

  async *listCopied(prefix: string, after?: string, pageSize?: number): AsyncGenerator<string> {
    if (this.folder.isSealed) {
      const end = after && findFolderEnd(folderPrefixOf(after));
      return yield* this.keysOf(this.listNames(sealedPrefixOf(prefix), end, pageSize), prefix);
    }
    for await (const { key } of this.ordinary.list(prefix, after, pageSize)) yield key;
  }

  listNamesAfter(after: string): AsyncIterable<string> {
    return this.listNames(PASTS, after || undefined);
  }

  async *listKeys(
    prefix: string,
    onDamaged?: (name: string) => void,
    hasLostRecords?: () => Promise<boolean>,
  ): AsyncGenerator<string> {
    if (this.folder.isSealed) {
      return yield* this.keysOf(this.listNames(sealedPrefixOf(prefix)), prefix, onDamaged);
    }
    const histories = new Map<number, boolean>();
    if (prefix === "" || !this.isIndexed || await hasLostRecords?.()) {
      for await (const name of this.listNames(HISTORIES)) histories.set(digestOf(name), false);
      this.#histories = histories;
    }
    for await (const { key } of this.ordinary.list(prefix)) {
      const digest = histories.size > 0 ? digestOf(historyNameOf(key)) : 0;
      if (histories.has(digest)) histories.set(digest, true);
      yield key;
    }
    if (histories.values().every(Boolean)) return;
    const others = this.listHistories((name) => histories.get(digestOf(name)) === false, onDamaged);
    for await (const { key } of others) if (key.startsWith(prefix)) yield key;
  }

  /** Yields the keys of an encrypted copy's histories. It reads those whose names are shortened. */
  async *keysOf(
    names: AsyncIterable<string> | Iterable<string>,
    prefix: string,
    onDamaged?: (name: string) => void,
  ): AsyncGenerator<string> {
    for await (const name of names) {
      const key = findNamedKey(name);
      const found = key === undefined ? await this.folder.findByName(name) : { key };
      if (found === "damaged") onDamaged?.(name);
      else if (found?.key.startsWith(prefix)) yield found.key;
    }
  }

  async *listHistories(
    isWanted = (_name: string): boolean => true,
    onDamaged?: (name: string) => void,
  ): AsyncGenerator<KeyHistory> {
    for await (const names of inBatches(this.listNames(HISTORIES), IMPORT_CONCURRENCY)) {
      const read = (name: string) => isWanted(name) && this.folder.findByName(name);
      const found = await Promise.all(names.map(read));
      for (const [index, name] of names.entries()) {
        if (found[index] === "damaged") onDamaged?.(name);
      }
      yield* found.filter((history) => typeof history === "object");
    }
  }

  async findKey(key: string): Promise<CopiedKey> {
    const mayHaveHistory = this.#histories?.size !== 0 &&
      (this.#histories?.has(digestOf(historyNameOf(key))) ?? true);
    const [found, copy] = await Promise.all([
      mayHaveHistory ? this.folder.find(key) : undefined,
      findCopy(this.ordinary, key),
    ]);
    const history = found === "damaged" ? undefined : found;
    const isInDoubt = async (): Promise<boolean> =>
      history !== undefined &&
      await this.#proof.isInDoubt(history, copy, existingVersions(history));
    // An ordinary copy supersedes a history that does not describe it, except for its versions.
    const doubt = copy === undefined && await isInDoubt() ? UNPROVEN_HISTORY : undefined;
    const loss = history && this.#expectations?.isOutdated(history) ? OUTDATED_HISTORY : undefined;
    const current = this.#findCurrent(key, history, copy);
    if (current && await this.#isStray(key, current)) this.#expectations?.addStray(key);
    return {
      current,
      problem: found === "damaged" ? "its history is damaged" : loss ?? doubt,
      listRestorable: async (sinceMs) => {
        const selected = selectVersions(this.#versioning, history, copy, sinceMs);
        const versions = selected.map((version) => this.#toRestorable(key, version, copy));
        const reason = found !== "damaged"
          ? loss
          : `its history is damaged${
            this.folder.isSealed ? "" : ", so only its ordinary copy is restored"
          }`;
        if (reason !== undefined) return { versions, problem: { outcome: "failed", reason } };
        const used = selected.filter((it) => it.kind !== "copy");
        if (!history || !await this.#proof.isInDoubt(history, copy, used)) return { versions };
        return { versions, problem: { outcome: "notVerified", reason: UNPROVEN_HISTORY } };
      },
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
    if (saved.savedHash === undefined) {
      await deleteBytes(this.#root, this.#fileOf(saved));
      return;
    }
    const history = await this.folder.find(saved.info.key);
    const isUsed = history === "damaged" ||
      history?.versions.some((version) => recordedIdOf(version) === recordedIdOf(saved));
    if (!isUsed) await this.folder.deleteContent(saved);
  }

  /** The history goes last, because without it a restore would bring the ordinary copy back. */
  async purge(key: string, { deletesCopy, isExpired, used }: Purge): Promise<boolean> {
    if (deletesCopy && !await this.#deleteCopy(key)) return false;
    const history = await this.folder.find(key);
    if (typeof history !== "object") return true;
    const versions = history.versions.filter((it, index) => {
      const wasCurrent = it.kind === "object" && (!it.savedHash || (index === 0 && !it.removedMs));
      return !(deletesCopy && wasCurrent) && !(it.removedMs && isExpired(recordedIdOf(it)));
    });
    const dropped = new Set(history.versions).difference(new Set(versions));
    for (const version of dropped.values().filter(isSaved)) {
      if (!used.has(recordedIdOf(version))) await this.folder.deleteContent(version);
    }
    const isGone = deletesCopy || (versions.length === 0 && !await findCopy(this.ordinary, key));
    const copy = isGone ? undefined : history.copy;
    if (versions.length === 0 && copy === undefined) await this.folder.delete(key);
    else if (copy !== history.copy || versions.length < history.versions.length) {
      await this.folder.put({ key, copy, deletedMs: history.deletedMs, versions });
    }
    return true;
  }

  async findUndeleted(
    unsent?: ReadonlyMap<string, readonly VersionRemoval[]>,
  ): Promise<string | undefined> {
    for await (const history of this.listHistories()) {
      const undeleted = history.versions.filter((it) => !it.removedMs || it.isUnexplained);
      const removals = unsent?.get(history.key);
      // The removals must also name the version in the ordinary copy, which the next loop skips.
      const content = undeleted.filter((it) => removals ? it.kind === "object" : isSaved(it));
      if (!content.every(matchRemovals(removals ?? [], false))) return history.key;
    }
    for await (const { key } of this.ordinary.list("")) {
      if (unsent?.has(key)) continue;
      const isOwn = (await findCopy(this.ordinary, key))?.marker?.origin === this.origin;
      if (isOwn && await isCopied(this, key)) return key;
    }
    return undefined;
  }

  async remove(isReused: () => Promise<boolean>): Promise<void> {
    for await (const copies of inBatches(this.ordinary.list(""), IMPORT_CONCURRENCY)) {
      // A later bucket with this name records the remaining copies, and expires them itself.
      if (await isReused()) break;
      await allSettled(copies.map(({ key }) => this.#deleteCopy(key, this.origin)));
    }
    for await (const names of inBatches(this.listNames(""), IMPORT_CONCURRENCY)) {
      await allSettled(names.map((name) => this.delete(name)));
    }
  }

  async measure(includesCurrent: boolean): Promise<number> {
    let bytes = 0;
    for await (const { size } of this.#root.list(this.#path)) bytes += size;
    return includesCurrent ? bytes + await this.measureCopies("") : bytes;
  }

  async measureCopies(prefix: string): Promise<number> {
    // An encrypted copy has its content in the bucket's folder, where no listing finds a prefix.
    if (this.folder.isSealed) return prefix === "" ? 0 : Infinity;
    let bytes = 0;
    for await (const { size } of this.ordinary.list(prefix)) bytes += size;
    return bytes;
  }

  /** Returns whether the manifest lacks an earlier object, and its past does not say why. */
  async #isStray(key: string, current: CurrentObject): Promise<boolean> {
    if (!this.#expectations?.omits(key, current.writtenMs ?? Infinity)) return false;
    const past = await findIntactPast(this, key);
    const [last] = past?.states ?? [];
    if (past === undefined || last === undefined) return true;
    // The past dates a write even if the clock was wrong, or a file has returned unchanged.
    if (last.id !== undefined) return this.#expectations.omits(key, last.fromMs);
    return !(last.isLost || last.isMoved || hasReappeared(past, current));
  }

  /** Spares the objects of other writers. Returns whether the copy is gone. */
  async #deleteCopy(key: string, origin?: string): Promise<boolean> {
    const copy = await findCopy(this.ordinary, key);
    if (copy === undefined) return true;
    if (copy.marker === undefined || copy.marker.origin !== (origin ?? copy.marker.origin)) {
      return false;
    }
    if (!await deleteInOrder(this.ordinary, [key])) return false;
    return !this.ordinary.forget(key) || await this.#deleteCopy(key, origin);
  }

  #fileOf(saved: RecordedObject): string {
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

  #toRestorable(
    key: string,
    version: RecordedVersion | UnrecordedCopy,
    copy: RemoteObject | undefined,
  ): RestorableVersion {
    if (version.kind === "marker") return version;
    if (version.kind === "copy") {
      const { copy, versionId } = version;
      const open = () => this.#describe(key, copy, undefined, versionId);
      return { kind: "object", info: this.#infoOf(key, copy, versionId), open };
    }
    // If the server was lost before it updated the history, the content is saved without a hash.
    const { info, savedHash = findContentHash(info) } = version;
    if (copy !== undefined && version.savedHash === undefined && isInCopy(info, copy)) {
      return { kind: "object", info, open: () => this.#describe(key, copy, version) };
    }
    const saved = savedVersionOf({ ...version, savedHash });
    const evidence = { kind: "none", reason: "the source recorded no hash" } as const;
    return { kind: "object", ...describeSaved(this, savedHash ? saved : { ...saved, evidence }) };
  }

  #infoOf(key: string, copy: RemoteObject, versionId: string | undefined): ObjectInfo {
    const bucket = this.#bucket;
    const { size } = copy;
    const { modifiedMs, etag } = copy.marker ?? copy;
    return { bucket, key, size, modifiedMs, etag, versionId, meta: NO_META, partCount: undefined };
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
      const { modifiedMs, size } = newest.info;
      return {
        id: stateIdOf(newest.info),
        writtenMs: stored?.writtenMs,
        bytes: this.folder.isSealed ? size : 0,
        fromMs: modifiedMs > Date.now() ? stored?.writtenMs ?? modifiedMs : modifiedMs,
        describe: () => Promise.resolve(describeSaved(this, saved)),
        save: () => this.folder.separateContent(newest).then(() => saved),
      };
    }
    if (copy === undefined) return undefined;
    const recorded = history?.versions.filter((version) => version.kind === "object")
      .find(({ info }) => isInCopy(info, copy));
    const { modifiedMs } = copy.marker ?? copy;
    return {
      id: identityOf(copy),
      bytes: copy.marker && copy.size,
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
    copy: RemoteObject,
    recorded: RecordedObject | undefined,
    versionId?: string,
  ): Promise<SourceObject> {
    const place = { remote: this.ordinary, key, versionId: undefined };
    const listed = this.#infoOf(key, copy, versionId);
    const object = await describeRemote(place, listed, this.#attributes);
    if (object.info.size !== listed.size || object.info.modifiedMs !== listed.modifiedMs) {
      throw new Error("it changed on the target while it was read");
    }
    // A lock that the history does not record is the target's own.
    const { lock: _lock, ...own } = object.info.meta;
    if (recorded === undefined) return { ...object, info: { ...object.info, meta: own } };
    const { info, parts } = recorded;
    const hash = info.meta.encryption === undefined ? findContentHash(info) : undefined;
    const evidence: Evidence = hash === undefined ? withOwnParts(object) : { kind: "hash", hash };
    const { encryption: stored, contentHash: _hash, ...meta } = info.meta;
    const combined = { ...object, parts, evidence, hasChangedMetadata: false };
    if (stored === undefined) return { ...combined, info };
    // Without `bytes`, the store encrypts the plaintext again.
    const { bytes: _bytes, ...encryption } = stored;
    return { ...combined, info: { ...info, meta: { ...meta, encryption } } };
  }

  async #save(
    key: string,
    copy: RemoteObject,
    recorded: RecordedObject | undefined,
  ): Promise<SavedObject | undefined> {
    // The history of a versioned key has just saved the version, if it became noncurrent or was
    // deleted. Of a deleted encrypted version it has only the plaintext.
    for (const version of new Set(recorded && [recorded, asPlaintext(recorded, copy)])) {
      const savedHash = (version === recorded && version.savedHash) ||
        findContentHash(version.info);
      if (savedHash && await this.folder.hasContent(version)) {
        return savedVersionOf({ ...version, savedHash });
      }
    }
    if (copy.isDamaged) return undefined;
    try {
      const { info, parts, evidence: given, hasChangedMetadata } = await this.#describe(
        key,
        copy,
        recorded,
      );
      const evidence: Evidence = JSON.parse(JSON.stringify(given));
      const changed = hasChangedMetadata && { hasChangedMetadata };
      const saved = { kind: "object", info, parts, evidence, ...changed } as const;
      const from = { remote: this.ordinary, key, versionId: undefined };
      await copyWithin(from, copy, this.#root.locate(this.#fileOf(saved))).catch((error) => {
        // A bucket lock refuses only the overwrite of what an earlier attempt has saved.
        if (!isBucketLocked(error)) throw error;
      });
      return saved;
    } catch (error) {
      if (error instanceof Unsupported) return undefined;
      throw error;
    }
  }
}

/** Returns the evidence of a copy in a form that does not depend on the parts that are restored. */
function withOwnParts({ evidence, parts = [] }: SourceObject): Evidence {
  const partSizes = parts.map(({ size }) => size);
  if (evidence.kind === "hash") return { ...evidence, partSizes: evidence.partSizes ?? partSizes };
  const candidate = evidence.candidate &&
    { candidate: { ...evidence.candidate, partSizes: evidence.candidate.partSizes ?? partSizes } };
  return { ...evidence, ...candidate };
}

/** Shortens a history's name to a number, so that millions of them fit into memory. */
function digestOf(name: string): number {
  return parseInt(name.slice(-13), 16);
}
