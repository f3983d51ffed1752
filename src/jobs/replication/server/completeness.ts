/**
 * Compares a server-wide target with its manifests. A restore verifies the content of everything
 * that the target lists, and this check reports what the target no longer lists.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { Account } from "../../account.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { INSPECT_CONCURRENCY } from "../destination.ts";
import { pastNameOf } from "../past/key_past.ts";
import { findPast } from "../past/past_storage.ts";
import { findCopy } from "./history_writer.ts";
import type { KeyHistory } from "./key_history.ts";
import {
  type ManifestEntry,
  type ManifestName,
  Manifests,
  type ManifestVersion,
} from "./manifest.ts";
import { RemotePast } from "./remote_past.ts";
import type { SavedBucket } from "./server_state.ts";

export interface CompletenessOptions {
  readonly root: RemoteBucket;
  /** Opens the place of one bucket's ordinary copies. `cleanup` runs after its last use. */
  readonly openBucket: (bucket: string, cleanup: DisposableStack) => RemoteBucket;
  readonly buckets: readonly SavedBucket[];
  readonly prefix?: string | undefined;
  /** Selects among the keys that start with `prefix`. */
  readonly covers?: ((key: string) => boolean) | undefined;
  /** The time that is restored. The default is the present. */
  readonly atMs?: number | undefined;
  /** Whether the target receives deletions, which leave no trace there. */
  readonly copiesDeletions: boolean;
}

const UNVERIFIED = "completeness is not verified";

/**
 * Enters each missing item in the account. Call it after the import. If nothing is missing or has
 * failed, prints and returns the time of the oldest manifest. Throws RemoteError.
 */
export async function checkCompleteness(
  options: CompletenessOptions,
  { account, print }: { readonly account: Account; readonly print: (line: string) => void },
): Promise<string | undefined> {
  const { notVerified } = account.counts;
  let oldestMs = Infinity;
  for (const bucket of options.buckets.filter(({ hasObjects }) => hasObjects)) {
    const { info: { name }, manifest } = bucket;
    if (manifest === undefined) {
      account.add("notVerified", name, `the copy has no manifest, so ${UNVERIFIED}`);
      continue;
    }
    try {
      const { root, atMs = Infinity } = options;
      const chosen = await new Manifests(root, bucket.info).choose(manifest, atMs);
      await checkBucket(options, bucket, chosen, account);
      oldestMs = Math.min(oldestMs, chosen.timeMs);
    } catch (error) {
      if (!(error instanceof RemoteError && error.code === "Damaged")) throw error;
      account.add("notVerified", name, `its manifest is damaged or gone, so ${UNVERIFIED}`);
    }
  }
  const isComplete = account.exitCode === 0 && account.counts.notVerified === notVerified;
  if (!isComplete || oldestMs === Infinity) return undefined;
  print(`complete as of ${timeOf(oldestMs)}`);
  return timeOf(oldestMs);
}

async function checkBucket(
  options: CompletenessOptions,
  { info }: SavedBucket,
  manifest: ManifestName,
  account: Account,
): Promise<void> {
  const { root, prefix = "", covers = () => true, atMs = Infinity, copiesDeletions } = options;
  using cleanup = new DisposableStack();
  const remote = options.openBucket(info.name, cleanup);
  const report = (item: string, what: string): void => {
    const reason = `${what} existed at ${timeOf(manifest.timeMs)}, but is missing from the copy`;
    if (!copiesDeletions) return account.add("failed", `${info.name}/${item}`, reason);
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
        if (!await isInPast(storage, key, atMs)) report(key, copy ? "other content" : "it");
      } else if (entry.needsHistory && !found && !isLaterWrite(copy, version, manifest.timeMs)) {
        report(key, "its history");
      }
    }
  };
  const pages = new Manifests(root, info).read(manifest, prefix);
  for await (const entries of withoutListed(pages, remote, prefix)) {
    await eachLimited(entries.filter(({ key }) => covers(key)), INSPECT_CONCURRENCY, check);
  }
}

/** Returns whether the key's past decides its state, and the restore needs no ordinary copy. */
async function isInPast(storage: RemotePast, key: string, atMs: number): Promise<boolean> {
  const past = await findPast(storage, pastNameOf(key));
  const [newest] = typeof past === "object" ? past.states : [];
  return newest !== undefined && (newest.id === undefined || newest.fromMs > atMs);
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
  if (isLater) return [];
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

function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
