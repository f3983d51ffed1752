/**
 * Runs batches of deferred entries as steps, on the file thread if the store may start one, and
 * otherwise in time slices of the calling thread. An entry stays pending until its result has been
 * taken, and `recall` withdraws it before anything else changes its file.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { findDisk } from "../../base/disk/disk.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import { asStorageError } from "../../base/disk/files.ts";
import { parentOf, parentsOf } from "../../base/disk/paths.ts";
import { CLOCK_TICK_MS } from "../catalog/file_evidence.ts";
import { keyToAliasPath, keyToPath, PORTABLE } from "../files/key_path.ts";
import { NEW_FILE, RESTORED } from "../files/temp_files.ts";
import type { TreeChange } from "../files/tree_writer.ts";
import { type FileJob, FileThread } from "./file_thread.ts";
import { applyFolderSteps, type FolderSteps, STEP } from "./folder_steps.ts";
import { changesKeyFile, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";

export const MATERIALIZE_SLICE_MS = 5; // the time slice for materializing on the main thread
/** The size of a batch that starts the file thread, which costs 50 ms of CPU time. */
export const THREADED_STEPS_MIN = 128;
const IDLE_THREAD_MS = 10_000;

export interface StepBatchesOptions extends JournaledFiles {
  /** Whether the file thread may be started. It bypasses `files`. */
  readonly usesFileThread?: boolean | undefined;
  /** Called for each entry that a step has applied. */
  readonly onApplied: (entry: JournalEntry, change: TreeChange) => void;
}

interface Sent {
  readonly states: Uint8Array;
  readonly at: number;
  /** The effects of the step once it is done. A sync has none. */
  readonly change?: TreeChange;
}

export class StepBatches implements Disposable {
  readonly #options: StepBatchesOptions;
  readonly #sent = new Map<JournalEntry, Sent>();
  #thread: FileThread | undefined;
  #mayStart: boolean;
  #idleTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: StepBatchesOptions) {
    this.#options = options;
    this.#mayStart = options.usesFileThread === true;
    options.tree.names.lock = () => this.#thread?.lock();
  }

  /**
   * Applies those entries that are usual changes of a key's file, and leaves the others pending.
   * `materialize` is called for the first entry of a folder that does not exist. Never rejects.
   */
  async apply(
    entries: readonly JournalEntry[],
    isPending: (entry: JournalEntry) => boolean,
    materialize: (entry: JournalEntry) => void,
  ): Promise<void> {
    const states = new Uint8Array(new SharedArrayBuffer(entries.length));
    const folders = new Map<string, FolderSteps>();
    const turn = new TimeSlice(MATERIALIZE_SLICE_MS);
    for (const [at, entry] of entries.entries()) {
      if (turn.isOver) await turn.rest();
      try {
        if (!isPending(entry) || !this.#isUsual(entry)) continue;
        if (!this.#addStep(folders, entry, { states, at })) materialize(entry);
      } catch {
        // The caller materializes the entry, and reports the error.
      }
    }
    if (folders.size === 0) return;
    if (this.#sent.size >= THREADED_STEPS_MIN) this.#startThread();
    const job = { states, folders: [...folders.values()] };
    if (this.#thread === undefined) await this.#applyHere(job.folders, states, turn);
    else await this.#send(this.#thread, job).catch(() => {});
    for (const entry of entries) if (this.#sent.get(entry)?.states === states) this.#take(entry);
  }

  /**
   * Syncs the files of the entries on the file thread, and returns a promise for each. Returns
   * undefined if that thread is not running, or must not wait for their disk.
   */
  sync(files: readonly (readonly [JournalEntry, path: string])[]): Promise<void>[] | undefined {
    if (this.#thread === undefined || files.length === 0) return undefined;
    if (!files.every(([{ bucket }]) => this.#isOnDataDisk(bucket))) return undefined;
    const states = new Uint8Array(new SharedArrayBuffer(files.length));
    files.forEach(([entry], at) => this.#sent.set(entry, { states, at }));
    const syncing = this.#send(this.#thread, { states, syncs: files.map(([, path]) => path) })
      .finally(() => files.forEach(([entry]) => this.#sent.delete(entry)));
    return files.map((_, at) =>
      syncing.then((errors) => {
        const error = errors.get(at);
        if (error !== undefined) {
          throw asStorageError(Object.assign(new Error(error.message), error));
        }
      })
    );
  }

  /** Takes the result of the entry's step, or cancels the step if it has not run. */
  recall(entry: JournalEntry): void {
    if (!this.#sent.has(entry)) return;
    this.#thread?.lock();
    this.#take(entry);
  }

  /** No batch may be in flight. */
  [Symbol.dispose](): void {
    this.#mayStart = false;
    this.#endThread();
  }

  #isUsual(entry: JournalEntry): boolean {
    const { bucket, temp, isReplayed } = entry;
    return changesKeyFile(entry) && entry.action !== "append" && !isReplayed &&
      !temp?.endsWith(RESTORED) &&
      this.#isOnDataDisk(bucket) && this.#options.tree.isExact(bucket);
  }

  #isOnDataDisk(bucket: string): boolean {
    const { tree } = this.#options;
    return !tree.temps.mounts.has(bucket) && findDisk(tree.bucketPath(bucket)) === undefined;
  }

  /** Returns false if the entry must create its folder, for which there is no step. */
  #addStep(folders: Map<string, FolderSteps>, entry: JournalEntry, sent: Sent): boolean {
    const { files, tree } = this.#options;
    const { bucket, key, seq, temp, mtime, acknowledgedMs = -Infinity } = entry;
    const root = tree.bucketPath(bucket);
    const relative = keyToPath(key);
    const path = `${root}/${relative}`;
    const folder = parentOf(path);
    const source = entry.action === "write" ? seq : temp && tree.temps.path(temp);
    const isPlaced = source !== undefined;
    if (isPlaced && !folders.has(folder) && files.stat(folder, true) === undefined) return false;
    const { steps } = folders.getOrInsertComputed(folder, () => ({
      folders: [root, ...parentsOf(relative).map((parent) => `${root}/${parent}`)],
      portable: `${root}/${PORTABLE}`,
      newFile: `${folder}/${NEW_FILE}`,
      steps: [],
    }));
    const alias = `${root}/${keyToAliasPath(key)}`;
    const conflictMs = acknowledgedMs - CLOCK_TICK_MS;
    steps.push({ at: sent.at, path, alias, source, mtime, conflictMs });
    const change = { touched: [folder], made: [], trash: [] };
    this.#sent.set(entry, {
      ...sent,
      change: isPlaced ? { ...change, file: path, hasMtime: true } : change,
    });
    return true;
  }

  async #applyHere(
    folders: readonly FolderSteps[],
    states: Uint8Array,
    turn: TimeSlice,
  ): Promise<void> {
    const { catalog, files } = this.#options;
    const findBody = (seq: number): Uint8Array | undefined => catalog.read.findJournalBody(seq);
    const context = { files, names: STEP, states, findBody, isInterrupted: () => turn.isOver };
    for (const folder of folders) {
      while (folder.steps.some(({ at }) => states[at] === STEP.waiting)) {
        applyFolderSteps(folder, context);
        if (turn.isOver) await turn.rest();
      }
    }
  }

  #take(entry: JournalEntry): void {
    const sent = this.#sent.get(entry);
    if (sent === undefined) return;
    this.#sent.delete(entry);
    const { states, at, change } = sent;
    if (states[at] === STEP.done && change) this.#options.onApplied(entry, change);
    else states[at] = STEP.declined;
  }

  #startThread(): void {
    if (!this.#mayStart) return;
    try {
      this.#thread ??= new FileThread(catalogPath(this.#options.tree.dataDir));
    } catch {
      // Too few file descriptors are free. The next batch tries again.
    }
  }

  async #send(thread: FileThread, job: FileJob): ReturnType<FileThread["run"]> {
    clearTimeout(this.#idleTimer);
    try {
      return await thread.run(job);
    } catch (error) {
      if (this.#mayStart) this.#options.onFault("applying files on another thread", error);
      this[Symbol.dispose]();
      throw error;
    } finally {
      clearTimeout(this.#idleTimer);
      if (this.#thread?.isIdle) {
        this.#idleTimer = setTimeout(() => this.#endThread(), IDLE_THREAD_MS);
      }
    }
  }

  #endThread(): void {
    clearTimeout(this.#idleTimer);
    this.#thread?.[Symbol.dispose]();
    this.#thread = undefined;
  }
}
