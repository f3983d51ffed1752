/**
 * Reports the names that have been added to a directory or removed from it, on Linux.
 *
 * The kernel queues an event before the call that caused it returns, and reports an overflow of the
 * queue. A read of the queue therefore has every change that was complete when the read began.
 */

import { createAclCalls } from "./acl_calls.ts";
import { type Inotify, openInotify } from "./inotify.ts";

/** IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE in inotify(7). */
const ENTRY_EVENTS = 0x3c0;
/** IN_DELETE_SELF, IN_MOVE_SELF and IN_ONLYDIR. The kernel always adds unmounts and overflows. */
const WATCH_MASK = ENTRY_EVENTS | 0x400 | 0x800 | 0x1000000;

export class EntryFeed implements Disposable {
  readonly #inotify: Inotify;
  readonly #path: string;
  readonly #watch: number;
  #isClosed = false;

  /**
   * Returns undefined if the system offers no feed. The caller must just have looked the directory
   * up on a local file system, here and in `take`, so that resolving its path cannot block.
   */
  static open(path: string): EntryFeed | undefined {
    const inotify = createAclCalls().findObstacle() === undefined ? openInotify() : undefined;
    if (inotify === undefined) return undefined;
    const watch = inotify.watch(path, WATCH_MASK);
    if (watch >= 0) return new EntryFeed(inotify, path, watch);
    inotify.close();
  }

  private constructor(inotify: Inotify, path: string, watch: number) {
    this.#inotify = inotify;
    this.#path = path;
    this.#watch = watch;
  }

  /** Returns the names since the last call, or undefined if any entry may have changed. */
  take(): string[] | undefined {
    // The watch gets another number if the path leads to another directory, as after a mount.
    if (this.#isClosed || this.#inotify.watch(this.#path, WATCH_MASK) !== this.#watch) return;
    const names: string[] = [];
    for (let events = this.#inotify.read(); events.length > 0; events = this.#inotify.read()) {
      for (const { mask, name } of events) {
        if ((mask & ENTRY_EVENTS) === 0) return undefined;
        names.push(name);
      }
    }
    return names;
  }

  [Symbol.dispose](): void {
    if (!this.#isClosed) this.#inotify.close();
    this.#isClosed = true;
  }
}
