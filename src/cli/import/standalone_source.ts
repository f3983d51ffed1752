/** Presents a standalone data directory as the source of an import. */

import { oneLine } from "../../base/one_line.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { directoryToPrefix } from "../../standalone/files/key_path.ts";
import { listNonBuckets, walkBucket } from "../../standalone/files/tree_walk.ts";
import type { Store } from "../../store/store.ts";
import type { ImportSource } from "../../jobs/import/import_contract.ts";
import { storeSource } from "../../jobs/import/store_sink.ts";

/** Prints the entries that the store does not list. They count as problems of the import. */
export async function openStandaloneSource(
  store: Store<unknown>,
  dataDir: string,
  print: (line: string) => void,
): Promise<ImportSource> {
  let problems = 0;
  const report = ({ subject, what }: { subject: string; what: string }) => {
    problems++;
    print(oneLine(`${subject}: not imported, because ${what}`));
  };
  listNonBuckets(diskFiles, dataDir, { includesFiles: true }).forEach(report);
  // `--delete` must not mistake the objects in an unreadable directory for deleted objects.
  const unreadablePrefixes: string[] = [];
  for (const { name: bucket } of await store.listBuckets()) {
    for await (const entry of walkBucket({ files: diskFiles, dataDir, bucket })) {
      if (entry.kind === "file") continue;
      report(entry);
      if (entry.kind !== "unreadable") continue;
      const prefix = directoryToPrefix(entry.path) ?? "";
      unreadablePrefixes.push(`${bucket}/${prefix.slice(0, prefix.lastIndexOf("/") + 1)}`);
    }
  }
  return {
    ...storeSource(store),
    problems,
    isUnreadable: ({ bucket, key }) =>
      unreadablePrefixes.some((prefix) => `${bucket}/${key}`.startsWith(prefix)),
  };
}
