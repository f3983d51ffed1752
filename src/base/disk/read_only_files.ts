/** A view of a file system that refuses every change, as a read-only mount does. */

import type { Files } from "./files.ts";

export function readOnlyFiles(files: Files): Files {
  const refuse = (path: string): never => {
    throw Object.assign(new Error(`${path} is opened for reading only`), { code: "EROFS" });
  };
  const reject = (path: string): Promise<never> => Promise.resolve(path).then(refuse);
  return {
    stat: (path) => files.stat(path),
    statExpected: (path) => files.statExpected(path),
    findAccess: (path) => files.findAccess(path),
    realPath: (path) => files.realPath(path),
    open: (path) => files.open(path),
    readDirectory: (path) => files.readDirectory(path),
    readDirectorySync: (path) => files.readDirectorySync(path),
    space: (path) => files.space(path),
    lock: (path) => files.lock(path),
    sync: () => Promise.resolve(),
    makeDirectory: (path) => files.stat(path)?.kind === "directory" ? false : refuse(path),
    link: () => false,
    create: refuse,
    rename: refuse,
    remove: refuse,
    removeDirectory: refuse,
    setMode: refuse,
    setOwner: refuse,
    setMtime: refuse,
    copySync: refuse,
    openWritable: reject,
    discard: reject,
    copy: reject,
  };
}
