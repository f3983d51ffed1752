/** Keeps a node's mark in its data directory. A copy of that directory has no mark. */

import { diskFiles } from "../../base/disk/files.ts";
import { fingerprintDataDir } from "../../base/disk/node_id.ts";
import { readJsonFile, replaceFile } from "../../base/disk/small_files.ts";
import type { Mark, SavedMark } from "./marks.ts";

export async function openMarkFile(
  dataDir: string,
  onFault: (error: unknown) => void,
): Promise<SavedMark> {
  const path = `${dataDir}/.index/database_mark.json`;
  const owner = `${await fingerprintDataDir(dataDir)} ${dataDir}`;
  const saved = readJsonFile<{ readonly owner: string; readonly mark: Mark }>(path);
  let isSaved = true;
  return {
    mark: saved?.owner === owner ? saved.mark : undefined,
    isCopy: saved !== undefined && saved.owner !== owner,
    async save(mark) {
      try {
        await replaceFile(diskFiles, path, JSON.stringify({ owner, mark }));
        return isSaved = true;
      } catch (error) {
        if (isSaved) onFault(error);
        return isSaved = false;
      }
    },
  };
}
