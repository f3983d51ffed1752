/** Imports the buckets of a mirror or of a server-wide target, with their folders and their past. */

import { count } from "../../base/quantities.ts";
import type {
  Folder,
  ImportDestination,
  ImportSink,
  ImportSource,
} from "../import/import_contract.ts";
import { type ImportRun, importStore, type ImportTotals } from "../import/import_store.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import { FolderRestore, UNCERTAIN } from "./folder_restore.ts";
import { InPlace } from "./in_place.ts";
import { omitRemoved, type RemovalEvidence } from "./removed_files.ts";
import type { ServerSelection } from "./restore_contract.ts";
import { hasSurvived, keepSurvivors } from "./served_folders.ts";

export interface CopyImport extends ServerSelection, RemovalEvidence {
  readonly url: string;
  readonly source: ImportSource;
  readonly sink: ImportSink;
}

interface RolledBackBucket {
  readonly name: string;
  readonly past: PastSource;
  /** Whether its folder had files before the restore, which must not widen their modes. */
  readonly isSurvivor: boolean;
}

export async function importCopy(
  copy: CopyImport,
  destination: ImportDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const { source, pasts, atMs, beforeMs, isSuccession, omitsRemoved } = copy;
  const plain: ImportSink = {
    ...copy.sink,
    // The empty and private folders are created before the files arrive.
    async createBucket(info) {
      const [created, past] = [await copy.sink.createBucket(info), pasts.get(info.name)];
      if (past) await destination.files?.makeFolders(info.name, listFolders(past, beforeMs));
      return created;
    },
  };
  const keeping = isSuccession ? keepSurvivors(plain, destination) : plain;
  const sink = omitsRemoved ? omitRemoved(keeping, destination, copy, run) : keeping;
  const survivors = new Set(pasts.keys().filter((name) => hasSurvived(destination, name)));
  const totals = await importStore(source, sink, run);
  for (const { name, createdMs } of await source.listBuckets()) {
    const past = pasts.get(name);
    // A rollback reports this doubt itself.
    if (atMs === undefined && beforeMs !== undefined && past?.isUncertain(beforeMs)) {
      run.account.add("notVerified", name, UNCERTAIN);
    }
    if (atMs === undefined || past === undefined) continue;
    const bucket = { name, past, isSurvivor: survivors.has(name) };
    if (createdMs <= atMs) await rollBack(copy, bucket, destination, run);
    else run.account.add("notVerified", name, "it did not exist then, so it has its latest state");
  }
  return totals;
}

/** Includes the later folders that have files, because those files are restored too. */
function listFolders(past: PastSource, beforeMs = Infinity): Folder[] {
  const earlier = past.listFolders("", beforeMs);
  const known = new Set(earlier.map(({ prefix }) => prefix));
  const later = past.listFolders("", Infinity).filter((it) => !it.isEmpty && !known.has(it.prefix));
  return [...earlier, ...later];
}

/** Writes as a restore in place does, so later content becomes noncurrent or is saved. */
async function rollBack(
  { url, atMs }: CopyImport,
  { name: bucket, past: source, isSurvivor }: RolledBackBucket,
  destination: ImportDestination,
  { account, print }: ImportRun,
): Promise<void> {
  const { store } = destination;
  // The imported files must be on disk, so that their modes can be compared.
  await store.index.tree?.flush();
  const request = { bucket, path: "", atMs, isDryRun: false };
  using restore = new FolderRestore({
    request,
    output: new InPlace(destination, request, { grantsAccess: !isSurvivor }),
    emit: () => Promise.resolve(),
    versions: (await store.findBucket(bucket))?.versioning && store,
    account,
  });
  await restore.readCopies([{ url, read: (use) => use(source) }]);
  await restore.readLocalKeys(store);
  const { added, replaced, newer } = restore.finish({ mayBeEmpty: true });
  const later = newer === 0 ? "" : `, and kept ${count(newer, "object")} from a later time`;
  print(
    `${bucket}: returned ${count(added + replaced, "object")} to the state of that time${later}`,
  );
}
