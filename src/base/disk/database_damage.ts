/** Finds and describes damage in the database that holds a data directory's metadata. */

import { parentOf } from "./paths.ts";
import { advise, describeProblem, type Problem } from "../problem.ts";
import { StartError } from "../start_error.ts";
import { catalogPath, clusterPath } from "./data_dir.ts";
import { openDatabase } from "./database.ts";
import {
  type DatabaseFile,
  hasDamageMarker,
  isDamage,
  setDamageMarker,
} from "./database_failure.ts";

export const RECORDS_TITLE = "the records' database";

export function catalogFile(path: string): DatabaseFile {
  const folder = parentOf(path);
  const remedy = `restore ${folder} from a backup, or move it away and start again, which keeps ` +
    "every object but loses metadata, tags, owners and unfinished multipart uploads";
  return { path, title: "the catalog", remedy };
}

export function recordsFile(dataDir: string): DatabaseFile {
  const remedy = `move ${dataDir} away and start again with an empty directory to join as a new ` +
    "node; the other nodes have replicas of this node's data";
  return { path: clusterPath(dataDir), title: RECORDS_TITLE, remedy };
}

/** Reports the damage that has been recorded, or the damage that `isDamaged` finds. */
export function findDatabaseDamage(
  dataDir: string,
  isDamaged: (path: string) => boolean = hasDamageMarker,
): Problem | undefined {
  const file = [catalogFile(catalogPath(dataDir)), recordsFile(dataDir)]
    .find(({ path }) => isDamaged(path));
  return file && {
    kind: "catalog-damaged",
    subject: file.path,
    message: `${file.title} ${file.path} is damaged`,
    actions: advise(`With the server stopped, ${file.remedy}`),
  };
}

/** Reads all pages, and records the result for the status. Throws the remedy for any damage. */
export function requireIntactDatabase(dataDir: string): void {
  const damage = findDatabaseDamage(dataDir, updateDamageMarker);
  if (damage !== undefined) throw new StartError(describeProblem(damage));
}

/** Reads all pages, and records and returns whether one is damaged. */
export function updateDamageMarker(path: string): boolean {
  const isDamaged = hasDamagedPage(path);
  if (isDamaged !== hasDamageMarker(path)) setDamageMarker(path, isDamaged);
  return isDamaged;
}

/** Reads all pages. Returns false for a file that cannot be opened, which its user reports. */
export function hasDamagedPage(path: string): boolean {
  using opened = new DisposableStack();
  try {
    const database = opened.adopt(openDatabase(path, true), (it) => it.close());
    const row = database.prepare("PRAGMA quick_check(1)").get() as { quick_check: string };
    return row.quick_check !== "ok";
  } catch (error) {
    return isDamage(error);
  }
}
