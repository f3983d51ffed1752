/**
 * Tracks the files in a recorder that another program has changed recently. That program may still
 * have them open, and would lose its later writes without an error if they were removed. Such a
 * file is therefore neither evicted nor dropped, and no unsent file is dropped for it.
 */

import type { Clock } from "../../base/async/clock.ts";
import type { DatedUse } from "./use_file.ts";

/** The time after its last change during which a file may be open. It covers a line per minute. */
export const REST_MS = 120_000;

export class OpenFiles {
  readonly #clock: Clock;
  /** The files by key, each with its own modification time. */
  readonly #files = new Map<string, DatedUse>();
  /** The keys of those files that may have been uploaded before the start. */
  readonly #doubtful = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(key: string): boolean {
    const file = this.#files.get(key);
    return file !== undefined && this.#isRecent(file);
  }

  /** Returns the size of the open files, and forgets those that have rested. */
  countBytes(): number {
    let bytes = 0;
    for (const file of this.#files.values()) {
      if (this.#isRecent(file)) bytes += file.bytes;
      else this.forget(file.key);
    }
    return bytes;
  }

  /** Records a change that the store has not reported, and that no S3 request has thus made. */
  noteChanged(file: DatedUse): void {
    this.forget(file.key);
    if (this.#isRecent(file)) this.#files.set(file.key, file);
  }

  /** Records a file of the first listing, whose writer is unknown. */
  noteExisting(file: DatedUse): void {
    if (this.#files.has(file.key) || !this.#isRecent(file)) return;
    this.#files.set(file.key, file);
    this.#doubtful.add(file.key);
  }

  /** Records an S3 write. The files of unknown writers then count as uploads too. */
  noteUpload(): void {
    for (const key of this.#doubtful) this.forget(key);
  }

  forget(key: string): void {
    this.#files.delete(key);
    this.#doubtful.delete(key);
  }

  #isRecent({ usedMs }: DatedUse): boolean {
    return Math.abs(this.#clock.now() - usedMs) < REST_MS;
  }
}
