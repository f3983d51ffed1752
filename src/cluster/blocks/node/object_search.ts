/** Finds the objects of a cluster whose blocks are lost or whose inline bytes are damaged. */

import { ignoreCodes } from "../../../base/errors.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import type { CheckPoint, CheckWatch } from "../../../jobs/maintenance/check.ts";
import {
  BLOCK_UNREACHABLE,
  type DamagedObjects,
  describeObject,
  WRONG_HASH,
} from "../../../store/damaged_objects.ts";
import { explainMissingHash, hashStateOf, UNPROVEN } from "../../../store/etag_hash.ts";
import type { StoredObject } from "../../../store/model.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectInfo, VersionAddress } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { BlockBlob } from "../blobs/block_blobs.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { findInlineHash, isInlineDamaged } from "../blobs/inline_hash.ts";

type BlockStoreOfObjects = Pick<Store<BlockBlob>, "index" | "listBuckets" | "listVersions">;

/** The first element of a checkpoint of `checkSharedObjects`. It sorts after every block hash. */
const INLINE_PHASE = "inline";

/** The blocks that a node has found to be lost. */
export interface LostBlockSource {
  list(): ReadonlySet<string>;
  /** Yields the versions that may contain the blocks, if that is faster than reading each one. */
  findVersions?(
    hashes: ReadonlySet<string>,
    pace: CheckWatch["pace"],
  ): AsyncIterable<VersionAddress>;
}

/**
 * Returns the implementation of `Integrity.traceLostBlocks`. No index maps a block to its objects,
 * so each newly lost block causes a throttled walk over all objects.
 */
export function createLostBlockTracer(
  store: BlockStoreOfObjects,
  lostBlocks: LostBlockSource,
  damaged: Pick<DamagedObjects, "add">,
): (pace: CheckWatch["pace"]) => Promise<boolean> {
  let traced: ReadonlySet<string> = new Set();
  return async (pace) => {
    const lost = lostBlocks.list();
    if (!lost.isSubsetOf(traced)) {
      const versions = lostBlocks.findVersions?.(lost, pace) ?? walkAll(store, pace);
      for await (const { info, blob } of findEach(store, versions)) {
        if (blob.blocks.some(({ hash }) => lost.has(hash))) damaged.add(info, BLOCK_UNREACHABLE);
      }
    }
    const isAnyFound = !traced.isSubsetOf(lost);
    traced = lost;
    return isAnyFound;
  };
}

/**
 * Verifies the objects of a shared index, in the buckets that this node owns. This also finds a
 * block whose files have all vanished without any node noticing.
 */
export async function checkSharedObjects(
  { store, exchange }: {
    readonly store: BlockStoreOfObjects;
    readonly exchange: Pick<BlockExchange, "isStored">;
  },
  isOwn: (bucket: string) => boolean,
  watch: CheckWatch,
  from: CheckPoint | undefined,
): Promise<void> {
  const [, fromBucket = "", fromKey = ""] = from?.place[0] === INLINE_PHASE ? from.place : [];
  for (const bucket of await listBucketNames(store)) {
    if (bucket < fromBucket || !isOwn(bucket)) continue;
    let last = bucket === fromBucket ? fromKey : "";
    for await (const { info, blob } of findEach(store, walk(store, bucket, last, watch.pace))) {
      if (info.key !== last) watch.passed({ place: [INLINE_PHASE, bucket, last], counts: {} });
      last = info.key;
      await watch.pace(blob.inline?.length ?? 0);
      const subject = describeObject(info);
      if (await hasAllBlocks(blob, exchange, watch.pace)) {
        await checkRecordedObject(watch, subject, info, blob.inline);
      } else {
        const what = BLOCK_UNREACHABLE;
        watch.problem({ kind: "missing", subject, what, isRepaired: false }, info);
      }
    }
  }
}

/**
 * Verifies an object's inline bytes and its master key. A sound object that consists of blocks is
 * not reported, because its blocks are.
 */
export async function checkRecordedObject(
  watch: CheckWatch,
  subject: string,
  info: ObjectInfo,
  inline: Uint8Array | undefined,
): Promise<void> {
  const skip = (reason: string) => watch.skipped({ outcome: "notVerified", subject, reason });
  if (isInlineDamaged(info, inline)) {
    return watch.problem({ kind: "damaged", subject, what: WRONG_HASH, isRepaired: false }, info);
  }
  if (hashStateOf(info) === UNPROVEN) return skip(explainMissingHash(info));
  if (await watch.lacksKey?.(subject, info.meta) || inline === undefined) return;
  if (findInlineHash(info) === undefined) skip("its bytes have no recorded hash");
  else watch.verified();
}

async function hasAllBlocks(
  { blocks }: BlockBlob,
  exchange: Pick<BlockExchange, "isStored">,
  pace: CheckWatch["pace"],
): Promise<boolean> {
  for (const { hash } of blocks) {
    if (!await exchange.isStored(hash)) return false;
    await pace(0);
  }
  return true;
}

async function listBucketNames(store: BlockStoreOfObjects): Promise<string[]> {
  const names = (await store.listBuckets()).map(({ name }) => name);
  return [...new Set([SYSTEM_BUCKET, ...names])].sort();
}

async function* findEach(
  store: BlockStoreOfObjects,
  versions: AsyncIterable<VersionAddress>,
): AsyncGenerator<StoredObject<BlockBlob>> {
  for await (const version of versions) {
    const found = await store.index.find(version).catch(ignoreDeletedBucket);
    if (found?.kind === "object") yield found;
  }
}

async function* walkAll(
  store: BlockStoreOfObjects,
  pace: CheckWatch["pace"],
): AsyncGenerator<VersionAddress> {
  for (const bucket of await listBucketNames(store)) yield* walk(store, bucket, "", pace);
}

/** Yields the versions of the keys after `afterKey`. A deleted bucket has none. */
async function* walk(
  store: BlockStoreOfObjects,
  bucket: string,
  afterKey: string,
  pace: CheckWatch["pace"],
): AsyncGenerator<VersionAddress> {
  const after = afterKey === "" ? undefined : { key: afterKey, versionId: undefined };
  try {
    for await (const versions of allVersions(store, bucket, { after })) {
      for (const version of versions) {
        await pace(0);
        const { key, versionId } = infoOf(version);
        if (version.kind === "object") yield { bucket, key, versionId };
      }
    }
  } catch (error) {
    ignoreDeletedBucket(error);
  }
}

const ignoreDeletedBucket = ignoreCodes("NoSuchBucket");
