/** Compares a bucket with a target by merging their listings, one page at a time. */

import { eachLimited } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import { findObject } from "../../store/find_object.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { ListPosition, ObjectInfo } from "../../store/object_store.ts";
import { cameFrom, findObstacle, findOrigin } from "./copy_object.ts";
import { findChange } from "./find_change.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { RemoteError } from "./remote_error.ts";
import type { SourceStore } from "./source_bytes.ts";
import { REMOTE_PART_ATTEMPTS_MAX, withRetries } from "./with_retries.ts";

const REMOTE_COMPARE_CONCURRENCY = 16;

export interface Difference {
  readonly key: string;
  /**
   * - "newer": the target has a newer object from another writer.
   * - "extra": only the target has the key.
   * - "unlisted": the target has the object but omits it from listings, so a restore misses it.
   * - "uncopyable": an error prevents the copy or the comparison of this key.
   */
  readonly kind: "missing" | "different" | "newer" | "extra" | "unlisted" | "uncopyable";
  readonly reason: string;
}

export interface ComparedBatch {
  /** The differences, in key order. */
  readonly differences: readonly Difference[];
  /** The number of keys in the batch, on either side. */
  readonly compared: number;
  /** The batch's last key. Passing it as `after` resumes the comparison. */
  readonly last: string;
}

export interface CompareQuery {
  readonly prefix: string;
  readonly after?: string | undefined;
  /** Whether a key that the target does not list counts as missing, which saves a HEAD request. */
  readonly trustsListing?: boolean;
}

interface Pair {
  readonly key: string;
  readonly info: ObjectInfo | undefined;
  readonly isListed: boolean;
}

/** MinIO stores each object as a directory, and its listings do not descend into one. */
const UNLISTED = "the target has this object but does not list it, so a restore would miss it. " +
  "MinIO hides a/b if it also has a key a: rename one of them, or use another target";

/**
 * Yields the differences in batches. Each local key costs a HEAD request, because listings show
 * neither metadata nor tags. Throws RemoteError and the errors of the store.
 */
export async function* compareBucket(
  store: SourceStore,
  bucket: string,
  remote: RemoteBucket,
  query: CompareQuery,
): AsyncGenerator<ComparedBatch> {
  const origin = await findOrigin(store, bucket);
  let { after } = query;
  const compare = async (pairs: readonly Pair[]): Promise<ComparedBatch> => {
    const differences: Difference[] = [];
    const failures: unknown[] = [];
    await eachLimited(pairs, REMOTE_COMPARE_CONCURRENCY, async (pair) => {
      if (failures.length > 0) return;
      try {
        const sendsHead = pair.isListed || !query.trustsListing;
        const found = await compareKey(
          remote,
          () => findDifference(store, origin, remote, pair, sendsHead),
        );
        if (found !== undefined) differences.push({ key: pair.key, ...found });
      } catch (error) {
        failures.push(error);
      }
    });
    if (failures.length > 0) throw failures[0];
    differences.sort((a, b) => compareUtf8(a.key, b.key));
    const confirmed = await confirmUnlisted(differences, remote, { prefix: query.prefix, after });
    after = pairs.at(-1)?.key ?? "";
    return { differences: confirmed, compared: pairs.length, last: after };
  };
  let pairs: Pair[] = [];
  for await (const pair of merge(listLocal(store, bucket, query), remote, query)) {
    if (pairs.push(pair) < LIMITS.listKeysMax) continue;
    yield await compare(pairs);
    pairs = [];
  }
  if (pairs.length > 0) yield await compare(pairs);
}

/** Lists the batch's range again, and drops the "unlisted" keys that were merely copied late. */
async function confirmUnlisted(
  differences: readonly Difference[],
  remote: RemoteBucket,
  { prefix, after }: CompareQuery,
): Promise<readonly Difference[]> {
  const last = differences.findLast(({ kind }) => kind === "unlisted");
  if (last === undefined) return differences;
  const listed = new Set<string>();
  for await (const { key } of remote.list(prefix, after)) {
    if (compareUtf8(key, last.key) > 0) break;
    listed.add(key);
  }
  return differences.filter(({ key, kind }) => kind !== "unlisted" || !listed.has(key));
}

/** Reports a failure as a difference of the key, unless it concerns the whole bucket or target. */
async function compareKey(
  remote: RemoteBucket,
  attempt: () => Promise<Omit<Difference, "key"> | undefined>,
): Promise<Omit<Difference, "key"> | undefined> {
  try {
    return await withRetries(REMOTE_PART_ATTEMPTS_MAX, attempt, remote.signal);
  } catch (error) {
    if (error instanceof S3Error && error.code !== "InternalError") throw error;
    if (!(error instanceof RemoteError) || error.isRetryable) await remote.ping();
    return { kind: "uncopyable", reason: systemReason(error) };
  }
}

async function findDifference(
  store: SourceStore,
  origin: string,
  remote: RemoteBucket,
  { key, info: listed, isListed }: Pair,
  sendsHead: boolean,
): Promise<Omit<Difference, "key"> | undefined> {
  if (listed === undefined) return { kind: "extra", reason: "only the target has this object" };
  const copy = sendsHead ? await remote.head(key) : undefined;
  // `findChange` requires the source to be read after the target.
  const info = copy === undefined
    ? listed
    : await findObject(store, { bucket: listed.bucket, key, isBackground: true });
  if (info === undefined || await cameFrom(remote, info)) return undefined;
  const obstacle = await findObstacle(info, remote);
  if (obstacle !== undefined) throw obstacle;
  if (copy === undefined) {
    return { kind: "missing", reason: "the target does not have this object" };
  }
  const change = await findChange(info, origin, copy, remote);
  if (change === undefined) return isListed ? undefined : { kind: "unlisted", reason: UNLISTED };
  return { kind: change.kind === "newer" ? "newer" : "different", reason: change.reason };
}

async function* merge(
  local: AsyncIterable<ObjectInfo>,
  remote: RemoteBucket,
  { prefix, after }: CompareQuery,
): AsyncGenerator<Pair> {
  const theirs = remote.list(prefix, after);
  let next = await theirs.next();
  for await (const info of local) {
    for (; !next.done && compareUtf8(next.value.key, info.key) < 0; next = await theirs.next()) {
      yield { key: next.value.key, info: undefined, isListed: true };
    }
    const isListed = !next.done && next.value.key === info.key;
    yield { key: info.key, info, isListed };
    if (isListed) next = await theirs.next();
  }
  for (; !next.done; next = await theirs.next()) {
    yield { key: next.value.key, info: undefined, isListed: true };
  }
}

async function* listLocal(
  store: SourceStore,
  bucket: string,
  { prefix, after: key }: CompareQuery,
): AsyncGenerator<ObjectInfo> {
  let after: ListPosition | undefined = key ? { kind: "key", key } : { kind: "start" };
  while (after !== undefined) {
    const page = await store.list(bucket, {
      prefix,
      delimiter: "",
      after,
      limit: LIMITS.listKeysMax,
    });
    for (const entry of page.entries) if (entry.kind === "object") yield entry.object;
    after = page.next;
  }
}
