/** Stores the past of a mirror's buckets in `.past/BUCKET/CREATED/`. */

import { Buffer } from "node:buffer";
import { PRIVATE_FOLDER } from "../../../base/disk/file_access.ts";
import {
  diskFiles,
  type Files,
  isUnreadable,
  READ_BUFFER_BYTES,
} from "../../../base/disk/files.ts";
import { parentOf } from "../../../base/disk/paths.ts";
import { S3Error } from "../../../base/errors.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { Body, BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { versionIdOf } from "../../../store/version_id.ts";
import type { SourceObject } from "../../import/import_contract.ts";
import { storeSource } from "../../import/store_sink.ts";
import { originOf } from "../../remote/marker.ts";
import { listVersionedKeys, readVersions } from "../local_keys.ts";
import { PASTS, type SavedObject, stateIdOf } from "../past/key_past.ts";
import { openPastSource, type PastSource } from "../past/past_source.ts";
import {
  type BucketId,
  type CopiedKey,
  type CopiedObject,
  findBucketPast,
  findVersionOf,
  inBatches,
  type PastStorage,
} from "../past/past_storage.ts";
import { recordedIdOf } from "../server/key_history.ts";
import { damaged } from "../server/reserved_objects.ts";
import { listIncomplete } from "./incomplete_buckets.ts";
import type { OpenMirror } from "./mirror_store.ts";

/** The names that are sorted in memory. The directory is read again for each such page. */
const SORTED_NAMES_MAX = 20_000;

/** Opens the bucket that had this name at `atMs`. Returns undefined if the mirror knows none. */
export async function openMirrorPast(
  store: Store<unknown>,
  path: string,
  name: string,
  atMs: number,
): Promise<PastSource | undefined> {
  const present = (await store.findBucket(name))?.createdMs;
  const times = [...listCreations(diskFiles, path, name), present ?? []].flat()
    .sort((a, b) => a - b);
  const createdMs = present !== undefined && present <= atMs
    ? present
    : times.findLast((ms) => ms <= atMs) ?? times[0];
  if (createdMs === undefined) return undefined;
  const storage = new MirrorPast({ store, files: diskFiles }, path, { name, createdMs });
  const source = await openPastSource(storage, !listIncomplete(path).includes(name));
  return {
    ...source,
    find: (key, ms) => storage.noteLosses(key).then(() => source.find(key, ms)),
    async *list(prefix, ms) {
      await storage.noteLosses(prefix);
      yield* source.list(prefix, ms);
    },
  };
}

/** Removes the expired past of deleted buckets. Returns the time at which more of it expires. */
export async function expireDeletedBuckets(
  mirror: OpenMirror,
  path: string,
  nowMs: number,
): Promise<number> {
  const { store, files } = mirror;
  let nextMs = Infinity;
  for (const bucket of await listDeletedBuckets(store, files, path)) {
    const past = new MirrorPast(mirror, path, bucket);
    const changedMs = files.stat(past.path + PASTS)?.mtimeMs;
    const dueMs = changedMs === undefined ? 0 : changedMs + (await past.findKeepMs() ?? Infinity);
    if (dueMs <= nowMs) await past.remove();
    else nextMs = Math.min(nextMs, dueMs);
  }
  return nextMs;
}

/** Returns the buckets that have a past in the mirror, but no longer exist in `store`. */
export async function listDeletedBuckets(
  store: Store<unknown>,
  files: Files,
  path: string,
): Promise<BucketId[]> {
  const deleted: BucketId[] = [];
  for (const { name } of files.readDirectorySync(`${path}/.past`)) {
    for (const createdMs of listCreations(files, path, name)) {
      if ((await store.findBucket(name))?.createdMs !== createdMs) {
        deleted.push({ name, createdMs });
      }
    }
  }
  return deleted;
}

export class MirrorPast implements PastStorage {
  readonly origin: string;
  readonly path: string;
  readonly readsVersions = true;
  readonly holdsPaths = true;
  readonly #store: Store<unknown>;
  readonly #files: Files;
  readonly #bucket: BucketId;
  readonly #lost = new Set<string>();

  constructor({ store, files }: OpenMirror, mirrorPath: string, bucket: BucketId) {
    this.path = `${mirrorPath}/.past/${bucket.name}/${bucket.createdMs}/`;
    this.#store = store;
    this.#files = files;
    this.origin = originOf(bucket);
    this.#bucket = bucket;
  }

  /** Finds the lost and modified files, which the store would take for deliberate changes. */
  async noteLosses(prefix: string): Promise<void> {
    if (await this.#findBucket() === undefined) return;
    const keys = this.#store.index.listStaleKeys?.(this.#bucket.name, prefix) ?? [];
    for await (const key of keys) this.#lost.add(key);
  }

  async findKeepMs(): Promise<number | undefined> {
    const record = await findBucketPast(this);
    return record === "damaged" ? undefined : record?.keepMs;
  }

  async remove(): Promise<void> {
    for (const folder of ["versions/", PASTS, ""].map((name) => this.path + name)) {
      for await (const { name } of this.#files.readDirectory(folder)) {
        await this.#files.discard(folder + name);
      }
      this.#files.removeDirectory(folder.slice(0, -1));
    }
  }

  async read(name: string): Promise<Uint8Array | undefined> {
    if (this.#files.stat(this.path + name) === undefined) return undefined;
    return Buffer.concat(await Array.fromAsync(this.#readFile(name)));
  }

  write(name: string, bytes: Uint8Array): Promise<void> {
    return this.#writeFile(name, () => bytes);
  }

  async delete(name: string): Promise<void> {
    if (this.#files.stat(this.path + name)) await this.#files.discard(this.path + name);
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
    for await (const { key } of keys) yield key;
  }

  async findKey(key: string): Promise<CopiedKey> {
    if (this.#lost.has(key)) {
      const problem = "its file in the mirror is missing or was modified";
      return { current: undefined, problem, listVersions: () => Promise.resolve([]) };
    }
    const address = { bucket: this.#bucket.name, key };
    const bucket = await this.#findBucket();
    const newest = bucket && await this.#store.index.find(address);
    const info = newest?.kind === "object" ? newest.info : undefined;
    return {
      current: info && {
        id: stateIdOf(info),
        // A file can be dated in the future.
        fromMs: info.modifiedMs > Date.now() ? this.#bucket.createdMs : info.modifiedMs,
        describe: () => this.#describe(info),
        save: () => this.#save(info),
      },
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
    const body = version?.body() ?? this.#readFile(nameOf(saved));
    yield* body instanceof Uint8Array ? [body] : body;
  }

  discard(saved: SavedObject): Promise<void> {
    return this.delete(nameOf(saved));
  }

  async #openVersion(saved: SavedObject): Promise<SourceObject | undefined> {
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
    const saved = { kind: "object", info, parts, evidence } as const;
    // The store replaces a large file by renaming another one, so a link keeps the old content.
    const isLinkable = info.size > INLINE_BODY_BYTES_MAX && info.meta.encryption === undefined;
    const original = isLinkable ? this.#store.index.tree?.findPath(info) : undefined;
    await this.#writeFile(nameOf(saved), () => object.body(), original);
    return saved;
  }

  async *#readFile(name: string): Body {
    const size = this.#files.stat(this.path + name)?.size ?? 0;
    using file = this.#files.open(this.path + name);
    if (file === undefined) throw damaged(this.path + name);
    for (let left = size; left > 0;) {
      const buffer = new Uint8Array(Math.min(left, READ_BUFFER_BYTES));
      const length = await file.read(buffer);
      if (length === 0) return;
      left -= length;
      yield buffer.subarray(0, length);
    }
  }

  /** Links the file `original` if that is possible, and writes the body otherwise. */
  async #writeFile(name: string, open: () => Body | Uint8Array, original?: string): Promise<void> {
    const [files, path] = [this.#files, this.path + name];
    const temp = `${path}.new`;
    await this.#makeFolder(parentOf(path));
    files.remove(temp);
    try {
      if (original === undefined || !files.link(original, temp)) {
        using file = files.create(temp, 0o600);
        const body = open();
        for await (const chunk of body instanceof Uint8Array ? [body] : body) {
          await file.write(chunk);
        }
      }
      await files.sync(temp);
      files.rename(temp, path);
    } finally {
      files.remove(temp);
    }
    await files.sync(parentOf(path));
  }

  async #makeFolder(path: string): Promise<void> {
    if (this.#files.stat(path) !== undefined) return;
    await this.#makeFolder(parentOf(path));
    this.#files.makeDirectory(path, PRIVATE_FOLDER);
    await this.#files.sync(parentOf(path));
  }
}

function nameOf(saved: SavedObject): string {
  return `versions/${recordedIdOf(saved)}`;
}

function listCreations(files: Files, path: string, bucket: string): number[] {
  return files.readDirectorySync(`${path}/.past/${bucket}`).map(({ name }) => Number(name))
    .filter(Number.isFinite);
}
