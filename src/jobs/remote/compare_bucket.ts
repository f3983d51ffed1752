/**
 * Compares the objects of a bucket with their copies, one batch at a time. The target's listing
 * only saves requests: it may be unordered or incomplete, so nothing is concluded from it alone.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import { GiB, LIMITS } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import { allObjects } from "../../store/all_versions.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { ARCHIVED, isOffline } from "./archived.ts";
import { compareContent, type ContentVerdict } from "./compare_content.ts";
import { cameFrom, findObstacle, findOrigin } from "./copy_object.ts";
import { findChange } from "./find_change.ts";
import { findMarker } from "./marker.ts";
import type { RemoteBucket } from "./remote_bucket.ts";
import { RemoteError } from "./remote_error.ts";
import type { SourceStore } from "./source_bytes.ts";
import { REMOTE_PART_ATTEMPTS_MAX, withRetries } from "./with_retries.ts";

export const REMOTE_COMPARE_CONCURRENCY = 16;
/** Ends a batch early, because verifying it may read its objects. */
const REMOTE_VERIFY_BYTES_MAX = 4 * GiB;

export interface Difference {
  readonly key: string;
  /**
   * - "newer": the target has a newer object from another writer.
   * - "extra": only the target has the key.
   * - "unlisted": the target has the object but omits it from listings, so a restore misses it.
   * - "archived": the copy is in an archive storage class, so a restore cannot read it.
   * - "uncopyable": an error prevents the copy or the comparison of this key.
   */
  readonly kind:
    | "missing"
    | "different"
    | "newer"
    | "extra"
    | "unlisted"
    | "archived"
    | "uncopyable";
  readonly reason: string;
}

export interface ComparedBatch {
  /** The differences, in key order. */
  readonly differences: readonly Difference[];
  /** The keys without a difference whose content could not be compared. */
  readonly unverified: readonly Omit<Difference, "kind">[];
  /** The number of keys whose content and metadata match. It is 0 without `isVerifying`. */
  readonly verified: number;
  /** The number of keys in the batch. */
  readonly compared: number;
  /** The batch's last key. Passing it as `after` resumes the comparison. */
  readonly last: string;
}

export interface CompareQuery {
  readonly prefix: string;
  readonly after?: string | undefined;
  /** Selects the keys to compare, by default all. */
  readonly covers?: (key: string) => boolean;
  /**
   * Whether the content and the listing are checked too. Otherwise a key that the target does not
   * list is reported as missing without a HEAD request, and the caller must confirm that.
   */
  readonly isVerifying?: boolean;
}

interface Pair {
  readonly info: ObjectInfo;
  readonly isListed: boolean;
}

/** The result for one key. "same" means that the content was not looked at. */
export type Verdict =
  | (ContentVerdict & { readonly hasCopy?: true })
  | { readonly kind: "same" }
  | Omit<Difference, "key">;

/** MinIO stores each object as a directory, and its listings do not descend into one. */
const UNLISTED = "the target has this object but does not list it, so a restore would miss it. " +
  "MinIO hides a/b if it also has a key a: add the target again, which copies a/b to another name";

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
  const { prefix, covers = () => true, isVerifying = false } = query;
  let { after } = query;
  const compare = async (all: readonly Pair[]): Promise<ComparedBatch> => {
    const pairs = all.filter(({ info }) => covers(info.key));
    const verdicts = new Map<string, Verdict>();
    const failures: unknown[] = [];
    await eachLimited(pairs, REMOTE_COMPARE_CONCURRENCY, async (pair) => {
      if (failures.length > 0) return;
      await compareKey(remote, () => findVerdict(store, origin, remote, pair, isVerifying))
        .then((verdict) => verdicts.set(pair.info.key, verdict), (error) => failures.push(error));
    });
    if (failures.length > 0) throw failures[0];
    const suspects = pairs.flatMap(({ info: { key }, isListed }) => {
      const verdict = verdicts.get(key);
      return !isListed && verdict && "hasCopy" in verdict ? [key] : [];
    });
    for (const key of await findUnlisted(remote, suspects, { prefix, after })) {
      verdicts.set(key, { kind: "unlisted", reason: UNLISTED });
    }
    after = all.at(-1)?.info.key ?? "";
    return { ...tally(verdicts), last: after };
  };
  let pairs: Pair[] = [];
  let bytes = 0;
  for await (const pair of withListing(allObjects(store, bucket, query), remote, query)) {
    if (isVerifying) bytes += pair.info.size;
    if (pairs.push(pair) < LIMITS.listKeysMax && bytes < REMOTE_VERIFY_BYTES_MAX) continue;
    yield await compare(pairs);
    [pairs, bytes] = [[], 0];
  }
  if (pairs.length > 0) yield await compare(pairs);
}

/** Counts the verdicts, which are given by key. */
export function tally(verdicts: ReadonlyMap<string, Verdict>): Omit<ComparedBatch, "last"> {
  const differences: Difference[] = [];
  const unverified: Omit<Difference, "kind">[] = [];
  let verified = 0;
  for (const [key, verdict] of [...verdicts].sort(([a], [b]) => compareUtf8(a, b))) {
    if (verdict.kind === "verified") verified++;
    else if (verdict.kind === "unverified") unverified.push({ key, reason: verdict.reason });
    else if ("reason" in verdict) {
      differences.push({ key, kind: verdict.kind, reason: verdict.reason });
    }
  }
  return { differences, unverified, verified, compared: verdicts.size };
}

/**
 * Returns those of the sorted keys that the target omits from its listing. Listing their range
 * again finds the copies that arrived late, and listing everything finds those out of order.
 */
async function findUnlisted(
  remote: RemoteBucket,
  keys: readonly string[],
  { prefix, after }: CompareQuery,
): Promise<Set<string>> {
  const left = new Set(keys);
  for (const range of [{ after, last: keys.at(-1) }, {}]) {
    if (left.size === 0) break;
    for await (const { key } of remote.list(prefix, range.after)) {
      left.delete(key);
      if (left.size === 0 || (range.last && compareUtf8(key, range.last) > 0)) break;
    }
  }
  return left;
}

/** Reports a failure as a difference of the key, unless it concerns the whole bucket or target. */
async function compareKey(remote: RemoteBucket, attempt: () => Promise<Verdict>): Promise<Verdict> {
  try {
    return await withRetries(REMOTE_PART_ATTEMPTS_MAX, attempt, remote.signal);
  } catch (error) {
    const isGone = error instanceof S3Error && error.code === "NoSuchKey";
    if (isGone) return { kind: "unverified", reason: "it was deleted during the comparison" };
    if (error instanceof S3Error && error.code !== "InternalError") throw error;
    if (!(error instanceof RemoteError) || error.isRetryable) await remote.ping();
    return { kind: "uncopyable", reason: systemReason(error) };
  }
}

async function findVerdict(
  store: SourceStore,
  origin: string,
  remote: RemoteBucket,
  { info: listed, isListed }: Pair,
  isVerifying: boolean,
): Promise<Verdict> {
  const { bucket, key } = listed;
  const copy = isListed || isVerifying ? await remote.head(key) : undefined;
  // `findChange` requires the source to be read after the target.
  const info = copy === undefined ? listed : await store.head({ bucket, key, isBackground: true });
  if (await cameFrom(remote, info)) {
    if (copy?.etag !== findMarker(info)?.etag || copy === undefined) {
      return { kind: "unverified", reason: "it came from the target, which no longer has it" };
    }
  } else {
    const obstacle = await findObstacle(info, remote);
    if (obstacle !== undefined) throw obstacle;
    if (copy === undefined) {
      return { kind: "missing", reason: "the target does not have this object" };
    }
    const change = await findChange(info, origin, copy, remote);
    if (change !== undefined) {
      return { kind: change.kind === "newer" ? "newer" : "different", reason: change.reason };
    }
  }
  if (!isVerifying) return { kind: "same" };
  if (await isOffline(remote, key, copy)) return { kind: "archived", reason: ARCHIVED };
  const verdict = await compareContent(store, info, copy, remote);
  return verdict.kind === "different" ? verdict : { ...verdict, hasCopy: true };
}

/** Marks the objects that the target lists. If it lists out of order, some remain unmarked. */
async function* withListing(
  local: AsyncIterable<ObjectInfo>,
  remote: RemoteBucket,
  { prefix, after }: CompareQuery,
): AsyncGenerator<Pair> {
  const theirs = remote.list(prefix, after);
  let next = await theirs.next();
  for await (const info of local) {
    while (!next.done && compareUtf8(next.value.key, info.key) < 0) next = await theirs.next();
    yield { info, isListed: !next.done && next.value.key === info.key };
  }
}
