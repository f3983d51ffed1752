/** `zs3 index`: prints one line per object in key order, holding one list page at a time. */

import type { Listing } from "../../server/deployments/deployment.ts";
import { allObjects, allVersions, infoOf } from "../../store/all_versions.ts";
import type { ListedVersionEntry } from "../../store/object_store.ts";
import { oneLine } from "../../base/one_line.ts";
import type { Print } from "../print.ts";

/**
 * Prints `bucket/key → etag, size` for every object, ordered by bucket name and then by the key's
 * UTF-8 bytes. A content hash replaces the ETag where one is known. Noncurrent versions and delete
 * markers follow the current version, with their version ids.
 */
export async function printIndex(
  store: Listing["store"],
  print: Print,
  hashes?: Listing["hashes"],
): Promise<void> {
  for (const { name, versioning } of await store.listBuckets()) {
    if (versioning !== undefined) {
      for await (const versions of allVersions(store, name)) {
        for (const version of versions) print(oneLine(describe(version, hashes)));
      }
      continue;
    }
    for await (const object of allObjects(store, name)) {
      print(oneLine(describe({ kind: "object", object, isLatest: true }, hashes)));
    }
  }
}

function describe(entry: ListedVersionEntry, hashes: Listing["hashes"]): string {
  const { bucket, key, versionId } = infoOf(entry);
  const name = entry.isLatest && entry.kind === "object"
    ? `${bucket}/${key}`
    : `${bucket}/${key} (version ${versionId})`;
  if (entry.kind === "marker") return `${name} → deleted`;
  const { etag, size } = entry.object;
  return `${name} → ${hashes?.findHash(entry.object) ?? etag}, ${size}`;
}
