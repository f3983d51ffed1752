/** Saves the content that loses a conflict between a journal entry and a file. */

import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { replaceFile } from "../../base/disk/small_files.ts";
import type { Files } from "../../base/disk/files.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { count } from "../../base/quantities.ts";
import type { Conflict } from "./baseline.ts";
import { bodyOf, type JournaledFiles, type JournalEntry } from "./journal_entry.ts";

/** The part of a key that names its file. File names are limited to 255 bytes. */
const NAME_LENGTH_MAX = 150;

/** Saves and logs the losing content. Returns the paths to sync before the entry settles. */
export function saveReplacedContent(
  entry: JournalEntry,
  { found, winner }: Conflict | { readonly found?: undefined; readonly winner: "file" },
  { catalog, tree, files, onFault }: JournaledFiles,
): string[] {
  const { bucket, key, temp } = entry;
  if (winner === "file" && entry.action === "remove") return [];
  const root = `${tree.dataDir}/.replaced`;
  const folder = `${root}/journal`;
  for (const path of [root, folder]) files.makeDirectory(path, PRIVATE_FOLDER);
  const name = `${bucket}/${key}`.replace(/[^\w.-]/g, "_").slice(-NAME_LENGTH_MAX);
  // A retry chooses the same name, so that copies do not accumulate.
  const state = winner === "file" ? "upload" : `${found.stat.mtimeMs}-${found.stat.size}`;
  const path = `${folder}/${entry.mtime}-${entry.seq}-${state}-${name}`;
  const source = winner === "entry" ? found.path : temp && tree.temps.path(temp);
  const unfinished = `${folder}/new`;
  files.remove(unfinished);
  try {
    if (source === undefined) {
      {
        using file = files.create(unfinished);
        file.writeSync(bodyOf(entry, catalog));
      }
      files.copySync(unfinished, path); // No other synchronous operation flushes a file.
    } else {
      if (!files.link(source, unfinished)) files.copySync(source, unfinished);
      files.rename(unfinished, path);
    }
  } finally {
    files.remove(unfinished);
  }
  const row = winner === "file" ? catalog.read.findObject(bucket, key) : undefined;
  const record = row?.mtime === entry.mtime ? row : { bucket, key };
  replaceFile(files, `${path}.json`, JSON.stringify(record), { isUnsynced: true });
  onFault(
    winner === "file"
      ? `${bucket}/${key} stays as it is, because it is protected or was changed after an upload. ` +
        `The upload is saved as ${path}`
      : `${found.path} may have been changed after the request that replaces or deletes it. ` +
        `Its content is saved as ${path}`,
    undefined,
  );
  // A copy has been flushed, and a link needs only its directory.
  return [`${path}.json`, folder, root, tree.dataDir];
}

/** Reports the saved contents until the operator removes them. */
export function listConflictProblems(files: Files, dataDir: string): Problem[] {
  const folder = `${dataDir}/.replaced/journal`;
  const names = new Set(files.stat(folder) && files.readDirectorySync(folder).map((it) => it.name));
  const saved = [...names].filter((name) => names.has(`${name}.json`)).length;
  const message =
    `a request conflicted with an edit or the permissions of ${count(saved, "file")}, and the ` +
    `content that is not in use is saved in ${folder}`;
  const actions = advise("Copy back what you need, and then delete that folder");
  return saved === 0 ? [] : [{ kind: "write-conflict", subject: "", message, actions }];
}
