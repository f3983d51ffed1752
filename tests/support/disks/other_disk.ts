/**
 * Emulates the file name rules of macOS and Windows on the real disk, so that they can be tested on
 * any system. Special names are emulated too. For example, `..\x` escapes its directory.
 */

import { existsSync } from "node:fs";
import { diskFiles, type Files } from "../../../src/base/disk/files.ts";

interface Rules {
  /** Returns the canonical form of a name. Names with the same form refer to the same file. */
  fold(name: string): string;
  /** Returns the name under which a new file is stored. Throws if the system rejects the name. */
  store(name: string): string;
  /** Splits a path into components as the system does. */
  split(path: string): string[];
}

const refuse = (name: string): never => {
  throw Object.assign(new Error(`the disk refuses the name ${name}`), { code: "EILSEQ" });
};

const apfs: Rules = {
  fold: (name) => name.normalize("NFD").toLowerCase().toUpperCase().normalize("NFD"),
  store: (name) => /\p{Cn}/u.test(name) ? refuse(name) : name,
  split: (path) => path.split("/"),
};

export const OTHER_SYSTEMS = {
  apfs,
  hfs: { ...apfs, store: (name) => apfs.store(name).normalize("NFD") },
  windows: {
    fold: (name) => name.toUpperCase(),
    // deno-lint-ignore no-control-regex -- Windows refuses control characters
    store: (name) => /[\0-\x1f*?"<>|]/.test(name) ? refuse(name) : name,
    split: (path) =>
      path.split(/[\\/]/).map((name) => {
        if (name === "." || name === "..") return name;
        // A colon selects an alternate data stream, and trailing spaces and dots are dropped.
        const base = name.replace(/:.*/su, "").replace(/[. ]+$/, "");
        return /^(con|prn|aux|nul|com\d|lpt\d) *(\.|$)/i.test(base) ? "a device" : base;
      }),
  },
} as const satisfies Record<string, Rules>;

export type OtherSystem = keyof typeof OTHER_SYSTEMS;

/** Returns a file system that applies the rules of `system` to the paths below `root`. */
export function otherDisk(root: string, system: OtherSystem): Files {
  const at = (path: string) => resolve(root, path, OTHER_SYSTEMS[system]);
  const { space } = diskFiles;
  return {
    lock: (path) => diskFiles.lock(path),
    space,
    stat: (path) => diskFiles.stat(at(path)),
    statExpected: (path) => diskFiles.statExpected(at(path)),
    realPath: (path) => diskFiles.realPath(at(path)),
    open: (path, toSync) => diskFiles.open(at(path), toSync),
    create: (path, mode) => diskFiles.create(at(path), mode),
    openWritable: (path) => diskFiles.openWritable(at(path)),
    link: (path, name) => diskFiles.link(at(path), at(name)),
    rename: (from, to) => diskFiles.rename(at(from), at(to)),
    remove: (path) => diskFiles.remove(at(path)),
    discard: (path) => diskFiles.discard(at(path)),
    removeDirectory: (path) => diskFiles.removeDirectory(at(path)),
    makeDirectory: (path, mode) => diskFiles.makeDirectory(at(path), mode),
    findAccess: (path) => diskFiles.findAccess(at(path)),
    setMode: (path, mode) => diskFiles.setMode(at(path), mode),
    findDetails: (path) => diskFiles.findDetails(at(path)),
    symlink: (target, path) => diskFiles.symlink(target, at(path)),
    copyForeignAcls: (from, to) => diskFiles.copyForeignAcls(at(from), at(to)),
    setAcl: (path, kind, acl) => diskFiles.setAcl(at(path), kind, acl),
    setOwner: (path, uid, gid) => diskFiles.setOwner(at(path), uid, gid),
    setMtime: (path, mtimeMs) => diskFiles.setMtime(at(path), mtimeMs),
    readDirectory: (path) => diskFiles.readDirectory(at(path)),
    readDirectorySync: (path) => diskFiles.readDirectorySync(at(path)),
    copy: (from, to) => diskFiles.copy(at(from), at(to)),
    copySync: (from, to) => diskFiles.copySync(at(from), at(to)),
    sync: (path) => diskFiles.sync(at(path)),
  };
}

function resolve(root: string, path: string, rules: Rules): string {
  if (path === root || !path.startsWith(`${root}/`)) return path;
  const names: string[] = [];
  for (const name of rules.split(path.slice(root.length + 1))) {
    if (name === "..") names.pop();
    else names.push(name);
  }
  return resolveNames(root, names, rules);
}

function resolveNames(root: string, names: readonly string[], rules: Rules): string {
  const path = [root, ...names].join("/");
  if (names.length === 0 || existsSync(path)) return path;
  const folder = resolveNames(root, names.slice(0, -1), rules);
  return `${folder}/${find(folder, names.at(-1) ?? "", rules)}`;
}

/** Returns the name of the matching entry in `folder`, or the name that a new file would get. */
function find(folder: string, name: string, rules: Rules): string {
  const folded = rules.fold(name);
  const same = diskFiles.readDirectorySync(folder).find((entry) =>
    rules.fold(entry.name) === folded
  );
  return same?.name ?? rules.store(name);
}
