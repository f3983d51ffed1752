/** A view of a file system that refuses changes, as a read-only mount does. */

import type { Files } from "./files.ts";

/** Refuses to change the paths for which `isProtected` holds, and by default all paths. */
export function readOnlyFiles(
  files: Files,
  isProtected: (path: string) => boolean = () => true,
): Files {
  const writable = (path: string): string => {
    if (!isProtected(path)) return path;
    throw Object.assign(new Error(`${path} is opened for reading only`), { code: "EROFS" });
  };
  return {
    pathBytesMax: files.pathBytesMax,
    stat: (path, isHint) => files.stat(path, isHint),
    statExpected: (path) => files.statExpected(path),
    findAccess: (path) => files.findAccess(path),
    findDetails: (path) => files.findDetails(path),
    realPath: (path) => files.realPath(path),
    open: (path, toSync) => files.open(path, toSync && !isProtected(path)),
    readDirectory: (path) => files.readDirectory(path),
    readDirectorySync: (path) => files.readDirectorySync(path),
    space: (path) => files.space(path),
    lock: (path) => files.lock(path),
    sync: (path) => isProtected(path) ? Promise.resolve() : files.sync(path),
    makeDirectory: (path, mode) =>
      isProtected(path) && files.stat(path)?.kind === "directory"
        ? false
        : files.makeDirectory(writable(path), mode),
    link: (path, name) => !isProtected(path) && !isProtected(name) && files.link(path, name),
    create: (path, mode) => files.create(writable(path), mode),
    rename: (from, to) => files.rename(writable(from), writable(to)),
    remove: (path) => files.remove(writable(path)),
    removeDirectory: (path) => files.removeDirectory(writable(path)),
    symlink: (target, path) => files.symlink(target, writable(path)),
    setMode: (path, mode) => files.setMode(writable(path), mode),
    setAcl: (path, kind, acl) => files.setAcl(writable(path), kind, acl),
    copyForeignAcls: (from, to) => files.copyForeignAcls(from, writable(to)),
    setOwner: (path, uid, gid) => files.setOwner(writable(path), uid, gid),
    setMtime: (path, mtimeMs) => files.setMtime(writable(path), mtimeMs),
    copySync: (from, to) => files.copySync(from, writable(to)),
    openWritable: async (path) => await files.openWritable(writable(path)),
    discard: async (path) => await files.discard(writable(path)),
    copy: async (from, to) => await files.copy(from, writable(to)),
  };
}
