/** Prepares the store that an import or a restore writes to. */

import type { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import { findUnmountedReason } from "../../base/disk/fstab.ts";
import { needsFilling } from "../../copies/restore/served_folders.ts";
import { isWritable, makePrivate } from "../../base/disk/file_access.ts";
import { diskFiles, unlessUnreadable } from "../../base/disk/files.ts";
import { folderPrefixOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { ObjectProblem } from "../../copies/import/source_content.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import { BUCKET_TEMP } from "../../standalone/files/temp_files.ts";
import { DiskRecovery } from "../../standalone/maintenance/disk_recovery.ts";
import type { ImportDestination } from "../../jobs/import_contract.ts";
import { ReplacedObjects } from "../../copies/import/replaced_objects.ts";
import type { RemoteTarget } from "../../copies/remote/remote_bucket.ts";
import type { Replication } from "../../copies/replication/replication.ts";
import { FileIndex } from "../../standalone/file_index.ts";
import {
  BucketPlaces,
  recordFolders,
  type ServedFolders,
} from "../../standalone/files/bucket_places.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import type { ReplicationTarget } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { Config } from "../config/config.ts";
import type { OutageRetries } from "../../copies/remote/outage_retries.ts";
import type { ServerSetup } from "../../copies/replication/format/server_setup.ts";

const WRITABLE_FOLDERS_MAX = 1000;

/** The copy that `--from` names, and the settings of the command. */
export interface NamedCopy {
  readonly config: Config;
  readonly target: RemoteTarget;
  /** Returns the settings with which the whole server is restored. Call it before `open`. */
  readonly adoptSetup?: (lost: LostServer) => Config;
}

/** The setup of a copy's server, as far as the copy has recorded it. */
export interface LostServer extends Partial<ServerSetup> {
  readonly folders: ServedFolders;
}

export interface RunningServer {
  readonly config: Config;
  readonly store: Store<unknown>;
  readonly cipher: SecretCipher;
  readonly replication: Replication;
}

/** A target of the running server. */
export interface OwnCopy {
  readonly server: RunningServer;
  readonly info: BucketInfo;
  readonly target: ReplicationTarget;
  /** The time up to which the target has received all selected changes. */
  readonly sentMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly outageRetries?: OutageRetries | undefined;
}

/** Returns the destination for one run. It saves whatever it replaces in the data directory. */
export function destinationOf(store: Store<unknown>, dataDir: string): ImportDestination {
  const files = store.index instanceof FileIndex ? store.index.integrity : undefined;
  const replaced = new ReplacedObjects(store, resolveAbsolute(dataDir), files);
  const recovery = findRecovery(store);
  /** The folders that have been found writable. The store refuses a write if that has changed. */
  const writable = new Set<string>();
  return {
    store,
    files: recovery,
    preserve: replaced.preserve.bind(replaced),
    // The store would accept the write, and then fail to complete it.
    async requireWritable(target) {
      const prefix = `${target.bucket}/${folderPrefixOf(target.key)}`;
      if (writable.has(prefix)) return;
      const folder = await recovery?.findUnwritable(target);
      if (folder !== undefined) {
        throw new ObjectProblem(`${folder} is not writable: use chmod, and run the command again`);
      }
      if (writable.size >= WRITABLE_FOLDERS_MAX) writable.clear();
      writable.add(prefix);
    },
  };
}

/** Returns undefined in a cluster. */
export function findRecovery(store: Store<unknown>): DiskRecovery | undefined {
  return "recovery" in store && store.recovery instanceof DiskRecovery ? store.recovery : undefined;
}

/**
 * Throws StartError if the settings name a writable folder with content that the data directory has
 * never served. Such settings usually come from the environment of another, running server.
 */
export function refuseForeignFolders(config: Config): void {
  const { buckets, dataDir } = config;
  const served = new BucketPlaces(diskFiles, dataDir).folders;
  for (const { name, folder } of buckets) {
    if (folder === undefined || folder.isReadOnly) continue;
    const path = diskFiles.realPath(resolveAbsolute(folder.path));
    if (path === undefined || path === served.get(name)?.path) continue;
    if (isEmptyFolder(path)) continue;
    if (isSuccession(config) && isMarked(path, name)) {
      requireStopped(config, path);
      continue;
    }
    throw new StartError(
      `--buckets or ZS3_BUCKETS places the bucket ${name} in ${folder.path}, which is not empty ` +
        `and which ${dataDir} has never served: remove dir= from that setting to write into ` +
        `${dataDir}, or start zs3 once with these settings to write into the folder`,
    );
  }
}

/** Returns whether the command creates the successor of a lost server, which inherits its disks. */
export function isSuccession({ command, wholeServer }: Config): boolean {
  return command === "restore" && wholeServer?.isDetached === false;
}

/**
 * Lifts `:readonly` from the new, empty folders of a lost server, for its restore only. Throws
 * StartError if a running server may be serving one of them, which it would not have marked.
 */
export function withFillableFolders(config: Config): Config {
  if (config.command !== "restore" || config.wholeServer === undefined) return config;
  const buckets = config.buckets.map((spec) => {
    if (!spec.folder?.isReadOnly || !mayFill(resolveAbsolute(spec.folder.path))) return spec;
    requireStopped(config, spec.folder.path);
    return { ...spec, folder: { ...spec.folder, isReadOnly: false } };
  });
  return { ...config, buckets };
}

/**
 * Records `:readonly` again once the store has opened its folders for filling. A repeated restore
 * takes the folders from that record.
 */
export async function recordReadOnly({ dataDir, buckets }: Config): Promise<void> {
  const folders = new Map(new BucketPlaces(diskFiles, dataDir).folders);
  for (const { name, folder } of buckets) {
    const path = folders.get(name)?.path;
    if (path !== undefined && folder?.isReadOnly) folders.set(name, { path, isReadOnly: true });
  }
  await recordFolders(diskFiles, resolveAbsolute(dataDir), folders);
}

/** If the folder is not writable, the restore reports each file that it cannot write. */
function mayFill(path: string): boolean {
  const isNew = unlessUnreadable(() => needsFilling(path)) === true;
  return isNew && findUnmountedReason(path) === undefined && isWritable(diskFiles, path);
}

export function isMarked(path: string, bucket: string): boolean {
  return diskFiles.stat(`${path}/${BUCKET_TEMP}/bucket-${bucket}`) !== undefined;
}

/** A server with the same settings would hold the port, and would still be serving the folder. */
function requireStopped({ host: hostname, port }: Config, path: string): void {
  try {
    Deno.listen({ hostname, port }).close();
  } catch (error) {
    if (!(error instanceof Deno.errors.AddrInUse)) return;
    throw new StartError(
      `a server is running on port ${port}, and may be serving ${path}: stop it, or use another --port if it does not`,
    );
  }
}

/** Returns whether the folder is missing, or is as empty as a newly formatted disk. */
export function isEmptyFolder(path: string): boolean {
  const entries = diskFiles.readDirectorySync(resolveAbsolute(path));
  return entries.every(({ name }) => name === "lost+found");
}

/** Makes a directory private, or warns that it is not. */
export function closeToOthers(dir: string, log: Log): void {
  const path = diskFiles.realPath(resolveAbsolute(dir));
  if (path === undefined || makePrivate(diskFiles, path)) return;
  log.notice(`other users may be able to read ${dir}, because its mode cannot be set to 0700`);
}
