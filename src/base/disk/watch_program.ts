/** The program of a `WatchThread`. It runs from its source text, so it can import only types. */

export type WatchRequest =
  /** `folders` are absolute paths. The first contains the others. */
  | { readonly kind: "start"; readonly id: number; readonly folders: readonly string[] }
  | { readonly kind: "stop"; readonly id: number }
  | { readonly kind: "ping" };

export type WatchEvent =
  | { readonly kind: "started" }
  /** `paths` are relative to the first folder. */
  | { readonly kind: "changed"; readonly how: Deno.FsEvent["kind"]; readonly paths: string[] }
  | { readonly kind: "failed"; readonly reason: string };

export type WatchReply = (WatchEvent & { readonly id: number }) | { readonly kind: "pong" };

/** Returns the handler of the thread's requests. */
export function runWatchProgram(
  reply: (message: WatchReply) => void,
): (request: WatchRequest) => void {
  const PATH_BYTES_MAX = 4095;
  const EVENTS_MAX = 1_000; // Deno spends several system calls on each.
  const PADDED_FOLDERS_MAX = 500; // Deno keeps about 20 KB for each padded path.
  const isInotify = Deno.build.os !== "windows" && Deno.build.os !== "darwin";
  const mayPad = isInotify && succeeds(() => Deno.realPathSync("/".repeat(PATH_BYTES_MAX + 1)));
  const watchers = new Map<number, Deno.FsWatcher>();

  return (request) => {
    if (request.kind === "start") return start(request.id, request.folders);
    if (request.kind === "stop") return stop(request.id);
    // This blocks for as long as Deno's event thread is stuck or has a backlog.
    succeeds(() => Deno.watchFs(isInotify ? ["/"] : [], { recursive: false }).close());
    reply({ kind: "pong" });
  };

  function start(id: number, [root = "", ...others]: readonly string[]): void {
    try {
      // A recursive inotify watch follows links, and fails if any directory is unreadable.
      const watcher = isInotify
        ? Deno.watchFs([root, ...others.filter(isReadableFolder).sort(byLength)].map(pad), {
          recursive: false,
        })
        : Deno.watchFs(root);
      watchers.set(id, watcher);
      reply({ kind: "started", id });
      void forward(id, root, watcher);
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      reply({ kind: "failed", id, reason: message.replace(/\.? about \[.*/s, "") });
    }
  }

  async function forward(id: number, root: string, watcher: Deno.FsWatcher): Promise<void> {
    const relative = (path: string): string => path.replace(/^\/+/, "/").slice(root.length + 1);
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

  /**
   * Pads the path with slashes to the longest that Linux accepts. Deno 2.9 opens the entry that an
   * event names, which blocks on a named pipe and takes the place of its reader. With the padding,
   * that open fails, and Deno matches the event with glibc's `realpath`, which has no such limit.
   * As a side effect, the removal of a file is not reported. A pipe in a folder beyond the limit
   * can still stall the thread, which the pings detect.
   */
  function pad(path: string, index: number): string {
    if (index > PADDED_FOLDERS_MAX) return path;
    const missing = mayPad ? PATH_BYTES_MAX - new TextEncoder().encode(path).length : 0;
    return "/".repeat(Math.max(0, missing)) + path;
  }

  /** Tests the folder. The watch of its parent reports when that result changes. */
  function isReadableFolder(path: string): boolean {
    try {
      if (!Deno.lstatSync(path).isDirectory) return false;
      Deno.openSync(path).close();
      return true;
    } catch (error) {
      const { NotFound, NotADirectory, PermissionDenied } = Deno.errors;
      if ([NotFound, NotADirectory, PermissionDenied].some((it) => error instanceof it)) {
        return false;
      }
      throw error;
    }
  }

  function byLength(a: string, b: string): number {
    return a.length - b.length;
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
