/**
 * Performs all work on a mirror's disk, with calls that block for as long as the disk does. The
 * program runs it in a worker. Every method of this class and of the objects that it returns must
 * therefore be asynchronous, and exchange only data and other such objects.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import { BatchFacts } from "../../../base/disk/batch_facts.ts";
import { catalogPath } from "../../../base/disk/data_dir.ts";
import { hasDamagedPage } from "../../../base/disk/database_damage.ts";
import { findDevice, findSpace } from "../../../base/disk/disk_usage.ts";
import { diskFiles, type DiskSpace, type Files, type FileStat } from "../../../base/disk/files.ts";
import type { Log } from "../../../base/log.ts";
import { systemReason } from "../../../base/start_error.ts";
import { isOperatorBucketName } from "../../../store/names.ts";
import type { Store } from "../../../store/store.ts";
import type { BucketId } from "../../remote/marker.ts";
import type { Horizon } from "../past/retention.ts";
import { MirrorContents } from "./mirror_contents.ts";
import {
  advanceSerial,
  createMirror,
  hasGrant,
  MIRROR_REQUEST,
  type Receipt,
  requireOwnMirror,
  type SourcePaths,
  statMark,
  unwritable,
} from "./mirror_identity.ts";
import { discardExpired, listPasts, measureFolders } from "./mirror_past.ts";

/** The interval at which an open mirror's serial advances. It also does so when it is closed. */
const ADVANCE_MS = 10_000;

export interface MirrorPlace {
  readonly path: string;
  /** Whether the server's configuration names the path, which permits creating the mirror. */
  readonly isConfigured: boolean;
}

export interface MirrorDirectoryOptions extends SourcePaths, MirrorPlace {
  /** Opens a standalone store that performs all file operations through `files`. */
  readonly openStore: (path: string, files: Files) => Promise<Store<unknown>>;
  readonly log: Pick<Log, "notice">;
}

export interface MirrorState {
  /** A value that changes whenever the mirror may have been replaced or changed by others. */
  readonly generation: string;
  readonly id: string;
  readonly space: DiskSpace | undefined;
  readonly device: number | undefined;
}

/** One opening of the mirror's store. */
interface Opening {
  /** The status that the mark must have for a file operation. */
  mark: FileStat | undefined;
  /** The time at which the serial last advanced. It is undefined for a diverged mirror. */
  advancedMs?: number;
}

/** The caller must serialize `create`, `identify`, `open` and `close`. */
export class MirrorDirectory {
  readonly #options: MirrorDirectoryOptions;
  /** The status of the mark when its content was last checked. */
  #mark: FileStat | undefined;
  /** Serializes the writes of the serial, because a call that hung may still be running. */
  readonly #advances = new KeyedQueue();
  #generation = "";
  #id = "";
  #isAdvancing = false;
  #store: Store<unknown> | undefined;
  #opening: Opening | undefined;
  /** The creations, openings and closings in progress, whose fsyncs can hang too. */
  #transitions = 0;

  constructor(options: MirrorDirectoryOptions) {
    this.#options = options;
  }

  /** Treats every failure alike, so that a caller learns nothing about the server's files. */
  isRequested(): Promise<boolean> {
    return Promise.try(() => diskFiles.stat(`${this.#options.path}/${MIRROR_REQUEST}`))
      .then((stat) => stat?.kind === "file", () => false);
  }

  create(): Promise<void> {
    return this.#transition(() => createMirror(this.#options, this.#options.path));
  }

  /** Continues the mirror, which `identify` has just found to be diverged or behind. */
  rejoin(): Promise<void> {
    return this.#advanceSerial();
  }

  /** Throws unless the directory is this server's mirror. Closes the store if it has changed. */
  async identify(receipt?: Receipt): Promise<MirrorState> {
    const { dataDir, path, isConfigured } = this.#options;
    if (!this.#isInPlace(this.#mark) || (receipt?.id === this.#id && !receipt.isIntact)) {
      this.#mark = undefined;
      await this.close();
      if (isConfigured && !hasGrant(dataDir, path) && !statMark(path)) await this.create();
      this.#id = await requireOwnMirror(this.#options, path, receipt);
      this.#mark = statMark(path);
      this.#generation = crypto.randomUUID();
    }
    const { advancedMs = Infinity } = this.#store && this.#opening || {};
    if (performance.now() - advancedMs > ADVANCE_MS) await this.#noteUse(this.#opening);
    return {
      generation: this.#generation,
      id: this.#id,
      space: findSpace(path),
      device: findDevice(path),
    };
  }

  /**
   * Opens the identified mirror. The unfinished work of an earlier opening fails from now on, so
   * that it cannot overwrite a later change.
   */
  async open(): Promise<MirrorContents> {
    await this.close();
    const opening = this.#opening = { mark: this.#mark, advancedMs: 0 };
    await this.#noteUse(opening);
    return await this.#openStore(opening);
  }

  /** Opens the mirror that `identify` has just found to be diverged. Its serial stays as it is. */
  async openDiverged(): Promise<MirrorContents> {
    await this.close();
    return await this.#openStore(this.#opening = { mark: statMark(this.#options.path) });
  }

  /** Advances the serial of an identified mirror, so that no earlier snapshot can continue it. */
  async #noteUse(opening: Opening | undefined): Promise<void> {
    if (opening?.advancedMs === undefined || !this.#isInPlace(this.#mark)) return;
    this.#isAdvancing = true;
    try {
      // A full disk must not prevent the expiry that frees it.
      await this.#advanceSerial().catch(() => {});
      const mark = statMark(this.#options.path);
      if (mark?.dev === this.#mark?.dev) this.#mark = opening.mark = mark;
    } finally {
      this.#isAdvancing = false;
      opening.advancedMs = performance.now();
    }
  }

  #advanceSerial(): Promise<void> {
    const { dataDir, path } = this.#options;
    return this.#transition(() => this.#advances.run("", () => advanceSerial(dataDir, path)));
  }

  async #openStore(opening: Opening): Promise<MirrorContents> {
    const { path, openStore } = this.#options;
    const check = (needsMark: boolean): void => {
      if (opening !== this.#opening) throw unwritable(path, "it was opened again");
      if (needsMark && !this.#isInPlace(opening.mark)) throw unwritable(path, "its disk has gone");
    };
    check(false);
    const files = guardFiles(check);
    this.#store = await this.#transition(() => openStore(path, files));
    return new MirrorContents({ store: this.#store, files }, path);
  }

  /** Never rejects. The store's journal retains whatever could not be written. */
  async close(): Promise<void> {
    const { path, log } = this.#options;
    const store = this.#store;
    this.#store = undefined;
    try {
      if (store === undefined) return;
      // The serial advances first, because the store holds the mirror's lock.
      await this.#transition(() =>
        this.#noteUse(this.#opening).finally(() => store[Symbol.asyncDispose]())
      );
    } catch (error) {
      log.notice(`the mirror ${path} was not closed cleanly: ${systemReason(error)}`);
    }
  }

  /** Resolves when the disk has responded, which only an fsync proves. An idle disk may sleep. */
  async probe(): Promise<void> {
    const { path } = this.#options;
    // A new mirror has no `.index` yet.
    if (this.#transitions > 0) await diskFiles.sync(path);
    if (this.#transitions > 0 || this.#store !== undefined) await diskFiles.sync(`${path}/.index`);
  }

  /** Reads the catalog's pages up to the first damaged one. */
  hasDamagedCatalog(): Promise<boolean> {
    return Promise.try(() => hasDamagedPage(catalogPath(this.#options.path)));
  }

  /** Returns the buckets that have no directory. */
  findMissing(buckets: readonly string[]): Promise<string[]> {
    const isMissing = (name: string) => !diskFiles.stat(`${this.#options.path}/${name}`);
    return Promise.try(() => buckets.filter(isMissing));
  }

  listPasts(): Promise<BucketId[]> {
    return Promise.try(() => listPasts(diskFiles, this.#options.path));
  }

  discardExpired(bucket: BucketId, horizon: Horizon): Promise<void> {
    return discardExpired(this.#options.path, bucket, horizon);
  }

  /** Returns the size of all other buckets' directories, or undefined if there are none. */
  async measureOthers(names: ReadonlySet<string>): Promise<number | undefined> {
    const { path } = this.#options;
    const folders = [path, `${path}/.versions`, `${path}/.past`].flatMap((parent) =>
      diskFiles.readDirectorySync(parent)
        .filter(({ name }) => isOperatorBucketName(name) && !names.has(name))
        .map(({ name }) => `${parent}/${name}/`)
    );
    return folders.length === 0 ? undefined : await measureFolders(diskFiles, folders);
  }

  async #transition<T>(work: () => PromiseLike<T>): Promise<T> {
    this.#transitions++;
    try {
      return await work();
    } finally {
      this.#transitions--;
    }
  }

  #isInPlace(mark: FileStat | undefined): boolean {
    const now = mark && statMark(this.#options.path);
    if (now === undefined || now.dev !== mark?.dev) return false;
    return this.#isAdvancing || (now.ino === mark.ino && now.mtimeMs === mark.mtimeMs);
  }
}

/** The operations that return a promise, and so must reject instead of throwing. */
const ASYNCHRONOUS: readonly string[] = ["openWritable", "discard", "copy", "sync"];
/** The operations that need the mark only to confirm that an entry is missing. */
const LOOKUPS: readonly string[] = ["stat", "statExpected", "findAccess", "findDetails"];

/**
 * Calls `check` before each file operation. After a lazy unmount the store's paths lead to the
 * empty mount point, where it must neither write nor conclude that its files were deleted.
 */
function guardFiles(check: (needsMark: boolean) => void): Files {
  const batch = new BatchFacts<true>();
  const checkMark = (): true => {
    check(true);
    return true;
  };
  const guarded = Object.entries(diskFiles).map(([name, operation]) => {
    if (typeof operation !== "function") return [name, operation];
    const isLookup = LOOKUPS.includes(name);
    const run = (...values: unknown[]): unknown => {
      check(false);
      if (!isLookup) batch.find("the mark", checkMark);
      const result = operation(...values);
      const isHint = name === "stat" && values[1] === true; // Its miss proves nothing.
      if (isLookup && result === undefined && !isHint) check(true);
      return result;
    };
    const runAsync = async (...values: unknown[]): Promise<unknown> => await run(...values);
    return [name, ASYNCHRONOUS.includes(name) ? runAsync : run];
  });
  return Object.fromEntries(guarded);
}
