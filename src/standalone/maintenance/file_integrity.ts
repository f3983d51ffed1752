/** Connects the scrub and the repair job to a running standalone store. */

import { parentOf } from "../../base/disk/paths.ts";
import type { Integrity } from "../../jobs/maintenance/integrity.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { FileReconciler } from "../objects/file_reconciler.ts";
import type { FileBlob } from "../objects/file_blob.ts";
import type { FileStoreContext } from "../objects/file_store_context.ts";
import { keyToPath } from "../files/key_path.ts";
import type { FileHasher } from "./file_hasher.ts";
import { StoreCheck } from "./store_check.ts";
import { findDisk } from "../../base/disk/disk.ts";

export function fileIntegrity(
  { catalog, tree, files, damaged, sums }: FileStoreContext,
  hasher: FileHasher,
  reconciler: FileReconciler,
): Integrity<FileBlob> {
  const store = { catalog, tree, files, sums, hasher, isScrub: true };
  return {
    damaged,
    hashing: hasher,
    servedFiles: {
      find({ bucket, key, versionId }) {
        const folder = tree.places.folders.get(bucket);
        const isNoncurrent = catalog.read.findVersion(bucket, key, versionId ?? NULL_VERSION);
        if (folder === undefined || isNoncurrent) return undefined;
        return { ...folder, path: `${folder.path}/${keyToPath(key)}` };
      },
      accept: (target) => reconciler.acceptFile(target),
    },
    check: (watch, from) => new StoreCheck(store, watch).run(from),
    uncache: ({ bucket, key }) => catalog.read.hot.forget(bucket, key),
    async keepAside({ blob }, aside) {
      if (blob.kind !== "file" && blob.kind !== "bytes") return;
      const path = aside();
      if (blob.kind === "bytes") await Deno.writeFile(path, blob.bytes);
      // A bucket that is a mount point is on another file system.
      else if (findDisk(blob.path) || !files.link(blob.path, path)) {
        await files.copy(blob.path, path);
      }
      // These bytes may be an edit that exists nowhere else.
      const folder = parentOf(path);
      for (const each of [path, folder, parentOf(folder), tree.dataDir]) await files.sync(each);
    },
  };
}
