/** Finds the versions that exist in the destination of an import but not in its source. */

import { allVersions, infoOf } from "../../store/all_versions.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { ListedVersionEntry, ObjectStore } from "../../store/object_store.ts";

type Lister = Pick<ObjectStore, "listVersions">;

/**
 * Yields the versions that only `sink` has. Both stores list keys in the same order, so one pass
 * over each is enough.
 */
export async function* findLeftovers(
  source: Lister,
  sink: Lister,
  bucket: string,
): AsyncGenerator<ListedVersionEntry> {
  const wanted = allVersions(source, bucket);
  let next = await wanted.next();
  for await (const versions of allVersions(sink, bucket)) {
    const key = keyOf(versions);
    while (!next.done && compareUtf8(keyOf(next.value), key) < 0) next = await wanted.next();
    const inSource = next.done || keyOf(next.value) !== key ? [] : next.value;
    const ids = new Set(inSource.map((version) => infoOf(version).versionId));
    for (const version of versions) if (!ids.has(infoOf(version).versionId)) yield version;
  }
}

function keyOf([first]: readonly ListedVersionEntry[]): string {
  return first === undefined ? "" : infoOf(first).key;
}
