/**
 * Brings the history of one key up to date. The order of the writes keeps the target restorable if
 * the server is lost in between: noncurrent content, the ordinary copy, the history, and deletions.
 */

import { isDeepStrictEqual } from "node:util";
import { S3Error } from "../../../base/errors.ts";
import type {
  Body,
  ObjectInfo,
  PinnedObject,
  VersionAddress,
} from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import { ImportStopped } from "../../../jobs/import_contract.ts";
import { download } from "../../import/remote_read.ts";
import { copyRange } from "../../remote/copy_within.ts";
import { mayHaveLostMetadata } from "../../remote/lost_metadata.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError, unlessStatus } from "../../remote/remote_error.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { readVersions } from "./local_keys.ts";
import { type CopyChunk, hasSavedBytes, type HistoryFolder } from "./history_folder.ts";
import {
  identityOf,
  isInCopy,
  isPlain,
  isSaved,
  keepRemoved,
  type KeyHistory,
  recordedIdOf,
  type RecordedObject,
  type RecordedVersion,
  toRecorded,
} from "./key_history.ts";
import { borrowChunks } from "../../remote/source_bytes.ts";
import { CHUNK_BYTES, chunkDigestOf } from "./send_chunks.ts";
import { INLINE_BYTES_MAX } from "./sealed_history.ts";
import { beginUpload, endUpload } from "./unfinished_uploads.ts";
import { storedBytesOf } from "../../../store/etag_hash.ts";
import type { PartialUploads } from "../../remote/partial_uploads.ts";

export interface HistoryWriterOptions {
  readonly store: Store<unknown>;
  readonly address: VersionAddress;
  /** The place of the ordinary copies. */
  readonly remote: RemoteBucket;
  readonly folder: HistoryFolder;
  readonly copiesDeletions: boolean;
  readonly isVersioned: boolean;
  /** Selects the versions whose deletion is recorded. Any other absent version may be lost. */
  readonly isDeleted: (version: RecordedVersion) => boolean;
  /** Describes the ordinary copy as the null version. */
  readonly describeCopy: () => Promise<RecordedObject | undefined>;
  /** Whether content that the history records as saved must be sent again. */
  readonly isResend: boolean;
  readonly past?: PastHooks | undefined;
  readonly uploads?: PartialUploads | undefined;
}

/** Connects a history to the past of its key, with which it shares saved content. */
export interface PastHooks {
  readonly nowMs: number;
  /** Runs before the history is changed to have these versions. */
  record(
    existing: readonly RecordedVersion[],
    copy: RemoteObject | undefined,
    removed: readonly RecordedVersion[],
  ): Promise<void>;
  /** Returns the `recordedIdOf` each version whose chunks the past uses. */
  listUsed(): Promise<readonly string[]>;
}

/** A version was removed or replaced while it was read. The queue has an entry for that change. */
class VersionGone extends Error {}

/** Returns the versions of a key, newest first. */
export async function readRecorded(
  store: Store<unknown>,
  address: VersionAddress,
  isVersioned = true,
): Promise<RecordedVersion[]> {
  return [...(await readVersions(store, address, isVersioned)).values()].map(toRecorded);
}

/** Returns the ordinary copy. A key that is too long for the target has none. */
export function findCopy(remote: RemoteBucket, key: string): Promise<RemoteObject | undefined> {
  return remote.isSealed ? Promise.resolve(undefined) : unlessStatus([400], remote.head(key));
}

/** An instance performs one update. */
export class HistoryWriter {
  readonly #options: HistoryWriterOptions;
  readonly #old: KeyHistory | undefined;
  readonly #isDamaged: boolean;
  /** The versions that the target had before this update. */
  readonly #recorded: RecordedVersion[];
  /** The objects whose parts or saved content are known, by `recordedIdOf`. */
  readonly #known = new Map<string, RecordedObject>();
  /** The ids of the versions whose content this update has sent. */
  readonly #sent = new Set<string>();
  /** The ids of the uploads that stay recorded as unfinished until the history is written. */
  readonly #unfinished: string[] = [];
  sentBytes = 0;
  /** Whether this update has saved any content, even if it had no bytes to send. */
  hasSaved = false;

  static async open(options: HistoryWriterOptions): Promise<HistoryWriter> {
    return new HistoryWriter(options, await options.folder.find(options.address.key));
  }

  private constructor(options: HistoryWriterOptions, old: KeyHistory | "damaged" | undefined) {
    this.#options = options;
    this.#isDamaged = old === "damaged";
    this.#old = old === "damaged" ? undefined : old;
    this.#recorded = [...this.#old?.versions ?? []];
    for (const version of this.#recorded) {
      if (version.kind === "object") this.#known.set(recordedIdOf(version), version);
    }
  }

  /** Saves the content that would be lost when the ordinary copy is replaced or deleted. */
  async prepare(mayDelete: boolean): Promise<void> {
    const existing = await readRecorded(this.#options.store, this.#options.address);
    try {
      for (const version of existing.slice(1)) await this.#complete(version, true);
    } catch (error) {
      if (!isGone(error)) throw error;
    }
    if (mayDelete || existing[0]?.kind === "object") await this.#saveRemoved(existing);
  }

  /** Writes the history, after the ordinary copy has been updated or `isRefused`. */
  async finish(isRefused = false): Promise<void> {
    const { store, address, remote, folder, copiesDeletions, isDeleted, past } = this.#options;
    const { key } = address;
    const { isVersioned } = this.#options;
    const copy = await findCopy(remote, key);
    const existing: RecordedVersion[] = [];
    try {
      for (const [index, version] of (await readRecorded(store, address, isVersioned)).entries()) {
        const isCopied = index === 0 && version.kind === "object" && isInCopy(version.info, copy);
        existing.push(await this.#complete(version, isRefused || !isCopied, index === 0));
      }
    } catch (error) {
      if (isGone(error)) return;
      throw error;
    }
    const nowMs = past?.nowMs ?? Date.now();
    const old = this.#recorded.map((it) => {
      if (it.kind === "marker") return it;
      const mayBeLost = it.removedMs === undefined || it.isUnexplained;
      const isUnexplained = past && isVersioned && mayBeLost && !isDeleted(it);
      return {
        ...it,
        ...this.#known.get(recordedIdOf(it)),
        isUnexplained: isUnexplained || undefined,
      };
    });
    // In a copy with a past, only the expiry drops the deleted versions.
    const keepMs = past || copiesDeletions ? Infinity : undefined;
    const retained = copiesDeletions && !past ? old.filter((it) => !isDeleted(it)) : old;
    const removed = keepRemoved(retained, existing, copy, nowMs, keepMs);
    await past?.record(existing, copy, removed);
    const versions = [...existing, ...removed];
    const identity = copy && identityOf(copy);
    const earlierMs = identity === this.#old?.copy ? this.#old?.deletedMs : undefined;
    const deletedMs = existing.length === 0 ? earlierMs ?? nowMs : undefined;
    const history = JSON.parse(JSON.stringify({ key, copy: identity, deletedMs, versions }));
    const isStored = this.#old !== undefined || this.#isDamaged;
    const isNeeded = needsHistory(history, copy, folder.origin);
    const { lacksOrigin: _, writtenMs: _written, ...stored } = { ...this.#old };
    // Only a target that copies deletions is sure to permit them.
    if (isStored && !isNeeded && copiesDeletions) await folder.delete(key);
    else if (isDeepStrictEqual(history, stored)) await this.#resendLost(existing);
    else if (isStored || isNeeded) await folder.put(history);
    for (const id of this.#unfinished) await endUpload(folder, id);
    for (const id of this.#sent) this.#options.uploads?.remove(id);
    const kept = new Set(versions.map(recordedIdOf));
    const unused = [...this.#known.values()].filter((it) =>
      it.savedHash && !kept.has(recordedIdOf(it))
    );
    const inPast = unused.length > 0 ? await past?.listUsed() : [];
    for (const version of unused) {
      if (!inPast?.includes(recordedIdOf(version))) await folder.deleteContent(version);
    }
  }

  /** Checks the saved content. An update that changes nothing comes from a failed comparison. */
  async #resendLost(existing: readonly RecordedVersion[]): Promise<void> {
    const { store, address, folder, uploads } = this.#options;
    for (const version of existing.filter(isSaved)) {
      if (await folder.hasContent(version)) continue;
      const open = (): Body => readStored(store, version, address.pinned);
      await folder.saveContent(version, open, undefined, uploads)
        .catch((error) => isGone(error) || Promise.reject(error));
      this.#sent.add(recordedIdOf(version));
      this.sentBytes += version.info.size;
      this.hasSaved = true;
    }
  }

  /** Adds the parts and the saved hash to an existing version. */
  async #complete(
    listed: RecordedVersion,
    mustSave: boolean,
    isFirst = false,
  ): Promise<RecordedVersion> {
    if (listed.kind === "marker") return listed;
    const { store, address, folder, isResend, uploads } = this.#options;
    const id = recordedIdOf(listed);
    const { parts, savedHash, chunkDigests } = this.#known.get(id) ?? {};
    let version: RecordedObject = { ...listed, parts, savedHash, chunkDigests };
    if (listed.info.partCount !== undefined && version.parts === undefined) {
      const parts = await store.findParts({ ...listed.info, isBackground: true });
      if (parts?.length !== listed.info.partCount) throw new VersionGone();
      version = { ...version, parts };
    }
    if (version.savedHash === undefined ? mustSave : isResend && !this.#sent.has(id)) {
      const copy = await this.#findCopier(listed);
      const open = (): Body => readStored(store, listed, address.pinned);
      const isCarried = folder.isSealed && isFirst && version.savedHash === undefined &&
        storedBytesOf(listed.info).size <= INLINE_BYTES_MAX;
      if (await beginUpload(folder, version)) this.#unfinished.push(id);
      const saved = await (isCarried
        ? folder.holdContent(version, open)
        : folder.saveContent(version, open, copy, uploads));
      version = { ...version, ...saved };
      this.#sent.add(id);
      this.sentBytes += listed.info.size;
      this.hasSaved = true;
    }
    this.#known.set(id, version);
    return version;
  }

  /** Returns a function that spares the upload of a version which the ordinary copy has. */
  async #findCopier({ info }: RecordedObject): Promise<CopyChunk | undefined> {
    const { remote, isResend } = this.#options;
    if (remote.isSealed && !isResend) return await this.#findMoved(info) ?? this.#findEarlier(info);
    // An encrypted version is saved as ciphertext, which the ordinary copy does not have.
    if (isResend || info.meta.encryption) return undefined;
    const copy = await findCopy(remote, info.key);
    if (copy === undefined || !isInCopy(info, copy)) return undefined;
    const from = { remote, key: info.key, versionId: undefined };
    return (to, start, bytes) => copyRange(from, copy, to, start, bytes);
  }

  /** Returns a function that copies the chunks which a moved file has under its earlier key. */
  async #findMoved(info: ObjectInfo): Promise<CopyChunk | undefined> {
    const { store, folder } = this.#options;
    if (storedBytesOf(info).size <= INLINE_BYTES_MAX) return undefined;
    for (const key of store.index.moves?.listOldKeys(info) ?? []) {
      const [old] = await folder.listSaved(key);
      if (old === undefined || !await hasSavedBytes(store, info, old)) continue;
      return this.#copierFrom(old, info);
    }
    return undefined;
  }

  /** Returns a function that copies the chunks which the key's previous content starts with. */
  #findEarlier(info: ObjectInfo): CopyChunk | undefined {
    const old = this.#recorded.find(isSaved);
    if (old === undefined || info.size <= CHUNK_BYTES) return undefined;
    const copy = this.#copierFrom(old, info);
    return async (to, start, bytes) =>
      old.chunkDigests?.[start / CHUNK_BYTES] === chunkDigestOf(bytes) &&
      await copy(to, start, bytes);
  }

  #copierFrom(old: RecordedObject, { size }: ObjectInfo): CopyChunk {
    return async (to, start, bytes) => {
      const isCopied = await this.#options.folder.copyChunk(old, to, start);
      if (isCopied) this.sentBytes -= Math.min(bytes.length, Math.max(0, size - start));
      return isCopied;
    };
  }

  /**
   * Saves a removed version whose only content is the ordinary copy. Emptying a bucket removes the
   * current version first, and the version that then becomes current would overwrite that copy.
   */
  async #saveRemoved(existing: readonly RecordedVersion[]): Promise<void> {
    const { address: { key }, remote, folder, copiesDeletions, isDeleted, uploads } = this.#options;
    const ids = new Set(existing.map(({ info }) => versionIdOf(info)));
    const version =
      this.#known.values().find(({ info, savedHash }) =>
        savedHash === undefined && !ids.has(versionIdOf(info))
      ) ?? await this.#findUnrecorded(existing);
    if (version === undefined || (copiesDeletions && isDeleted(version))) return;
    const copy = await findCopy(remote, key);
    if (copy === undefined || !isInCopy(version.info, copy) || copy.isArchived) return;
    const open = () => download({ remote, key, versionId: undefined }, copy);
    try {
      const plain = asPlaintext(version, copy);
      const saved = await folder.saveContent(plain, open, await this.#findCopier(version), uploads);
      this.#sent.add(recordedIdOf(plain));
      if (!this.#known.has(recordedIdOf(version))) this.#recorded.push(version);
      this.#known.set(recordedIdOf(version), { ...plain, ...saved });
    } catch (error) {
      if (error instanceof ImportStopped) throw error.cause;
      // A damaged copy of a deleted version must not hold up the versions that exist.
      if (remote.signal.aborted || (error instanceof RemoteError && error.isRetryable)) throw error;
    }
  }

  /** Returns the object from before versioning, which had no history, if the server lacks it. */
  async #findUnrecorded(existing: readonly RecordedVersion[]): Promise<RecordedObject | undefined> {
    const { address: { key }, remote, describeCopy, past } = this.#options;
    const isRecorded = this.#recorded.some(({ kind }) => kind === "object") ||
      [...existing, ...this.#recorded].some(({ info }) => versionIdOf(info) === NULL_VERSION);
    // A past saves whatever is replaced.
    if (isRecorded || past !== undefined) return undefined;
    const copy = await findCopy(remote, key);
    if (copy?.marker === undefined) return undefined;
    const isExisting = existing.some((it) => it.kind === "object" && isInCopy(it.info, copy));
    return isExisting ? undefined : await describeCopy();
  }
}

/** Describes a version as its ordinary copy. Without `bytes`, a restore encrypts it again. */
export function asPlaintext(version: RecordedObject, { marker }: RemoteObject): RecordedObject {
  const { info, parts } = version;
  if (info.meta.encryption === undefined) return version;
  const { bytes: _bytes, ...encryption } = info.meta.encryption;
  const contentHash = (marker?.partSizes?.length === parts?.length && marker?.hash) || info.etag;
  return { ...version, info: { ...info, meta: { ...info.meta, encryption, contentHash } } };
}

/** Returns whether a restore needs the history, given the ordinary copy. */
function needsHistory(
  { versions }: KeyHistory,
  copy: RemoteObject | undefined,
  origin: string,
): boolean {
  const [first] = versions;
  if (first === undefined) return copy !== undefined;
  const isCopied = first.kind === "object" && first.removedMs === undefined &&
    first.savedHash === undefined && copy !== undefined;
  if (!isCopied || !isPlain(versions)) return true;
  if (copy.hasChangedMetadata && !mayHaveLostMetadata(first.info, origin, copy)) return true;
  // A history would hide the metadata that only the ordinary copy still has.
  return copy.marker?.modifiedMs !== first.info.modifiedMs &&
    !mayHaveLostMetadata(first.info, origin, copy);
}

/** The chunks share a buffer, which suits `saveContent` because it copies each one. */
async function* readStored(
  store: Store<unknown>,
  version: RecordedObject,
  pinned: PinnedObject | undefined,
): Body {
  const { bucket, key, versionId = NULL_VERSION } = version.info;
  using object = await store.openStored({ bucket, key, versionId, pinned, isBackground: true });
  if (recordedIdOf({ kind: "object", info: object.info }) !== recordedIdOf(version)) {
    throw new VersionGone();
  }
  yield* borrowChunks(object);
}

function isGone(error: unknown): boolean {
  return error instanceof VersionGone || (error instanceof S3Error &&
    ["NoSuchKey", "NoSuchVersion", "MethodNotAllowed"].includes(error.code));
}
