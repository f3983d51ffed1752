/** Carries the owner, group, mode and ACL from one file to another. */

import process from "node:process";
import { formatAcl, isSameAccess, withGroup, withoutAcl, withOwner } from "./acl.ts";
import { type AclKind, createAclCalls } from "./acl_calls.ts";
import { type FileAccess, type Files, isDiskFull } from "./files.ts";
import { DiskStalled } from "./disk_channel.ts";
import { modifyDirectory } from "./folder_syncs.ts";

/** The mode of a directory that holds object data outside the permissions of its bucket. */
export const PRIVATE_FOLDER = 0o700;
export const SETGID = 0o2000;

/**
 * The access that a copy has recorded. Where a part is absent, a new entry keeps the value that it
 * has inherited. An empty ACL means that the entry had none.
 */
export interface RecordedAccess extends Pick<FileAccess, "acl" | "defaultAcl"> {
  readonly mode: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
}

const aclCalls = createAclCalls();
let umask: number | undefined;

/**
 * Returns the umask. The first call changes it for a moment, as POSIX requires, so make that call
 * before other threads create files. A worker passes the result of the main thread instead.
 */
export function loadUmask(known?: number): number {
  return umask ??= known ?? (Deno.build.os === "windows" ? 0 : process.umask());
}

/** Explains that this process cannot read ACLs, or returns undefined if it can. */
export function describeUnreadAcls(): string | undefined {
  const obstacle = aclCalls.findObstacle();
  return obstacle &&
    `not read, because ${obstacle}. zs3 goes by modes alone, so a file with an ACL ` +
      "can gain readers when it is overwritten, moved or restored";
}

/** Returns the mode that the umask leaves of `mode`. */
export function applyUmask(mode: number): number {
  return mode & ~loadUmask();
}

/** Returns the rights to read and write that a new file would have, and that this one lacks. */
export function findWithheld(access: FileAccess | undefined): number {
  return access === undefined ? 0 : applyUmask(0o066) & ~access.mode;
}

/**
 * Gives the file the wanted access, without setuid and setgid bits. Where the process may not do
 * that, the file gets less access. Returns whether the file had any other access before.
 */
export function applyAccess(files: Files, path: string, wanted: FileAccess | undefined): boolean {
  const found = wanted && files.findAccess(path);
  if (wanted === undefined || found === undefined) return false;
  // The server must be able to read what it stores.
  let access = { ...wanted, mode: wanted.mode & 0o777 | 0o400 };
  if (isSameAccess(found, access)) return false;
  if (found.gid !== wanted.gid && !succeeds(() => files.setOwner(path, null, wanted.gid))) {
    access = withGroup(access, found.gid);
  }
  const mode = applyAcl(files, path, found, access);
  if ((found.mode & ~mode) !== 0) files.setMode(path, mode);
  else if (found.mode !== mode) succeeds(() => files.setMode(path, mode));
  if (found.uid !== wanted.uid) applyOwner(files, path, access, found.uid);
  return true;
}

/**
 * Gives a new file or folder the access that a copy has recorded. A file gets no setuid or setgid
 * bit, and the owner keeps the rights that the server needs. Returns what differs afterwards.
 */
export function restoreAccess(
  files: Files,
  path: string,
  recorded: RecordedAccess,
): string | undefined {
  const found = recorded.mode === undefined ? undefined : files.findAccess(path);
  if (found === undefined) return undefined;
  const wanted = completeAccess(recorded, found);
  const { mode, gid, defaultAcl = "" } = wanted;
  if (gid !== found.gid) succeeds(() => files.setOwner(path, null, gid));
  // Some file systems accept a change and ignore it, so the results are read back.
  const hasGroup = gid === found.gid || files.findAccess(path)?.gid === gid;
  const isFolder = files.statExpected(path)?.kind === "directory";
  const allowed = { ...wanted, mode: isFolder ? mode & 0o3777 | 0o700 : mode & 0o777 | 0o400 };
  const access = hasGroup ? allowed : withGroup(allowed, found.gid);
  if (defaultAcl !== (found.defaultAcl ?? "")) trySetAcl(files, path, "default", defaultAcl);
  const possibleMode = applyAcl(files, path, found, access);
  // Even a chmod to the same mode removes the ACLs of Synology and of some ZFS datasets.
  const { mode: modeNow } = isSameAccess(found, access) ? found : files.findAccess(path) ?? found;
  if (modeNow !== possibleMode) succeeds(() => files.setMode(path, possibleMode));
  if (wanted.uid !== found.uid) applyOwner(files, path, access, found.uid);
  return describeDifferences(files.findAccess(path) ?? found, recorded);
}

/** Says how an entry differs from its record, and which commands change that. */
export function describeDifferences(now: FileAccess, recorded: RecordedAccess): string | undefined {
  const wanted = completeAccess(recorded, now);
  // Only root can change the owner, so an ACL entry for the wanted owner is accepted instead.
  if (isSameAccess(now, wanted.uid === now.uid ? wanted : withOwner(wanted, now.uid))) return;
  const parts: [name: string, command: string, show: (it: FileAccess) => unknown][] = [
    ["owner", "chown", ({ uid }) => uid],
    ["group", "chgrp", ({ gid }) => gid],
    ["mode", "chmod", ({ mode }) => mode.toString(8)],
    ["ACL", "setfacl", ({ acl }) => acl ?? "empty"],
    ["default ACL", "setfacl -d", ({ defaultAcl }) => defaultAcl ?? "empty"],
  ];
  const differing = parts.filter(([, , show]) => show(wanted) !== show(now));
  const facts = differing.map(([name, , show]) =>
    `its ${name} was ${show(wanted)} but is ${show(now)}`
  );
  return `${facts.join(", and ")}: use ${differing.map(([, command]) => command).join(" and ")}`;
}

/** Returns the access that an entry gets from its record. */
export function completeAccess(recorded: RecordedAccess, found: FileAccess): FileAccess {
  const { mode = found.mode, uid = found.uid, gid = found.gid } = recorded;
  const { acl = found.acl, defaultAcl = found.defaultAcl } = recorded;
  return { mode, uid, gid, acl: acl || undefined, defaultAcl: defaultAcl || undefined };
}

/** Sets or removes the ACL. Returns the mode to set, which has fewer rights if that failed. */
function applyAcl(files: Files, path: string, found: FileAccess, wanted: FileAccess): number {
  if (found.acl === wanted.acl || trySetAcl(files, path, "access", formatAcl(wanted))) {
    return wanted.mode;
  }
  return found.acl === undefined ? withoutAcl(wanted).mode : wanted.mode & ~0o077;
}

/** Gives the entry to its owner. If it stays with `uid`, its ACL may name the owner instead. */
function applyOwner(files: Files, path: string, wanted: FileAccess, uid: number): void {
  if (succeeds(() => files.setOwner(path, wanted.uid, null))) return;
  const named = withOwner(wanted, uid);
  if (named.acl !== wanted.acl) trySetAcl(files, path, "access", formatAcl(named));
}

/** Returns whether the ACL was set. Throws if the disk is full or stalls. */
function trySetAcl(files: Files, path: string, kind: AclKind, acl: string): boolean {
  try {
    files.setAcl(path, kind, acl);
    return true;
  } catch (error) {
    if (error instanceof DiskStalled || isDiskFull(error)) throw error;
    return false;
  }
}

/**
 * Closes a directory to other users. Returns false if it stays open, because it belongs to one of
 * them or its file system has no permissions.
 */
export function makePrivate(files: Files, path: string): boolean {
  const isOpen = (): boolean => ((files.findAccess(path)?.mode ?? 0) & 0o077) !== 0;
  if (files.stat(path)?.kind !== "directory" || !isOpen()) return true;
  return succeeds(() => files.setMode(path, PRIVATE_FOLDER)) && !isOpen();
}

/**
 * Returns whether the process may create entries in a directory. Another user's directory is
 * probed, because `access` in Deno 2.9 ignores groups, ACLs and the privileges of root.
 */
export function isWritable(files: Files, path: string): boolean {
  if (files.stat(path)?.kind !== "directory") return false;
  const found = files.findAccess(path);
  const uid = Deno.uid();
  if (uid === 0 || uid === null) return true;
  if (found?.uid === uid) return (found.mode & 0o200) !== 0;
  try {
    modifyDirectory(files, path);
    return true;
  } catch (error) {
    return isDiskFull(error); // The write itself reports a full disk.
  }
}

/** Runs a change that needs privileges, or a file system that supports it. */
export function succeeds(change: () => void): boolean {
  try {
    change();
    return true;
  } catch (error) {
    if (error instanceof DiskStalled) throw error;
    return false;
  }
}
