/**
 * Syncs directories, sharing one fsync between the callers that wait for the same directory.
 *
 * After a failed fsync the kernel may consider the directory clean, and the next fsync would
 * succeed without any I/O. The directory is therefore modified before it is synced again.
 */

import { TimeSlice } from "../async/concurrency.ts";
import { type Files, isMissing } from "./files.ts";
import { findDisk } from "./disk.ts";
import { isDeep } from "./paths.ts";
import { ignoreThrown } from "../errors.ts";

/** The name of a short-lived subdirectory. No bucket, key or block has this name. */
export const PROBE = "%~tmp.probe";

interface FolderSync {
  readonly running: Promise<void>;
  /** The follow-up sync, which starts when the running one ends. */
  next: Promise<void> | undefined;
}

export class FolderSyncs {
  readonly #files: Files;
  readonly #syncs = new Map<string, FolderSync>();
  /** Directories whose last sync failed. */
  readonly #failed = new Set<string>();
  readonly #turn = new TimeSlice();

  constructor(files: Files) {
    this.#files = files;
  }

  /** Resolves when the directory's current entries are on stable storage. */
  sync(path: string): Promise<void> {
    const sync = this.#syncs.get(path);
    if (sync === undefined) return this.#start(path);
    return sync.next ??= sync.running.catch(() => {}).then(() => this.#start(path));
  }

  #start(path: string): Promise<void> {
    const running = this.#sync(path).finally(() => {
      const sync = this.#syncs.get(path);
      if (sync?.running === running && sync.next === undefined) this.#syncs.delete(path);
    });
    this.#syncs.set(path, { running, next: undefined });
    return running;
  }

  async #sync(path: string): Promise<void> {
    try {
      if (this.#failed.has(path)) await this.#modify(path);
      while (isDeep(path) && this.#turn.isOver) await this.#turn.rest();
      await this.#files.sync(path);
    } catch (error) {
      if (!isMissing(error)) {
        this.#failed.add(path);
        throw error;
      }
    }
    this.#failed.delete(path);
  }

  async #modify(path: string): Promise<void> {
    const channel = findDisk(path)?.channel;
    if (channel === undefined) return modifyDirectory(this.#files, path);
    await channel.call(0, "mkdirSync", `${path}/${PROBE}`, {})
      .catch(ignoreThrown(Deno.errors.AlreadyExists));
    await channel.call(0, "rmdirSync", `${path}/${PROBE}`);
  }
}

/** Adds an entry to a directory and removes it again. Throws if the directory is not writable. */
export function modifyDirectory(files: Files, path: string): void {
  files.makeDirectory(`${path}/${PROBE}`);
  files.removeDirectory(`${path}/${PROBE}`);
}
