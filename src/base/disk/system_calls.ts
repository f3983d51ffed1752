/** The calls that reach a file system. They run on the calling thread or on a disk's thread. */

import type * as NodeFs from "node:fs";
import type { AclCalls } from "./acl_calls.ts";

export type SystemCalls = ReturnType<typeof createSystemCalls>;

export type SystemFile =
  & Pick<Deno.FsFile, "readSync" | "read" | "writeSync" | "write" | "seekSync" | "syncData">
  & Pick<Deno.FsFile, "utimeSync" | "utime" | "tryLockSync" | "unlockSync" | "close">;

type Fs = Pick<typeof NodeFs, "existsSync" | "rmdirSync" | "statfsSync">;
type Kinds = Pick<Deno.DirEntry, "isFile" | "isDirectory" | "isSymlink">;

/**
 * A disk's thread runs the text of this function, which may therefore refer only to globals. The
 * names of synchronous calls end in Sync.
 */
export function createSystemCalls(fs: Fs, acls: AclCalls) {
  const kindOf = (entry: Kinds): "file" | "directory" | "symlink" | "other" =>
    entry.isFile ? "file" : entry.isDirectory ? "directory" : entry.isSymlink ? "symlink" : "other";
  const toEntry = (entry: Deno.DirEntry) => ({ name: entry.name, kind: kindOf(entry) });
  const sync = (file: Deno.FsFile): Promise<void> => file.sync().finally(() => file.close());
  // Deno captures two stack traces for an expected error, which costs more than the system call.
  const withoutTrace = <T>(call: (path: string) => T) => (path: string): T => {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    try {
      return call(path);
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  };
  const lstat = withoutTrace((path) => Deno.lstatSync(path));
  // Deno resolves a missing path once for each missing level, which takes seconds for 500 levels.
  // `lstat` throws the same error immediately. The pattern is that of `isDeep` in paths.ts.
  const openSync = (path: string, how: Deno.OpenOptions): Deno.FsFile => {
    if (!how.create && !how.createNew && /^(?:[^/]*\/){32}/.test(path)) lstat(path);
    return Deno.openSync(path, how);
  };
  return {
    existsSync: (path: string) => fs.existsSync(path),
    statSync(path: string, isExpected: boolean) {
      if (!isExpected && !fs.existsSync(path)) return undefined;
      const info = lstat(path);
      const { size, mtime, ctime, birthtime, dev, ino, mode, uid } = info;
      const mtimeMs = Math.floor(mtime?.getTime() ?? 0);
      const ctimeMs = ctime?.getTime() ?? 0;
      const bornMs = birthtime?.getTime();
      return { kind: kindOf(info), size, mtimeMs, ctimeMs, bornMs, dev, ino, mode: mode ?? 0, uid };
    },
    inodeSync(path: string) {
      const info = Deno.lstatSync(path);
      const { mode, uid, gid, isSymlink, nlink, size, blocks, dev, ino } = info;
      // The mode shows the first entry and the last two: the owner, the mask and other users.
      const acl = acls.read(path, "access")?.split(",").slice(1, -2).join(",") || undefined;
      const defaultAcl = info.isDirectory ? acls.read(path, "default") : undefined;
      return { mode, uid, gid, acl, defaultAcl, isSymlink, nlink, size, blocks, dev, ino };
    },
    deviceSync: (path: string) => Deno.statSync(path).dev,
    statfsSync: (path: string) => fs.statfsSync(path),
    realPathSync: (path: string) => Deno.realPathSync(path),
    readLinkSync: (path: string) => Deno.readLinkSync(path),
    readDirSync: (path: string) => Array.from(Deno.readDirSync(path), toEntry),
    readTextFileSync: (path: string) => Deno.readTextFileSync(path),
    openSync: (path: string, how: Deno.OpenOptions): SystemFile => openSync(path, how),
    tryOpenSync: (path: string) => openSync(path, { read: true }).close(),
    linkSync: (path: string, name: string) => Deno.linkSync(path, name),
    symlinkSync: (target: string, path: string) => Deno.symlinkSync(target, path),
    renameSync: (from: string, to: string) => Deno.renameSync(from, to),
    removeSync: (path: string) => Deno.removeSync(path),
    rmdirSync: withoutTrace((path) => fs.rmdirSync(path)),
    mkdirSync: (path: string, how: Deno.MkdirOptions) => Deno.mkdirSync(path, how),
    chmodSync: (path: string, mode: number) => Deno.chmodSync(path, mode),
    setAclSync: acls.write,
    copyForeignAclsSync: acls.copyForeign,
    chownSync: (path: string, uid: number | null, gid: number | null) =>
      Deno.chownSync(path, uid, gid),
    // A fractional number of seconds can be rounded down to the previous millisecond.
    utimeSync: (path: string, ms: number) => Deno.utimeSync(path, new Date(ms), new Date(ms)),
    copyFileSync(from: string, to: string): void {
      Deno.copyFileSync(from, to);
      const file = Deno.openSync(to, { read: true, write: true }); // Windows needs write access.
      try {
        file.syncDataSync();
      } finally {
        file.close();
      }
    },
    open: (path: string, how: Deno.OpenOptions): Promise<SystemFile> => Deno.open(path, how),
    remove: (path: string) => Deno.remove(path),
    // The entry was modified recently, so opening it does not wait for the disk.
    fsync: async (path: string) =>
      await sync(openSync(path, { read: true, write: Deno.build.os === "windows" })),
    async *readDir(path: string) {
      for await (const entry of Deno.readDir(path)) yield toEntry(entry);
    },
    async copyFile(from: string, to: string): Promise<void> {
      await Deno.copyFile(from, to).catch(async (error) => {
        // Linux, macOS and Windows, in this order, report a directory with these codes.
        if (!["EINVAL", "EISDIR", "EPERM"].includes(error.code)) throw error;
        if (!(await Deno.stat(from)).isFile) {
          throw new Deno.errors.NotFound(`${from} is not a file`, { cause: error });
        }
        // A file may have replaced the directory again.
        if (error.code !== "EPERM") return await Deno.copyFile(from, to);
        // Deno also copies the mode, which only the owner of the copy may set.
        const { readable } = await Deno.open(from);
        await Deno.writeFile(to, readable, { create: false })
          .finally(() => readable.cancel().catch(() => {}));
      });
    },
    /** Caches a file's first bytes or a directory's first entries, unless it is outside `root`. */
    async prefetch(path: string, root: string, bytes: number, entries: number): Promise<void> {
      const real = `${await Deno.realPath(path)}/`.replaceAll("\\", "/");
      const info = real.startsWith(`${root}/`) ? await Deno.lstat(path) : undefined;
      if (info?.isFile && bytes > 0) {
        const file = await Deno.open(path);
        await file.read(new Uint8Array(Math.min(info.size, bytes))).finally(() => file.close());
      } else if (info?.isDirectory && entries > 0) {
        for await (const { name } of Deno.readDir(path)) {
          await Deno.lstat(`${path}/${name}`);
          if (--entries === 0) break;
        }
      }
    },
  };
}
