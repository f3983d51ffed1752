/** The dependencies that the components of the FileStore share. */

import type { Clock, Random } from "../../base/async/clock.ts";
import type { Md5Thread } from "../../base/hashes/md5_thread.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import { BucketFolders } from "./bucket_folders.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { type Files, unlessUnavailable } from "../../base/disk/files.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { Journal } from "../journal/journal.ts";
import type { DiskReserve } from "../../base/disk/disk_reserve.ts";
import { PartFiles } from "../files/part_files.ts";
import type { TempFiles } from "../files/temp_files.ts";
import type { VersionFiles } from "../files/version_files.ts";
import type { WriteFaults } from "../files/write_faults.ts";
import { DirectoryProbe } from "../../base/disk/directory_probe.ts";
import { FolderWatches } from "./folder_watches.ts";
import { CacheRoom } from "./cache_room.ts";
import type { Outages } from "../../base/disk/outages.ts";
import type { DailyWindow } from "../../jobs/daily_window.ts";
import { SumStore } from "../files/sums/sum_store.ts";
import { SumTable } from "../files/sums/sum_table.ts";
import { SumsLearner } from "./sums_learner.ts";

export interface FileStoreContext {
  readonly catalog: Catalog;
  readonly journal: Journal;
  readonly folders: BucketFolders;
  readonly faults: WriteFaults;
  readonly tree: FileTree;
  /** A shortcut for `tree.temps`. */
  readonly temps: TempFiles;
  readonly watches: FolderWatches;
  /** The probe of the main temp directory. */
  readonly probe: DirectoryProbe;
  readonly files: Files;
  readonly versions: VersionFiles;
  readonly partFiles: PartFiles;
  readonly reserve: DiskReserve;
  readonly room: CacheRoom;
  readonly md5Thread: Md5Thread;
  readonly damaged: DamagedObjects;
  readonly sums: SumStore;
  readonly learner: SumsLearner;
  /** Whether downloads are checked. Small objects, copies and caches always are. */
  readonly verifiesReads: boolean;
  /** The served folders that are exempt from `verifiesReads`. */
  readonly unverifiedBuckets?: readonly string[] | undefined;
  /** The clock for file times, which must agree with the clock of the file system. */
  readonly clock: Clock;
  /** The clock for the times that S3 reports and for retention. `--testing` can advance it. */
  readonly objectClock: Clock;
  readonly random: Random;
  /** Whether a change must be able to survive a power cut before it is acknowledged. */
  readonly isStrict: boolean;
  readonly onFault: (what: string, error: unknown) => void;
}

type Derived =
  | "temps"
  | "watches"
  | "folders"
  | "room"
  | "partFiles"
  | "probe"
  | "sums"
  | "learner";

/** Adds the components that the main thread and the workers build in the same way. */
export function completeContext(
  parts: Omit<FileStoreContext, Derived> & {
    readonly outages: Outages;
    readonly savesSums?: boolean;
  },
  window?: DailyWindow,
): FileStoreContext {
  const { catalog, files, tree, tree: { temps } } = parts;
  const watches = new FolderWatches(tree, catalog, window);
  const folders = new BucketFolders({ ...parts, watches });
  const room = new CacheRoom({ ...parts, folders });
  const probe = new DirectoryProbe(files, tree.dataDir, ".tmp");
  const partFiles = new PartFiles(catalog, temps);
  const sums = new SumStore({
    table: parts.savesSums === false ? undefined : new SumTable(tree.dataDir, files),
    hasRoom: () => unlessUnavailable(() => parts.reserve.isShort) === false,
  });
  const learner = new SumsLearner({ ...parts, sums });
  return { ...parts, temps, watches, folders, room, probe, partFiles, sums, learner };
}

export function checksDownloads(
  { verifiesReads, unverifiedBuckets }: FileStoreContext,
  bucket: string,
): boolean {
  return verifiesReads && !unverifiedBuckets?.includes(bucket);
}
