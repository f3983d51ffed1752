/** Reads and writes a small file of `.index` in the way that its row in state_names.ts states. */

import { dirname } from "node:path";
import { callsFor } from "./disk.ts";
import type { Files } from "./files.ts";
import {
  overwriteFile,
  readJsonFile,
  readSmallFile,
  replaceFile,
  SMALL_FILE_BYTES,
} from "./small_files.ts";
import { STATE_ROWS, type StateName, statePath, type StateRow } from "./state_names.ts";

/** Returns a file of the data directory. `values` replace the name's placeholders in order. */
export function stateFile<State = unknown>(
  files: Files,
  dataDir: string,
  name: StateName,
  ...values: string[]
): StateFile<State> {
  return new StateFile(files, statePath(dataDir, name, ...values), name);
}

/**
 * A change of a synced file is durable when it resolves. A change of any other file finishes or
 * throws before it returns, so its caller need not wait.
 */
export class StateFile<State = unknown> {
  readonly #files: Files;
  readonly #row: StateRow;

  /** Takes any `path`, for a file whose place the caller chooses. */
  constructor(files: Files, readonly path: string, name: StateName) {
    this.#files = files;
    this.#row = STATE_ROWS[name];
  }

  exists(): boolean {
    return this.#files.stat(this.path) !== undefined;
  }

  /** Returns undefined if the file is missing. */
  findText(): string | undefined {
    const start = readSmallFile(this.#files, this.path);
    if (start?.length !== SMALL_FILE_BYTES) return start?.toString();
    return readSmallFile(this.#files, this.path, this.#files.stat(this.path)?.size)?.toString();
  }

  /** Parses the file. Returns undefined if it is missing or is not JSON. */
  find(): State | undefined {
    return readJsonFile<State>(this.path);
  }

  /** Parses the file. Throws if it is missing, and throws SyntaxError if it is not JSON. */
  parse(): State {
    return JSON.parse(callsFor(this.path).readTextFileSync(this.path));
  }

  /** Atomically creates or replaces the file. A caller may sync a file that its row leaves unsynced. */
  saveText(text: string, options?: Pick<StateRow, "isSynced">): Promise<void> | void {
    const { isSynced = false, isPrivate = false } = { ...this.#row, ...options };
    return replaceFile(this.#files, this.path, text, { isPrivate, isUnsynced: !isSynced });
  }

  save(state: State): Promise<void> | void {
    return this.saveText(JSON.stringify(state));
  }

  /** Saves the state in place and durably, for a disk that may be full. See `overwriteFile`. */
  overwrite(state: State, bytesMin = 0): Promise<void> {
    return overwriteFile(this.#files, this.path, JSON.stringify(state), bytesMin);
  }

  /** Creates an empty file whose name is the whole record. Throws if it exists. */
  mark(): Promise<void> | void {
    this.#files.create(this.path).close();
    return this.#syncName();
  }

  /** Gives the file the name of `other`, which is in the same folder. */
  renameTo(other: StateFile): Promise<void> | void {
    this.#files.rename(this.path, other.path);
    return this.#syncName();
  }

  remove(): Promise<void> | void {
    this.#files.remove(this.path);
    return this.#syncName();
  }

  #syncName(): Promise<void> | void {
    if (this.#row.isSynced) return this.#files.sync(dirname(this.path));
  }
}
