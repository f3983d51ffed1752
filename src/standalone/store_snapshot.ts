/**
 * Opens the data directory of a stopped server without changing it, so that the release that wrote
 * it can still open it afterwards.
 *
 * The store works on a temporary copy of the catalog, which it migrates and updates as usual. All
 * changes to files fail, so the objects that a crash left in the journal are read from there.
 */

import { StartError, systemReason } from "../base/start_error.ts";
import { catalogPath, lockDataDir, requireStandalone } from "../base/disk/data_dir.ts";
import { probeDiskNames } from "../base/disk/disk_names.ts";
import { diskFiles } from "../base/disk/files.ts";
import { readOnlyFiles } from "../base/disk/read_only_files.ts";
import { explainFailure } from "./catalog/catalog.ts";
import { CatalogView } from "./catalog/catalog_view.ts";
import { type FileStore, type FileStoreOptions, openFileStore } from "./file_store.ts";

export interface StoreSnapshot extends AsyncDisposable {
  readonly store: FileStore;
}

/**
 * Throws if the data directory is not that of a standalone server, or is in use without
 * `isRunning`. The later writes of a running server look like files that were changed by hand.
 */
export async function openStoreSnapshot(
  options: Pick<FileStoreOptions, "dataDir" | "encryptionKeys">,
  isRunning = false,
): Promise<StoreSnapshot> {
  const { dataDir } = options;
  await using opened = new AsyncDisposableStack();
  const isUsed = diskFiles.stat(catalogPath(dataDir)) !== undefined;
  if (isUsed && !isRunning) opened.use(lockDataDir(dataDir, diskFiles));
  requireStandalone(dataDir, diskFiles);
  const temp = await Deno.makeTempDir({ prefix: "zs3-snapshot-" }).catch((cause) => {
    const reason = `a temporary directory cannot be created (${systemReason(cause)})`;
    throw new StartError(`${reason}: set TMPDIR to a writable directory`, { cause });
  });
  opened.defer(() => Deno.remove(temp, { recursive: true }));
  const snapshot = {
    catalogPath: `${temp}/catalog.db`,
    diskNames: probeDiskNames(diskFiles, `${dataDir}/.tmp/${crypto.randomUUID()}`),
  };
  if (isUsed) await copyCatalog(catalogPath(dataDir), snapshot.catalogPath);
  const store = opened.use(
    await openFileStore({
      ...options,
      snapshot,
      // The commands that read a snapshot compare the hashes themselves.
      verifiesReads: false,
      savesSums: false,
      durability: "relaxed",
      // The lock is held already.
      files: { ...readOnlyFiles(diskFiles), lock: () => new DisposableStack() },
    }),
  );
  const resources = opened.move();
  return { store, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}

async function copyCatalog(from: string, to: string): Promise<void> {
  try {
    using view = CatalogView.open(from);
    await view.copyTo(to);
  } catch (error) {
    throw explainFailure(error, from);
  }
}
