/** Finds the objects of a cluster whose blocks are lost or whose inline bytes are damaged. */

import { S3Error } from "../../base/errors.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import type { CheckPoint, CheckWatch } from "../../jobs/maintenance/check.ts";
import { type DamagedObjects, describeObject, WRONG_HASH } from "../../store/damaged_objects.ts";
import type { StoredObject } from "../../store/model.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type { BlockBlob } from "./block_blobs.ts";
import { isInlineDamaged } from "./inline_hash.ts";
import type { LostBlocks } from "./lost_blocks.ts";
import { RECORD_INLINE_BYTES_MAX } from "./block.ts";

type BlockStoreOfObjects = Pick<Store<BlockBlob>, "index" | "listBuckets" | "listVersions">;

/** The first element of a checkpoint of `checkInlineObjects`. It sorts after every block hash. */
const INLINE_PHASE = "inline";

const LOST = "a block of it cannot be found on any reachable node";

/**
 * Returns the implementation of `Integrity.traceLostBlocks`. No index maps a block to its objects,
 * so each newly lost block causes a throttled walk over all objects.
 */
export function createLostBlockTracer(
  store: BlockStoreOfObjects,
  lostBlocks: Pick<LostBlocks, "list">,
  damaged: Pick<DamagedObjects, "add">,
): (pace: CheckWatch["pace"]) => Promise<boolean> {
  let traced: ReadonlySet<string> = new Set();
  return async (pace) => {
    const lost = lostBlocks.list();
    for (const bucket of lost.isSubsetOf(traced) ? [] : await listBucketNames(store)) {
      for await (const { info, blob } of walk(store, bucket, "", pace, () => true)) {
        if (blob.blocks.some(({ hash }) => lost.has(hash))) damaged.add(info, LOST);
      }
    }
    const isAnyFound = !traced.isSubsetOf(lost);
    traced = lost;
    return isAnyFound;
  };
}

/** Verifies the objects that are stored in a shared index, in the buckets that this node owns. */
export async function checkInlineObjects(
  store: BlockStoreOfObjects,
  isOwn: (bucket: string) => boolean,
  watch: CheckWatch,
  from: CheckPoint | undefined,
): Promise<void> {
  const [, fromBucket = "", fromKey = ""] = from?.place[0] === INLINE_PHASE ? from.place : [];
  const isSmall = ({ size }: ObjectInfo) => size <= RECORD_INLINE_BYTES_MAX;
  for (const bucket of await listBucketNames(store)) {
    if (bucket < fromBucket || !isOwn(bucket)) continue;
    let last = bucket === fromBucket ? fromKey : "";
    for await (const { info, blob } of walk(store, bucket, last, watch.pace, isSmall)) {
      if (info.key !== last) watch.passed({ place: [INLINE_PHASE, bucket, last], counts: {} });
      last = info.key;
      await watch.pace(blob.inline?.length ?? 0);
      if (!isInlineDamaged(info, blob.inline)) continue;
      const subject = describeObject(info);
      watch.problem({ kind: "damaged", subject, what: WRONG_HASH, isRepaired: false }, info);
    }
  }
}

async function listBucketNames(store: BlockStoreOfObjects): Promise<string[]> {
  const names = (await store.listBuckets()).map(({ name }) => name);
  return [...new Set([SYSTEM_BUCKET, ...names])].sort();
}

/** Yields the wanted versions of the keys after `afterKey`. A deleted bucket has none. */
async function* walk(
  store: BlockStoreOfObjects,
  bucket: string,
  afterKey: string,
  pace: CheckWatch["pace"],
  isWanted: (info: ObjectInfo) => boolean,
): AsyncGenerator<StoredObject<BlockBlob>> {
  const after = afterKey === "" ? undefined : { key: afterKey, versionId: undefined };
  try {
    for await (const versions of allVersions(store, bucket, { after })) {
      for (const version of versions) {
        await pace(0);
        if (version.kind !== "object" || !isWanted(version.object)) continue;
        const { key, versionId } = infoOf(version);
        const found = await store.index.find({ bucket, key, versionId });
        if (found?.kind === "object") yield found;
      }
    }
  } catch (error) {
    if (!(error instanceof S3Error && error.code === "NoSuchBucket")) throw error;
  }
}
