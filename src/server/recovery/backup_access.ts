/** Finds out what the owners and modes of a backup's files say about those of the originals. */

import { needsOwner, withOwner } from "../../base/disk/acl.ts";
import { catalogPath, serverUserPath } from "../../base/disk/data_dir.ts";
import { callsFor } from "../../base/disk/disk.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { folderPrefixOf } from "../../base/disk/paths.ts";
import type { Grants, ListedFolder } from "../../store/folder_tree.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";

type Access = Grants & { readonly mode: number };

/** The users on which the owner of a restored entry depends. */
interface Users {
  /** The user who made the backup. */
  readonly maker: number | undefined;
  /** The former server's user. Root's backup by 1.0.0-rc.2 or earlier may not show it. */
  readonly server: number | undefined;
  readonly recipient: number | undefined;
}

/** The types in statfs(2) of FAT, exFAT, both NTFS drivers, CIFS and SMB2. */
const MASKING_TYPES = [0x4d44, 0x2011bab0, 0x5346544e, 0x7366746e, 0xff534d42, 0xfe534d42];
const FUSE_TYPE = 0x65735546;
/** The bits of a device number that are zero unless it belongs to a block device. */
const MAJOR_BITS = 0xfff00;

/** Returns false if the backup's disk shows the same mode for all files, as exFAT does. */
export function hasModes(backup: string): boolean {
  const modeOf = (path: string): number | undefined => diskFiles.findAccess(path)?.mode;
  const catalogMode = modeOf(catalogPath(backup));
  if (modeOf(`${backup}/.index`) !== PRIVATE_FOLDER || catalogMode === PRIVATE_FOLDER) return false;
  // The masks 077 and 177 look like a strict umask, whose modes must not be widened.
  if (!mayShowMasks(backup)) return true;
  const executableMode = modeOf(serverUserPath(backup));
  if (executableMode !== undefined) return executableMode !== catalogMode;
  // Releases up to 1.0.0-rc.2 did not write that file. FAT and exFAT are known to fold case.
  return diskFiles.stat(`${backup}/.INDEX`) === undefined;
}

/**
 * Omits the owners of the entries that go to `recipient`, the user of the restoring server or of
 * the restored directory. Only the private entries of other users keep theirs. Without a recipient,
 * the former server counts as another user.
 */
export async function* withPrivateOwners(
  folders: AsyncIterable<ListedFolder>,
  backup: string,
  recipient: number | undefined,
): AsyncGenerator<ListedFolder> {
  const uidOf = (path: string): number | undefined => diskFiles.findAccess(path)?.uid;
  const maker = uidOf(`${backup}/.index`);
  const server = uidOf(serverUserPath(backup)) ?? uidOf(`${backup}/${SYSTEM_BUCKET}`) ??
    (maker || undefined);
  const users = { maker, server, recipient };
  /** The folders that have kept their owner. A parent is listed before its subfolders. */
  const kept = new Set<string>();
  for await (const listed of folders) {
    const isEnclosed = kept.has(folderPrefixOf(listed.prefix.slice(0, -1)));
    const folder = withRestoredOwner(listed, users, isEnclosed);
    if (folder.uid !== undefined) kept.add(folder.prefix);
    yield { ...folder, files: folder.files.map((file) => withRestoredOwner(file, users, false)) };
  }
}

function withRestoredOwner<Entry extends Access>(
  entry: Entry,
  { maker, server, recipient }: Users,
  isEnclosed: boolean,
): Entry {
  const { uid, gid = 0, mode } = entry;
  const acl = entry.acl || undefined;
  const given = { ...entry, uid: undefined };
  const isPrivate = isEnclosed || needsOwner({ mode, acl });
  if (!uid || !isPrivate) return given;
  if (recipient === undefined) return entry;
  // The former server's own entries go to its successor, which needs no ACL for its own either.
  if (uid === server || uid === maker || uid === recipient) return given;
  // Such a recipient has the access that the former server had.
  if (recipient === 0 || recipient === server) return entry;
  if (server === undefined) return given; // The owner may have been the server.
  const wasOpenToServer = server === 0 || acl !== undefined;
  if (!wasOpenToServer) return entry;
  // The new server takes the entry, so that it can serve it, and the ACL names the owner.
  const named = withOwner({ mode, uid, gid, acl }, recipient);
  return { ...given, mode: named.mode, acl: named.acl };
}

/** FUSE counts only on a block device, as with exfat-fuse and ntfs-3g, and unlike with a pool. */
function mayShowMasks(path: string): boolean {
  if (Deno.build.os !== "linux") return false;
  const type = callsFor(path).statfsSync(path).type >>> 0;
  if (type !== FUSE_TYPE) return MASKING_TYPES.includes(type);
  return ((diskFiles.stat(path)?.dev ?? 0) & MAJOR_BITS) !== 0;
}
