/** Makes an earlier state current in a bucket that `zs3 restore --all --at` has just restored. */

import type { ImportDestination } from "../import/import_contract.ts";
import type { ImportRun } from "../import/import_store.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import { count } from "../../base/quantities.ts";
import { FolderRestore } from "./folder_restore.ts";
import { InPlace } from "./in_place.ts";

export interface Rollback {
  readonly bucket: string;
  readonly atMs: number;
  readonly url: string;
  readonly source: PastSource;
}

/** Writes as a restore in place does, so later versions become noncurrent and are not lost. */
export async function rollBack(
  destination: ImportDestination,
  { bucket, atMs, url, source }: Rollback,
  { account, print }: ImportRun,
): Promise<void> {
  const { store } = destination;
  const request = { bucket, path: "", atMs, isDryRun: false };
  using restore = new FolderRestore({
    request,
    output: new InPlace(destination, request),
    emit: () => Promise.resolve(),
    versions: (await store.findBucket(bucket))?.versioning && store,
    account,
  });
  await restore.readCopies([{ url, read: (use) => use(source) }]);
  await restore.readLocalKeys(store);
  const { added, replaced } = restore.finish({ mayBeEmpty: true });
  print(`${bucket}: returned ${count(added + replaced, "object")} to the state of that time`);
}
