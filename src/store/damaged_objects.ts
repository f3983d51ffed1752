/**
 * Tracks the object versions that are known to be damaged. Each has a marker file,
 * `.index/damaged-ID`, so that the main thread, the workers and `zs3 check` can all add entries
 * without a lock, and the entries survive a restart.
 */

import { hash } from "node:crypto";
import { diskFiles, type Files, unlessUnreadable } from "../base/disk/files.ts";
import { S3Error } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import { type StateFile, stateFile } from "../base/disk/state_file.ts";
import type { ObjectInfo } from "./object_store.ts";

export const DAMAGED_OBJECTS_NAMED_MAX = 10; // entries among the problems that `zs3 status` prints

/** The message of a refused read. The S3 client of other zs3 servers recognizes it. */
export const DAMAGED_MESSAGE =
  "The stored data of the object is damaged. `zs3 status` shows the details.";

/** The stored bytes of an object do not have the recorded hash. */
export class ObjectDamaged extends S3Error {
  /** `mayBeEdit` is set in a served folder, where the difference may be the work of its owner. */
  constructor(readonly mayBeEdit = false) {
    super("InternalError", { message: DAMAGED_MESSAGE });
  }
}

/** The fields that identify a version. A new upload of the same bytes has another `modifiedMs`. */
export type ObjectIdentity = Pick<
  ObjectInfo,
  "bucket" | "key" | "versionId" | "etag" | "modifiedMs"
>;

export interface FoundDamage extends ObjectIdentity {
  /** The hash that the damaged bytes had when they were last read completely. */
  foundHash?: string | undefined;
}

export interface DamagedObject extends FoundDamage {
  readonly foundMs: number;
  /** A clause that describes the damage, such as "its bytes do not have the recorded hash". */
  readonly reason: string;
}

export const WRONG_HASH = "its bytes do not have the recorded hash";
/** The reason for an object whose bytes may be intact on a disk or node that is out of service. */
export const BLOCK_UNREACHABLE = "a block of it cannot be found on any reachable node";

/** The index of the shared counter of changes to the marker files. */
const REVISION = 0;
/** The index of the shared flag that is set once a marker file could not be written. */
const UNSAVED = 1;

const MARKER_NAME = /^damaged-([0-9a-f]{64})$/;

/** The coarsest resolution of directory modification times, which FAT has. */
const MTIME_RESOLUTION_MS = 2000;

export interface DamagedObjectsOptions {
  /** On a worker, the `memory` of the main thread's instance. */
  readonly memory?: SharedArrayBuffer;
  /** The operations that create marker files. */
  readonly files?: Files;
}

export class DamagedObjects {
  /** The buffer to pass to workers. */
  readonly memory: SharedArrayBuffer;
  readonly #dataDir: string;
  readonly #folder: string;
  readonly #files: Files;
  readonly #shared: Int32Array;
  readonly #entries = new Map<string, DamagedObject>();
  /** The ids of the entries that exist only in this thread's memory. */
  readonly #unsaved = new Set<string>();
  #revision: number | undefined;
  #loadedMs = -Infinity;

  constructor(dataDir: string, { memory, files = diskFiles }: DamagedObjectsOptions = {}) {
    this.memory = memory ?? new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT);
    this.#dataDir = dataDir;
    this.#folder = `${dataDir}/.index`;
    this.#files = files;
    this.#shared = new Int32Array(this.memory);
  }

  /** Whether some thread knows of damage that the other threads cannot see. */
  get hasUnsaved(): boolean {
    return Atomics.load(this.#shared, UNSAVED) !== 0;
  }

  get size(): number {
    return this.#current().size;
  }

  has(object: ObjectIdentity): boolean {
    return this.find(object) !== undefined;
  }

  find(object: ObjectIdentity): DamagedObject | undefined {
    const entries = this.#current();
    return entries.size > 0 ? entries.get(identify(object)) : undefined;
  }

  list(): MapIterator<DamagedObject> {
    return this.#current().values();
  }

  /** Returns the names of the first entries, for the reports that nodes send each other. */
  listNames(): string[] {
    return [...this.list().take(DAMAGED_OBJECTS_NAMED_MAX).map(describeObject)];
  }

  /**
   * Records damage, or the new hash of known damage. If the disk refuses the marker file, the entry
   * lasts until a restart.
   */
  add(object: FoundDamage, reason: string): void {
    const { bucket, key, versionId, etag, modifiedMs, foundHash } = object;
    const known = this.find(object);
    if (known === undefined && this.size >= LIMITS.damagedObjectsMax) return;
    if (known !== undefined && (foundHash === undefined || foundHash === known.foundHash)) return;
    const entry: DamagedObject = known ??
      { bucket, key, versionId, etag, modifiedMs, reason, foundMs: Date.now() };
    if (foundHash !== undefined) entry.foundHash = foundHash;
    const id = identify(entry);
    this.#entries.set(id, entry);
    try {
      this.#save(id, entry);
      this.#publish();
    } catch {
      if (known !== undefined) return;
      this.#unsaved.add(id);
      Atomics.store(this.#shared, UNSAVED, 1);
    }
  }

  remove(object: ObjectIdentity): void {
    const id = identify(object);
    if (!this.#unsaved.delete(id)) this.#fileOf(id).remove();
    this.#entries.delete(id);
    this.#publish();
  }

  /** Loads the changes of other processes, and notifies the other threads of them. */
  refresh(): void {
    const changedMs = diskFiles.stat(this.#folder)?.mtimeMs ?? -Infinity;
    if (changedMs > this.#loadedMs - MTIME_RESOLUTION_MS) Atomics.add(this.#shared, REVISION, 1);
  }

  #publish(): void {
    const before = Atomics.add(this.#shared, REVISION, 1);
    if (before === this.#revision) this.#revision++;
  }

  #current(): Map<string, DamagedObject> {
    const revision = Atomics.load(this.#shared, REVISION);
    if (revision !== this.#revision) this.#load();
    this.#revision = revision;
    return this.#entries;
  }

  #load(): void {
    this.#loadedMs = Date.now();
    const files = diskFiles.readDirectorySync(this.#folder);
    const ids = new Set(files.flatMap(({ name }) => MARKER_NAME.exec(name)?.[1] ?? []));
    for (const id of this.#entries.keys()) {
      if (!ids.delete(id) && !this.#unsaved.has(id)) this.#entries.delete(id);
    }
    for (const id of ids) {
      const entry = this.#read(id);
      if (entry !== undefined) this.#entries.set(id, entry);
    }
  }

  /** Returns undefined for a marker that was just removed or is itself damaged. */
  #read(id: string): DamagedObject | undefined {
    const entry = unlessUnreadable(() => this.#fileOf(id).find());
    return entry && identify(entry) === id ? entry : undefined;
  }

  #save(id: string, entry: DamagedObject): void {
    this.#fileOf(id, this.#files).saveText(`${JSON.stringify(entry)}\n`);
  }

  #fileOf(id: string, files = diskFiles): StateFile<DamagedObject> {
    return stateFile(files, this.#dataDir, "damaged-ID", id);
  }
}

/**
 * Returns the id of a version. It omits the version id, which changes if a missing file returns.
 */
export function identify({ bucket, key, etag, modifiedMs }: ObjectIdentity): string {
  return hash("sha256", `${bucket}/${key}\0${etag}\0${modifiedMs}`);
}

export function describeObject({ bucket, key, versionId }: ObjectIdentity): string {
  return `${bucket}/${key}${versionId === undefined ? "" : ` (version ${versionId})`}`;
}
