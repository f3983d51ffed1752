/**
 * The thread that applies and syncs deferred journal entries, so that the main thread only commits.
 *
 * Both threads change the same folders, and use the same name for a new file. They therefore share
 * a lock, which the main thread gets after at most one step. The states of steps are accessed only
 * under that lock. The wait has no limit, because steps touch only the data directory's disk, on
 * which the main thread's own next call would block too.
 */

// deno-lint-ignore-file no-process-global -- the thread cannot use imports

import { createAclCalls } from "../../base/disk/acl_calls.ts";
import { resolveDatabasePath } from "../../base/disk/database.ts";
import { FSYNC_CONCURRENCY } from "../../base/disk/files.ts";
import { createSystemCalls, type SystemCalls } from "../../base/disk/system_calls.ts";
import { startProgram } from "../../base/start_worker.ts";
import { applyFolderSteps, type FolderSteps, STEP, type StepContext } from "./folder_steps.ts";

export type FileJob =
  & { readonly states: Uint8Array }
  & ({ readonly folders: readonly FolderSteps[] } | { readonly syncs: readonly string[] });

/** The failed syncs of a job, by index. */
export type SyncErrors = Map<number, { readonly message: string; readonly code?: unknown }>;

interface Start {
  readonly catalogPath: string;
  readonly lock: Int32Array;
  readonly words: typeof WORDS;
  readonly names: typeof STEP;
  readonly syncsMax: number;
}

/** The flags of the lock. Each thread sets its own, and then checks the other's. */
const WORDS = { main: 0, files: 1 } as const;

export class FileThread implements Disposable {
  readonly #worker: Worker;
  readonly #lock = new Int32Array(new SharedArrayBuffer(8));
  readonly #jobs = new Map<number, PromiseWithResolvers<SyncErrors>>();
  #lastId = 0;
  #isLocked = false;
  #failure: Error | undefined;

  /** Throws if the thread cannot be started. */
  constructor(catalogPath: string) {
    const resolvedPath = resolveDatabasePath(catalogPath);
    const text = `onmessage = ({ data }) => onmessage = (${serveJobs})(data, ${applyFolderSteps},
      (${createSystemCalls})(process.getBuiltinModule("node:fs"), (${createAclCalls})()),
      (it) => postMessage(it));`;
    this.#worker = startProgram(text, "files");
    this.#worker.onmessage = ({ data: [id, errors] }: MessageEvent<[number, SyncErrors]>) => {
      this.#jobs.get(id)?.resolve(errors);
      this.#jobs.delete(id);
    };
    this.#worker.onerror = (event) => {
      event.preventDefault();
      this.#failure = new Error(`the file thread failed: ${event.message}`);
      for (const job of this.#jobs.values()) job.reject(this.#failure);
      this.#jobs.clear();
    };
    const shared = { lock: this.#lock, words: WORDS, names: STEP, syncsMax: FSYNC_CONCURRENCY };
    this.#worker.postMessage({ catalogPath: resolvedPath, ...shared } satisfies Start);
  }

  get isIdle(): boolean {
    return this.#jobs.size === 0;
  }

  /** Rejects only if the thread has failed. */
  run(job: FileJob): Promise<SyncErrors> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const result = Promise.withResolvers<SyncErrors>();
    this.#worker.postMessage([++this.#lastId, job]);
    this.#jobs.set(this.#lastId, result);
    return result.promise;
  }

  /** Waits for the thread's current step, and lets it take no other until the caller awaits. */
  lock(): void {
    if (this.#isLocked || this.isIdle) return;
    this.#isLocked = true;
    Atomics.store(this.#lock, WORDS.main, 1);
    while (Atomics.wait(this.#lock, WORDS.files, 1) !== "not-equal");
    queueMicrotask(() => {
      this.#isLocked = false;
      Atomics.store(this.#lock, WORDS.main, 0);
      Atomics.notify(this.#lock, WORDS.main);
    });
  }

  /** The thread must be idle. */
  [Symbol.dispose](): void {
    this.#worker.terminate();
  }
}

/** Returns the thread's message handler. The thread runs the text of this function. */
function serveJobs(
  { catalogPath, lock, words, names, syncsMax }: Start,
  apply: typeof applyFolderSteps,
  system: SystemCalls,
  post: (reply: [id: number, errors: SyncErrors]) => void,
): (message: { data: [id: number, job: FileJob] }) => Promise<void> {
  const isInterrupted = (): boolean => Atomics.load(lock, words.main) === 1;
  const locked = <T>(work: () => T): T => {
    for (;;) {
      Atomics.wait(lock, words.main, 1);
      Atomics.store(lock, words.files, 1);
      try {
        if (!isInterrupted()) return work();
      } finally {
        Atomics.store(lock, words.files, 0);
        Atomics.notify(lock, words.files);
      }
    }
  };
  const rethrowUnlessMissing = (error: unknown): undefined => {
    const { NotFound, NotADirectory } = Deno.errors;
    if (!(error instanceof NotFound || error instanceof NotADirectory)) throw error;
  };
  const files: StepContext["files"] = {
    stat: (path) => system.statSync(path, false),
    statExpected(path) {
      try {
        return system.statSync(path, true);
      } catch (error) {
        return rethrowUnlessMissing(error);
      }
    },
    findAccess(path) {
      const { mode, uid, gid, acl } = system.inodeSync(path);
      return { mode: mode ?? 0, uid: uid ?? 0, gid: gid ?? 0, acl };
    },
    create(path) {
      const file = system.openSync(path, { write: true, createNew: true });
      return {
        writeSync(bytes) {
          for (let at = 0; at < bytes.length;) at += file.writeSync(bytes.subarray(at));
        },
        setMtime: (ms) => file.utimeSync(ms / 1000, ms / 1000),
        close: () => file.close(),
      };
    },
    copyForeignAcls: system.copyForeignAclsSync,
    rename: system.renameSync,
    remove: (path) => (system.removeSync(path), true),
    setMtime: system.utimeSync,
  };
  const applyAll = (folders: readonly FolderSteps[], states: Uint8Array): void => {
    const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
    let catalog: InstanceType<typeof DatabaseSync> | undefined;
    let query: ReturnType<NonNullable<typeof catalog>["prepare"]> | undefined;
    const findBody = (seq: number): Uint8Array | undefined => {
      catalog ??= new DatabaseSync(catalogPath, { readOnly: true });
      query ??= catalog.prepare("SELECT body FROM journal WHERE seq = ?");
      return query.get(seq)?.["body"] as Uint8Array | undefined ?? undefined;
    };
    for (const folder of folders) {
      while (locked(() => folder.steps.some(({ at }) => states[at] === names.waiting))) {
        locked(() => apply(folder, { files, names, states, findBody, isInterrupted }));
      }
    }
    catalog?.close();
  };
  const syncAll = async (paths: readonly string[], states: Uint8Array): Promise<SyncErrors> => {
    const errors: SyncErrors = new Map();
    const waiting = paths.entries();
    await Promise.all(Array.from({ length: syncsMax }, async () => {
      for (const [at, path] of waiting) {
        // The file is opened under the lock, so it cannot be that of a newer entry, whose own sync
        // would then miss the error.
        await locked(() => states[at] === names.waiting ? system.fsync(path) : undefined)
          ?.catch(rethrowUnlessMissing)
          .catch(({ message, code }) => errors.set(at, { message, code }));
      }
    }));
    return errors;
  };
  return async ({ data: [id, job] }) => {
    if ("folders" in job) applyAll(job.folders, job.states);
    post([id, "syncs" in job ? await syncAll(job.syncs, job.states) : new Map()]);
  };
}
