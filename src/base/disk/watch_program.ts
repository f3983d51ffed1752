/** The program of a `WatchThread`. It runs from its source text, so it can import only types. */

import type { statfsSync } from "node:fs";
import type { AclCalls } from "./acl_calls.ts";

export type WatchRequest =
  /** Starts a watch, or changes its folders. The paths are absolute, and `root` contains all. */
  | {
    readonly kind: "cover";
    readonly id: number;
    readonly root: string;
    readonly folders: readonly string[];
  }
  | { readonly kind: "stop"; readonly id: number }
  | { readonly kind: "ping" };

export interface PathChange {
  readonly how: Deno.FsEvent["kind"];
  /** The path relative to the root, separated by "/". */
  readonly path: string;
  /** Whether the entry is a folder or was a covered one. Anything below it may have changed. */
  readonly isFolder: boolean;
}

/** The watch has ended after `lost` and `failed`. */
export type WatchEvent =
  /** `isComplete` says whether the file systems of all folders report every change. */
  | { readonly kind: "covered"; readonly isComplete: boolean }
  | { readonly kind: "changed"; readonly changes: readonly PathChange[] }
  /** Anything may have changed, because events were dropped or the root itself has changed. */
  | { readonly kind: "lost" }
  | { readonly kind: "failed"; readonly reason: string };

/**
 * Deno gives a watcher the events of all folders below its path that the thread watches. One
 * watcher therefore reads the events, and the other can be replaced without losing any.
 */
interface Watch {
  readonly root: string;
  readonly reader: Deno.FsWatcher;
  /** The owner of the inotify watches of `folders`. */
  holder?: Deno.FsWatcher;
  /** The access of each covered folder, or undefined if it may have been replaced. */
  folders: Map<string, string | undefined>;
  /** The folders that have a named pipe, with their modification times. */
  readonly padded: Map<string, number>;
}

export type WatchReply = (WatchEvent & { readonly id: number }) | { readonly kind: "pong" };

/** Returns the handler of the thread's requests. `seeksPipes` makes it read each new folder. */
export function runWatchProgram(
  reply: (message: WatchReply) => void,
  statfs: typeof statfsSync,
  acls: AclCalls,
  seeksPipes: boolean,
): (request: WatchRequest) => void {
  const BATCH_MS = 20;
  const POLL_MS = 1000;
  const PATH_BYTES_MAX = 4095;
  // The types in statfs(2) of the local file systems without a block device of their own: btrfs,
  // ZFS, bcachefs, tmpfs, ramfs, overlayfs, eCryptfs and UBIFS.
  // deno-fmt-ignore
  const LOCAL_TYPES = [
    0x9123683e, 0x2fc12fc1, 0xca451a4e, 0x1021994, 0x858458f6, 0x794c7630, 0xf15f, 0x24051905,
  ];
  const SHARED_DISK_TYPES = [0x1161970, 0x7461636f, 0xbd00bd0]; // GFS2, OCFS2 and Lustre
  const isInotify = Deno.build.os !== "windows" && Deno.build.os !== "darwin";
  const watches = new Map<number, Watch>();
  if (seeksPipes) setInterval(pollPadded, POLL_MS);

  return (request) => {
    if (request.kind === "cover") return cover(request.id, request.root, request.folders);
    if (request.kind === "stop") return stop(request.id);
    // This blocks for as long as Deno's event thread is stuck or has a backlog. That thread opens
    // the entry that an event names, which blocks on a named pipe.
    succeeds(() => Deno.watchFs(isInotify ? ["/"] : [], { recursive: false }).close());
    reply({ kind: "pong" });
  };

  function cover(id: number, root: string, wanted: readonly string[]): void {
    try {
      const isFirst = !watches.has(id);
      const watch = watches.get(id) ?? start(id, root);
      const found = [root, ...wanted].flatMap((path) => {
        const stat = path === root ? Deno.statSync(root) : findReadableFolder(path);
        return stat === undefined ? [] : { path, stat };
      });
      const folders = new Map(found.map(({ path, stat }) => [path, accessOf(path, stat)]));
      const added = [...folders.keys()].filter((path) => watch.folders.get(path) === undefined);
      // Outdated watches end first. Deno would not watch a replaced folder while its path has a
      // watcher, and a moved folder shares one inotify watch between its old and its new path.
      const kept = [...folders.keys()].filter((path) => watch.folders.get(path) !== undefined);
      if (kept.length < watch.folders.size) hold(watch, kept);
      for (const path of watch.padded.keys()) if (!folders.has(path)) watch.padded.delete(path);
      for (const path of added.filter(hasPipe)) watch.padded.set(path, findMtimeMs(path));
      hold(watch, [...folders.keys()]);
      watch.folders = folders;
      const isComplete = [...Map.groupBy(found, ({ stat }) => stat.dev)]
        .every(([device, [first]]) => isLocal(first?.path ?? root, device));
      reply({ kind: "covered", id, isComplete });
      // The new folders may have changed between their search and now.
      const changes = added.map((path) => changeOf(watch, "other", path, true));
      if (!isFirst && changes.length > 0) reply({ kind: "changed", id, changes });
    } catch (error) {
      stop(id);
      const message = error instanceof Error ? error.message : String(error);
      reply({ kind: "failed", id, reason: message.replace(/\.? about \[.*/s, "") });
    }
  }

  function start(id: number, root: string): Watch {
    // A recursive inotify watch follows links, and fails if any directory is unreadable.
    const padded = new Map(hasPipe(root) ? [[root, findMtimeMs(root)]] : []);
    const reader = Deno.watchFs(padded.has(root) ? pad(root) : root, { recursive: !isInotify });
    const watch: Watch = { root, reader, folders: new Map(), padded };
    watches.set(id, watch);
    void forward(id, watch).catch(() => {}).then(() => {
      if (watches.get(id) !== watch) return;
      stop(id);
      reply({ kind: "lost", id });
    });
    return watch;
  }

  /**
   * `paths` must start with the root, at which Deno's comparison of most events then ends. The rest
   * cost time for each path: restoring 75 files took Deno's thread 1.3 s with 2,100 folders.
   */
  function hold(watch: Watch, paths: string[]): void {
    if (!isInotify) return;
    const { holder } = watch;
    const names = paths.map((path) => watch.padded.has(path) ? pad(path) : path);
    watch.holder = Deno.watchFs(names, { recursive: false });
    succeeds(() => holder?.close());
  }

  function hasPipe(folder: string): boolean {
    const isSpecial = (it: Deno.DirEntry): boolean =>
      !(it.isFile || it.isDirectory || it.isSymlink);
    let isFound = false;
    if (seeksPipes && isInotify) succeeds(() => isFound = Deno.readDirSync(folder).some(isSpecial));
    return isFound;
  }

  /**
   * Gives a path the greatest length that Linux allows, so that Deno 2.9 fails to open the folder's
   * entries. It still reports their changes, except for removals.
   */
  function pad(path: string): string {
    return "/".repeat(Math.max(0, PATH_BYTES_MAX - new TextEncoder().encode(path).length)) + path;
  }

  /** Reports the padded folders that may have lost an entry. */
  function pollPadded(): void {
    for (const [id, watch] of watches) {
      for (const [path, knownMs] of watch.padded) {
        watch.padded.set(path, findMtimeMs(path));
        if (watch.padded.get(path) === knownMs) continue;
        reply({ kind: "changed", id, changes: [changeOf(watch, "other", path, true)] });
      }
    }
  }

  function findMtimeMs(path: string): number {
    let mtimeMs = 0;
    succeeds(() => mtimeMs = Number(Deno.statSync(path).mtime));
    return mtimeMs;
  }

  /** Sends the events in batches. Returns when the watch cannot describe a change. */
  async function forward(id: number, watch: Watch): Promise<void> {
    const changes: PathChange[] = [];
    const lastKinds = new Map<string, string>();
    const send = (): void => {
      lastKinds.clear();
      reply({ kind: "changed", id, changes: changes.splice(0) });
    };
    for await (const { kind, paths, flag } of watch.reader) {
      if (flag === "rescan" || paths.length === 0) return;
      for (const path of paths.map(normalize)) {
        const change = lastKinds.get(path) === kind && kind === "modify"
          ? undefined
          : classify(watch, kind, path);
        if (change === undefined) continue;
        if (path === watch.root) return;
        lastKinds.set(path, kind);
        if (changes.push(change) === 1) setTimeout(send, BATCH_MS);
      }
    }
  }

  /** Spells a reported path like the covered folders: without padding, and with slashes. */
  function normalize(path: string): string {
    return Deno.build.os === "windows" ? path.replaceAll("\\", "/") : path.replace(/^\/+/, "/");
  }

  /** Returns undefined if only the times of a covered folder have changed. */
  function classify(watch: Watch, how: PathChange["how"], path: string): PathChange | undefined {
    const { folders } = watch;
    let stat: Deno.FileInfo | undefined;
    const findStat = path === watch.root ? Deno.statSync : Deno.lstatSync;
    if (how !== "remove") succeeds(() => stat = findStat(path));
    if (!folders.has(path)) return changeOf(watch, how, path, stat?.isDirectory === true);
    const isInPlace = how === "modify" || how === "access";
    if (isInPlace && stat !== undefined && accessOf(path, stat) === folders.get(path)) {
      return undefined;
    }
    if (folders.get(path) !== undefined) {
      for (const other of folders.keys()) {
        if (other === path || other.startsWith(`${path}/`)) folders.set(other, undefined);
      }
    }
    return changeOf(watch, how, path, true);
  }

  function changeOf({ root }: Watch, how: PathChange["how"], path: string, isFolder: boolean) {
    // The root of a drive, such as "E:/", already ends with a slash.
    return { how, path: path.slice(root.length).replace(/^\//, ""), isFolder };
  }

  function accessOf(path: string, { mode, uid, gid }: Deno.FileInfo): string {
    let both = "";
    // The final dot resolves a root that is a symbolic link.
    succeeds(() =>
      both = `${acls.read(`${path}/.`, "access")} ${acls.read(`${path}/.`, "default")}`
    );
    return `${mode} ${uid} ${gid} ${both}`;
  }

  function stop(id: number): void {
    succeeds(() => watches.get(id)?.reader.close());
    succeeds(() => watches.get(id)?.holder?.close());
    watches.delete(id);
  }

  /** Returns false for shares and pools, whose files can change without this kernel's knowledge. */
  function isLocal(path: string, device: number): boolean {
    if (Deno.build.os === "windows") return true;
    if (Deno.build.os === "darwin") return device >>> 24 === 1; // The major number of /dev/disk.
    const type = statfs(path).type >>> 0;
    const hasBlockDevice = (device & 0xfff00) !== 0;
    return hasBlockDevice ? !SHARED_DISK_TYPES.includes(type) : LOCAL_TYPES.includes(type);
  }

  /** The watch of the parent reports when an unreadable folder becomes readable. */
  function findReadableFolder(path: string): Deno.FileInfo | undefined {
    try {
      const stat = Deno.lstatSync(path);
      if (!stat.isDirectory) return undefined;
      if (isInotify) Deno.openSync(path).close();
      return stat;
    } catch (error) {
      const { NotFound, NotADirectory, PermissionDenied } = Deno.errors;
      if ([NotFound, NotADirectory, PermissionDenied].some((it) => error instanceof it)) {
        return undefined;
      }
      throw error;
    }
  }

  function succeeds(operation: () => unknown): boolean {
    try {
      operation();
      return true;
    } catch {
      return false;
    }
  }
}
