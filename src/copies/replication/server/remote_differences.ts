/** Applies the comparison of sync/compare_copy.ts to one bucket of a copy on S3. */

import { messageOf } from "../../../base/errors.ts";
import { findObject } from "../../../store/find_object.ts";
import type { BucketInfo, ObjectInfo } from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { findChange } from "../../remote/find_change.ts";
import type { ListedObject } from "../../remote/key_listing.ts";
import { type BucketId, originalOf, originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { hasSavedBytes } from "../format/history_folder.ts";
import { findCopy } from "../format/history_writer.ts";
import { existingVersions, identityOf, isSaved, type KeyHistory } from "../format/key_history.ts";
import type { CopyReader } from "../past/copy_reader.ts";
import { compareKey, type Difference, listDifferences } from "../sync/compare_copy.ts";
import { openRemotePast, RemotePast } from "./remote_past.ts";

export interface RemoteComparison {
  readonly store: Store<unknown>;
  readonly local: BucketInfo;
  readonly copied: BucketId;
  readonly root: RemoteBucket;
  /** The place of the bucket's ordinary copies. */
  readonly remote: RemoteBucket;
  /** Whether an equal ETag in a listing settles a key, whose metadata may then still differ. */
  readonly trustsListing?: boolean;
}

/** Yields the differences of the ordinary copies, and then of the keys that have only a history. */
export async function* listRemoteDifferences(
  comparison: RemoteComparison,
): AsyncGenerator<Difference> {
  const { root, remote, copied } = comparison;
  const reader = await openRemotePast(root, remote, copied);
  yield* listDifferences(
    remote.list(""),
    (listed) => orUnknown(listed.key, compareOrdinary(comparison, reader, listed)),
  );
  const damaged: string[] = [];
  const storage = new RemotePast(root, remote, copied);
  yield* listDifferences(
    storage.listHistories(undefined, (name) => damaged.push(name)),
    (history) => orUnknown(history.key, compareHistory(comparison, reader, history)),
  );
  for (const key of damaged) yield { key, kind: "unknown", reason: "this history is damaged" };
}

/** Follows the rule by which replication replaces or keeps an ordinary copy. */
async function compareOrdinary(
  { store, local, remote, trustsListing }: RemoteComparison,
  reader: CopyReader,
  { key, etag }: ListedObject,
): Promise<Difference | undefined> {
  const address = { bucket: local.name, key };
  const known = await store.index.find(address);
  const ours = known?.kind === "object" ? originalOf(known.info, "").etag : undefined;
  const copy = trustsListing && etag === ours ? undefined : await remote.head(key);
  if (copy === undefined) return undefined;
  const { modifiedMs = 0, etag: theirs } = copy.marker ?? {};
  const isLater = theirs !== ours && modifiedMs > (known?.info.modifiedMs ?? 0);
  const found = { key, laterMs: isLater ? modifiedMs : undefined };
  const info = await findObject(store, { ...address, isBackground: true });
  if (info === undefined) {
    return await isLive(reader, key) ? { ...found, kind: "absent" } : undefined;
  }
  const change = await findChange(store, info, originOf(local), copy, remote);
  const kind = change?.kind === "newer" ? "stale" : "changed";
  return change && { ...found, kind, reason: change.reason };
}

async function compareHistory(
  { store, local, copied, remote }: RemoteComparison,
  reader: CopyReader,
  history: KeyHistory,
): Promise<Difference | undefined> {
  const { key } = history;
  const versions = existingVersions(history);
  const [current] = versions;
  if (current === undefined || (current.kind === "object" && !isSaved(current))) return undefined;
  const copy = await findCopy(remote, key);
  if (copy !== undefined && identityOf(copy) !== history.copy) return undefined;
  const found = await compareKey(store, {
    bucket: local.name,
    key,
    versions,
    isOfEarlierBucket: originOf(local) !== originOf(copied),
    hasBytesOf: async (info: ObjectInfo) =>
      isSaved(current) && await hasSavedBytes(store, info, current),
  });
  if (found?.kind === "absent" && isSaved(current) && !await isLive(reader, key)) return undefined;
  // A new bucket gets new histories, so the old content is not kept as an ordinary copy is.
  return found?.kind === "stale" ? { ...found, kind: "changed" } : found;
}

/** Returns false if the copy has recorded the removal of the key. */
async function isLive(reader: CopyReader, key: string): Promise<boolean> {
  const state = await (await reader.openKey(key)).at(Infinity);
  return state.kind === "object" && !state.isLost;
}

/** Throws only if the whole target is failing. */
function orUnknown(
  key: string,
  comparing: Promise<Difference | undefined>,
): Promise<Difference | undefined> {
  return comparing.catch((error): Difference => {
    if (error instanceof RemoteError && error.isRetryable) throw error;
    return { key, kind: "unknown", reason: messageOf(error) };
  });
}
