/**
 * Reports the names that have been added to a directory or removed from it, on Linux.
 *
 * The kernel queues an event before the call that caused it returns, and reports an overflow of the
 * queue. A read of the queue therefore has every change that was complete when the read began.
 * `Deno.watchFs` cannot promise that, because it delivers events later and can drop them silently.
 */

import { type Inotify, openInotify } from "./acl_calls.ts";

/** IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE in inotify(7). */
const ENTRY_EVENTS = 0x3c0;
/** IN_DELETE_SELF, IN_MOVE_SELF and IN_ONLYDIR. The kernel always adds unmounts and overflows. */
const WATCH_MASK = ENTRY_EVENTS | 0x400 | 0x800 | 0x1000000;
/** An event has a watch, a mask, a cookie and the length of its name, which is padded with NULs. */
const HEADER_BYTES = 16;
const READ_BYTES = 16_384;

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
    const inotify = openInotify();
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
    const bytes = new Uint8Array(READ_BYTES);
    const view = new DataView(bytes.buffer);
    const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
    const names: string[] = [];
    for (let length; (length = this.#inotify.read(bytes)) > 0;) {
      for (let at = 0; at < length;) {
        if ((view.getUint32(at + 4, true) & ENTRY_EVENTS) === 0) return undefined;
        const name = at + HEADER_BYTES;
        names.push(decoder.decode(bytes.subarray(name, bytes.indexOf(0, name))));
        at = name + view.getUint32(at + 12, true);
      }
    }
    return names;
  }

  [Symbol.dispose](): void {
    if (!this.#isClosed) this.#inotify.close();
    this.#isClosed = true;
  }
}
