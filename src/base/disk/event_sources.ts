/**
 * The system's ways to report the changes in folders. A `WatchThread` runs the text of these
 * functions, which may therefore refer only to globals.
 */

import type { Inotify, InotifyEvent } from "./inotify.ts";

export interface ChangeListener {
  /** "access" is the close of a file that was open for writing. The path is absolute. */
  onChange(how: Deno.FsEvent["kind"], path: string, isFolder?: boolean): void;
  /** Reports that events have been dropped. */
  onLoss(): void;
}

export interface Subscription {
  /**
   * Sets the watched folders, which start with the root, and returns those that can be watched.
   * Linux gives each a number, which changes if another directory has taken the path.
   */
  setFolders(folders: readonly string[]): Map<string, number | undefined>;
  close(): void;
}

export interface EventSource {
  subscribe(root: string, listener: ChangeListener): Subscription;
  /** Waits for the events that are already queued, which takes long if the source is stuck. */
  catchUp(): Promise<void> | void;
  /** Resolves when the source has freed everything. All subscriptions must be closed. */
  whenClosed?(): Promise<void> | undefined;
}

/** Windows and macOS watch a whole tree at once. */
export function createTreeSource(): EventSource {
  return {
    subscribe(root, { onChange, onLoss }) {
      const watcher = Deno.watchFs(root);
      let isClosed = false;
      const forward = async (): Promise<void> => {
        for await (const { kind, paths, flag } of watcher) {
          if (flag === "rescan" || paths.length === 0) return;
          for (const path of paths) {
            onChange(kind, Deno.build.os === "windows" ? path.replaceAll("\\", "/") : path);
          }
        }
      };
      // Leaving the loop closes the watcher.
      void forward().catch(() => {}).then(() => {
        if (isClosed) return;
        isClosed = true;
        onLoss();
      });
      return {
        setFolders: (folders) => new Map(folders.map((path) => [path, undefined])),
        close() {
          if (!isClosed) watcher.close();
          isClosed = true;
        },
      };
    },
    // This blocks for as long as Deno's event thread is stuck or has a backlog.
    catchUp: () => Deno.watchFs([]).close(),
  };
}

/** Linux watches each folder separately. All subscriptions share one instance of inotify. */
export function createInotifySource(open: () => Inotify | undefined): EventSource {
  /** The pause after a read, which lets the events of a burst gather. */
  const READ_PAUSE_MS = 10;
  /** A full read has at least this many events, even if their names have 255 bytes. */
  const BACKLOG_EVENTS_MIN = 60;
  /** The masks of inotify(7). IN_UNMOUNT is no change, because the files may soon be back. */
  const KINDS = [
    ["create", 0x100],
    ["modify", 0x2 | 0x4], // IN_MODIFY and IN_ATTRIB
    ["access", 0x8], // IN_CLOSE_WRITE
    ["rename", 0x40 | 0x80 | 0x800], // IN_MOVED_FROM, IN_MOVED_TO and IN_MOVE_SELF
    ["remove", 0x200 | 0x400], // IN_DELETE and IN_DELETE_SELF
  ] as const;
  const IN_IGNORED = 0x8000;
  const IN_ONLYDIR = 0x1000000;
  const IN_DONT_FOLLOW = 0x2000000;
  const IN_ISDIR = 0x40000000;
  const MASK = KINDS.reduce((all, [, mask]) => all | mask, IN_ONLYDIR);
  /** ENOENT, EACCES and ENOTDIR. The parent's watch reports when such a folder becomes usable. */
  const UNUSABLE = [2, 13, 20];
  const ENOSPC = 28;
  const TOO_FEW_INSTANCES =
    "the limit fs.inotify.max_user_instances or that of open files is too low";

  /** The paths of each watch. Bind mounts can show one directory in several places. */
  const watches = new Map<number, Map<ChangeListener, string[]>>();
  let inotify: Inotify | undefined;
  let reading: Promise<void> | undefined;
  /** The pending calls of `catchUp`. A read that empties the queue resolves them. */
  const waiters: (() => void)[] = [];

  function subscribe(root: string, listener: ChangeListener): Subscription {
    const held = new Set<number>();
    const release = (isKept: (watch: number) => boolean): void => {
      for (const watch of held) {
        if (isKept(watch)) continue;
        held.delete(watch);
        watches.get(watch)?.delete(listener);
        if (watches.get(watch)?.size !== 0) continue;
        watches.delete(watch);
        inotify?.unwatch(watch);
      }
    };
    const setFolders = (folders: readonly string[]): Map<string, number> => {
      const instance = inotify ??= open();
      if (instance === undefined) throw new Error(TOO_FEW_INSTANCES);
      const numbers = new Map<string, number>();
      const paths = new Map<number, string[]>();
      try {
        for (const path of folders) {
          const watch = instance.watch(path, path === root ? MASK : MASK | IN_DONT_FOLLOW);
          if (watch < 0 && path !== root && UNUSABLE.includes(-watch)) continue;
          if (watch < 0) throw failure(-watch);
          numbers.set(path, watch);
          paths.set(watch, [...paths.get(watch) ?? [], path]);
          held.add(watch);
          watches.set(watch, (watches.get(watch) ?? new Map()).set(listener, paths.get(watch)));
        }
      } finally {
        // The loop also closes an instance that has got no watch.
        reading ??= Promise.resolve(instance).then(readWhileWatching);
      }
      release((watch) => paths.has(watch));
      return numbers;
    };
    return { setFolders, close: () => release(() => false) };
  }

  function failure(errno: number): Error {
    return new Error(
      errno === ENOSPC
        ? "the system's limit fs.inotify.max_user_watches is too low"
        : `a folder cannot be watched (os error ${errno})`,
    );
  }

  /** The end of each watch queues an event, so the wait does not outlast the last one. */
  async function readWhileWatching(instance: Inotify): Promise<void> {
    while (watches.size > 0) {
      await instance.wait();
      const events = instance.read();
      events.forEach(dispatch);
      if (events.length >= BACKLOG_EVENTS_MIN && instance.hasEvents()) continue;
      resolveWaiters();
      await new Promise((resolve) => setTimeout(resolve, READ_PAUSE_MS));
    }
    instance.close();
    inotify = reading = undefined;
    resolveWaiters();
  }

  async function catchUp(): Promise<void> {
    if (inotify?.hasEvents()) await new Promise<void>((resolve) => waiters.push(resolve));
  }

  function resolveWaiters(): void {
    for (const resolve of waiters.splice(0)) resolve();
  }

  function dispatch({ watch, mask, name }: InotifyEvent): void {
    if (watch < 0) {
      const listeners = new Set(watches.values().flatMap((it) => it.keys()));
      return listeners.forEach((listener) => listener.onLoss());
    }
    if (mask & IN_IGNORED) watches.delete(watch);
    const [how] = KINDS.find(([, bits]) => mask & bits) ?? [];
    if (how === undefined) return;
    for (const [listener, folders] of watches.get(watch) ?? []) {
      for (const folder of folders) {
        const path = name === "" ? folder : `${folder.replace(/\/$/, "")}/${name}`;
        listener.onChange(how, path, name === "" || (mask & IN_ISDIR) !== 0);
      }
    }
  }

  return { subscribe, catchUp, whenClosed: () => reading };
}
