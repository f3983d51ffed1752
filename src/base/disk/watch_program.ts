/** The program of a `WatchThread`. It runs from its source text, so it can import only types. */

import type { statfsSync } from "node:fs";
import type { AclCalls } from "./acl_calls.ts";
import type { EventSource, Subscription } from "./event_sources.ts";

export type WatchRequest =
  /** Starts a watch, or changes its folders. The paths are absolute, and `root` contains all. */
  | {
    readonly kind: "cover";
    readonly id: number;
    readonly root: string;
    readonly folders: readonly string[];
  }
  | { readonly kind: "stop"; readonly id: number }
  /** Asks for a pong, which follows the changes that the system has queued until now. */
  | { readonly kind: "ping" }
  /** Ends all watches, and then the thread, which answers first. */
  | { readonly kind: "close" };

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

interface Folder {
  /** See `Subscription.setFolders`. */
  readonly number: number | undefined;
  readonly access: string;
  readonly device: number;
}

interface Watch {
  readonly id: number;
  readonly root: string;
  readonly subscription: Subscription;
  /** The covered folders. The value is undefined if the folder may have been replaced. */
  folders: Map<string, Folder | undefined>;
  /** The folders that have left their paths, and report under those until the next `cover`. */
  readonly moved: Set<string>;
  /** The changes that have not been sent yet, and the last kind of change of each of their paths. */
  readonly changes: PathChange[];
  readonly lastKinds: Map<string, string>;
}

export type WatchReply =
  | (WatchEvent & { readonly id: number })
  | { readonly kind: "pong" }
  | { readonly kind: "closed" };

/** Returns the handler of the thread's requests. */
export function runWatchProgram(
  reply: (message: WatchReply) => void,
  source: EventSource,
  statfs: typeof statfsSync,
  acls: AclCalls,
): (request: WatchRequest) => unknown {
  const BATCH_MS = 20;
  // The types in statfs(2) of the local file systems without a block device of their own: btrfs,
  // ZFS, bcachefs, tmpfs, ramfs, overlayfs, eCryptfs and UBIFS.
  // deno-fmt-ignore
  const LOCAL_TYPES = [
    0x9123683e, 0x2fc12fc1, 0xca451a4e, 0x1021994, 0x858458f6, 0x794c7630, 0xf15f, 0x24051905,
  ];
  const SHARED_DISK_TYPES = [0x1161970, 0x7461636f, 0xbd00bd0]; // GFS2, OCFS2 and Lustre
  const watches = new Map<number, Watch>();

  return async (request) => {
    if (request.kind === "cover") return cover(request.id, request.root, request.folders);
    if (request.kind === "stop") return stop(request.id);
    if (request.kind === "ping") {
      await attempt(() => source.catchUp());
      watches.forEach(sendChanges);
      return reply({ kind: "pong" });
    }
    for (const id of watches.keys()) stop(id);
    await source.whenClosed?.();
    reply({ kind: "closed" });
    close();
  };

  function cover(id: number, root: string, wanted: readonly string[]): void {
    try {
      const isFirst = !watches.has(id);
      const watch = watches.get(id) ?? start(id, root);
      const folders = new Map<string, Folder>();
      const added: string[] = [];
      for (const [path, number] of watch.subscription.setFolders([root, ...wanted])) {
        const known = watch.folders.get(path);
        const isSame = number !== undefined && known?.number === number;
        const folder = isSame ? known : examine(watch, path, number);
        if (folder === undefined) continue;
        folders.set(path, folder);
        // A mount or an unmount gives a known folder another number, but is no change of its files.
        if (known === undefined) added.push(path);
      }
      if (!folders.has(root)) throw new Error("its directory cannot be examined");
      watch.folders = folders;
      watch.moved.clear();
      const isComplete = Map.groupBy(folders, ([, { device }]) => device).entries()
        .every(([device, [first]]) => isLocal(first?.[0] ?? root, device));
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
    const subscription = source.subscribe(root, {
      onChange: (how, path, isFolder) => note(watch, how, path, isFolder),
      onLoss: () => lose(id),
    });
    const watch: Watch = {
      id,
      root,
      subscription,
      folders: new Map(),
      moved: new Set(),
      changes: [],
      lastKinds: new Map(),
    };
    watches.set(id, watch);
    return watch;
  }

  /** Returns undefined if the path has no directory that this process may examine. */
  function examine({ root }: Watch, path: string, number?: number): Folder | undefined {
    const stat = findStat(root, path);
    return stat?.isDirectory
      ? { number, access: accessOf(path, stat), device: stat.dev }
      : undefined;
  }

  /** Sends the changes in batches. */
  function note(watch: Watch, how: PathChange["how"], path: string, isFolder?: boolean): void {
    const { id, root, folders, moved, changes, lastKinds } = watch;
    if (how === "modify" && lastKinds.get(path) === how) return;
    const isInPlace = how === "modify" || how === "access";
    if (folders.has(path)) {
      if (isInPlace && hasKeptAccess(watch, path)) return;
      if (path === root) return lose(id);
      const isKnown = isInPlace ? folders.get(path) === undefined : moved.has(path);
      if (!isKnown) doubtTree(watch, path, !isInPlace);
      isFolder = true;
    }
    // The file that was written is not the one that has this path now.
    if (isInPlace && moved.has(path.slice(0, path.lastIndexOf("/")))) how = "other";
    isFolder ??= how !== "remove" && findStat(root, path)?.isDirectory === true;
    lastKinds.set(path, how);
    changes.push(changeOf(watch, how, path, isFolder));
    if (changes.length === 1) setTimeout(() => sendChanges(watch), BATCH_MS);
  }

  function sendChanges({ id, changes, lastKinds }: Watch): void {
    lastKinds.clear();
    if (changes.length > 0) reply({ kind: "changed", id, changes: changes.splice(0) });
  }

  /** Returns whether only the times of a covered folder have changed. */
  function hasKeptAccess({ root, folders }: Watch, path: string): boolean {
    const stat = findStat(root, path);
    return stat !== undefined && accessOf(path, stat) === folders.get(path)?.access;
  }

  function doubtTree({ folders, moved }: Watch, path: string, isMoved: boolean): void {
    const prefix = `${path}/`;
    for (const other of folders.keys()) {
      if (other !== path && !other.startsWith(prefix)) continue;
      folders.set(other, undefined);
      if (isMoved) moved.add(other);
    }
  }

  function changeOf({ root }: Watch, how: PathChange["how"], path: string, isFolder: boolean) {
    // The root of a drive, such as "E:/", already ends with a slash.
    return { how, path: path.slice(root.length).replace(/^\//, ""), isFolder };
  }

  /** Follows a link only at the root. */
  function findStat(root: string, path: string): Deno.FileInfo | undefined {
    return attempt(() => path === root ? Deno.statSync(path) : Deno.lstatSync(path));
  }

  function accessOf(path: string, { mode, uid, gid }: Deno.FileInfo): string {
    // The final dot resolves a root that is a symbolic link.
    const read = () => `${acls.read(`${path}/.`, "access")} ${acls.read(`${path}/.`, "default")}`;
    return `${mode} ${uid} ${gid} ${attempt(read)}`;
  }

  function lose(id: number): void {
    if (!watches.has(id)) return;
    stop(id);
    reply({ kind: "lost", id });
  }

  function stop(id: number): void {
    attempt(() => watches.get(id)?.subscription.close());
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

  function attempt<T>(operation: () => T): T | undefined {
    try {
      return operation();
    } catch {
      return undefined;
    }
  }
}
