/** Finds out whether a directory accepts new entries, without writing to an idle disk. */

import { systemReason } from "../start_error.ts";
import { type Files, isDiskFull } from "./files.ts";
import { statePath } from "./state_names.ts";
import { modifyDirectory } from "./folder_syncs.ts";
import { DISK_FULL } from "./outages.ts";
import { DiskStalled } from "./disk_channel.ts";

export class DirectoryProbe {
  readonly #files: Files;
  readonly #dataDir: string;
  readonly #name: string;
  /** The directory's state when it was last found writable. */
  #writableState: string | undefined;

  /** `name` is the path of the directory in the data directory. */
  constructor(files: Files, dataDir: string, name: string) {
    this.#files = files;
    this.#dataDir = dataDir;
    this.#name = name;
  }

  /** Makes the next `findOutage` try a write. */
  noteFailure(): void {
    this.#writableState = undefined;
  }

  /**
   * Returns the reason why the directory accepts no new entries. It tries a write only at first,
   * after a failure, and after the directory or its permissions have changed.
   */
  findOutage(): string | undefined {
    const path = `${this.#dataDir}/${this.#name}`;
    const state = this.#findState(path);
    if (state !== undefined && state === this.#writableState) return undefined;
    this.#writableState = undefined;
    try {
      modifyDirectory(this.#files, path);
      this.#writableState = state;
      return undefined;
    } catch (error) {
      if (error instanceof DiskStalled) throw error;
      if (isDiskFull(error)) return DISK_FULL;
      return `${this.#name} in the data directory is not writable: ${systemReason(error)}`;
    }
  }

  #findState(path: string): string | undefined {
    const files = this.#files;
    try {
      // This fails on a file system that has become read-only, and writes nothing on any other.
      files.open(statePath(this.#dataDir, "lock"), true)?.close();
      const stat = files.stat(path);
      return stat && JSON.stringify([stat.kind, stat.dev, stat.ino, files.findAccess(path)]);
    } catch {
      return undefined;
    }
  }
}
