/**
 * Recognizes edits in place among the watcher's events. A write and a chmod are both "modify".
 * On Linux, "access" follows when a file that was open for writing is closed.
 */

import { LRUCache } from "lru-cache";
import { objectId } from "../../store/names.ts";

const OPEN_FILES_MAX = 4096;
/** A file that is closed later than this after its last change may only have had a chmod. */
const CLOSE_DELAY_MS_MAX = 10_000;

export class WriteEvents {
  /** The files that were created or modified, and have not been closed since. */
  readonly #open = new LRUCache<string, { isNew: boolean; changedMs: number }>({
    maxSize: OPEN_FILES_MAX,
    sizeCalculation: () => 1,
  });

  /**
   * Records an event, and returns whether it ends an edit. Filling a new file is not an edit,
   * because the file may be a copy of a decayed one.
   */
  note(bucket: string, path: string, kind: Deno.FsEvent["kind"]): boolean {
    const id = objectId(bucket, path);
    const state = this.#open.get(id);
    const nowMs = performance.now();
    if (kind === "create" || kind === "modify") {
      this.#open.set(id, { isNew: kind === "create" || state?.isNew === true, changedMs: nowMs });
      return false;
    }
    this.#open.delete(id);
    return kind === "access" && state?.isNew === false &&
      nowMs - state.changedMs <= CLOSE_DELAY_MS_MAX;
  }
}
