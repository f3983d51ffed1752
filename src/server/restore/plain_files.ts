/** Writes restored files below a directory. It never overwrites a file. */

import { createHash, hash } from "node:crypto";
import { dirname } from "node:path";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles, ifOwner } from "../../base/disk/files.ts";
import { isWithin, parentsOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { FolderSyncs } from "../../base/disk/folder_syncs.ts";
import type { Folder } from "../../jobs/import/import_contract.ts";
import { makeFolders } from "../../standalone/files/restored_folders.ts";
import { ObjectProblem } from "../../jobs/import/source_content.ts";
import type { PlainFile, Step } from "../../jobs/restore/restore_contract.ts";
import { hashFile } from "../../standalone/files/file_hash.ts";
import { keyToPath } from "../../standalone/files/key_path.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import type { Body } from "../../store/object_store.ts";

const folderSyncs = new FolderSyncs(diskFiles);

/** Plans one file. Throws ObjectProblem if a different file is in the way. */
export async function planPlainFile(directory: string, file: PlainFile): Promise<Step> {
  const { key, size, expected } = file;
  const root = resolveAbsolute(directory);
  const isFolder = key.endsWith("/") && size === 0;
  const relative = keyToPath(isFolder ? key.slice(0, -1) : key);
  const path = resolveAbsolute(root, relative);
  // On Windows, a key can contain a drive letter or backslashes.
  if (!isWithin(root, path)) throw new ObjectProblem(`its name leads out of ${root}`);
  // A symbolic link could lead out of the directory too.
  for (const parent of parentsOf(relative).map((it) => resolveAbsolute(root, it))) {
    if ((diskFiles.stat(parent)?.kind ?? "directory") !== "directory") throw inTheWay(parent);
  }
  const stat = diskFiles.stat(path);
  if (stat === undefined) {
    return {
      action: "added",
      async write(body) {
        const folder = isFolder ? path : dirname(path);
        if (diskFiles.stat(folder) === undefined) {
          await Deno.mkdir(root, { recursive: true, mode: PRIVATE_FOLDER });
          await Deno.mkdir(folder, { recursive: true });
        }
        await (isFolder ? Array.fromAsync(body) : writeFile(path, file, body));
      },
    };
  }
  if (isFolder && stat.kind === "directory") return { action: "unchanged" };
  if (isFolder || stat.kind !== "file" || stat.size !== size) throw inTheWay(path);
  if (expected === undefined) {
    return {
      action: "added",
      write: (body) => compare(path, size, body),
    };
  }
  const partSizes = expected.partSizes?.length ? expected.partSizes : undefined;
  if (await hashFile(diskFiles, path, size, { partSizes }) !== expected.hash) throw inTheWay(path);
  return { action: "unchanged" };
}

export async function makePlainFolders(
  directory: string,
  folders: readonly Folder[],
): Promise<void> {
  if (folders.length === 0) return;
  await Deno.mkdir(directory, { recursive: true, mode: PRIVATE_FOLDER });
  await makeFolders(diskFiles, resolveAbsolute(directory), folders);
}

async function writeFile(
  path: string,
  { size, mtimeMs, mode }: PlainFile,
  body: Body,
): Promise<void> {
  // The name is repeatable, so that a resumed restore removes what a killed one has left.
  const temp = `${dirname(path)}/%~restore-${hash("md5", path)}`;
  if (diskFiles.stat(temp) !== undefined) diskFiles.remove(temp);
  try {
    using file = diskFiles.create(temp, mode === undefined ? undefined : 0o600);
    for await (const chunk of body) {
      // Passing a small write to another thread costs more than the write.
      if (size <= INLINE_BODY_BYTES_MAX) file.writeSync(chunk);
      else await file.write(chunk);
    }
    ifOwner(() => file.setMtime(mtimeMs));
    if (mode !== undefined && diskFiles.findAccess(temp) !== undefined) {
      ifOwner(() => diskFiles.setMode(temp, mode & 0o777));
    }
    await file.sync();
    file.close();
    if (diskFiles.stat(path) !== undefined) throw inTheWay(path);
    diskFiles.rename(temp, path);
  } catch (error) {
    diskFiles.remove(temp);
    throw error;
  }
  await folderSyncs.sync(dirname(path));
}

async function compare(path: string, size: number, body: Body): Promise<void> {
  const md5 = createHash("md5");
  for await (const chunk of body) md5.update(chunk);
  if (md5.digest("hex") !== await hashFile(diskFiles, path, size)) throw inTheWay(path);
}

function inTheWay(path: string): ObjectProblem {
  return new ObjectProblem(`${path} exists and differs: move it away, or use another --to`);
}
