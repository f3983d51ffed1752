/** Copies the unfinished multipart uploads into a backup. */

import { parentOf } from "../../base/disk/paths.ts";
import { LIMITS } from "../../base/limits.ts";
import { readSource, reportUnreadable } from "../../jobs/maintenance/backup.ts";
import { BACKUP_ROUNDS_MAX, type BackupContext } from "./backup_context.ts";

/**
 * Copies the parts of unfinished multipart uploads. They are never hard-linked, because the
 * server may still write to their files.
 */
export async function backUpUploads(context: BackupContext): Promise<void> {
  for (const { name } of context.write.listBuckets()) {
    for (const { id } of context.write.uploads.listOfBucket(name)) {
      await backUpUpload(context, id).catch((error) => {
        reportUnreadable(context.watch, `upload ${id}`, error);
      });
    }
  }
}

async function backUpUpload(context: BackupContext, id: string): Promise<void> {
  const { source: { view, tree }, target, files, placing } = context;
  for (let round = 0; round < BACKUP_ROUNDS_MAX; round++) {
    const upload = view.read.uploads.find(id);
    const parts = view.read.uploads.listParts(id, 0, LIMITS.partNumberMax);
    context.write.uploads.delete(id);
    // The upload was completed or aborted. Its object was either copied already or is newer than
    // the backup.
    if (upload === undefined) return;
    const temps = new Set(parts.map((part) => part.temp));
    const placed: string[] = [];
    for (const temp of temps) {
      const from = tree.temps.path(temp);
      const to = target.tree.temps.path(temp);
      const mtimeMs = readSource(() => files.stat(from))?.mtimeMs ?? 0;
      target.tree.temps.makeFolder(temp);
      if (!await placing.placeCopy(from, to, mtimeMs)) break;
      placed.push(temp);
      context.folders.add(parentOf(to)).add(parentOf(parentOf(to)));
    }
    if (placed.length === temps.size) {
      context.write.uploads.put(upload);
      for (const part of parts) context.write.uploads.putPart(part);
      return;
    }
    await target.tree.temps.discard(placed);
  }
  context.watch.problem(
    `upload ${id}`,
    "not copied, because its parts kept changing during the backup",
  );
}
