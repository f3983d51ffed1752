/** Inspects the copies of a bucket's keys, for the catch-up, `verify` and the drill. */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { GiB, LIMITS } from "../../../base/limits.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { commonPrefix, type TargetSummary } from "../../../store/rules/replication_targets.ts";
import type { Finding } from "../../../jobs/finding.ts";
import {
  type Depth,
  type Destination,
  INSPECT_CONCURRENCY,
  type OpenTarget,
} from "../targets/destination.ts";
import { listLocalKeys, type LocalKey, sizeOf } from "../format/local_keys.ts";

/** Ends a batch early, because verifying it may read its objects. */
export const VERIFY_BATCH_BYTES_MAX = 4 * GiB;
const BATCH_SECONDS_MAX = 600;
const READ_CONCURRENCY = 4;

export type KeyFinding = Finding & { readonly key: string };
export type InspectedKey = LocalKey & Finding;

/**
 * Yields the findings for all keys after `after`, in batches and in key order. The last key of a
 * batch resumes the walk. Throws RemoteError and the errors of the store.
 */
export async function* walk(
  open: OpenTarget,
  depth: Depth,
  after?: string,
): AsyncGenerator<InspectedKey[]> {
  const { store, target, destination } = open;
  const bytesMax = depth === "record" ? Infinity : batchBytesOf(target);
  for await (const batch of inBatches(listLocalKeys(store, open, after), bytesMax)) {
    const keys = new Set(batch.map(({ key }) => key));
    const last = batch.at(-1)?.key ?? "";
    const listing = await destination.list({ keys, prefix: commonPrefix(target), after, last });
    yield await inspectKeys(destination, batch, depth, listing);
    after = last;
  }
}

/** Returns the size of a batch that can be read well within the timeout of the command. */
export function batchBytesOf({ bytesPerSecond }: Pick<TargetSummary, "bytesPerSecond">): number {
  return Math.min(VERIFY_BATCH_BYTES_MAX, (bytesPerSecond || Infinity) * BATCH_SECONDS_MAX);
}

/** Inspects the keys concurrently, and returns the findings in key order. */
export function inspectKeys(
  destination: Destination,
  keys: readonly LocalKey[],
  depth: Depth,
  listing?: unknown,
): Promise<InspectedKey[]> {
  return inspectEach(keys, depth, async (local) => {
    return [{ ...local, ...await destination.inspect(local, depth, listing) }];
  });
}

/**
 * Collects the findings of all items. After a failure, it waits for the running ones and throws.
 */
export async function inspectEach<Item, Found extends KeyFinding>(
  items: readonly Item[],
  depth: Depth,
  inspect: (item: Item) => Promise<readonly Found[]>,
): Promise<Found[]> {
  const inspected: Found[] = [];
  const concurrency = depth === "bytes" ? READ_CONCURRENCY : INSPECT_CONCURRENCY;
  await eachLimited(items, concurrency, async (item) => {
    inspected.push(...await inspect(item));
  });
  return inspected.sort((a, b) => compareUtf8(a.key, b.key));
}

export async function* inBatches(
  keys: AsyncIterable<LocalKey>,
  bytesMax: number,
): AsyncGenerator<LocalKey[]> {
  let batch: LocalKey[] = [];
  let versions = 0;
  let bytes = 0;
  for await (const local of keys) {
    batch.push(local);
    versions += local.versions.size;
    bytes += sizeOf(local);
    if (versions < LIMITS.listKeysMax && bytes < bytesMax) continue;
    yield batch;
    batch = [];
    versions = 0;
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
