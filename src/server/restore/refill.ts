/** Refills the replaced disk of a bucket with the files that the catalog expects. */

import { StartError } from "../../base/start_error.ts";
import { ObjectProblem } from "../../jobs/import/source_content.ts";
import { FolderRestore, subjectOfVersion } from "../../jobs/restore/folder_restore.ts";
import type {
  Copy,
  Emit,
  FolderRequest,
  RestoreOutput,
  RestoreReport,
} from "../../jobs/restore/restore_contract.ts";
import type { DiskRecovery } from "../../standalone/maintenance/disk_recovery.ts";
import type { VersionAddress } from "../../store/object_store.ts";

export interface Refill {
  readonly recovery: DiskRecovery;
  readonly copies: readonly Copy[];
  /** The output for the objects that can be written only when the bucket is back. */
  readonly inPlace: RestoreOutput;
}

export async function refill(
  { recovery, copies, inPlace }: Refill,
  request: FolderRequest,
  emit: Emit,
): Promise<RestoreReport> {
  const { bucket, path, atMs, isDryRun } = request;
  if (path !== "" || atMs !== undefined) {
    throw new StartError(
      `the disk of ${bucket} is missing: mount it, or refill a new one with zs3 restore ${bucket}`,
    );
  }
  recovery.requireNewDisk(bucket);
  const remark = (message: string): Promise<void> => emit({ kind: "remark", message });
  await remark(`${bucket} is missing its files, so the empty disk in its place becomes its disk`);
  if (!isDryRun) await recovery.beginRefill(bucket);
  /** The encrypted objects whose copies are plaintext, from which no equal file can be made. */
  const postponed = new Map<string, VersionAddress>();
  let isBack = false;
  let hasWriteFailed = false;
  const output: RestoreOutput = {
    makeFolders: (folders) => recovery.makeFolders(bucket, folders),
    async plan(object) {
      const { info, info: { key, versionId, meta: { encryption } }, file } = object;
      if (isBack) return await inPlace.plan(object);
      if (encryption !== undefined && encryption.bytes === undefined) {
        if (isDryRun) return { action: "added", write: () => Promise.resolve() };
        return void postponed.set(subjectOfVersion(info), { bucket, key, versionId });
      }
      const write = recovery.findWriter(info, file?.mode);
      const noteFailure = (error: unknown): never => {
        hasWriteFailed ||= !(error instanceof ObjectProblem);
        throw error;
      };
      return write && { action: "added", write: (body) => write(body).catch(noteFailure) };
    },
  };
  const listWanted = () => isBack ? postponed.values() : recovery.listLacking(bucket);
  using restore = new FolderRestore({ request, output, emit, listWanted });
  const isExhausted = await restore.readCopies(copies) && !hasWriteFailed;
  let isComplete = true;
  for (const version of recovery.listLacking(bucket)) {
    const subject = subjectOfVersion(version);
    isComplete &&= postponed.has(subject);
    restore.ledger.defer({
      outcome: "failed",
      subject,
      reason: "no copy supplied its last content",
    });
  }
  if (isDryRun) return restore.finish();
  if (isComplete || isExhausted) {
    await recovery.endRefill(bucket);
    isBack = true;
    if (postponed.size > 0) await restore.readCopies(copies);
  } else {
    await remark(
      `${bucket} stays unavailable: run the command again, with --from if a copy is gone`,
    );
  }
  return restore.finish();
}
