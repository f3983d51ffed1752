/**
 * The state of the standalone store that the main thread shares with workers, and their view of it.
 */

import { systemClock, systemRandom } from "../../base/async/clock.ts";
import { Md5Thread } from "../../base/hashes/md5_thread.ts";
import { completeContext, type FileStoreContext } from "../objects/file_store_context.ts";
import { FileTree } from "../files/file_tree.ts";
import type { Journal } from "../journal/journal.ts";
import { MADE_FOLDERS } from "../journal/new_directories.ts";
import { journalEntry } from "../journal/journal_entry.ts";
import { VersionFiles } from "../files/version_files.ts";
import { WriteFaults } from "../files/write_faults.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import type { DiskNames } from "../../base/disk/disk_names.ts";
import { DiskReserve } from "../../base/disk/disk_reserve.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { Outages } from "../../base/disk/outages.ts";
import { Catalog } from "../catalog/catalog.ts";
import { ChangedKeys } from "../catalog/changed_keys.ts";
import { DamagedObjects } from "../../store/damaged_objects.ts";
import { objectId } from "../../store/names.ts";
import { needMainThread, onlyListed } from "../../base/main_thread_needed.ts";

/** The information that a worker needs to read the store concurrently with the main thread. */
export interface SharedStore {
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  readonly diskNames: DiskNames;
  /** The buckets on extra disks, whose workers only the main thread can reach. */
  readonly separateBuckets: readonly string[];
  /** See `FileStoreContext.isStrict`. */
  readonly isStrict: boolean;
  /** See `FileStoreContext.verifiesReads`. */
  readonly verifiesReads: boolean;
  /** See `FileStoreContext.unverifiedBuckets`. */
  readonly unverifiedBuckets?: readonly string[];
  /** See `DamagedObjects.memory`. */
  readonly damaged: SharedArrayBuffer;
  readonly rows: SharedArrayBuffer;
  readonly files: SharedArrayBuffer;
}

/** The counters through which the main thread publishes its changes to workers. */
export class Changes {
  /** The keys whose rows are being committed. */
  readonly rows = new ChangedKeys();
  /** The keys whose files have not been materialized yet. */
  readonly files = new ChangedKeys();

  share(store: Omit<SharedStore, "rows" | "files">): SharedStore {
    return { ...store, rows: this.rows.memory, files: this.files.memory };
  }
}

/** Returns a read-only view of the main thread's journal, from its rows in the catalog. */
function viewJournal(catalog: Catalog, moving: ChangedKeys): Journal {
  return onlyListed<Journal>({
    // While another key in the same slot is changing, this can return an entry that is already
    // materialized. The entry and the file have the same content, unless the file is edited
    // externally at that moment.
    findPending(bucket, key) {
      if (!moving.isChanging(objectId(bucket, key))) return undefined;
      const row = catalog.read.findJournal(bucket, key);
      return row && journalEntry({ ...row, bucket, key, size: null, mtime: 0 });
    },
    // The body is missing if the entry has just settled or been superseded.
    bodyOf: ({ seq }) => catalog.read.findJournalBody(seq) ?? needMainThread(),
    recordNewDirectories: () =>
      moving.isChanging(MADE_FOLDERS) ? needMainThread() : Promise.resolve(),
    close: () => Promise.resolve(),
  });
}

export function openSharedContext(shared: SharedStore): FileStoreContext {
  const { dataDir, diskNames, isStrict, files: moving } = shared;
  const catalog = Catalog.openForWorker(catalogPath(dataDir), new ChangedKeys(shared.rows));
  const files = diskFiles;
  const common = { files, clock: systemClock, objectClock: systemClock, random: systemRandom };
  const rows = () => catalog.read;
  const tree = new FileTree({ ...common, dataDir, diskNames, isShared: true, rows });
  tree.disks.forward(shared.separateBuckets);
  const outages = new Outages({});
  return completeContext({
    ...common,
    catalog,
    tree,
    outages,
    faults: new WriteFaults(tree, outages),
    versions: new VersionFiles(tree),
    journal: viewJournal(catalog, new ChangedKeys(moving)),
    reserve: new DiskReserve(files, dataDir),
    md5Thread: new Md5Thread(),
    damaged: new DamagedObjects(dataDir, { memory: shared.damaged }),
    verifiesReads: shared.verifiesReads,
    unverifiedBuckets: shared.unverifiedBuckets,
    isStrict,
    onFault: needMainThread,
  });
}
