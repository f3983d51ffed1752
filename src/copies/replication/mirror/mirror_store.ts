/**
 * Opens a mirror's store while there is work, and closes it when idle. The disk can then sleep, and
 * can be unmounted.
 */

import { KeyedQueue } from "../../../base/async/keyed_queue.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { mentionsDamage } from "../../../base/disk/database_failure.ts";
import { HANGING_REMEDY } from "../../../base/disk/disk.ts";
import { findSpaceProblem } from "../../../base/disk/disk_usage.ts";
import { advise, type Problem } from "../../../base/problem.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import {
  MirrorDirectory,
  type MirrorDirectoryOptions,
  type MirrorPlace,
  type MirrorState,
} from "./mirror_directory.ts";
import { damagedCatalog, DISK_HANGING, MIRROR_BEHIND, unwritable } from "./mirror_identity.ts";
import { MirrorReceipt, type MirrorReceiptOptions } from "./mirror_receipt.ts";
import { type Conflict, DIVERGED_COPY, findConflict } from "../targets/site.ts";

export const MIRROR_IDLE_MS = 3_000;
const DAMAGE_RECHECK_MS = 600_000;

export interface MirrorStoreOptions extends MirrorDirectoryOptions, MirrorReceiptOptions {
  /** Returns a directory that works in a worker. Without it, the calling thread does the work. */
  readonly inWorker?: ((place: MirrorPlace) => MirrorDirectory & Disposable) | undefined;
  readonly diskAlertPercent?: number;
  readonly timers: Timers;
}

export class MirrorStore implements AsyncDisposable {
  readonly directory: MirrorDirectory & Partial<Disposable>;
  readonly #options: MirrorStoreOptions;
  readonly #receipt: MirrorReceipt;
  /** Serializes identifying, opening and closing. */
  readonly #steps = new KeyedQueue();
  /** The result of the last identification, unless that has failed. */
  #state: MirrorState | undefined;
  #isHanging = false;
  #conflict: Conflict | undefined;
  #open: MirrorContents | undefined;
  #users = 0;
  /** Whether work has failed since the store was last found to be writable. */
  #isSuspect = false;
  /** The last search for a damaged page in the catalog. */
  #damage: { readonly isFound: Promise<boolean>; readonly untilMs: number } | undefined;
  #cancelClose = (): void => {};

  constructor(options: MirrorStoreOptions) {
    const { path, isConfigured, inWorker } = options;
    this.#options = options;
    this.#receipt = new MirrorReceipt(options);
    this.directory = inWorker?.({ path, isConfigured }) ?? new MirrorDirectory(options);
  }

  /** See `MirrorState.generation`. */
  get generation(): unknown {
    return this.#state?.generation;
  }

  /** The device of the mirror's file system, as of the last identification. */
  get device(): number | undefined {
    return this.#state?.device;
  }

  /** The conflict that the last identification found. */
  get conflict(): Conflict | undefined {
    return this.#state === undefined ? this.#conflict : undefined;
  }

  /** Describes a disk that hung or was nearly full at the last identification. */
  findProblem(): Problem | undefined {
    const { path, diskAlertPercent = 100 } = this.#options;
    const subject = `the disk of the mirror ${path}`;
    if (this.#state) return findSpaceProblem(subject, this.#state.space, diskAlertPercent);
    return !this.#isHanging ? undefined : {
      kind: "disk-hanging",
      subject,
      message: `${subject} does not respond`,
      actions: advise(HANGING_REMEDY),
    };
  }

  /** Throws RemoteError unless the mirror can be written. Opens it only after a failure. */
  async ping(): Promise<void> {
    await this.identify();
    if (!this.#isSuspect) return;
    const outage = await this.use((contents) => contents.findWriteOutage());
    if (outage !== undefined) throw unwritable(this.#options.path, outage);
    this.#isSuspect = false;
  }

  /** Throws RemoteError unless the directory is this server's mirror. */
  identify(): Promise<void> {
    return this.#step(() => this.#identify());
  }

  /** Creates a new mirror in the directory. Throws RemoteError. */
  create(): Promise<void> {
    return this.#step(() => this.directory.create());
  }

  /** Brings the receipt up to date with the identified mirror. `records` is the copied state. */
  async updateReceipt(records: unknown): Promise<void> {
    if (this.#state !== undefined) await this.#receipt.update(this.#state.id, records);
  }

  /** Continues this server's mirror if it is behind, or after `prepare` if it has diverged. */
  rejoin(prepare: (contents: MirrorContents) => Promise<void>): Promise<void> {
    return this.#step(async () => {
      const code = await this.#findRefusal();
      if (code !== DIVERGED_COPY && code !== MIRROR_BEHIND) return;
      if (code === DIVERGED_COPY) await this.#useDiverged(prepare);
      await this.directory.rejoin();
      await this.#receipt.renew();
    });
  }

  /** Runs `read` on this server's mirror if that has diverged, and so is not in use. */
  readIfDiverged<T>(read: (contents: MirrorContents) => Promise<T>): Promise<T | undefined> {
    return this.#step(async () =>
      await this.#findRefusal() === DIVERGED_COPY ? await this.#useDiverged(read) : undefined
    );
  }

  /** Runs `work` on the open store. Throws RemoteError if the store cannot be opened. */
  async use<T>(work: (contents: MirrorContents) => Promise<T>): Promise<T> {
    this.#cancelClose();
    this.#users++;
    try {
      return await work(this.#open ?? await this.#step(() => this.#openStore()));
    } catch (error) {
      this.#isSuspect = true;
      // Calls that timed out may still take effect until the store is opened again.
      if (isHanging(error)) this.#open = undefined;
      throw await this.#findDamage(error) ?? error;
    } finally {
      if (--this.#users === 0) this.#closeSoon();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#cancelClose();
    await this.#steps.run("", () => this.#close());
    this.directory[Symbol.dispose]?.();
  }

  #step<T>(step: () => Promise<T>): Promise<T> {
    return this.#steps.run("", step).catch(async (error) => {
      if (error instanceof RemoteError) throw error;
      throw await this.#findDamage(error) ?? unwritable(this.#options.path, error);
    });
  }

  /** Confirms that the error is about the mirror's catalog, because work also reads the server's. */
  async #findDamage(error: unknown): Promise<RemoteError | undefined> {
    if (!mentionsDamage(error)) return undefined;
    // The periodic check meets the same damage twice a second, and must not read all pages each time.
    const nowMs = this.#options.timers.elapsed();
    if (this.#damage === undefined || nowMs > this.#damage.untilMs) {
      const isFound = this.directory.hasDamagedCatalog().catch(() => false);
      this.#damage = { isFound, untilMs: nowMs + DAMAGE_RECHECK_MS };
    }
    return await this.#damage.isFound ? damagedCatalog(this.#options.path) : undefined;
  }

  async #identify(): Promise<void> {
    try {
      const state = await this.directory.identify(await this.#receipt.find());
      if (state.generation !== this.generation) this.#open = undefined;
      this.#state = state;
    } catch (error) {
      this.#isHanging = isHanging(error);
      this.#conflict = findConflict(error);
      // A worker that hangs has not closed the store, so the next ping must reopen it.
      this.#isSuspect ||= this.#isHanging;
      this.#state = this.#open = undefined;
      throw error;
    }
  }

  /** Identifies the mirror, and returns the code of the refusal if there is one. */
  #findRefusal(): Promise<string | undefined> {
    return this.#identify().then(() => undefined, (error) => error?.code);
  }

  async #useDiverged<T>(work: (contents: MirrorContents) => Promise<T>): Promise<T> {
    return await work(await this.directory.openDiverged()).finally(() => this.#close());
  }

  async #openStore(): Promise<MirrorContents> {
    if (this.#open === undefined) await this.#identify();
    return this.#open ??= await this.directory.open();
  }

  /** Closes a suspect store immediately, because only reopening ends some of its outages. */
  #closeSoon(): void {
    const close = (): Promise<void> => this.#users === 0 ? this.#close() : Promise.resolve();
    this.#cancelClose = this.#options.timers
      .after(this.#isSuspect ? 0 : MIRROR_IDLE_MS, () => void this.#steps.run("", close));
  }

  async #close(): Promise<void> {
    this.#open = undefined;
    await this.directory.close().catch(() => {}); // Only a worker that hangs or has ended rejects.
  }
}

function isHanging(error: unknown): boolean {
  return error instanceof RemoteError && error.code === DISK_HANGING;
}
