/**
 * The folder of one bucket under the reserved prefix. It holds the histories of keys, and the
 * stored bytes of the versions that are not ordinary copies. The bytes of an encrypted version are
 * its ciphertext. They are saved in chunks, which need nothing but PUT and GET from a provider.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { MiB } from "../../../base/limits.ts";
import { encryptedSize } from "../../../store/encryption/chunk_format.ts";
import { EtagHash, findContentHash, storedBytesOf } from "../../../store/etag_hash.ts";
import type { Body, KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { COPY_SOURCE_HEADER } from "../../remote/seal/seal.ts";
import { encodeComponent } from "../../remote/sign_request.ts";
import { ENCRYPTION_HEADER, type RemoteObject } from "../../remote/remote_object.ts";
import { chunksOf, sourceDamaged } from "../../remote/source_bytes.ts";
import {
  bucketFolderOf,
  COMPLETE,
  HISTORIES,
  historyNameOf,
  isSaved,
  type KeyHistory,
  recordedIdOf,
  type RecordedObject,
  type RecordedVersion,
} from "./key_history.ts";
import {
  damaged,
  decodeDocument,
  deleteBytes,
  encodeDocument,
  findBytes,
  isUnauthentic,
  putBytes,
  removeBytes,
} from "./reserved_objects.ts";
import { listRevisions, refusesOverwrites } from "./revisions.ts";
import {
  decodeSealedHistory,
  encodeSealedHistory,
  INLINE_BYTES_MAX,
  sealedNameOf,
} from "./sealed_history.ts";
import type { PartialChunks, PartialUploads } from "../../remote/partial_uploads.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { ARCHIVED, isArchivedError, isOffline } from "../../remote/archived.ts";
import { overlapped, streamUnitsOf } from "../../remote/overlapped.ts";
import { Unsupported } from "../../../jobs/import_contract.ts";
import { CHUNK_BYTES, chunkDigestOf, type ChunkTransfer, sendChunks } from "./send_chunks.ts";

/** Has the target make a chunk from content that it has. Resolves to whether that succeeded. */
export type CopyChunk = (to: KeyAddress, start: number, bytes: Uint8Array) => Promise<boolean>;

/** The content that a history of an encrypted copy carries, instead of a chunk. */
interface Inline {
  /** The `recordedIdOf` the history's first version. */
  readonly id: string;
  readonly bytes: Uint8Array;
}

/** The fields with which a history describes saved bytes. */
export type SavedContent = Pick<RecordedObject, "savedHash" | "chunkDigests">;

type StoredHistory = KeyHistory & { readonly origin?: string };

/** Smaller versions do not wait for one of the target's few streams. */
const SMALL_BYTES_MAX = 1 * MiB;
/** A restore that looks up more keys lists the histories, and then skips the keys without one. */
const LOOKUPS_BEFORE_LISTING = 16;
const DELETE_CONCURRENCY = 16;
/** The chunks of one version in flight. They keep the line busy while one is being written. */
const CHUNK_READS_MAX = 5;
/** The chunks of all large versions in flight. Each stays in memory until it is verified. */
const LARGE_READS_MAX = 8;

/** Every method throws RemoteError. */
export class HistoryFolder {
  readonly origin: string;
  readonly #root: RemoteBucket;
  readonly #path: string;
  readonly #bucket: string;
  /** The content of the versions that were read together with their history. */
  readonly #carried = new WeakMap<object, Uint8Array>();
  /** The last history that was read, which spares `put` reading it again. */
  #lastRead: { readonly name: string; readonly inline: Inline | undefined } | undefined;
  /** The content that the next `put` stores. */
  #held: Inline | undefined;
  /** The id of the last content that was moved from a history into a chunk. */
  #separatedId: string | undefined;
  #lookups = 0;
  #names: Promise<ReadonlySet<string> | undefined> | undefined;
  readonly #largeReads = new Semaphore(LARGE_READS_MAX);

  /** `root` is the server-wide target. */
  constructor(root: RemoteBucket, bucket: string, origin: string) {
    this.#root = root;
    this.#bucket = bucket;
    this.origin = origin;
    this.#path = bucketFolderOf(bucket, origin);
  }

  get isSealed(): boolean {
    return this.#root.isSealed;
  }

  /** The server-wide target, and the folder's path there. */
  get place(): { readonly root: RemoteBucket; readonly path: string } {
    return { root: this.#root, path: this.#path };
  }

  /** Returns the name of a key's history inside the bucket's folder. */
  nameOf(key: string): string {
    return this.isSealed ? sealedNameOf(key) : historyNameOf(key);
  }

  async find(key: string): Promise<KeyHistory | "damaged" | undefined> {
    const name = this.nameOf(key);
    if (this.#root.client.dialect.cache !== undefined && ++this.#lookups > LOOKUPS_BEFORE_LISTING) {
      const names = await (this.#names ??= this.findAllNames());
      if (names?.has(name) === false) return undefined;
    }
    return await this.findByName(name);
  }

  /** Returns the versions whose chunks the key's history names, or none if it is damaged. */
  async listSaved(key: string): Promise<(RecordedVersion & RecordedObject)[]> {
    const history = await this.find(key);
    return typeof history === "object" ? history.versions.filter(isSaved) : [];
  }

  async findByName(name: string): Promise<KeyHistory | "damaged" | undefined> {
    await this.#root.features();
    const bytes = await findBytes(this.#root, this.#path + name);
    this.#lastRead = { name, inline: undefined };
    if (bytes === undefined) return undefined;
    const { document: stored, content } = this.isSealed
      ? decodeSealedHistory<StoredHistory>(bytes)
      : { document: decodeDocument<StoredHistory>(bytes), content: undefined };
    if (typeof stored?.key !== "string" || !Array.isArray(stored.versions)) return "damaged";
    const { origin, ...history } = stored;
    const isOwn = (origin ?? this.origin) === this.origin &&
      this.nameOf(history.key) === name &&
      history.versions.every(({ info }) =>
        info.bucket === this.#bucket && info.key === history.key
      );
    if (!isOwn) return "damaged";
    const [first] = history.versions;
    if (first !== undefined && content?.length) {
      this.#carried.set(first.info, content);
      this.#lastRead = { name, inline: { id: recordedIdOf(first), bytes: content } };
    }
    return origin === undefined ? { ...history, lacksOrigin: true } : history;
  }

  async put(history: KeyHistory): Promise<void> {
    const document = { ...history, origin: this.origin };
    const bytes = this.isSealed
      ? encodeSealedHistory({ ...document, writtenMs: Date.now() }, await this.#carry(history))
      : encodeDocument(document);
    this.#lastRead = undefined;
    await putBytes(this.#root, this.#path + this.nameOf(history.key), bytes);
  }

  delete(key: string): Promise<void> {
    return removeBytes(this.#root, this.#path + this.nameOf(key));
  }

  markComplete(): Promise<void> {
    return putBytes(this.#root, this.#path + COMPLETE, new Uint8Array());
  }

  async isComplete(): Promise<boolean> {
    const bytes = await findBytes(this.#root, this.#path + COMPLETE);
    return bytes !== undefined && !isUnauthentic(bytes);
  }

  /**
   * Saves the bytes of a version, and returns their hashes. `open` is called once a stream is free.
   * Throws SourceDamaged before the last chunk is sent, unless the bytes have the recorded hash.
   * The caller removes the version from `uploads` once a history names its chunks.
   */
  async saveContent(
    version: RecordedObject,
    open: () => Body,
    copy?: CopyChunk,
    uploads?: PartialUploads,
  ): Promise<SavedContent> {
    const { streams, signal } = this.#root;
    const { size } = storedBytesOf(version.info);
    using _stream = size > SMALL_BYTES_MAX
      ? await streams.acquire(streamUnitsOf(size), signal)
      : undefined;
    const id = recordedIdOf(version);
    const { key, modifiedMs } = version.info;
    uploads?.backoff.requireRoom(size);
    const upload = uploads?.find(id) ??
      uploads?.add({ kind: "chunks", folder: this.place.path, id, key, modifiedMs, size });
    const keys = this.listChunks(version);
    let mayCopy = copy !== undefined && (this.isSealed || !await refusesOverwrites(this.#root));
    // The plaintext of an encrypted version needs the same protection as its ordinary copy.
    const { encryption } = version.info.meta;
    const headers = encryption && !encryption.bytes ? { [ENCRYPTION_HEADER]: "AES256" } : {};
    const send: ChunkTransfer["send"] = async (index, chunk, wasSent) => {
      const key = keys[index] ?? "";
      if (wasSent && isIntact(await this.#root.head(key), chunk.length)) return;
      if (mayCopy && await copy?.(this.#root.locate(key), index * CHUNK_BYTES, chunk)) return;
      mayCopy = false;
      await putBytes(this.#root, key, chunk, headers);
    };
    let savedHash = "";
    async function* read(): Body {
      const hash = hashOf(version);
      for await (const bytes of open()) {
        hash.update(bytes);
        yield bytes;
      }
      savedHash = hash.digest();
      const expected = findContentHash(version.info) ?? version.savedHash ?? savedHash;
      if (savedHash !== expected) throw sourceDamaged();
    }
    const partial: Partial<PartialChunks> = upload?.kind === "chunks" ? upload : {};
    // `holdContent` retains a small buffer, and only the seal is known to send a copy of it.
    const freesChunks = this.isSealed && size > INLINE_BYTES_MAX;
    const digests = await sendChunks(read(), { size, streams, partial, freesChunks, send })
      .catch((error) => {
        uploads?.backoff.noteFailure(error, size, (partial.sent?.count ?? 0) * CHUNK_BYTES);
        throw error;
      });
    uploads?.backoff.noteStored(size);
    return { savedHash, chunkDigests: this.isSealed ? digests : undefined };
  }

  /** Works like `saveContent`, but leaves the small content to the `put` of the history. */
  async holdContent(version: RecordedObject, open: () => Body): Promise<SavedContent> {
    let held: Inline | undefined;
    const saved = await this.saveContent(version, open, (_to, _start, bytes) => {
      held = { id: recordedIdOf(version), bytes };
      return Promise.resolve(true);
    });
    this.#held = held;
    return saved;
  }

  /**
   * Gives a version a chunk if its history carries the content, so that it outlives the history.
   */
  async separateContent(version: RecordedObject): Promise<void> {
    const bytes = this.#carried.get(version.info);
    if (bytes !== undefined) await this.#separate({ id: recordedIdOf(version), bytes });
  }

  /** Has the target of an encrypted copy duplicate a chunk. Resolves to whether it did. */
  async copyChunk(from: RecordedObject, to: KeyAddress, start: number): Promise<boolean> {
    const { client, prefix } = this.#root;
    const source = this.#chunksOf(from)[start / CHUNK_BYTES]?.key ?? "";
    try {
      for (const key of [source, to.key.slice(prefix.length)]) {
        if ((await listRevisions(this.#root, key)).length > 0) return false;
      }
      const headers = { [COPY_SOURCE_HEADER]: encodeComponent(`/${to.bucket}/${prefix}${source}`) };
      await client.callXml({ method: "PUT", ...to, headers }, "CopyObjectResult");
      return true;
    } catch (error) {
      if (error instanceof RemoteError) return false;
      throw error;
    }
  }

  /**
   * Yields the saved chunks, and checks the digest of each first. The caller checks `savedHash`.
   */
  async *readContent(version: RecordedObject): Body {
    const carried = this.#carried.get(version.info);
    const { chunkDigests } = version;
    const { streams, signal, client: { throttle } } = this.#root;
    const read = async ([index, key]: [number, string]): Promise<Uint8Array> => {
      using _read = version.info.size > SMALL_BYTES_MAX
        ? await this.#largeReads.acquire(1, signal)
        : undefined;
      const bytes = carried ?? await findBytes(this.#root, key).catch((error) => {
        throw isArchivedError(error) ? new Unsupported(ARCHIVED) : error;
      });
      if (bytes === undefined || isUnauthentic(bytes)) throw damaged(key);
      if (chunkDigests && chunkDigests[index] !== chunkDigestOf(bytes)) throw damaged(key);
      return bytes;
    };
    const limits = { streams, callsMax: throttle?.isLimited ? 1 : CHUNK_READS_MAX };
    for await (const bytes of overlapped(this.listChunks(version).entries(), limits, read)) {
      yield* throttle?.pace([bytes], signal) ?? [bytes];
    }
  }

  /** Returns whether every chunk exists and has the right size, even if it is archived. */
  async hasContent(version: RecordedObject): Promise<boolean> {
    return await this.inspectContent(version, false) === "present";
  }

  /** `findsArchived` costs a read if a chunk has the storage class of an archive. */
  async inspectContent(
    version: RecordedObject,
    findsArchived: boolean,
  ): Promise<"present" | "archived" | "lost"> {
    const { inline } = this.#lastRead ?? {};
    if (this.#carried.has(version.info) || (inline && inline.id === recordedIdOf(version))) {
      return "present";
    }
    let isArchived = findsArchived ? undefined : false;
    for (const { key, size } of this.#chunksOf(version)) {
      const chunk = await this.#root.head(key);
      if (!isIntact(chunk, size)) return "lost";
      if (chunk?.isArchived) isArchived ??= await isOffline(this.#root, key, chunk);
    }
    return isArchived ? "archived" : "present";
  }

  listChunks(version: RecordedObject): string[] {
    return this.#chunksOf(version).map(({ key }) => key);
  }

  async deleteContent(version: RecordedObject): Promise<void> {
    this.#separatedId = undefined;
    for (const { key } of this.#chunksOf(version)) await deleteBytes(this.#root, key);
  }

  /**
   * Deletes the chunks of the version that has this `recordedIdOf` and `size` stored bytes. Stops
   * and returns false at the target's first refusal.
   */
  async deleteChunks({ id, size }: { id: string; size: number }): Promise<boolean> {
    this.#separatedId = undefined;
    let isAllowed = true;
    await eachLimited(this.chunksById(id, size), DELETE_CONCURRENCY, async ({ key }) => {
      if (isAllowed && !await deleteBytes(this.#root, key)) isAllowed = false;
    });
    return isAllowed;
  }

  /** Returns the names of all histories if they fit into one page, as they do for most buckets. */
  async findAllNames(): Promise<ReadonlySet<string> | undefined> {
    const { objects, token } = await this.#root.listPage(this.#path + HISTORIES, undefined);
    const names = objects.map(({ key }) => key.slice(this.#path.length));
    return token === undefined ? new Set(names) : undefined;
  }

  /** Returns the content that a new history carries. What it stops carrying gets a chunk first. */
  async #carry({ key, versions }: KeyHistory): Promise<Uint8Array | undefined> {
    const ids = versions.map(recordedIdOf);
    const old = await this.#findInline(this.nameOf(key));
    if (old !== undefined && ids.lastIndexOf(old.id) > 0) await this.#separate(old);
    return [this.#held, old].find((inline) => inline && inline.id === ids[0])?.bytes;
  }

  async #findInline(name: string): Promise<Inline | undefined> {
    if (this.#lastRead?.name === name) return this.#lastRead.inline;
    const history = await this.findByName(name);
    const first: RecordedVersion | undefined = typeof history === "object"
      ? history.versions[0]
      : undefined;
    const bytes = first && this.#carried.get(first.info);
    return first && bytes && { id: recordedIdOf(first), bytes };
  }

  async #separate({ id, bytes }: Inline): Promise<void> {
    if (this.#separatedId === id) return;
    await putBytes(this.#root, `${this.#path}versions/${id}.0`, bytes);
    this.#separatedId = id;
  }

  #chunksOf(version: RecordedObject): { key: string; size: number }[] {
    return this.chunksById(recordedIdOf(version), storedBytesOf(version.info).size);
  }

  chunksById(id: string, size: number): { key: string; size: number }[] {
    const name = `${this.#path}versions/${id}`;
    return Array.from({ length: Math.ceil(size / CHUNK_BYTES) }, (_, index) => ({
      key: `${name}.${index}`,
      size: Math.min(CHUNK_BYTES, size - index * CHUNK_BYTES),
    }));
  }
}

/** Returns whether the stored bytes of a local object are those of a saved version. */
export async function hasSavedBytes(
  store: Store<unknown>,
  info: ObjectInfo,
  saved: RecordedObject,
): Promise<boolean> {
  if (storedBytesOf(info).size !== storedBytesOf(saved.info).size) return false;
  if (findContentHash(info) === saved.savedHash) return true;
  const { bucket, key, versionId = NULL_VERSION } = info;
  using object = await store.openStored({ bucket, key, versionId, isBackground: true });
  const hash = hashOf(saved);
  for await (const bytes of chunksOf(object.body())) hash.update(bytes);
  return hash.digest() === saved.savedHash;
}

function isIntact(chunk: RemoteObject | undefined, size: number): boolean {
  return chunk?.size === size && !chunk.isDamaged;
}

function hashOf({ info, parts }: RecordedObject): EtagHash {
  const isCiphertext = info.meta.encryption?.bytes !== undefined;
  return new EtagHash(parts?.map(({ size }) => isCiphertext ? encryptedSize(size) : size));
}
