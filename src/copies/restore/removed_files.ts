/**
 * Names the files that a restore keeps out, because the copy has recorded their removal by hand.
 * The result is then exact, so they are not items of the account.
 */

import { LIMITS } from "../../base/limits.ts";
import { oneLine } from "../../base/one_line.ts";
import { count } from "../../base/quantities.ts";

export const STAYS_OUT = "it was deleted or renamed, so it stays out";
export const RECOVERY = "run zs3 restore BUCKET/KEY, with --from and --to unless the server " +
  "continues this copy";

export class RemovedFiles {
  readonly #lines: string[] = [];
  #count = 0;

  add(key: string, reason: string = STAYS_OUT): void {
    if (++this.#count <= LIMITS.unverifiedPrintedMax) this.#lines.push(`${key}: ${reason}`);
  }

  describe(bucket: string, recovery: string = RECOVERY): string[] {
    if (this.#count === 0) return [];
    return [
      ...this.#lines.toSorted().map((line) => oneLine(`${bucket}/${line}`)),
      `${bucket}: the copy still has ${count(this.#count, "removed file")}. To recover a file or ` +
      `a folder, ${recovery}`,
    ];
  }
}
