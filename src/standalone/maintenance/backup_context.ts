/** The state that the parts of a standalone backup share. See store_backup.ts. */

import type { Database } from "../../base/disk/database.ts";
import { unlessUnreadable } from "../../base/disk/files.ts";
import type { BackupRequest } from "../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../jobs/maintenance/backup_job.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import type { CatalogView } from "../catalog/catalog_view.ts";
import type { ObjectSnapshot } from "../catalog/object_snapshot.ts";
import type { FileTree } from "../files/file_tree.ts";

/** The number of attempts to copy something that keeps changing. */
export const BACKUP_ROUNDS_MAX = 50;

/** The source and the earlier backup, which are examined before anything is written. */
export interface BackupSides extends Omit<BackupRequest, "source" | "previous"> {
  readonly source: { readonly view: CatalogView; readonly tree: FileTree };
  /** An earlier backup on the target's file system, whose unchanged files can be hard-linked. */
  readonly previous: { readonly view: CatalogView; readonly tree: FileTree } | undefined;
  /** The source's known damage. */
  readonly damaged: DamagedObjects;
}

export interface StoreBackupOptions
  extends BackupSides, Pick<BackupJob, "isFromMirror" | "placing"> {
  readonly target: {
    /** A private copy of the source's catalog. */
    readonly database: Database;
    /** The target directory, which contains only `.index` and `.tmp`. */
    readonly tree: FileTree;
  };
}

export interface BackupContext extends StoreBackupOptions {
  /** The session on the target's catalog. */
  readonly write: CatalogSession;
  /** The target's directories that must be synced. */
  readonly folders: Set<string>;
}

/**
 * Returns whether the source has yet to apply a journal entry, as far as its files show. An entry
 * outlasts the move of its temp file, for as long as the server is busy or stopped.
 */
export function isPending(
  { source, files }: BackupSides,
  entry: ObjectSnapshot["entry"],
): boolean {
  if (entry?.action === "append") return false; // `copyAppended` completes the file.
  if (typeof entry?.temp !== "string") return entry !== undefined;
  const path = source.tree.temps.path(entry.temp);
  return unlessUnreadable(() => files.stat(path) === undefined) !== true;
}
