/**
 * Compares a server-wide target with its manifests. A restore verifies the content of everything
 * that the target lists, and this check reports what the target no longer lists.
 */

import { eachLimited } from "../../base/async/concurrency.ts";
import { compareUtf8 } from "../../store/names.ts";
import { NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import type { Account } from "../account.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { RemoteError } from "../remote/remote_error.ts";
import type { RemoteObject } from "../remote/remote_object.ts";
import { INSPECT_CONCURRENCY } from "../replication/destination.ts";
import { findCopy } from "../replication/server/history_writer.ts";
import type { KeyHistory } from "../replication/server/key_history.ts";
import {
  type ManifestEntry,
  type ManifestName,
  Manifests,
  type ManifestVersion,
} from "../replication/server/manifest.ts";
import { openRemotePast, RemotePast } from "../replication/server/remote_past.ts";
import type { SavedBucket } from "../replication/server/server_state.ts";
import { isSelected, timeOf } from "./folder_restore.ts";
import { type CheckedCopy, HiddenCopies, isInPast } from "./hidden_copies.ts";

export interface CompletenessOptions {
  readonly root: RemoteBucket;
  /** Opens the place of one bucket's ordinary copies. `cleanup` runs after its last use. */
  readonly openBucket: (bucket: string, cleanup: DisposableStack) => RemoteBucket;
  readonly buckets: readonly SavedBucket[];
  /** The selected key or folder. The default is the whole bucket. */
  readonly path?: string;
  /** The time of the saved state that named the buckets. A running server needs none. */
  readonly savedMs?: number | undefined;
  /** The time that is restored. The default is the present. */
  readonly atMs?: number | undefined;
  /** Whether the target receives deletions, which leave no trace unless it keeps a past. */
  readonly copiesDeletions: boolean;
}

const UNVERIFIED = "completeness is not verified";

/**
 * Enters each missing or hidden item in the account. Call it after the import. If there is none
 * and nothing has failed, returns the time of the oldest manifest. Throws RemoteError.
 */
export async function checkCompleteness(
  options: CompletenessOptions,
  account: Account,
): Promise<string | undefined> {
  const { root, path = "", atMs = Infinity, savedMs, copiesDeletions } = options;
  const { notVerified } = account.counts;
  const buckets = options.buckets.filter(({ hasObjects }) => hasObjects);
  const hidden = await HiddenCopies.open(root, buckets.map(({ info }) => info.name), atMs, account);
  if (savedMs !== undefined) await hidden?.checkStates(savedMs);
  let oldestMs = Infinity;
  for (const { info: bucket, manifest } of buckets) {
    using cleanup = new DisposableStack();
    const remote = options.openBucket(bucket.name, cleanup);
    const tracelessMs = copiesDeletions
      ? (await openRemotePast(root, remote, bucket)).reachMs ?? Infinity
      : -Infinity;
    const copy = { remote, bucket, path, copiesDeletions, tracelessMs, sinceMs: bucket.createdMs };
    try {
      const chosen = manifest && await new Manifests(root, bucket).choose(manifest, atMs);
      if (chosen === undefined) {
        account.add("notVerified", bucket.name, `the copy has no manifest, so ${UNVERIFIED}`);
      } else {
        await checkManifest(options, copy, chosen, account);
        copy.sinceMs = chosen.timeMs;
        oldestMs = Math.min(oldestMs, chosen.timeMs);
      }
    } catch (error) {
      if (!(error instanceof RemoteError && error.code === "Damaged")) throw error;
      account.add("notVerified", bucket.name, `its manifest is damaged or gone, so ${UNVERIFIED}`);
    }
    await hidden?.checkCopies(copy);
    await hidden?.checkRecords(copy);
  }
  const isComplete = account.exitCode === 0 && account.counts.notVerified === notVerified;
  return isComplete && oldestMs < Infinity ? timeOf(oldestMs) : undefined;
}

async function checkManifest(
  { root, atMs = Infinity, copiesDeletions }: CompletenessOptions,
  { remote, bucket: info, path, tracelessMs }: CheckedCopy & {
    readonly bucket: SavedBucket["info"];
  },
  manifest: ManifestName,
  account: Account,
): Promise<void> {
  const report = (item: string, what: string, isLost = !copiesDeletions): void => {
    const reason = `${what} existed at ${timeOf(manifest.timeMs)}, but is missing from the copy`;
    if (isLost) return account.add("failed", `${info.name}/${item}`, reason);
    account.add("notVerified", `${info.name}/${item}`, `${reason}: it was deleted since, or lost`);
  };
  const storage = new RemotePast(root, remote, info);
  const check = async (entry: ManifestEntry): Promise<void> => {
    const { key } = entry;
    const found = await storage.folder.find(key);
    const history = found === "damaged" ? undefined : found;
    const unrecorded = listUnrecorded(entry, history, manifest.timeMs)
      .filter(([, modifiedMs]) => modifiedMs <= atMs);
    if (unrecorded.length === 0) return;
    const copy = await findCopy(remote, key);
    for (const version of unrecorded) {
      const [id, modifiedMs] = version;
      if (id !== NULL_VERSION) report(`${key} (version of ${timeOf(modifiedMs)})`, "it");
      else if (copy === undefined || !hasContent(copy, version)) {
        const isReplaced = copy !== undefined && isLaterWrite(copy, version, manifest.timeMs);
        if (isReplaced && (copy.marker ?? copy).modifiedMs <= atMs) continue;
        if (await isInPast(storage, key, atMs)) continue;
        report(key, copy ? "other content" : "it", manifest.timeMs >= tracelessMs);
      } else if (entry.needsHistory && !found && !isLaterWrite(copy, version, manifest.timeMs)) {
        report(key, "its history");
      }
    }
  };
  const pages = new Manifests(root, info).read(manifest, path);
  for await (const entries of withoutListed(pages, remote, path)) {
    await eachLimited(
      entries.filter(({ key }) => isSelected(path, key)),
      INSPECT_CONCURRENCY,
      check,
    );
  }
}

/**
 * Omits the entries that the target's listing confirms. The others are looked up individually, so a
 * listing in another order only costs more requests.
 */
async function* withoutListed(
  pages: AsyncIterable<ManifestEntry[]>,
  remote: RemoteBucket,
  prefix: string,
): AsyncGenerator<ManifestEntry[]> {
  const listing = remote.list(prefix);
  let listed;
  for await (const page of pages) {
    const open: ManifestEntry[] = [];
    for (const entry of page) {
      listed ??= await listing.next();
      while (!listed.done && compareUtf8(listed.value.key, entry.key) < 0) {
        listed = await listing.next();
      }
      const [, , size, etag] = entry.versions[0] ?? [];
      const isListed = !listed.done && listed.value.key === entry.key &&
        listed.value.size === size && listed.value.etag === etag;
      if (entry.needsHistory || !isListed) open.push(entry);
    }
    yield open;
  }
}

/** Returns the versions that the history lacks, unless it describes a later state of the key. */
function listUnrecorded(
  { versions }: ManifestEntry,
  history: KeyHistory | undefined,
  manifestMs: number,
): readonly ManifestVersion[] {
  if (history === undefined) return versions;
  const newestMs = Math.min(versions[0]?.[1] ?? manifestMs, manifestMs);
  const isLater = (history.deletedMs ?? 0) >= manifestMs ||
    history.versions.some(({ info, removedMs = 0 }) =>
      info.modifiedMs > newestMs || removedMs >= manifestMs
    );
  // A history without an origin is older than any manifest.
  if (isLater && !history.lacksOrigin) return [];
  const recorded = new Map(
    history.versions.map(({ info }) => [versionIdOf(info), info.modifiedMs]),
  );
  return versions.filter(([id, modifiedMs]) => recorded.get(id) !== modifiedMs);
}

function hasContent(copy: RemoteObject, [, , size, etag]: ManifestVersion): boolean {
  return copy.size === size && (copy.marker ?? copy).etag === etag;
}

/** Returns whether replication has replaced the version since the manifest. */
function isLaterWrite(copy: RemoteObject, version: ManifestVersion, manifestMs: number): boolean {
  if (copy.marker === undefined) return false;
  // A file that is put in place by hand may have any time. Last-Modified has whole seconds.
  return copy.marker.modifiedMs > version[1] ||
    (!hasContent(copy, version) && copy.modifiedMs + 1000 > manifestMs);
}
