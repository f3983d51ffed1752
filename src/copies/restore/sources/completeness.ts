/**
 * Decides whether a server-wide target is complete, from its states, its manifests and the records
 * of its past. Any of them may be missing or older than the rest. A restore and `verify` read what
 * the target lists, and this check reports what the target no longer lists.
 */

import { isDeepStrictEqual } from "node:util";
import { listStateLosses, type RestoredState } from "./lost_states.ts";
import { type CheckedCopy, HiddenCopies, isInPast } from "./hidden_copies.ts";
import { eachLimited, inBatches } from "../../../base/async/concurrency.ts";
import { compose, markTime } from "../../../base/marks.ts";
import { compareUtf8 } from "../../../store/names.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { Account } from "../../../jobs/account.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import type { RemoteObject } from "../../remote/remote_object.ts";
import { findCopy } from "../../replication/format/history_writer.ts";
import { identityOf, type KeyHistory } from "../../replication/format/key_history.ts";
import {
  type ManifestEntry,
  type ManifestName,
  Manifests,
  type ManifestVersion,
  toManifestVersion,
} from "../../replication/format/manifest.ts";
import type { SavedBucket } from "../../replication/format/server_state.ts";
import type { CopyReader } from "../../replication/past/copy_reader.ts";
import { RemotePast } from "../../replication/server/remote_past.ts";
import { INSPECT_CONCURRENCY } from "../../replication/targets/destination.ts";
import { isSelected, type Selection, timeOf } from "../plan/restore_contract.ts";
import { findIntactBucketPast, findIntactPast } from "../../replication/past/past_storage.ts";
import type { ServerTarget } from "../../replication/targets/server_target.ts";
import {
  digestOf,
  type ManifestExpectations,
} from "../../replication/format/manifest_expectations.ts";
import { sealedPrefixOf } from "../../replication/format/sealed_history.ts";

export interface ServerCopy {
  /** A client that only this restore uses, because it is redirected to retained versions. */
  readonly root: RemoteBucket;
  /** The place of the bucket's ordinary copies. It shares the retained versions of `root`. */
  readonly remote: RemoteBucket;
  readonly bucket: SavedBucket;
  readonly options: Pick<ServerTarget, "keepMs" | "copiesDeletions">;
  /** The saved state, unless a running server replaces it or it has been checked already. */
  readonly state?: RestoredState;
  /** Whether the copy's own server describes the bucket, and therefore names its last manifest. */
  readonly isOwn?: true;
}

interface CompletenessRequest extends ServerCopy, Omit<Selection, "bucket"> {
  readonly reader: CopyReader;
  /** The only keys that the restore needs from the copy. */
  readonly keys?: ReadonlySet<string> | undefined;
  /** Receives the entries that the reader of an encrypted copy compares when it reads them. */
  readonly expectations?: ManifestExpectations | undefined;
}

/**
 * - `server`: the states alone. A restore of all buckets then checks each bucket that it reads.
 * - `bucket`: everything that concerns the selected part of one bucket.
 * - `manifest`: the manifest without its keys, which `verify` compares with the server instead.
 */
type CheckedPart =
  | { readonly scope: "server" } & Pick<CompletenessRequest, "root" | "state" | "atMs">
  | { readonly scope: "bucket" } & CompletenessRequest
  | { readonly scope: "manifest" } & ManifestRequest;

interface ManifestRequest
  extends Pick<CompletenessRequest, "root" | "bucket" | "state" | "atMs" | "isOwn"> {
  readonly reader: Pick<CopyReader, "isComplete">;
}

interface ManifestChoice {
  readonly chosen: ManifestName | undefined;
  readonly mayHaveExpired?: boolean;
}

const UNVERIFIED = "completeness is not verified";

/** Enters each missing or hidden item in the account, and returns the manifest's time. */
export async function checkCompleteness(
  request: CheckedPart,
  account: Account,
): Promise<string | undefined> {
  if (request.scope === "manifest") {
    const manifests = new Manifests(request.root, request.bucket.info);
    return timeOf(
      await useManifest(request, account, async (chosen) => {
        for (const [, page] of await manifests.listPages(chosen)) await manifests.readPage(page);
      }),
    );
  }
  const { root, state, atMs = Infinity } = request;
  const names = request.scope === "bucket" ? [request.bucket.info.name] : [];
  const hidden = await HiddenCopies.open(root, names, atMs, account);
  if (state !== undefined) {
    await hidden?.checkStates(state.savedMs);
    for (const { outcome, subject, reason } of await listStateLosses(root, state, atMs, names[0])) {
      account.add(outcome, subject, reason);
    }
  }
  if (request.scope === "server") return undefined;
  const { remote, reader, path, bucket: { info: bucket }, options: { copiesDeletions } } = request;
  const reachMs = reader.record?.keepMs ? reader.reachMs : undefined;
  // Deletions leave no trace on the target unless it keeps a past.
  const tracelessMs = copiesDeletions ? reachMs ?? Infinity : -Infinity;
  const copy = { remote, bucket, path, copiesDeletions, tracelessMs, sinceMs: bucket.createdMs };
  copy.sinceMs = await useManifest(request, account, async (chosen) => {
    await checkManifest(request, copy, chosen, account);
  });
  await hidden?.checkCopies(copy);
  await hidden?.checkRecords(copy);
  if (reachMs !== undefined && atMs === Infinity && !request.isOwn) {
    await checkLaterChanges(request, copy.sinceMs, account);
  }
  return timeOf(copy.sinceMs);
}

/** Returns the time of the manifest, or reports its lack and returns the bucket's creation time. */
async function useManifest(
  request: ManifestRequest,
  account: Account,
  read: (manifest: ManifestName) => Promise<void>,
): Promise<number> {
  const { reader, bucket: { info: { name, createdMs } } } = request;
  const { chosen, mayHaveExpired } = await chooseManifest(request);
  try {
    if (chosen !== undefined) return await read(chosen).then(() => chosen.timeMs);
    account.add("notVerified", name, `the copy has no manifest, so ${UNVERIFIED}`);
  } catch (error) {
    if (!(error instanceof RemoteError && error.code === "Damaged")) throw error;
    // A copy that has started again is reported as unfinished, and still names its old manifest.
    const outcome = mayHaveExpired || !reader.isComplete ? "notVerified" : "failed";
    account.add(outcome, name, `its manifest is damaged or gone, so ${UNVERIFIED}`);
  }
  return createdMs;
}

/** Chooses the last manifest up to the selected time, whether or not the state names it. */
async function chooseManifest(
  { root, bucket: { info, manifest: named }, atMs = Infinity, isOwn }: ManifestRequest,
): Promise<ManifestChoice> {
  if (isOwn && (named?.timeMs ?? 0) <= atMs) return { chosen: named };
  // A manifest from a clock that was ahead may be older than all others.
  const stored = (await new Manifests(root, info).list()).filter((it) => it.timeMs <= Date.now());
  const chosen = stored.concat(named ?? []).sort((a, b) => a.timeMs - b.timeMs)
    .findLast(({ timeMs }) => timeMs <= atMs) ?? named;
  // The oldest manifests expire, but the states that name them stay.
  return { chosen, mayHaveExpired: (stored[0]?.timeMs ?? 0) > (chosen?.timeMs ?? 0) };
}

/** Reports the keys that have changed since the manifest, and lack what their past promises. */
async function checkLaterChanges(
  { root, remote, reader, path, bucket: { info } }: CompletenessRequest,
  manifestMs: number,
  account: Account,
): Promise<void> {
  const reported = new Set(account.toJSON().items.map(({ subject }) => subject));
  const check = async (key: string): Promise<void> => {
    const subject = `${info.name}/${key}`;
    if (!isSelected(path, key) || reported.has(subject)) return;
    // A shared instance would answer from a listing, which a running server outdates.
    const storage = new RemotePast(root, remote, info);
    const past = await findIntactPast(storage, key);
    const [last, ...older] = past?.states ?? [];
    // A record precedes its change, so only `copy` proves that the target has had an object.
    if (last?.id === undefined || past?.copy === undefined) return;
    const { current, problem } = await storage.findKey(key);
    if (problem !== undefined || current?.id === last.id || current?.id === past.copy) return;
    if (current !== undefined && !older.some(({ id }) => id === current.id)) return;
    if (!isDeepStrictEqual(past, await findIntactPast(storage, key))) return;
    account.add(
      "failed",
      subject,
      compose("its content of ", markTime(last.fromMs), " is missing from the copy"),
    );
  };
  const changed = reader.listChanged(path, manifestMs, true);
  for await (const keys of inBatches(changed, INSPECT_CONCURRENCY)) {
    await eachLimited(keys, INSPECT_CONCURRENCY, check);
  }
}

async function checkManifest(
  { root, keys, expectations, isOwn, atMs = Infinity }: CompletenessRequest,
  { remote, bucket: info, path, tracelessMs, copiesDeletions }: CheckedCopy,
  manifest: ManifestName,
  account: Account,
): Promise<void> {
  const report = (item: string, what: string, isLost = !copiesDeletions): void => {
    const reason = compose(
      `${what} existed at `,
      markTime(manifest.timeMs),
      ", but is missing from the copy",
    );
    if (isLost) return account.add("failed", `${info.name}/${item}`, reason);
    account.add(
      "notVerified",
      `${info.name}/${item}`,
      compose(reason, ": it was deleted since, or lost"),
    );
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
        // The past dates a write even if the clock was wrong. A later write needs its copy.
        if (await isInPast(storage, key, atMs)) continue;
        if (copy && await isRecordedSince(storage, copy, key, manifest.timeMs)) continue;
        // An expiry announces itself in this record, and may have begun during the restore.
        const purgedMs = (await findIntactBucketPast(storage))?.purgedMs ?? 0;
        const isLost = manifest.timeMs >= Math.max(tracelessMs, purgedMs);
        report(key, copy ? "other content" : "it", isLost);
      } else if (entry.needsHistory && !found && !isLaterWrite(copy, version, manifest.timeMs)) {
        report(key, "its history");
      }
    }
  };
  const manifests = new Manifests(root, info);
  const pages = keys
    ? manifests.readKeys(manifest, keys)
    : expectations
    ? withoutHistories(manifests.read(manifest, path), storage, path, (entry) =>
      expectations.add(entry, manifest.timeMs))
    : withoutListed(manifests.read(manifest, path), remote, path);
  for await (const entries of pages) {
    const selected = entries.filter(({ key }) => isSelected(path, key));
    await eachLimited(selected, INSPECT_CONCURRENCY, check);
  }
  // A restore in place is meant to bring back what the server no longer has.
  if (keys === undefined && !isOwn) expectations?.close(path, manifest.timeMs);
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

/** Passes the entries whose history an encrypted copy lists to `defer`, and yields the others. */
async function* withoutHistories(
  pages: AsyncIterable<ManifestEntry[]>,
  storage: RemotePast,
  prefix: string,
  defer: (entry: ManifestEntry) => void,
): AsyncGenerator<ManifestEntry[]> {
  const listed = new Set<number>();
  for await (const name of storage.listNames(sealedPrefixOf(prefix))) listed.add(digestOf(name));
  for await (const page of pages) {
    const groups = Map.groupBy(page, ({ key }) => listed.has(digestOf(storage.folder.nameOf(key))));
    groups.get(true)?.forEach((entry) => defer(entry));
    yield groups.get(false) ?? [];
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
  const isLater = Math.max(history.deletedMs ?? 0, history.writtenMs ?? 0) >= manifestMs ||
    history.versions.some(({ info, removedMs = 0 }) =>
      info.modifiedMs > newestMs || removedMs >= manifestMs
    );
  // A history without an origin is older than any manifest.
  if (isLater && !history.lacksOrigin) return [];
  if (history.writtenMs !== undefined) {
    // An encrypted copy has no ordinary object whose size and ETag would be compared.
    const own = new Set(history.versions.map((it) => toManifestVersion(it).join()));
    return versions.filter((it) => !own.has(it.join()));
  }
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

async function isRecordedSince(
  storage: RemotePast,
  copy: RemoteObject,
  key: string,
  sinceMs: number,
): Promise<boolean> {
  const newest = (await findIntactPast(storage, key))?.states[0];
  return newest?.id === identityOf(copy) && newest.fromMs >= sinceMs;
}
