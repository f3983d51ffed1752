/**
 * Calls inotify(7) directly. `Deno.watchFs` cannot say whether it has delivered all earlier events,
 * and drops some silently. It also opens the entry that an event names, which blocks on a named
 * pipe, and compares the path of each removed file with every watched folder.
 */

export interface InotifyEvent {
  /** The number of the watch, or -1 for an overflow of the queue. */
  readonly watch: number;
  readonly mask: number;
  /** The name of the entry, or "" if the event concerns the watched directory itself. */
  readonly name: string;
}

export interface Inotify {
  /** Returns the number of the watch, which is the same for the same inode, or else -errno. */
  watch(path: string, mask: number): number;
  /** Ends a watch, which queues a last event for it. */
  unwatch(watch: number): void;
  /** Takes the oldest events from the queue. It does not block, and returns none if it is empty. */
  read(): InotifyEvent[];
  /** Returns whether the queue has an event. It does not block. */
  hasEvents(): boolean;
  /** Resolves when the queue may have an event. `close` must not be called until then. */
  wait(): Promise<unknown>;
  close(): void;
}

/**
 * Returns undefined if no instance or descriptor is left. Check `AclCalls.findObstacle` first.
 * The watcher's thread runs the text of this function, which may therefore refer only to globals.
 */
export function openInotify(): Inotify | undefined {
  const IN_NONBLOCK_CLOEXEC = 0o2004000;
  const POLLIN = 1;
  /** An event has a watch, a mask, a cookie and the length of its NUL-padded name. */
  const HEADER_BYTES = 16;
  const READ_BYTES = 16_384;
  const library = Deno.dlopen("libc.so.6", {
    inotify_init1: { parameters: ["i32"], result: "i32" },
    inotify_add_watch: { parameters: ["i32", "buffer", "u32"], result: "i32" },
    inotify_rm_watch: { parameters: ["i32", "i32"], result: "i32" },
    poll: { parameters: ["buffer", "usize", "i32"], result: "i32" },
    wait: {
      name: "poll",
      parameters: ["buffer", "usize", "i32"],
      result: "i32",
      nonblocking: true,
    },
    read: { parameters: ["i32", "buffer", "usize"], result: "isize" },
    close: { parameters: ["i32"], result: "i32" },
    __errno_location: { parameters: [], result: "pointer" },
  });
  const libc = library.symbols;
  const descriptor = libc.inotify_init1(IN_NONBLOCK_CLOEXEC);
  if (descriptor < 0) {
    library.close();
    return undefined;
  }
  const errno = new Deno.UnsafePointerView(libc.__errno_location() as Deno.PointerObject);
  const bytes = new Uint8Array(READ_BYTES);
  const view = new DataView(bytes.buffer);
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  return {
    watch(path, mask) {
      const watch = libc.inotify_add_watch(descriptor, new TextEncoder().encode(`${path}\0`), mask);
      return watch < 0 ? -errno.getInt32() : watch;
    },
    unwatch: (watch) => void libc.inotify_rm_watch(descriptor, watch),
    read() {
      const length = Number(libc.read(descriptor, bytes, BigInt(READ_BYTES)));
      const events: InotifyEvent[] = [];
      for (let at = 0; at < length;) {
        const start = at + HEADER_BYTES;
        const end = start + view.getUint32(at + 12, true);
        const name = decoder.decode(bytes.subarray(start, end)).replace(/\0+$/, "");
        events.push({ watch: view.getInt32(at, true), mask: view.getUint32(at + 4, true), name });
        at = end;
      }
      return events;
    },
    hasEvents: () => libc.poll(Int32Array.of(descriptor, POLLIN), 1n, 0) > 0,
    wait: () => libc.wait(Int32Array.of(descriptor, POLLIN), 1n, -1),
    close() {
      libc.close(descriptor);
      library.close();
    },
  };
}
