/**
 * Opens the standalone store, which holds objects as plain files and their metadata in a SQLite
 * catalog.
 */

import { type Clock, type Random, systemClock, systemRandom } from "../base/async/clock.ts";
import {
  Catalog,
  type CatalogOptions,
  type Durability,
  explainFailure,
} from "./catalog/catalog.ts";
import { catalogPath, lockDataDir, requireStandalone } from "../base/disk/data_dir.ts";
import { findUnsupportedError } from "../base/disk/data_dir_support.ts";
import type { DiskNames } from "../base/disk/disk_names.ts";
import { DiskReserve } from "../base/disk/disk_reserve.ts";
import type { FileBlob } from "./objects/file_blob.ts";
import { FileBlobs } from "./objects/file_blobs.ts";
import { FileIndex } from "./file_index.ts";
import { completeContext, type FileStoreContext } from "./objects/file_store_context.ts";
import { FileTree, type FileTreeOptions, openFileTree } from "./files/file_tree.ts";
import { loadUmask, PRIVATE_FOLDER } from "../base/disk/file_access.ts";
import { diskFiles, type Files } from "../base/disk/files.ts";
import { openMasterKeys } from "../store/encryption/key_file.ts";
import type { MasterKey } from "../store/encryption/master_keys.ts";
import { DamagedObjects } from "../store/damaged_objects.ts";
import { Journal, type JournalOptions } from "./journal/journal.ts";
import { Md5Thread } from "../base/hashes/md5_thread.ts";
import { noteDataDir, type OutageLog, Outages } from "../base/disk/outages.ts";
import { Store } from "../store/store.ts";
import type { Changes } from "./workers/shared_store.ts";
import { TreeWriter } from "./files/tree_writer.ts";
import { VersionFiles } from "./files/version_files.ts";
import { WriteFaults } from "./files/write_faults.ts";
import {
  BucketPlaces,
  protectFolders,
  recordFolders,
  type ServedFolders,
} from "./files/bucket_places.ts";
import { DiskRecovery } from "./maintenance/disk_recovery.ts";
import type { DailyWindow } from "../jobs/daily_window.ts";
import type { CacheRoom } from "./objects/cache_room.ts";
import { ignoreStalled, unlessStalled } from "../base/disk/disk_channel.ts";
import { glance } from "../base/disk/lookups.ts";
import { withoutStalling } from "../base/disk/disk.ts";
import { claimFolder } from "./files/bucket_mounts.ts";
import { startDiskWorker } from "./workers/disk_worker.ts";

export interface FileStoreOptions
  extends Partial<OutageLog>, Pick<JournalOptions, "loops" | "usesFileThread"> {
  /** The absolute path of an existing directory. */
  readonly dataDir: string;
  readonly durability: Durability;
  /** The folders to serve from now on. By default they stay as they are recorded. */
  readonly folders?: ServedFolders | undefined;
  /** See `FolderWatches`. */
  readonly window?: DailyWindow | undefined;
  /** See `FileStoreContext.verifiesReads`. The default is true. */
  readonly verifiesReads?: boolean;
  /** See `FileStoreContext.unverifiedBuckets`. */
  readonly unverifiedBuckets?: readonly string[];
  /** Whether piece sums are kept in the data directory. The default is true. */
  readonly savesSums?: boolean;
  /** Whether to use an `Md5Thread`, which is faster but needs memory. The default is true. */
  readonly usesMd5Thread?: boolean;
  /** Whether extra disks get workers, which bypass `files`. Otherwise they block this thread. */
  readonly separatesDisks?: boolean;
  readonly clock?: Clock;
  /** See `FileStoreContext.objectClock`. The default is `clock`. */
  readonly objectClock?: Clock | undefined;
  readonly random?: Random;
  readonly files?: Files;
  readonly openDatabase?: CatalogOptions["openDatabase"];
  /** Publishes changes to workers that read the same store; see workers/. */
  readonly changes?: Changes | undefined;
  /**
   * The master keys for server-side encryption. The first encrypts new objects. If none is given,
   * the store generates one.
   */
  readonly encryptionKeys?: readonly MasterKey[];
  /**
   * Replaces the two things that need write access to the data directory. See store_snapshot.ts.
   */
  readonly snapshot?: { readonly catalogPath: string; readonly diskNames: DiskNames };
}

export type FileStore = Store<FileBlob, FileIndex> & {
  readonly blobs: FileBlobs;
  readonly room: CacheRoom;
  readonly recovery: DiskRecovery;
};

/**
 * Opens the store and replays the journal. Throws if the data directory is locked by another
 * process or belongs to a cluster node, or if the catalog is damaged.
 */
export async function openFileStore(options: FileStoreOptions): Promise<FileStore> {
  const { dataDir, files = diskFiles } = options;
  loadUmask();
  if (options.snapshot === undefined) files.makeDirectory(`${dataDir}/.index`, PRIVATE_FOLDER);
  const lock = lockDataDir(dataDir, files);
  try {
    requireStandalone(dataDir, files);
    const masterKeys = openMasterKeys(dataDir, options.encryptionKeys ?? [], files);
    const known = new BucketPlaces(files, dataDir).folders;
    const { folders = known } = options;
    await recordFolders(files, dataDir, folders);
    const context = await openContext({ ...options, files: protectFolders(files, folders) }, known);
    const index = new FileIndex(context, lock, options.window);
    await index.sweep().catch((error) => context.onFault("removing expired catalog rows", error));
    await index.indexer.expireIfDue().catch((error) => context.onFault("planning scans", error));
    const blobs = new FileBlobs(context);
    return Object.assign(new Store(index, blobs, masterKeys), {
      blobs,
      room: context.room,
      recovery: new DiskRecovery(context),
    });
  } catch (error) {
    lock[Symbol.dispose]();
    throw await findUnsupportedError(error, files, dataDir) ??
      explainFailure(error, catalogPath(dataDir));
  }
}

async function openContext(
  options: FileStoreOptions & { readonly files: Files },
  knownFolders: ServedFolders,
): Promise<FileStoreContext> {
  const { dataDir, durability, files, clock = systemClock, random = systemRandom } = options;
  const { openDatabase, changes, objectClock = clock } = options;
  const outages = new Outages(options);
  const { snapshot } = options;
  const rows: FileTreeOptions["rows"] = () => catalog.read;
  const tree = snapshot === undefined
    ? openFileTree({ dataDir, files, clock, random, rows })
    : new FileTree({ dataDir, files, clock, random, rows, diskNames: snapshot.diskNames });
  const isStrict = durability === "strict";
  const path = snapshot?.catalogPath ?? catalogPath(dataDir);
  const reserve = new DiskReserve(files, dataDir);
  const { logBytesMax } = reserve;
  const catalog = Catalog.open({
    path,
    durability,
    files,
    logBytesMax,
    onMoved: noteDataDir(outages, dataDir),
    ...(openDatabase && { openDatabase }),
    ...(changes && { changedKeys: changes.rows }),
  });
  // Everything fails while the data directory is missing, and that outage is already logged.
  const onFault = (what: string, error: unknown) => {
    if (catalog.file.isInPlace()) options.onFault?.(what, error);
  };
  try {
    if (options.separatesDisks) await tree.disks.locate(() => startDiskWorker(tree));
    if (isStrict) { for (const folder of [`${dataDir}/.index`, dataDir]) await files.sync(folder); }
    for (const bucket of catalog.read.listMounted()) {
      // Release 0.3.0 left this row behind when it forgot a bucket.
      if (catalog.read.findBucket(bucket) !== undefined) tree.temps.mounts.add(bucket);
    }
    for (const [bucket, { path, isReadOnly }] of tree.places.folders) {
      const known = knownFolders.get(bucket);
      const isNew = known?.path !== path || known.isReadOnly;
      if (!isNew || isReadOnly) continue;
      // The step stays in the queue of a disk that stalls.
      const claiming = Promise.resolve(tree.run(bucket, claimFolder, bucket)).catch(ignoreStalled);
      await withoutStalling(path, () => claiming);
    }
    const faults = new WriteFaults(tree, outages);
    const versions = new VersionFiles(tree, isStrict);
    if (snapshot === undefined) await versions.protect();
    const writer = new TreeWriter(tree);
    const parts = { catalog, tree, writer, files, versions, faults, reserve, outages, onFault };
    const journal = new Journal({
      ...parts,
      isSnapshot: snapshot !== undefined,
      durability,
      loops: options.loops,
      usesFileThread: options.usesFileThread,
      movingFiles: changes?.files,
    });
    await journal.replay();
    const context = completeContext({
      ...parts,
      journal,
      md5Thread: new Md5Thread(options.usesMd5Thread),
      damaged: new DamagedObjects(dataDir, { files }),
      verifiesReads: options.verifiesReads ?? true,
      unverifiedBuckets: options.unverifiedBuckets,
      savesSums: options.savesSums ?? true,
      clock,
      objectClock,
      random,
      isStrict,
    }, options.window);
    await removeStrayTemps(context);
    return context;
  } catch (error) {
    tree.disks[Symbol.dispose]();
    await catalog.close();
    throw error;
  }
}

/**
 * Removes unreferenced temp files, such as bodies that were being received when the last process
 * ended.
 */
async function removeStrayTemps(context: FileStoreContext): Promise<void> {
  const { catalog, journal, temps } = context;
  // Another bucket's disk may be in the place of a missing one, and its temp files are not strays.
  const isOwn = (bucket: string | undefined): boolean =>
    bucket === undefined || unlessStalled(() => temps.isOthers(bucket)) === false;
  const wanted = new Set([...catalog.read.uploads.listPartTemps(), ...journal.temps()]);
  const names = await temps.list(await glance(() => temps.listOwners().filter(isOwn)));
  await temps.discard(names.filter((name) => !wanted.has(name)));
}
