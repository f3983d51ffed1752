/** Restores a file, a folder or a disk on the running server, from the server's own copies. */

import { dirname } from "node:path";
import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { FolderRestore } from "../../jobs/restore/folder_restore.ts";
import { InPlace } from "../../jobs/restore/in_place.ts";
import { plainOutput, sendFiles } from "../../jobs/restore/plain_output.ts";
import type {
  Copy,
  Emit,
  FolderRequest,
  RestoreReport,
} from "../../jobs/restore/restore_contract.ts";
import { findUnsentChanges } from "../../jobs/restore/unsent_changes.ts";
import { keyToAliasPath, keyToPath } from "../../standalone/files/key_path.ts";
import { allVersions } from "../../store/all_versions.ts";
import { openMasterKeys } from "../../store/encryption/key_file.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { type ReplicationTarget, targetsOf } from "../../store/rules/replication_targets.ts";
import { destinationOf, findRecovery, type RunningServer } from "./destination.ts";
import { refill } from "./refill.ts";
import { kindOf } from "./restore.ts";

/** Throws StartError, before any change, if the request cannot be served. */
export async function restoreOnline(
  server: RunningServer,
  request: FolderRequest,
  emit: Emit,
): Promise<RestoreReport> {
  const { store, config: { dataDir, encryptionKeys } } = server;
  const { bucket: name, targetId, isDownload } = request;
  // The buckets of a server that was just restored get their targets only from this step.
  await server.replication.refresh();
  const bucket = await store.findBucket(name);
  if (bucket === undefined) {
    throw new StartError(`there is no bucket ${name}: for a deleted one, use --from with --to`);
  }
  const recovery = findRecovery(store);
  const served = recovery?.findServed(name);
  if (!isDownload && served?.isReadOnly) {
    const remedy = bucket.isMissing
      ? `to fill a new disk, run zs3 restore ${name} --to=${served.path} as the folder's owner`
      : "use --to to restore into another directory";
    throw new StartError(`${name} is served readonly: ${remedy}`);
  }
  if (recovery !== undefined && !bucket.isMissing && request.atMs !== undefined) {
    // A listing queues the changes by hand that no search has found yet, which the copies lack.
    for await (const _ of allVersions(store, name, { prefix: request.path, skipsHashing: true }));
  }
  const copies = await listCopies(server, bucket, request);
  const hasVersions = bucket.versioning !== undefined && !bucket.isMissing && !targetId;
  if (copies.length === 0 && !hasVersions) {
    throw new StartError(`${name} has no mirror, replication target or versions to restore from`);
  }
  const inPlace = new InPlace(destinationOf(store, dataDir), request);
  if (bucket.isMissing && recovery !== undefined && !isDownload) {
    return await refill({ recovery, copies, inPlace }, request, emit);
  }
  const output = isDownload
    ? plainOutput(sendFiles(request, emit), openMasterKeys(dataDir, encryptionKeys, diskFiles))
    : inPlace;
  const versions = hasVersions ? store : undefined;
  const folder = served?.path ?? `${dataDir}/${name}`;
  const report = recovery === undefined || isDownload ? emit : withAliasRemarks(emit, folder);
  using restore = new FolderRestore({ request, output, emit: report, versions });
  await restore.readCopies(copies);
  if (!bucket.isMissing) await restore.readLocalKeys(store);
  if (inPlace.savedPath !== undefined) {
    const message = `the replaced content is saved in ${dirname(inPlace.savedPath)} on the server`;
    await emit({ kind: "remark", message });
  }
  const result = restore.finish();
  const hasWritten = !isDownload && !request.isDryRun && result.added + result.replaced > 0;
  if (hasWritten) await server.replication.recordFolders(name);
  return result;
}

/** Adds a remark for each file that gets another name, because a directory has taken its own. */
function withAliasRemarks(emit: Emit, folder: string): Emit {
  return async (event) => {
    await emit(event);
    if (event.kind !== "change") return;
    const { key } = event;
    const stat = await Deno.lstat(`${folder}/${keyToPath(key)}`).catch(() => undefined);
    if (!stat?.isDirectory) return;
    const message = `${key} is now a directory, so the file is named ${
      keyToAliasPath(key)
    } on disk`;
    await emit({ kind: "remark", message });
  };
}

/** Returns the copies in the order of their use, with those last that lack selected changes. */
async function listCopies(
  server: RunningServer,
  info: BucketInfo,
  request: FolderRequest,
): Promise<Copy[]> {
  const { bucket, path, targetId, atMs = Infinity } = request;
  const askedMs = Math.min(Date.now(), atMs);
  const reports = await server.replication.report(bucket);
  const [current, behind]: [Copy[], Copy[]] = [[], []];
  for (const target of chooseTargets(info, targetId)) {
    const report = reports.find(({ id }) => id === target.id);
    const unsent = await findUnsentChanges(server.store, { bucket, target, report }, path, atMs);
    const isBehind = unsent.hasOthers || unsent.keys.values().some((it) => !it.isDeleted);
    const sentMs = unsent.keys.values().reduce((ms, it) => Math.min(ms, it.firstMs - 1), askedMs);
    const read: Copy["read"] = (use) =>
      kindOf(target).readOwn({ server, info, target, sentMs }, request, use);
    (isBehind ? behind : current).push({ url: target.url, unsent, read });
  }
  return [...current, ...behind];
}

/** Returns the named target, or all targets with the nearest first. */
function chooseTargets(bucket: BucketInfo, targetId: string | undefined): ReplicationTarget[] {
  const targets = targetsOf(bucket.settings)
    .filter(({ id, serverTargetId }) => [id, serverTargetId].includes(targetId ?? id))
    .toSorted((a, b) => Number(kindOf(b).isLocal) - Number(kindOf(a).isLocal));
  if (targets.length > 0 || targetId === undefined) return targets;
  throw new StartError(
    `--from is not a target of ${bucket.name}: see zs3 replication list, or add --to to read any copy`,
  );
}
