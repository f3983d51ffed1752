/** Writes restored files below a directory. It never overwrites a file. */

import { createHash, hash } from "node:crypto";
import { dirname } from "node:path";
import { PRIVATE_FOLDER, restoreAccess } from "../../base/disk/file_access.ts";
import { diskFiles, type Files, ifOwner } from "../../base/disk/files.ts";
import { isWithin, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { ignoreThrown } from "../../base/errors.ts";
import { FolderSyncs } from "../../base/disk/folder_syncs.ts";
import { ObjectProblem } from "../../copies/import/source_content.ts";
import type { PlainFile } from "../../copies/restore/plan/restore_contract.ts";
import { hashFile } from "../../standalone/files/file_hash.ts";
import { keyToPath } from "../../standalone/files/key_path.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import type { Body } from "../../store/object_store.ts";
import type { Place } from "../../copies/restore/plan/task.ts";
import {
  closeFolders,
  makeUsualFolder,
  restoreEntries,
} from "../../standalone/files/restored_folders.ts";
import type { FolderEntry, Omission } from "../../store/folder_tree.ts";
import { findDevice } from "../../base/disk/disk_usage.ts";

const folderSyncs = new FolderSyncs(diskFiles);
/** The owner of the files that this process creates. */
let ownUid: number | undefined;

/** Describes the place of one file. Throws ObjectProblem if its folder cannot be created. */
export async function placePlainFile(directory: string, file: PlainFile): Promise<Place> {
  const { key, size, expected } = file;
  const root = resolveAbsolute(directory);
  const isFolder = key.endsWith("/") && size === 0;
  const relative = keyToPath(isFolder ? key.slice(0, -1) : key);
  const path = resolveAbsolute(root, relative);
  // On Windows, a key can contain a drive letter or backslashes.
  if (!isWithin(root, path)) throw new ObjectProblem(`its name leads out of ${root}`);
  // A symbolic link could lead out of the directory too.
  let lacksFolder = isFolder;
  for (const parent of parentsOf(relative).map((it) => resolveAbsolute(root, it))) {
    const kind = diskFiles.statExpected(parent)?.kind;
    if (kind === undefined) lacksFolder = true;
    else if (kind !== "directory") throw inTheWay(parent);
  }
  // A hint is five times as fast. `writeFile` checks again before it gives the file its name.
  const stat = diskFiles.stat(path, !isFolder);
  if (stat === undefined) {
    const apply: Place["apply"] = async (_change, body) => {
      if (lacksFolder || !relative.includes("/")) {
        await makeFolders(root, [...parentsOf(relative), ...isFolder ? [relative] : []], file);
      }
      return isFolder ? void await Array.fromAsync(body) : await writeFile(root, path, file, body);
    };
    return { apply };
  }
  const mayBeEqual = !isFolder && stat.kind === "file" && stat.size === size;
  // The hash of an encrypted object's plaintext is known only after its transfer.
  if (mayBeEqual && expected === undefined) {
    return { apply: (_, body) => compare(path, size, body) };
  }
  const partSizes = expected?.partSizes?.length ? expected.partSizes : undefined;
  const hasContent = mayBeEqual
    ? await hashFile(diskFiles, path, size, { partSizes }) === expected?.hash
    : isFolder && stat.kind === "directory";
  return { path, present: { size: stat.size, modifiedMs: stat.mtimeMs, hasContent } };
}

/** Returns the space that the file needs. An existing file is never replaced. */
export function measurePlainFile(
  directory: string,
  { key, size }: Pick<PlainFile, "key" | "size">,
): number {
  return findDevice(resolveAbsolute(directory, keyToPath(key))) === undefined ? size : 0;
}

export async function makePlainEntries(
  directory: string,
  entries: readonly FolderEntry[],
): Promise<Omission[]> {
  const root = resolveAbsolute(directory);
  await makeFolders(root, []);
  return await restoreEntries(owningFiles(root), root, entries, true);
}

/** Returns a value whose disposal gives the read-only folders below the directory their mode. */
export function fillFolders(directory: string): Disposable {
  return { [Symbol.dispose]: () => closeFolders(diskFiles, resolveAbsolute(directory)) };
}

async function makeFolders(root: string, folders: string[], file?: PlainFile): Promise<void> {
  const made: string[] = [];
  for (let path = root; path !== dirname(path) && !diskFiles.stat(path); path = dirname(path)) {
    made.push(path);
  }
  if (made.length > 0) Deno.mkdirSync(root, { recursive: true, mode: PRIVATE_FOLDER });
  for (const path of folders.map((it) => resolveAbsolute(root, it))) {
    if (diskFiles.stat(path)) continue;
    // The umask decides only if the copy records no modes.
    const files = owningFiles(root);
    const hasModes = file?.mode !== undefined;
    if (hasModes ? makeUsualFolder(files, path) : files.makeDirectory(path)) made.push(path);
  }
  // An existing parent may be writable without being readable, and cannot be synced then.
  const unlessDenied = ignoreThrown(Deno.errors.PermissionDenied);
  for (const path of made) await folderSyncs.sync(dirname(path)).catch(unlessDenied);
}

/** Returns file operations whose new folders belong to the owner of `root`. */
function owningFiles(root: string): Files {
  return {
    ...diskFiles,
    makeDirectory(path, mode) {
      const result = diskFiles.makeDirectory(path, mode);
      giveToOwner(root, path);
      return result;
    },
  };
}

/** Lets an administrator fill another user's folder. Other users may not give files away. */
function giveToOwner(root: string, path: string): void {
  const owner = diskFiles.findAccess(root);
  if (owner === undefined || owner.uid === (ownUid ??= diskFiles.findAccess(path)?.uid)) return;
  // A shared folder such as /tmp does not say whose files it holds.
  if ((owner.mode & 0o002) === 0) ifOwner(() => diskFiles.setOwner(path, owner.uid, owner.gid));
}

/** Returns a description of the attributes that could not be set. */
async function writeFile(
  root: string,
  path: string,
  { size, mtimeMs, ...access }: PlainFile,
  body: Body,
): Promise<string | undefined> {
  let unset: string | undefined;
  // The name is repeatable, so that a resumed restore removes what a killed one has left.
  const temp = `${dirname(path)}/%~restore-${hash("md5", path)}`;
  if (diskFiles.stat(temp, true) !== undefined) diskFiles.remove(temp);
  try {
    using file = diskFiles.create(temp, access.mode === undefined ? undefined : 0o600);
    for await (const chunk of body) {
      // Passing a small write to another thread costs more than the write.
      if (size <= INLINE_BODY_BYTES_MAX) file.writeSync(chunk);
      else await file.write(chunk);
    }
    ifOwner(() => file.setMtime(mtimeMs));
    giveToOwner(root, temp);
    unset = restoreAccess(diskFiles, temp, access);
    await file.sync();
    file.close();
    if (diskFiles.statExpected(path) !== undefined) throw inTheWay(path);
    diskFiles.rename(temp, path);
  } catch (error) {
    diskFiles.remove(temp);
    throw error;
  }
  await folderSyncs.sync(dirname(path));
  return unset;
}

async function compare(path: string, size: number, body: Body): Promise<void> {
  const md5 = createHash("md5");
  for await (const chunk of body) md5.update(chunk);
  if (md5.digest("hex") !== await hashFile(diskFiles, path, size)) throw inTheWay(path);
}

function inTheWay(path: string): ObjectProblem {
  return new ObjectProblem(`${path} exists and differs: move it away, or use another --to`);
}
