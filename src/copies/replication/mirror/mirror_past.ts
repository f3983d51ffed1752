/** Stores the past of a mirror's buckets in `.past/BUCKET/CREATED/`. */

import { Buffer } from "node:buffer";
import { BatchFacts } from "../../../base/disk/batch_facts.ts";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";
import {
  diskFiles,
  type Files,
  type FileStat,
  isUnreadable,
  READ_BUFFER_BYTES,
} from "../../../base/disk/files.ts";
import { FolderSyncs } from "../../../base/disk/folder_syncs.ts";
import { parentOf } from "../../../base/disk/paths.ts";
import { S3Error } from "../../../base/errors.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { Body, BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { versionIdOf } from "../../../store/version_id.ts";
import type { SourceObject } from "../../../jobs/import_contract.ts";
import { storeSource } from "../../import/store_source.ts";
import { type BucketId, originOf } from "../../remote/marker.ts";
import { listVersionedKeys, readVersions } from "../format/local_keys.ts";
import {
  type KeyPast,
  PASTS,
  retain,
  type SavedObject,
  savedOf,
  stateIdOf,
} from "../past/key_past.ts";
import {
  type CopiedKey,
  type CopiedObject,
  findVersionOf,
  type KeyVersions,
  type PastStorage,
  type Purge,
  type RestorableVersion,
} from "../past/past_storage.ts";
import { recordedIdOf } from "../format/key_history.ts";
import { damaged, decodeDocument } from "../format/reserved_objects.ts";
import { listIncomplete } from "./incomplete_buckets.ts";
import { removeKey } from "./stored_versions.ts";
import { inBatches, TimeSlice } from "../../../base/async/concurrency.ts";
import type { Horizon } from "../past/retention.ts";
import { readSmallFile } from "../../../base/disk/small_files.ts";
import { type StateFile, stateFile } from "../../../base/disk/state_file.ts";
import { type CopyReader, openCopyReader } from "../past/copy_reader.ts";
import { chunksOf } from "../../remote/source_bytes.ts";
import type { Version } from "../../../store/model.ts";

export interface OpenMirror {
  readonly store: Store<unknown>;
  /** The file operations, which fail once the mirror's disk has gone. */
  readonly files: Files;
  /** The directory syncs that concurrent writes share. */
  readonly folderSyncs?: FolderSyncs;
}

interface Deletion {
  readonly info: BucketInfo;
  readonly deletedMs: number;
}

/** Matches the file of a Deletion in `.index`. It is outside `.past` to reveal the loss of that. */
const DELETION = /^deleted-(.+)-(\d+)\.json$/;
/** The names that are sorted in memory. The directory is read again for each such page. */
const SORTED_NAMES_MAX = 20_000;

/** Opens the bucket that had this name at `atMs`. Returns undefined if the mirror knows none. */
export async function openMirrorPast(
  store: Store<unknown>,
  path: string,
  name: string,
  atMs: number,
): Promise<CopyReader | undefined> {
  const found = await findMirrorPast(store, path, name, atMs);
  return found && await openCopyReader(found.storage, found.isComplete);
}

export async function findMirrorPast(
  store: Store<unknown>,
  path: string,
  name: string,
  atMs: number,
): Promise<{ readonly storage: PastStorage; readonly isComplete: boolean } | undefined> {
  const present = (await store.findBucket(name))?.createdMs;
  const times = listPasts(diskFiles, path, name).map((it) => it.createdMs).concat(present ?? [])
    .sort((a, b) => a - b);
  const createdMs = present !== undefined && present <= atMs
    ? present
    : times.findLast((ms) => ms <= atMs) ?? times[0];
  if (createdMs === undefined) return undefined;
  const storage = new MirrorPast({ store, files: diskFiles }, path, { name, createdMs });
  return { storage, isComplete: !listIncomplete(path).includes(name) };
}

/** Deletes expired content without the catalog, which cannot be opened on a full disk. */
export async function discardExpired(
  path: string,
  bucket: BucketId,
  horizon: Horizon,
): Promise<void> {
  const folder = `${path}/.past/${bucket.name}/${bucket.createdMs}/`;
  for await (const { name } of diskFiles.readDirectory(folder + PASTS)) {
    const bytes = readSmallFile(diskFiles, folder + PASTS + name);
    const states = (bytes && decodeDocument<KeyPast>(bytes))?.states ?? [];
    const kept = savedOf(retain(states, horizon));
    for (const [id, saved] of savedOf(states)) {
      if (!kept.has(id)) diskFiles.remove(folder + nameOf(saved));
    }
  }
}

/** Returns the buckets that have a past in the mirror, but no longer exist in `store`. */
export async function listDeletedBuckets(
  store: Store<unknown>,
  files: Files,
  path: string,
): Promise<BucketId[]> {
  const deleted: BucketId[] = [];
  for (const bucket of listPasts(files, path)) {
    if ((await store.findBucket(bucket.name))?.createdMs !== bucket.createdMs) deleted.push(bucket);
  }
  return deleted;
}

/** Returns the settings of a deleted bucket. Release 0.5.0 did not record them. */
export function findDeletion(path: string, bucket: BucketId): Deletion | undefined {
  return deletionFileOf(diskFiles, path, bucket).find();
}

/** Keeps an earlier record, and resolves when the record is durable. */
export async function recordDeletion(files: Files, path: string, it: Deletion): Promise<void> {
  if (findDeletion(path, it.info) !== undefined) return;
  await deletionFileOf(files, path, it.info).save(it);
}

/** Returns the size of all files, and counts one with several links once. Paths end with "/". */
export async function measureFolders(
  files: Files,
  [...folders]: readonly string[],
): Promise<number> {
  const shared = new Set<unknown>();
  const turn = new TimeSlice();
  let bytes = 0;
  for (const folder of folders) {
    for await (const entry of files.readDirectory(folder)) {
      if (turn.isOver) await turn.rest();
      const path = folder + entry.name;
      if (entry.kind === "directory" && entry.name !== "lost+found") folders.push(`${path}/`);
      const file = entry.kind === "file" ? files.findDetails(path) : undefined;
      if (file === undefined || shared.has(file.sharedId)) continue;
      if (file.sharedId !== undefined) shared.add(file.sharedId);
      bytes += file.size;
    }
  }
  return bytes;
}

export class MirrorPast implements PastStorage {
  readonly origin: string;
  readonly path: string;
  readonly readsVersions = true;
  readonly holdsPaths = true;
  readonly #store: Store<unknown>;
  readonly #files: Files;
  readonly #folderSyncs: FolderSyncs;
  readonly #bucket: BucketId;
  readonly #mirrorPath: string;
  readonly #lost = new Set<string>();
  readonly #folders = new BatchFacts<FileStat>();

  constructor(
    { store, files, folderSyncs = new FolderSyncs(files) }: OpenMirror,
    mirrorPath: string,
    bucket: BucketId,
    readonly pace?: PastStorage["pace"],
  ) {
    this.path = `${mirrorPath}/.past/${bucket.name}/${bucket.createdMs}/`;
    this.#store = store;
    this.#files = files;
    this.#folderSyncs = folderSyncs;
    this.origin = originOf(bucket);
    this.#bucket = bucket;
    this.#mirrorPath = mirrorPath;
  }

  async noteLosses(prefix: string): Promise<void> {
    if (await this.#findBucket() === undefined) return;
    const keys = this.#store.index.listStaleKeys?.(this.#bucket.name, prefix) ?? [];
    for await (const key of keys) this.#lost.add(key);
  }

  async purge(key: string, { deletesCopy }: Purge): Promise<boolean> {
    if (deletesCopy) await removeKey(this.#store, { bucket: this.#bucket.name, key });
    return true;
  }

  async measure(includesCurrent: boolean): Promise<number> {
    const { name } = this.#bucket;
    const own = includesCurrent && await this.#findBucket() ? [name, `.versions/${name}`] : [];
    const folders = [this.path, ...own.map((it) => `${this.#mirrorPath}/${it}/`)];
    return await measureFolders(this.#files, folders);
  }

  async findUndeleted(): Promise<string | undefined> {
    for await (const key of this.listKeys("")) return key;
    return undefined;
  }

  async remove(): Promise<void> {
    const { name: bucket } = this.#bucket;
    for await (const key of this.listKeys("")) await removeKey(this.#store, { bucket, key });
    if (await this.#findBucket()) await this.#store.deleteBucket(bucket);
    await this.#removeFolder(this.path);
    this.#files.remove(deletionFileOf(this.#files, this.#mirrorPath, this.#bucket).path);
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    const stat = this.#files.stat(this.path + name);
    return stat && Buffer.concat(await Array.fromAsync(this.#readFile(name, stat)));
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return this.#writeFile(name, () => bytes);
  }

  async delete(name: string): Promise<void> {
    const path = this.path + name;
    if (this.#files.stat(path)) await this.#files.discard(path);
  }

  async *listNames(start: string): AsyncGenerator<string> {
    for await (const { name } of this.#files.readDirectory(this.path + PASTS)) {
      if ((PASTS + name).startsWith(start) && /^\w+\.\w{32}$/.test(name)) yield PASTS + name;
    }
  }

  async *listNamesAfter(after: string): AsyncGenerator<string> {
    let first: string[] = [];
    for await (const names of inBatches(this.listNames(PASTS), SORTED_NAMES_MAX)) {
      first = first.concat(names.filter((name) => name > after)).sort().slice(0, SORTED_NAMES_MAX);
    }
    yield* first;
    const last = first[SORTED_NAMES_MAX - 1];
    if (last !== undefined) yield* this.listNamesAfter(last);
  }

  async *listKeys(prefix: string): AsyncGenerator<string> {
    if (await this.#findBucket() === undefined) return;
    yield* this.#lost.values().filter((key) => key.startsWith(prefix));
    const keys = listVersionedKeys(this.#store, this.#bucket.name, { prefix, after: undefined });
    for await (const { key } of keys) if (!this.#lost.has(key)) yield key;
  }

  async findKey(key: string): Promise<CopiedKey> {
    if (this.#lost.has(key)) {
      const problem = "its file in the mirror is missing or was modified";
      return {
        current: undefined,
        problem,
        listVersions: () => Promise.resolve([]),
        listRestorable: () => this.#listRestorable(key, problem),
      };
    }
    const address = { bucket: this.#bucket.name, key };
    const bucket = await this.#findBucket();
    const newest = bucket && await this.#store.index.find(address);
    const info = newest?.kind === "object" ? newest.info : undefined;
    return {
      current: info && {
        id: stateIdOf(info),
        bytes: info.size,
        // A file can be dated in the future.
        fromMs: info.modifiedMs > Date.now() ? this.#bucket.createdMs : info.modifiedMs,
        describe: () => this.#describe(info),
        save: () => this.#save(info),
      },
      listRestorable: () => this.#listRestorable(key),
      listVersions: async () => {
        if (bucket?.versioning === undefined) return [];
        return Array.from((await readVersions(this.#store, address, true)).values(), (it) => ({
          versionId: versionIdOf(it.info),
          modifiedMs: it.info.modifiedMs,
          describe: it.kind === "marker" ? undefined : () => this.#describe(it.info),
        }));
      },
    };
  }

  /**
   * Prefers the version to the saved file. As a hard link, that file shares any damage with the
   * version, but not its repair.
   */
  async *readSaved(saved: SavedObject): Body {
    using version = await this.#openVersion(saved).catch((error) => {
      if (!(error instanceof S3Error) && !isUnreadable(error)) throw error;
      return undefined;
    });
    yield* chunksOf(version?.body() ?? this.#readFile(nameOf(saved)));
  }

  discard(saved: SavedObject): Promise<void> {
    return this.delete(nameOf(saved));
  }

  /** Deletes the files last, so that an interrupted removal still has the bucket's record. */
  async #removeFolder(path: string): Promise<void> {
    for await (const { name, kind } of this.#files.readDirectory(path)) {
      if (kind === "directory") await this.#removeFolder(`${path}${name}/`);
    }
    for await (const { name } of this.#files.readDirectory(path)) {
      await this.#files.discard(path + name);
    }
    this.#files.removeDirectory(path.slice(0, -1));
  }

  /** `loss` is the problem of the current version, which leaves only the noncurrent ones. */
  async #listRestorable(key: string, loss?: string): Promise<KeyVersions> {
    const bucket = await this.#findBucket();
    const problem = loss === undefined ? undefined : { outcome: "failed", reason: loss } as const;
    if (bucket === undefined || (problem && !bucket.versioning)) return { versions: [], problem };
    const address = { bucket: bucket.name, key };
    const found = await readVersions(this.#store, address, bucket.versioning !== undefined);
    const describe = async (it: Version): Promise<RestorableVersion> =>
      it.kind === "marker" ? it : { kind: it.kind, ...await this.#describe(it.info) };
    return { versions: await Array.fromAsync(found.values(), describe), problem };
  }

  get #isVersioned(): boolean {
    return this.#store.findRecordedBucket(this.#bucket.name)?.versioning !== undefined;
  }

  async #openVersion(saved: SavedObject): Promise<SourceObject | undefined> {
    if (!this.#isVersioned) return undefined;
    const version = await findVersionOf(saved, await this.findKey(saved.info.key));
    return (await version?.describe?.())?.open();
  }

  async #findBucket(): Promise<BucketInfo | undefined> {
    const bucket = await this.#store.findBucket(this.#bucket.name);
    return bucket?.createdMs === this.#bucket.createdMs ? bucket : undefined;
  }

  #describe(info: ObjectInfo): Promise<CopiedObject> {
    const open: CopiedObject["open"] = async () => {
      const object = await storeSource(this.#store).open(info);
      if (stateIdOf(object.info) === stateIdOf(info)) return object;
      object[Symbol.dispose]();
      throw new Error("it changed in the mirror while it was read");
    };
    return Promise.resolve({ info, open });
  }

  async #save(current: ObjectInfo): Promise<SavedObject | undefined> {
    using object = await storeSource(this.#store).open(current).catch(async (error) => {
      const isLost = isUnreadable(error) ||
        (error instanceof S3Error && await this.#store.isDamaged(current));
      if (!isLost) throw error;
      return undefined;
    });
    if (object === undefined) return undefined;
    const { info, parts, evidence } = object;
    // The store replaces a file by renaming another one, so a link keeps the old content. A small
    // version is copied unless it has been moved, so that the past does not share its damage.
    const { tree } = this.#store.index;
    const path = info.meta.encryption ? undefined : await tree?.findPath(info);
    const isShared = path && this.#files.findDetails(path)?.sharedId && { isShared: true };
    const original = isShared || info.size > INLINE_BODY_BYTES_MAX ? path : undefined;
    const saved = { kind: "object", info, parts, evidence, ...isShared } as const;
    const isLinked = path && !this.#isVersioned && tree?.isSettled(info) &&
      await this.#linkDurable(path, nameOf(saved));
    if (!isLinked) await this.#writeFile(nameOf(saved), () => object.body(), original);
    return saved;
  }

  async *#readFile(name: string, stat = this.#files.stat(this.path + name)): Body {
    using file = this.#files.open(this.path + name);
    if (file === undefined) throw damaged(this.path + name);
    for (let left = stat?.size ?? 0; left > 0;) {
      const buffer = new Uint8Array(Math.min(left, READ_BUFFER_BYTES));
      // An asynchronous read of a small file costs ten times as much as a synchronous one.
      const isSmall = left <= INLINE_BODY_BYTES_MAX;
      const length = isSmall ? file.readSync(buffer) : await file.read(buffer);
      if (length === 0) return;
      left -= length;
      yield buffer.subarray(0, length);
    }
  }

  /** Links a file whose content is durable, which needs only the shared sync of the folder. */
  async #linkDurable(original: string, name: string): Promise<boolean> {
    const path = this.path + name;
    await this.#makeFolder(parentOf(path));
    if (!this.#files.link(original, path)) return false;
    await this.#syncName(path);
    return true;
  }

  /** Links the file `original` if that is possible, and writes the body otherwise. */
  async #writeFile(name: string, open: () => Body | Uint8Array, original?: string): Promise<void> {
    const files = this.#files;
    const path = this.path + name;
    const temp = `${path}.new`;
    await this.#makeFolder(parentOf(path));
    // Removing a missing file throws internally, which costs more than writing a small one.
    if (files.stat(temp, true)) files.remove(temp);
    try {
      const isLinked = original !== undefined && files.link(original, temp);
      await (isLinked ? files.sync(temp) : createSynced(files, temp, open));
      files.rename(temp, path);
    } finally {
      // A rename does nothing if both names are links to one file.
      if (files.stat(temp, true)) files.remove(temp);
    }
    await this.#syncName(path);
  }

  async #syncName(path: string): Promise<void> {
    await this.#folderSyncs.sync(parentOf(path));
  }

  async #makeFolder(path: string): Promise<void> {
    if (this.#folders.find(path, () => this.#files.stat(path)) !== undefined) return;
    await this.#makeFolder(parentOf(path));
    this.#files.makeDirectory(path, PRIVATE_FOLDER);
    await this.#syncName(path);
  }
}

/** Creates a private file, and resolves when its content is durable. */
async function createSynced(
  files: Files,
  path: string,
  open: () => Body | Uint8Array,
): Promise<void> {
  using file = files.create(path, 0o600);
  const body = open();
  // An asynchronous write of a small body costs ten times as much as a synchronous one.
  if (body instanceof Uint8Array && body.length <= INLINE_BODY_BYTES_MAX) file.writeSync(body);
  else for await (const chunk of chunksOf(body)) await file.write(chunk);
  await file.sync();
}

function nameOf(saved: SavedObject): string {
  return `versions/${recordedIdOf(saved)}`;
}

function deletionFileOf(files: Files, path: string, bucket: BucketId): StateFile<Deletion> {
  return stateFile(files, path, "deleted-BUCKET-CREATED.json", bucket.name, `${bucket.createdMs}`);
}

/** Returns the buckets that have or should have a past, or only those with this name. */
export function listPasts(files: Files, path: string, only?: string): BucketId[] {
  const list = (folder: string) =>
    files.readDirectorySync(`${path}/${folder}`).map((it) => it.name);
  const pasts = (only === undefined ? list(".past") : [only])
    .flatMap((name) => list(`.past/${name}`).map((created) => [name, created]));
  const deleted = list(".index").map((file) => DELETION.exec(file)?.slice(1) ?? []);
  return new Map([...pasts, ...deleted].map((it) => [it.join("/"), it])).values()
    .map(([name = "", created]) => ({ name, createdMs: Number(created) }))
    .filter(({ name, createdMs }) => name === (only ?? name) && Number.isFinite(createdMs))
    .toArray();
}
