/** Restores from a mirror, which is the data directory of a single server. */

import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import type { Account } from "../../jobs/account.ts";
import type { OpenDestination } from "../../jobs/import/import_contract.ts";
import { type ImportRun, importStore, type ImportTotals } from "../../jobs/import/import_store.ts";
import { INCOMPLETE, listIncomplete } from "../../jobs/replication/mirror/incomplete_buckets.ts";
import {
  inheritMirror,
  overlaps,
  statMark,
} from "../../jobs/replication/mirror/mirror_identity.ts";
import { restoreSink } from "../../jobs/restore/restore_sink.ts";
import { findDataDir } from "../deployments/data_dir.ts";
import { openSnapshot } from "../deployments/standalone.ts";
import type { FileStore } from "../../standalone/file_store.ts";
import {
  addToKeyFile,
  createKeyCheck,
  keyFilePath,
  readKeyFile,
} from "../../store/encryption/key_file.ts";
import { findObject } from "../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";
import { openStandaloneSource } from "./standalone_source.ts";

export interface MirrorRestore {
  readonly from: string;
  readonly bucket: string | undefined;
  readonly config: Config;
}

/** Imports the mirror, or one of its buckets, without changing it. */
export async function restoreMirror(
  { from, bucket, config }: MirrorRestore,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const path = await findDataDir(from);
  if (overlaps(path, config.dataDir)) {
    throw new StartError("--from and --data-dir must be separate directories");
  }
  await using mirror = await openSnapshot({ ...config, dataDir: path });
  if (bucket !== undefined && await mirror.store.findBucket(bucket) === undefined) {
    throw new StartError(`${from} has no bucket named ${bucket}`);
  }
  const destination = await open();
  if (bucket === undefined) await refuseOtherUsers(mirror.store, destination.store);
  const isStandalone = config.cluster === undefined;
  const keys = readKeyFile(path, diskFiles);
  if (isStandalone) await addToKeyFile(config.dataDir, keys, diskFiles);
  else if (keys.length > 0) {
    run.print(`start all nodes with a copy of ${keyFilePath(path)} as ZS3_ENCRYPTION_KEYS_FILE`);
  }
  const buckets = await reportLosses(mirror.store, path, run.account, bucket);
  const source = {
    ...await openStandaloneSource(mirror.store, path, run.account, bucket),
    listBuckets: () => Promise.resolve(buckets),
  };
  const checkKey = createKeyCheck(path, config.encryptionKeys, diskFiles);
  const sink = restoreSink(destination);
  const totals = await importStore(source, sink, { ...run, rereads: true, checkKey });
  if (run.account.exitCode === 0 && bucket === undefined && isStandalone) {
    await inheritMirror(config.dataDir, from);
  }
  return totals;
}

/**
 * Enters what the mirror lacks in the account, and returns the buckets that can be read. An import
 * alone would take a missing or modified file for a deliberate change.
 */
async function reportLosses(
  mirror: FileStore,
  path: string,
  account: Account,
  only: string | undefined,
): Promise<BucketInfo[]> {
  const incomplete = statMark(path) === undefined ? [] : listIncomplete(path);
  const buckets = (await mirror.listBuckets()).filter(({ name }) => name === (only ?? name));
  for (const { name, isMissing } of buckets) {
    if (incomplete.includes(name)) account.add("leftOut", name, INCOMPLETE);
    if (isMissing) account.add("failed", name, "its directory is missing from the mirror");
    for await (const key of isMissing ? [] : mirror.index.listStaleKeys(name)) {
      account.add("failed", `${name}/${key}`, "its file in the mirror is missing or was modified");
    }
  }
  return buckets.filter(({ isMissing }) => !isMissing);
}

/** Throws StartError if the restore would have to choose between two sets of users. */
async function refuseOtherUsers(...stores: readonly Store<unknown>[]): Promise<void> {
  const users = { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY };
  const etags = await Promise.all(
    stores.map(async (store) =>
      await store.findBucket(SYSTEM_BUCKET) && (await findObject(store, users))?.etag
    ),
  );
  if (new Set(etags.filter(Boolean)).size < 2) return;
  throw new StartError(
    "this server has other users than the mirror: restore into a new data directory, or " +
      "restore single buckets",
  );
}
