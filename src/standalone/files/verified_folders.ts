/** Remembers for a short time which directories were verified to have no symlink in their path. */

import type { Clock } from "../../base/async/clock.ts";
import { LIMITS } from "../../base/limits.ts";

export class VerifiedFolders {
  readonly #clock: Clock;
  /** The time of each verification, by absolute path. */
  readonly #verifiedAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(folder: string): boolean {
    const ageMs = this.#clock.now() - (this.#verifiedAtMs.get(folder) ?? -Infinity);
    return ageMs >= 0 && ageMs < LIMITS.folderRecheckMs;
  }

  add(folder: string): void {
    if (this.#verifiedAtMs.size >= LIMITS.recheckedFoldersMax) this.#verifiedAtMs.clear();
    this.#verifiedAtMs.set(folder, this.#clock.now());
  }
}
