/** Finds the bytes that can repair a damaged object, even if appends have outrun its copies. */

import { diskFiles, openToRead, READ_BUFFER_BYTES } from "../../base/disk/files.ts";
import { verifiedCopy } from "../../store/etag_hash.ts";
import type { FolderTree } from "../../store/folder_tree.ts";
import type { Body, ObjectInfo } from "../../store/object_store.ts";
import { isAppended } from "../../store/rules/append.ts";
import type { SourceObject } from "../../jobs/import_contract.ts";
import { ContentCheck } from "../import/source_content.ts";
import type { Offer } from "./plan/task.ts";
import { canRepair } from "./writers/compare_records.ts";
import type { Sources } from "./sources/sources.ts";

/** Yields the copies of a current version. A shorter copy is completed from the local file. */
export async function* offerRepairs(
  sources: Sources,
  damaged: ObjectInfo,
  tree: FolderTree | undefined,
): AsyncGenerator<Offer> {
  const path = isAppended(damaged) ? await tree?.findPath(damaged) : undefined;
  const isShorter = (copy: ObjectInfo): boolean =>
    copy.size < damaged.size && copy.meta.encryption === undefined;
  const fits = (copy: ObjectInfo): boolean =>
    canRepair(damaged, copy) || (path !== undefined && isShorter(copy));
  for await (const offer of sources.offerVersion(damaged, fits)) {
    if (offer.kind === "object" && path !== undefined && isShorter(offer.info)) {
      // The offer has no `onError`, because a wrong hash may be the fault of the local bytes.
      const open = async () => withLocalTail(await offer.open(), damaged, path);
      yield { kind: "object", url: offer.url, info: damaged, open };
    } else yield offer;
  }
}

/** Takes ownership of `copy`. The body throws unless the joined bytes have the recorded hash. */
function withLocalTail(copy: SourceObject, damaged: ObjectInfo, path: string): SourceObject {
  async function* join(): Body {
    yield* new ContentCheck(copy).transfer();
    yield* readFrom(path, copy.info.size);
  }
  return {
    info: damaged,
    parts: undefined,
    evidence: { kind: "self" },
    body: () => verifiedCopy(join(), damaged, undefined),
    [Symbol.dispose]: () => copy[Symbol.dispose](),
  };
}

/** Reads the file directly, because the store refuses to open an object with known damage. */
async function* readFrom(path: string, offset: number): Body {
  using file = await openToRead(diskFiles, path);
  if (file === undefined) return;
  file.seekSync(offset);
  const buffer = new Uint8Array(READ_BUFFER_BYTES);
  for (let count = await file.read(buffer); count > 0; count = await file.read(buffer)) {
    yield buffer.slice(0, count);
  }
}
