/** Keeps a client's write from renaming a file that the owner of a served folder has put there. */

import { parentOf, parentsOf } from "../../base/disk/paths.ts";
import { S3Error } from "../../base/errors.ts";
import { describesFile, findArrival } from "../../store/rows/object_row.ts";
import { keyToPath, pathToKey } from "../files/key_path.ts";
import { choosePath } from "../files/new_paths.ts";
import type { FileStoreContext } from "./file_store_context.ts";

/**
 * Throws ObjectParentIsFile if such a file has the name of a folder that the key needs. A file that
 * zs3 wrote gives way instead, and gets an escaped name. This is a lookup.
 */
export function requireFolderNames(
  { catalog, journal, tree }: Pick<FileStoreContext, "catalog" | "journal" | "tree">,
  bucket: string,
  key: string,
): void {
  if (!key.includes("/") || !tree.places.folders.has(bucket)) return;
  const find = (path: string) => tree.files.stat(tree.absolute(bucket, path));
  if (find(parentOf(keyToPath(key)))?.kind === "directory") return;
  const path = parentsOf(choosePath(tree, bucket, key)).find((it) =>
    find(it)?.kind !== "directory"
  );
  const stat = path === undefined ? undefined : find(path);
  if (path === undefined || stat === undefined || stat.kind === "symlink") return;
  const name = pathToKey(path)?.key ?? path;
  // A committed request is about to replace or remove the file, which no longer matches its row.
  if (journal.findPending(bucket, name) !== undefined) return;
  const row = catalog.read.findObject(bucket, name);
  if (row?.etag && findArrival(row.meta) === undefined && describesFile(row, stat)) return;
  throw new S3Error("ObjectParentIsFile", {
    message: `The name ${name} is taken by a file, so no folder can have it. Choose another name.`,
  });
}
