/** Keeps a node's mark in its data directory. A copy of that directory has no mark. */

import { diskFiles } from "../../base/disk/files.ts";
import { fingerprintDataDir } from "../../base/disk/node_id.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import type { Mark, SavedMark } from "./marks.ts";

interface OwnedMark {
  readonly owner: string;
  readonly mark: Mark;
}

export async function openMarkFile(
  dataDir: string,
  onFault: (error: unknown) => void,
): Promise<SavedMark> {
  const file = stateFile<OwnedMark>(diskFiles, dataDir, "database_mark.json");
  const owner = `${await fingerprintDataDir(dataDir)} ${dataDir}`;
  const saved = file.find();
  let isSaved = true;
  return {
    mark: saved?.owner === owner ? saved.mark : undefined,
    isCopy: saved !== undefined && saved.owner !== owner,
    async save(mark) {
      try {
        await file.save({ owner, mark });
        return isSaved = true;
      } catch (error) {
        if (isSaved) onFault(error);
        return isSaved = false;
      }
    },
  };
}
