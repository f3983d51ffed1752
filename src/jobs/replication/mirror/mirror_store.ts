/**
 * Opens a mirror's store while there is work, and closes it when idle. The disk can then sleep, and
 * can be unmounted.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { diskFiles, type Files, type FileStat } from "../../../base/disk/files.ts";
import type { Log } from "../../../base/log.ts";
import { systemReason } from "../../../base/start_error.ts";
import type { Store } from "../../../store/store.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import {
  createMirror,
  hasGrant,
  requireOwnMirror,
  type SourcePaths,
  statMark,
} from "./mirror_identity.ts";
import { Disk, NO_RESPONSE } from "../../../base/disk/disk.ts";
import { DiskStalled, unlessStalled } from "../../../base/disk/disk_channel.ts";
import { findDevice } from "../../../base/disk/disk_usage.ts";

export const MIRROR_IDLE_MS = 3_000;

/** Opens a standalone store that performs all file operations through `files`. */
export type OpenStore = (path: string, files: Files) => Promise<Store<unknown>>;

export interface MirrorStoreOptions extends SourcePaths {
  readonly path: string;
  /** Whether the server's configuration names the path, which permits creating the mirror. */
  readonly isConfigured: boolean;
  readonly openStore: OpenStore;
  readonly timers: Timers;
  readonly log: Log;
}

export interface OpenMirror {
  readonly store: Store<unknown>;
  /** The file operations, which fail once the mirror's disk has gone. */
  readonly files: Files;
}

export class MirrorStore implements AsyncDisposable {
  readonly #options: MirrorStoreOptions;
  /** Serializes identifying, opening and closing. */
  readonly #steps = new KeyedQueue();
  /** The status of the mark when its content was last checked. */
  #mark: FileStat | undefined;
  #open: OpenMirror | undefined;
  readonly #disk: Disk;
  /** The count of stalls when the store was opened. A stall ends the store as a crash would. */
  #stallsAtOpen = 0;
  #users = 0;
  /** Whether work has failed since the store was last found to be writable. */
  #isSuspect = false;
  #cancelClose = (): void => {};

  constructor(options: MirrorStoreOptions) {
    this.#options = options;
    this.#disk = new Disk(options.path);
    this.#disk.setSeparate(true); // The first step locates it.
  }

  /** A value that changes whenever the mirror may have been replaced or changed by others. */
  get generation(): unknown {
    return this.#mark;
  }

  /** Throws RemoteError unless the mirror can be written. Opens it only after a failure. */
  async ping(): Promise<void> {
    await this.identify();
    if (!this.#isSuspect) return;
    const outage = await this.use(({ store }) => store.findOutage("writes"));
    if (outage !== undefined) this.#fail(outage);
    this.#isSuspect = false;
  }

  /** Throws RemoteError unless the directory is this server's mirror. */
  identify(): Promise<void> {
    return this.#step(() => this.#identify());
  }

  /** Creates a new mirror in the directory. Throws RemoteError. */
  create(): Promise<void> {
    return this.#step(() => createMirror(this.#options, this.#options.path));
  }

  /** Runs `work` on the open store. Throws RemoteError if the store cannot be opened. */
  async use<T>(work: (mirror: OpenMirror) => Promise<T>): Promise<T> {
    this.#cancelClose();
    this.#users++;
    try {
      await this.#disk.probe();
      while (this.#disk.channel.isTurnOver) await this.#disk.channel.rest();
      const isUsable = this.#open !== undefined && !this.#hasStalled &&
        unlessStalled(() => this.#isInPlace(this.#mark));
      const open = isUsable ? this.#open : undefined;
      return await work(open ?? await this.#step(() => this.#openStore()));
    } catch (error) {
      this.#isSuspect = true;
      if (this.#open !== undefined && this.#hasStalled) this.#fail(new DiskStalled());
      throw error;
    } finally {
      if (--this.#users === 0) this.#closeSoon();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelClose();
    using disk = this.#disk;
    disk.giveUp();
    await this.#steps.run("", () => this.#close());
  }

  get #hasStalled(): boolean {
    return this.#disk.channel.stalls !== this.#stallsAtOpen;
  }

  /** Runs a repeatable step, for which a stalled disk gets time to spin up. Throws RemoteError. */
  #step<T>(step: () => Promise<T>): Promise<T> {
    return this.#steps.run("", async () => {
      if (this.#mark === undefined) await this.#disk.locate(findDevice(this.#options.dataDir));
      return await this.#disk.run(step);
    }).catch((error) => this.#fail(error));
  }

  async #identify(): Promise<void> {
    const { dataDir, path, isConfigured } = this.#options;
    if (this.#isInPlace(this.#mark)) return;
    this.#mark = undefined;
    await this.#close();
    if (isConfigured && !hasGrant(dataDir, path)) await createMirror(this.#options, path);
    await requireOwnMirror(this.#options, path);
    await this.#disk.locate(findDevice(dataDir)); // The directory may be new, or on a new disk.
    this.#mark = statMark(path);
  }

  async #openStore(): Promise<OpenMirror> {
    const { path, openStore } = this.#options;
    await this.#identify();
    const mark = this.#mark;
    if (this.#hasStalled) await this.#close();
    if (this.#open === undefined) await this.#disk.wake(`${path}/.index`);
    const stalls = this.#stallsAtOpen = this.#disk.channel.stalls;
    const files = guardFiles((needsMark) => {
      if (this.#disk.channel.stalls !== stalls) throw new DiskStalled();
      if (needsMark && !this.#isInPlace(mark)) this.#fail("its disk has gone");
    });
    return this.#open ??= { store: await openStore(path, files), files };
  }

  #isInPlace(mark: FileStat | undefined): boolean {
    const now = mark && statMark(this.#options.path);
    return now !== undefined && now.dev === mark?.dev && now.ino === mark.ino &&
      now.mtimeMs === mark.mtimeMs;
  }

  /** Closes a suspect store immediately, because only reopening ends some of its outages. */
  #closeSoon(): void {
    const close = (): Promise<void> => this.#users === 0 ? this.#close() : Promise.resolve();
    this.#cancelClose = this.#options.timers
      .after(this.#isSuspect ? 0 : MIRROR_IDLE_MS, () => void this.#steps.run("", close));
  }

  /** Never rejects. The store's journal retains whatever could not be written. */
  async #close(): Promise<void> {
    const { path, log } = this.#options;
    const open = this.#open;
    this.#open = undefined;
    try {
      await open?.store[Symbol.asyncDispose]();
    } catch (error) {
      log.notice(`the mirror ${path} was not closed cleanly: ${systemReason(error)}`);
    }
  }

  #fail(cause: unknown): never {
    if (cause instanceof RemoteError) throw cause;
    const reason = this.#disk.state === "hanging" ? `its disk ${NO_RESPONSE}` : systemReason(cause);
    const message = `${this.#options.path} cannot be written: ${reason}`;
    throw new RemoteError("Unreachable", message, { isRetryable: true, cause });
  }
}

/** The operations that return a promise, and so must reject instead of throwing. */
const ASYNCHRONOUS: readonly string[] = ["openWritable", "discard", "copy", "sync"];
/** The operations that need the mark only to confirm that an entry is missing. */
const LOOKUPS: readonly string[] = ["stat", "statExpected", "findAccess"];

/**
 * Calls `check` before each file operation. After a lazy unmount the store's paths lead to the
 * empty mount point, where it must neither write nor conclude that its files were deleted.
 */
function guardFiles(check: (needsMark: boolean) => void): Files {
  /** Whether the mark has been seen in this synchronous series of operations. */
  let isChecked = false;
  const guarded = Object.entries(diskFiles).map(([name, operation]) => {
    if (typeof operation !== "function") return [name, operation];
    const isLookup = LOOKUPS.includes(name);
    const run = (...values: unknown[]): unknown => {
      check(!isLookup && !isChecked);
      if (!isLookup && !isChecked) {
        isChecked = true;
        queueMicrotask(() => isChecked = false);
      }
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
