/** The program of a `WatchThread`. It runs from its source text, so it can import only types. */

import type { statfsSync } from "node:fs";

export type WatchRequest =
  /** `folders` are absolute paths. The first contains the others. */
  | { readonly kind: "start"; readonly id: number; readonly folders: readonly string[] }
  | { readonly kind: "stop"; readonly id: number }
  | { readonly kind: "ping" };

export type WatchEvent =
  /** `isComplete` says whether the file systems of all folders report every change. */
  | { readonly kind: "started"; readonly isComplete: boolean }
  /** `paths` are relative to the first folder. */
  | { readonly kind: "changed"; readonly how: Deno.FsEvent["kind"]; readonly paths: string[] }
  | { readonly kind: "failed"; readonly reason: string };

export type WatchReply = (WatchEvent & { readonly id: number }) | { readonly kind: "pong" };

/** Returns the handler of the thread's requests. */
export function runWatchProgram(
  reply: (message: WatchReply) => void,
  statfs: typeof statfsSync,
): (request: WatchRequest) => void {
  const EVENTS_MAX = 1_000; // Deno spends several system calls on each.
  // The types in statfs(2) of the local file systems without a block device of their own: btrfs,
  // ZFS, bcachefs, tmpfs, ramfs, overlayfs, eCryptfs and UBIFS.
  // deno-fmt-ignore
  const LOCAL_TYPES = [
    0x9123683e, 0x2fc12fc1, 0xca451a4e, 0x1021994, 0x858458f6, 0x794c7630, 0xf15f, 0x24051905,
  ];
  const SHARED_DISK_TYPES = [0x1161970, 0x7461636f, 0xbd00bd0]; // GFS2, OCFS2 and Lustre
  const isInotify = Deno.build.os !== "windows" && Deno.build.os !== "darwin";
  const watchers = new Map<number, Deno.FsWatcher>();

  return (request) => {
    if (request.kind === "start") return start(request.id, request.folders);
    if (request.kind === "stop") return stop(request.id);
    // This blocks for as long as Deno's event thread is stuck or has a backlog. That thread opens
    // the entry that an event names, which blocks on a named pipe.
    succeeds(() => Deno.watchFs(isInotify ? ["/"] : [], { recursive: false }).close());
    reply({ kind: "pong" });
  };

  function start(id: number, [root = "", ...others]: readonly string[]): void {
    try {
      const folders = [root, ...others.filter(isReadableFolder)];
      const isComplete = [...Map.groupBy(folders, (path) => Deno.lstatSync(path).dev)]
        .every(([device, [path = ""]]) => isLocal(path, device));
      // A recursive inotify watch follows links, and fails if any directory is unreadable.
      const watcher = isInotify ? Deno.watchFs(folders, { recursive: false }) : Deno.watchFs(root);
      watchers.set(id, watcher);
      reply({ kind: "started", id, isComplete });
      void forward(id, root, watcher);
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      reply({ kind: "failed", id, reason: message.replace(/\.? about \[.*/s, "") });
    }
  }

  async function forward(id: number, root: string, watcher: Deno.FsWatcher): Promise<void> {
    const relative = (path: string): string => path.slice(root.length + 1);
    let count = 0;
    try {
      for await (const { kind, paths } of watcher) {
        reply({ kind: "changed", id, how: kind, paths: paths.map(relative) });
        if (++count === EVENTS_MAX) break;
      }
    } catch {
      reply({ kind: "changed", id, how: "any", paths: [] }); // An error may hide a change.
    }
    stop(id);
  }

  function stop(id: number): void {
    succeeds(() => watchers.get(id)?.close());
    watchers.delete(id);
  }

  /** Returns false for shares and pools, whose files can change without this kernel's knowledge. */
  function isLocal(path: string, device: number): boolean {
    if (Deno.build.os === "windows") return true;
    if (Deno.build.os === "darwin") return device >>> 24 === 1; // The major number of /dev/disk.
    const type = statfs(path).type >>> 0;
    const hasBlockDevice = (device & 0xfff00) !== 0;
    return hasBlockDevice ? !SHARED_DISK_TYPES.includes(type) : LOCAL_TYPES.includes(type);
  }

  /** Tests the folder. The watch of its parent reports when that result changes. */
  function isReadableFolder(path: string): boolean {
    try {
      if (!Deno.lstatSync(path).isDirectory) return false;
      if (isInotify) Deno.openSync(path).close();
      return true;
    } catch (error) {
      const { NotFound, NotADirectory, PermissionDenied } = Deno.errors;
      if ([NotFound, NotADirectory, PermissionDenied].some((it) => error instanceof it)) {
        return false;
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
