/**
 * Imports a single server into a cluster. While the server runs, a pass copies what it can, and
 * leaves the import unfinished. The last pass then reads only the content that has changed.
 */

import { catalogPath, isDataDirLocked } from "../../base/disk/data_dir.ts";
import { findSpace } from "../../base/disk/disk_usage.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { formatBytes } from "../../base/quantities.ts";
import { Account } from "../../jobs/account.ts";
import type { ImportSource } from "../../jobs/import/import_contract.ts";
import { importStore, measure } from "../../jobs/restore/import_store.ts";
import { ObjectProblem } from "../../jobs/import/source_content.ts";
import { enterUnfinished } from "../../jobs/import/store_source.ts";
import { deleteSystemRecord } from "../../jobs/replication/targets/system_record.ts";
import { findClusterKind } from "../../server/deployments/deployment_kinds.ts";
import { openSnapshot } from "../../server/deployments/standalone.ts";
import { openStandaloneSource } from "../../server/restore/standalone_source.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { createKeyCheck, keyFilePath } from "../../store/encryption/key_file.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { Transfer } from "../print.ts";
import { earlyBucketsKey, recordEarlyBuckets, removeEarlyBuckets } from "./early_buckets.ts";
import { importInto } from "./import_run.ts";

/** Returns the exit code. The destination is a cluster even without --distributed. */
export async function importServer(dataDir: string, transfer: Transfer): Promise<number> {
  const { config } = transfer;
  const isRunning = isDataDirLocked(dataDir);
  await using snapshot = await openSnapshot({ ...config, dataDir }, isRunning);
  using live = isRunning ? CatalogView.open(catalogPath(dataDir)) : undefined;
  const kind = await findClusterKind(config);
  return await importInto(transfer, async (open, run) => {
    const { account, print } = run;
    const stored = await openStandaloneSource(snapshot.store, dataDir, account);
    const recordKey = earlyBucketsKey(dataDir);
    const source: ImportSource = {
      ...stored,
      // The record must not be taken for an object that the source has deleted.
      isUnreadable: (target) =>
        (target.bucket === SYSTEM_BUCKET && target.key === recordKey) ||
        stored.isUnreadable?.(target) === true,
    };
    await enterUnfinished(snapshot.store, account, isRunning ? "notVerified" : "leftOut");
    const destination = await open();
    const { store, isResumed } = destination;
    if (!isResumed) {
      await deleteSystemRecord(store, recordKey);
      const importedBytes = await measure(source);
      const space = kind.isOfflineLocal ? findSpace(config.dataDir) : undefined;
      const free = space ? `, and ${config.dataDir} has ${formatBytes(space.freeBytes)} free` : "";
      print(`each replica of the objects needs up to ${formatBytes(importedBytes)}${free}`);
    }
    const keyFile = keyFilePath(dataDir);
    if (diskFiles.stat(keyFile) !== undefined) {
      print(
        `some objects may be encrypted: start all nodes with ZS3_ENCRYPTION_KEYS_FILE=${keyFile}, or a copy of it`,
      );
    }
    const checkKey = createKeyCheck(dataDir, config.encryptionKeys, diskFiles);
    if (!live) {
      await removeEarlyBuckets(destination, recordKey, snapshot.store, run);
      const totals = await importStore(source, destination, {
        ...run,
        checkKey,
        rereads: !isResumed,
      });
      await deleteSystemRecord(store, recordKey);
      return totals;
    }
    await recordEarlyBuckets(store, recordKey, await source.listBuckets());
    // A failure may be due to a concurrent request, so only the last pass can judge it.
    const pass = { ...run, checkKey, account: new Account(), deletes: false };
    const totals = await importStore(recordedOnly(source, live), destination, pass);
    const { verified, failed, leftOut, notVerified } = pass.account.counts;
    account.addVerified(verified);
    const reason =
      `its server is running, and ${failed + leftOut + notVerified} of its items are ` +
      "left for the last pass: stop the server, and repeat this command with --delete";
    account.add("notVerified", dataDir, reason);
    return { ...totals, needsLastPass: true };
  }, kind);
}

/** Refuses the files that the server wrote after the snapshot, which lacks their metadata. */
function recordedOnly(source: ImportSource, { read }: CatalogView): ImportSource {
  return {
    ...source,
    async open(listed) {
      const object = await source.open(listed);
      const { bucket, key, etag, modifiedMs, versionId = NULL_VERSION } = object.info;
      const current = read.findObject(bucket, key);
      const isCurrent = current !== undefined && (current.version ?? NULL_VERSION) === versionId;
      const row = isCurrent ? current : read.findVersion(bucket, key, versionId);
      if (row?.modified === modifiedMs && (row.etag ?? etag) === etag) return object;
      object[Symbol.dispose]();
      throw new ObjectProblem("it changed during the import");
    },
  };
}
