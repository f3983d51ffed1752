/** Detects and repairs damage to the bytes that small objects have in a peer's records. */

import type { KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import { isInlineDamaged } from "../../blocks/blobs/inline_hash.ts";
import { writeAside } from "../../blocks/blobs/write_aside.ts";
import { objectInfo } from "../index/object_record.ts";
import type { RecordStore } from "../records/content_store.ts";
import type { DiskRecords } from "../records/disk_records.ts";
import { type ClusterRecord, objectName, type RecordName } from "../records/record.ts";
import { versionRange } from "../records/record_ranges.ts";

interface Copies {
  readonly records: Pick<RecordStore, "find" | "scan">;
  /** Yields the other members' copies of a record. */
  readonly fetchCopies: (name: RecordName) => AsyncIterable<ClusterRecord>;
}

export interface InlineRepairOptions extends Copies {
  readonly records: Pick<DiskRecords, "find" | "scan" | "rewriteInline">;
}

/** Returns the object of a record whose inline bytes are damaged. */
export function findInlineDamage(record: ClusterRecord): ObjectInfo | undefined {
  if (record.inline === undefined) return undefined;
  const info = objectInfo(record, record.kind === "version" || "id" in record.data);
  return isInlineDamaged(info, record.inline) ? info : undefined;
}

/** Implements `ReplicaOptions.repair`. */
export function repairReceived(
  copies: Copies,
  received: readonly ClusterRecord[],
): Promise<ClusterRecord[]> | undefined {
  if (!received.some(findInlineDamage)) return undefined;
  return Promise.all(
    received.map((record) => findInlineDamage(record) ? withIntactInline(copies, record) : record),
  );
}

/**
 * Returns the record with intact bytes from a record of the same key on this node or on another
 * member. If none has them, returns the record unchanged, because consensus needs its version.
 */
async function withIntactInline(
  { records, fetchCopies }: Copies,
  record: ClusterRecord,
): Promise<ClusterRecord> {
  async function* candidates() {
    yield* listRecords(records, record);
    yield* fetchCopies(record);
    if (record.kind === "version") yield* fetchCopies(objectName(record.bucket, record.key));
  }
  for await (const { inline } of candidates()) {
    const repaired = { ...record, inline };
    if (inline !== undefined && findInlineDamage(repaired) === undefined) return repaired;
  }
  return record;
}

/**
 * Restores the inline bytes of this node's records of an object from the other members. Returns
 * whether another member's bytes were used.
 */
export async function repairInline(
  { records, fetchCopies }: InlineRepairOptions,
  { bucket, key, modifiedMs }: KeyAddress & Pick<ObjectInfo, "modifiedMs">,
  aside: () => string,
): Promise<boolean> {
  let usedPeer = false;
  for (const own of listRecords(records, { bucket, key })) {
    if (own.inline === undefined || objectInfo(own).modifiedMs !== modifiedMs) continue;
    // An intact record may come from the cache, while the row on the disk is damaged.
    if (findInlineDamage(own) === undefined) {
      await records.rewriteInline(own, own.inline);
      continue;
    }
    for await (const { inline } of fetchCopies(own)) {
      if (inline === undefined || findInlineDamage({ ...own, inline }) !== undefined) continue;
      await writeAside(aside(), own.inline);
      await records.rewriteInline(own, inline);
      usedPeer = true;
      break;
    }
  }
  return usedPeer;
}

/** Returns this node's records of all versions of a key. */
function listRecords(
  records: Pick<RecordStore, "find" | "scan">,
  { bucket, key }: KeyAddress,
): readonly ClusterRecord[] {
  const history = records.scan(versionRange({ bucket, key }), Number.MAX_SAFE_INTEGER);
  const current = records.find(objectName(bucket, key));
  return current === undefined ? history : [current, ...history];
}
