/** `zs3 replication add` and `zs3 replication restore` for a target that is a directory. */

import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import type { Account } from "../../jobs/account.ts";
import { describeImport, importStore } from "../../jobs/import/import_store.ts";
import { storeSink } from "../../jobs/import/store_sink.ts";
import { INCOMPLETE, listIncomplete } from "../../jobs/replication/mirror/incomplete_buckets.ts";
import {
  inheritMirror,
  MIRROR_REQUEST,
  overlaps,
  statMark,
} from "../../jobs/replication/mirror/mirror_identity.ts";
import { findDataDir } from "../../server/deployments/data_dir.ts";
import { findDeploymentKind } from "../../server/deployments/deployment_kinds.ts";
import { openSnapshot, STANDALONE } from "../../server/deployments/standalone.ts";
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
import { runImport } from "../import/import_run.ts";
import { restoreSink } from "../import/remote/import_remote.ts";
import { openStandaloneSource } from "../import/standalone_source.ts";
import type { Transfer } from "../print.ts";

/**
 * Proves to the server that this command can write to the directory, until the result is disposed.
 * Creates the directory if it is missing, and removes it again if the server has not used it.
 */
export function openMirrorRequest(path: string): Disposable {
  const undo = new DisposableStack();
  const request = `${path}/${MIRROR_REQUEST}`;
  try {
    if (diskFiles.realPath(path) === undefined && diskFiles.makeDirectory(path, PRIVATE_FOLDER)) {
      undo.defer(() => void diskFiles.removeDirectory(path));
    }
    diskFiles.remove(request);
    diskFiles.create(request).close();
    undo.defer(() => void diskFiles.remove(request));
    return undo;
  } catch (cause) {
    undo.dispose();
    throw new StartError(`${path} cannot hold a mirror: ${systemReason(cause)}`, { cause });
  }
}

/** Imports the mirror, or one of its buckets, without changing it. Returns the exit code. */
export async function restoreMirror(
  transfer: Transfer,
  from: string,
  bucket: string | undefined,
): Promise<number> {
  const { config, log } = transfer;
  const path = await findDataDir(from);
  const kind = await findDeploymentKind(config);
  if (overlaps(path, config.dataDir)) {
    throw new StartError("--from and --data-dir must be separate directories");
  }
  await using mirror = await openSnapshot({ ...config, dataDir: path });
  if (bucket !== undefined && await mirror.store.findBucket(bucket) === undefined) {
    throw new StartError(`${from} has no bucket named ${bucket}`);
  }
  await using target = await kind.openOffline(config, log);
  if (bucket === undefined) await refuseOtherUsers(mirror.store, target.store);
  const keys = readKeyFile(path, diskFiles);
  if (kind === STANDALONE) await addToKeyFile(config.dataDir, keys, diskFiles);
  else if (keys.length > 0) {
    log.notice(`start all nodes with a copy of ${keyFilePath(path)} as ZS3_ENCRYPTION_KEYS_FILE`);
  }
  const code = await runImport(transfer, describeImport, async (run) => {
    const buckets = await reportLosses(mirror.store, path, run.account, bucket);
    const source = {
      ...await openStandaloneSource(mirror.store, path, run.account, bucket),
      listBuckets: () => Promise.resolve(buckets),
    };
    const sink = restoreSink(storeSink(target.store), target.store);
    const checkKey = createKeyCheck(path, config.encryptionKeys, diskFiles);
    return await importStore(source, sink, { ...run, rereads: true, checkKey });
  });
  if (code === 0 && bucket === undefined && kind === STANDALONE) {
    await inheritMirror(config.dataDir, from);
  }
  return code;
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
    for (const key of isMissing ? [] : mirror.index.listStaleKeys(name)) {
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
