/**
 * Writes, renames and removes the plain files of one existing folder. A step handles only the usual
 * case, so it needs fewer calls than `TreeWriter`. A step that meets anything unusual, including an
 * error, is declined and left to `materialize`.
 *
 * The file thread runs the text of `applyFolderSteps`, which may therefore refer only to globals.
 */

import type { Files, FileStat, OpenFile } from "../../base/disk/files.ts";

/** The states of a step, which are stored in memory that the threads share. */
export const STEP = { waiting: 0, done: 1, declined: 2 } as const;

/** All paths are absolute. */
export interface FolderSteps {
  /** The bucket's directory and the folders below it. The last one holds the files. */
  readonly folders: readonly string[];
  /** The directory of the bucket's portable paths, which must not exist. */
  readonly portable: string;
  /** The path at which a file is created before it is renamed. */
  readonly newFile: string;
  readonly steps: FileStep[];
}

export interface FileStep {
  /** The index of the step's state. */
  readonly at: number;
  readonly path: string;
  /** The key's other path in the folder, which must not exist. */
  readonly alias: string;
  /** The journal row that has the body, the temp file that has it, or undefined for a removal. */
  readonly source: number | string | undefined;
  readonly mtime: number;
  /** The time after which a change of the present file may be another program's later work. */
  readonly conflictMs: number;
}

export interface StepContext {
  readonly files:
    & Pick<Files, "stat" | "statExpected" | "findAccess" | "rename" | "remove" | "setMtime">
    & Pick<Files, "copyForeignAcls">
    & { create(path: string): Pick<OpenFile, "writeSync" | "setMtime" | "close"> };
  readonly names: typeof STEP;
  readonly states: Uint8Array;
  /** Returns undefined if the entry has been superseded. */
  readonly findBody: (seq: number) => Uint8Array | undefined;
  /** Whether to return after the current step. The caller then continues with another call. */
  readonly isInterrupted: () => boolean;
}

/** Applies at least one waiting step, and preserves the folder's mtime. Never throws. */
export function applyFolderSteps(
  { folders, portable, newFile, steps }: FolderSteps,
  { files, names, states, findBody, isInterrupted }: StepContext,
): void {
  // Freeing the blocks of a larger file can take long, so `TreeWriter` moves it to the trash.
  const UNLINKED_BYTES_MAX = 2 ** 20;
  const attempt = <T>(work: () => T): T | undefined => {
    try {
      return work();
    } catch {
      return undefined;
    }
  };
  // Another program may replace the folder with a link, or add a file, between any two steps.
  const changeFolder = (change: () => boolean): boolean => {
    const stats = folders.map((path) => files.statExpected(path));
    const folder = stats.at(-1);
    if (folder === undefined || stats.some((stat) => stat?.kind !== "directory")) return false;
    try {
      return change();
    } finally {
      // A different mtime only causes one extra scan.
      attempt(() => files.setMtime(folders.at(-1) ?? "", folder.mtimeMs));
    }
  };
  const isReplaceable = ({ kind, size, mtimeMs, ctimeMs = 0 }: FileStat, step: FileStep): boolean =>
    kind === "file" && size <= UNLINKED_BYTES_MAX && Math.max(mtimeMs, ctimeMs) <= step.conflictMs;
  // A file with a foreign ACL must be replaced atomically, which is left to `TreeWriter`.
  const hasUsualAccess = (path: string, other: string): boolean =>
    JSON.stringify(files.findAccess(path)) === JSON.stringify(files.findAccess(other)) &&
    files.copyForeignAcls(path, other).length === 0;
  const place = (from: string, path: string, isReplacing: boolean): true => {
    if (isReplacing) files.remove(path); // Renaming over a file makes ext4 flush immediately.
    files.rename(from, path);
    return true;
  };
  const write = (path: string, body: Uint8Array, mtime: number, isReplacing: boolean): boolean => {
    const file = files.create(newFile);
    let isPlaced = false;
    try {
      try {
        if (isReplacing && !hasUsualAccess(path, newFile)) return false;
        file.writeSync(body);
        file.setMtime(mtime);
      } finally {
        file.close();
      }
      return isPlaced = place(newFile, path, isReplacing);
    } finally {
      if (!isPlaced) files.remove(newFile);
    }
  };
  /** Whether the folder retains a file, whose later removal also removes an empty folder. */
  let isInUse = folders.length === 1;
  const apply = (step: FileStep): boolean => {
    const { path, source, mtime } = step;
    if (files.stat(step.alias, true) !== undefined) return false;
    const found = source === undefined ? files.statExpected(path) : files.stat(path, true);
    if (found !== undefined && !isReplaceable(found, step)) return false;
    if (typeof source === "number") {
      const body = findBody(source);
      return body !== undefined &&
        changeFolder(() => write(path, body, mtime, found !== undefined));
    }
    if (source !== undefined) {
      if (files.statExpected(source)?.mtimeMs !== mtime) return false;
      if (found && !hasUsualAccess(path, source)) return false;
      return changeFolder(() => place(source, path, found !== undefined));
    }
    if (found === undefined) return changeFolder(() => true);
    if (isInUse) return changeFolder(() => files.remove(path));
    isInUse = true;
    return false;
  };
  const isUsual = attempt(() => files.stat(portable, true) === undefined) === true;
  for (const step of steps) {
    if (states[step.at] !== names.waiting) continue;
    states[step.at] = isUsual && attempt(() => apply(step)) ? names.done : names.declined;
    if (isUsual && isInterrupted()) break;
  }
}
