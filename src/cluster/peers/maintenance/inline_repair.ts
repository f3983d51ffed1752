/** Detects and repairs damage to the bytes that small objects have in a peer's records. */

import type { ObjectInfo, Target } from "../../../store/object_store.ts";
import { isInlineDamaged } from "../../blocks/inline_hash.ts";
import { objectInfo } from "../index/object_record.ts";
import type { DiskRecords } from "../records/disk_records.ts";
import { type ClusterRecord, objectName, type RecordName } from "../records/record.ts";

export interface InlineRepairOptions {
  readonly records: Pick<DiskRecords, "find" | "scan" | "rewriteInline">;
  /** Yields the other members' copies of a record. */
  readonly fetchCopies: (name: RecordName) => AsyncIterable<ClusterRecord>;
}

/** Returns the object of a record whose inline bytes are damaged. */
export function findInlineDamage(record: ClusterRecord): ObjectInfo | undefined {
  if (record.inline === undefined) return undefined;
  const info = objectInfo(record, record.kind === "version" || "id" in record.data);
  return isInlineDamaged(info, record.inline) ? info : undefined;
}

/** Restores the inline bytes of this node's records of an object from the other members. */
export async function repairInline(
  { records, fetchCopies }: InlineRepairOptions,
  { bucket, key, modifiedMs }: Target & Pick<ObjectInfo, "modifiedMs">,
  aside: () => string,
): Promise<void> {
  const range = { bucket, from: { kind: "from", key }, before: `${key}\0` } as const;
  const history = records.scan({ kind: "version", ...range }, Number.MAX_SAFE_INTEGER);
  for (const own of [records.find(objectName(bucket, key)), ...history]) {
    if (own?.inline === undefined || objectInfo(own).modifiedMs !== modifiedMs) continue;
    // An intact record may come from the cache, while the row on the disk is damaged.
    if (findInlineDamage(own) === undefined) {
      await records.rewriteInline(own, own.inline);
      continue;
    }
    for await (const { inline } of fetchCopies(own)) {
      if (inline === undefined || findInlineDamage({ ...own, inline }) !== undefined) continue;
      await Deno.writeFile(aside(), own.inline);
      await records.rewriteInline(own, inline);
      break;
    }
  }
}
