/**
 * Imports a single server into a cluster. While the server runs, a pass copies what it can, and
 * leaves the import unfinished. The last pass then reads only the content that has changed.
 */

import { catalogPath, isDataDirLocked } from "../../base/disk/data_dir.ts";
import { findSpace } from "../../base/disk/disk_usage.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { formatBytes } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import { Account } from "../../jobs/account.ts";
import type { ImportDestination, ImportSource } from "../../jobs/import_contract.ts";
import { importStore, measure } from "../../copies/restore/import_store.ts";
import { ObjectProblem } from "../../copies/import/source_content.ts";
import { enterUnfinished } from "../../copies/import/store_source.ts";
import {
  changeSystemRecord,
  deleteSystemRecord,
  findSystemRecord,
} from "../../jobs/system_record.ts";
import { findClusterKind } from "../../server/deployments/deployment_kinds.ts";
import { openSnapshot } from "../../server/deployments/standalone.ts";
import { openStandaloneSource } from "../../server/recovery/standalone_source.ts";
import { CatalogView } from "../../standalone/catalog/catalog_view.ts";
import { createKeyCheck, keyFilePath, openMasterKeys } from "../../store/encryption/key_file.ts";
import { changeKeyRecord, withKeys } from "../../store/encryption/key_record.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { Transfer } from "../print.ts";
import { importInto } from "./import_run.ts";
import { blake3Hex } from "../../base/hashes/blake3.ts";
import { StartError } from "../../base/start_error.ts";
import type { ImportRun } from "../../copies/import/import_report.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import type { BucketInfo, ObjectStore } from "../../store/object_store.ts";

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
    // Early buckets are the buckets that a pass over the running server has created. This record in
    // the destination's system bucket lists them, so that the last pass can delete obsolete ones.
    const recordKey = `import/${blake3Hex(dataDir)}.json`;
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
        shell`some objects may be encrypted: start all nodes with ZS3_ENCRYPTION_KEYS_FILE=${keyFile}, or a copy of it`,
      );
    }
    if (kind.isOfflineLocal) {
      // The new node then reports a key that it was not given.
      const keys = openMasterKeys(dataDir, config.encryptionKeys, diskFiles).all;
      await changeKeyRecord(config.dataDir, diskFiles, (record) => withKeys(record, keys));
    }
    const checkKey = createKeyCheck(dataDir, config.encryptionKeys, diskFiles);
    if (!live) {
      await removeEarlyBuckets(destination, recordKey, snapshot.store, run);
      const pass = { ...run, checkKey, rereads: !isResumed };
      const totals = await importStore(source, destination, pass);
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

/**
 * Records the buckets that a pass over a running server is about to create. Only these may be
 * deleted by the last pass, because the destination can have buckets of its own.
 */
async function recordEarlyBuckets(
  store: ObjectStore,
  key: string,
  buckets: readonly BucketInfo[],
): Promise<void> {
  const existing = new Set([SYSTEM_BUCKET, ...(await store.listBuckets()).map(({ name }) => name)]);
  const added = buckets.map(({ name }) => name).filter((name) => !existing.has(name));
  await changeSystemRecord<string[]>(store, key, (known = []) => [...known, ...added]);
}

/** Deletes the recorded buckets that the source has deleted or created again. Throws StartError. */
async function removeEarlyBuckets(
  { store, preserve }: ImportDestination,
  key: string,
  source: ObjectStore,
  { deletes, print }: ImportRun,
): Promise<void> {
  const record = await findSystemRecord<string[]>(store, key);
  if (record !== undefined && !deletes) {
    throw new StartError(
      "the last pass needs --delete, or objects that were deleted meanwhile would return",
    );
  }
  for (const name of record?.value ?? []) {
    const copy = await store.findBucket(name);
    const original = await source.findBucket(name);
    if (copy === undefined || copy.createdMs === original?.createdMs) continue;
    for await (const versions of allVersions(store, name)) {
      for (const { key, versionId = NULL_VERSION } of versions.map(infoOf)) {
        await preserve?.({ bucket: name, key, versionId });
        await store.delete({ bucket: name, key, versionId });
      }
    }
    await store.deleteBucket(name);
    print(`${name}: deleted, because the server has deleted this bucket since an earlier pass`);
  }
}
