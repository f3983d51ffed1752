/** Lists and reads the earlier states of a running server's objects. It writes nothing. */

import { eachLimited, inBatches, pollIfDue } from "../../base/async/concurrency.ts";
import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { ScratchSet } from "../../base/disk/scratch_set.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import { IMPORT_CONCURRENCY } from "../../jobs/import_contract.ts";
import { chooseAttributes, ContentCheck } from "../../copies/import/source_content.ts";
import { readVersions } from "../../copies/replication/format/local_keys.ts";
import { attributesAt } from "../../copies/replication/past/bucket_past.ts";
import {
  type CopyReader,
  type ListedState,
  openCopyReader,
} from "../../copies/replication/past/copy_reader.ts";
import { KeyScope } from "../../copies/replication/past/key_scope.ts";
import { listDeletedEntries } from "../../copies/replication/targets/deleted_entries.ts";
import { targetIdOf } from "../../copies/replication/targets/server_target.ts";
import { mergeStates } from "../../copies/restore/key_timeline.ts";
import { withoutMovedVersions } from "../../copies/restore/moved_states.ts";
import { mayUseCopy, type PastAccess } from "../../copies/restore/past_access.ts";
import type {
  Emit,
  ListRequest,
  PastState,
  SendState,
  StateAddress,
} from "../../copies/restore/plan/restore_contract.ts";
import type { Copy } from "../../copies/restore/sources/source.ts";
import { decrypt } from "../../copies/restore/writers/plain_writer.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { openMasterKeys } from "../../store/encryption/key_file.ts";
import type { Body, BucketInfo, ObjectInfo } from "../../store/object_store.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import type { RunningServer } from "./destination.ts";
import { listCopies } from "./restore_online.ts";
import { limitReader } from "./user_limits.ts";
import { requireBucket } from "../../store/find_object.ts";

/** The time after which a listing continues without a copy that does not answer. */
const OPEN_MS_MAX = 30_000;
const CANDIDATE_CONCURRENCY = 4;
const CANDIDATE_PAGE_KEYS = 100;
/** The maximum number of keys read in a subfolder, so that a large one does not slow a listing. */
const CANDIDATES_MAX = 64;
/** The only failure that a user learns of, because the details can name URLs, paths and keys. */
const UNREADABLE = "part of a copy could not be read: ask the administrator";

/** The open copies of one bucket. */
interface Browsing {
  readonly store: Store<unknown>;
  readonly bucket: string;
  /** The bucket, unless it has been deleted. */
  readonly info: BucketInfo | undefined;
  readonly access: PastAccess;
  readonly copies: readonly (Copy & { readonly reader: CopyReader })[];
  readonly remark: (subject: string, error: unknown) => Promise<void>;
}

/** Emits the history of each key in any order, and a remark for whatever could not be read. */
export async function listPast(
  server: RunningServer,
  request: ListRequest,
  access: PastAccess,
  emit: Emit,
): Promise<void> {
  await emitHistories(server, request, access, emit).catch((cause) => {
    throw access.isAdmin ? cause : new Error("The past could not be listed.", { cause });
  });
}

async function emitHistories(
  server: RunningServer,
  { atMs, ...request }: ListRequest,
  access: PastAccess,
  emit: Emit,
): Promise<void> {
  const { store } = server;
  const { bucket, path, depth } = request;
  const deleted = access.isAdmin && depth !== "level" ? await listDeleted(server, request) : [];
  const info = deleted.length > 0 ? undefined : await requireBucket(store, bucket);
  const scope = new KeyScope(path, depth !== "level");
  await using cleanup = new AsyncDisposableStack();
  // The copies are asked only for the keys that have changed. The others have no earlier state.
  const keys = cleanup.use(new ScratchSet());
  const changed = cleanup.use(new ScratchSet());
  const addChanged = (key: string): void => void (changed.add(key) && keys.add(key));
  const remark = (subject: string, error: unknown): Promise<void> => {
    const detailed = `${subject} could not be read: ${systemReason(error)}`;
    return emit({ kind: "remark", message: access.isAdmin ? detailed : UNREADABLE });
  };
  // This listing comes first, because it queues the changes by hand that no search has found yet.
  if (depth === "file") {
    addChanged(path);
    if (access.findGrantedMs) await store.index.find({ bucket, key: path });
  } else if (info) {
    for await (const key of scanStore(store, bucket, scope)) keys.add(key);
  }
  const copies: Browsing["copies"][number][] = [];
  for (const copy of info ? await listBrowsed(server, info, request, access) : deleted) {
    try {
      const viewer = { store, bucket, access, unsent: copy.unsent };
      const reader = limitReader(await openCopy(copy, cleanup), viewer);
      if (info && !mayUseCopy(access, info, reader)) throw new Error("it is not of this bucket");
      copies.push({ ...copy, reader });
      if (depth === "file") continue;
      copy.unsent?.keys.keys().forEach(addChanged);
      for await (const key of reader.scanRecorded(scope)) addChanged(key);
      for await (const key of reader.scanUnrecorded(scope)) if (keys.add(key)) changed.add(key);
    } catch (error) {
      await remark(copy.url, error);
    }
  }
  const browsing = { store, bucket, info, access, copies, remark };
  for await (const batch of inBatches(keys.values(), IMPORT_CONCURRENCY)) {
    await Promise.all(
      batch.filter((key) => scope.admits(key)).map(async (key) => {
        const states = await readHistory(browsing, key, changed.delete(key) ? copies : []);
        if (states.length > 0) await emit({ kind: "history", key, states });
      }),
    );
  }
  await eachLimited([...scope.skipped], IMPORT_CONCURRENCY, async (key) => {
    const isShown = await access.mayList(key) &&
      ((atMs === undefined && access.isAdmin) || await hadFile(browsing, key, atMs, emit));
    if (isShown) await emit({ kind: "subfolder", key });
  });
}

/**
 * Returns the bucket's copies. The administrator also gets each mirror's earlier buckets of that
 * name, such as those from before a take-over, because a restore to their time reads them.
 */
async function listBrowsed(
  server: RunningServer,
  info: BucketInfo,
  request: Pick<ListRequest, "bucket" | "path" | "targetId">,
  { isAdmin }: PastAccess,
): Promise<Copy[]> {
  const copies = await listCopies(server, info, request);
  const mirrors = isAdmin ? copies.filter(isDirectory).map(({ url }) => url) : [];
  const deleted = mirrors.length > 0 ? await listDeletedEntries(server.store) : [];
  for (const { url, name, createdMs } of deleted) {
    if (name !== info.name || createdMs >= info.createdMs || !mirrors.includes(url)) continue;
    const earlier = await listCopies(server, info, { ...request, atMs: createdMs });
    for (const { open } of earlier.filter((it) => it.url === url)) {
      copies.push({ url, open: async (it) => endingAt(await open(it), info.createdMs) });
    }
  }
  return copies;
}

/** Returns the copies of the deleted buckets of that name, unless another bucket has it now. */
async function listDeleted(
  { store, replication: { sites } }: RunningServer,
  { bucket, targetId }: Pick<ListRequest, "bucket" | "targetId">,
): Promise<Copy[]> {
  const entries = await store.findBucket(bucket) ? [] : await listDeletedEntries(store);
  const isChosen = (url: string): boolean => targetId === undefined || targetId === targetIdOf(url);
  return entries.filter(({ name, url }) => name === bucket && isChosen(url)).map((entry) => ({
    url: entry.url,
    open: (cleanup) =>
      new Promise((resolve, reject) => {
        // The copy stays open until the callback's promise resolves.
        sites.ofServer(entry).usePast(entry, async (storage) => {
          resolve(await openCopyReader(storage, true));
          await new Promise<void>((close) => cleanup.defer(close));
        }).catch(reject);
      }),
  }));
}

/** Omits the removals with which a take-over has ended the earlier bucket. No file was deleted. */
function endingAt(reader: CopyReader, endMs: number): CopyReader {
  const openKey: CopyReader["openKey"] = async (key) => {
    const found = await reader.openKey(key);
    const listStates = async (): Promise<ListedState[]> =>
      (await found.listStates()).filter(({ id, fromMs }) => id !== undefined || fromMs < endMs);
    return { ...found, listStates };
  };
  return { ...reader, openKey };
}

/** Returns no more than a listing of versions for a key that the caller may not read. */
async function readHistory(
  { store, bucket, info, access, remark }: Browsing,
  key: string,
  copies: Browsing["copies"],
): Promise<PastState[]> {
  await pollIfDue();
  if (!await access.mayList(key)) return [];
  const all = info ? await readVersions(store, { bucket, key }, !!info.versioning) : new Map();
  const versions = await withoutMovedVersions(all, { store, bucket, access });
  if (!await access.mayRead(key)) {
    return (await mergeStates(versions, [], access)).map(({ type: _, ...state }) => state);
  }
  const listed = await Array.fromAsync(copies, async ({ url, reader }) => {
    const listing = reader.openKey(key).then((found) => found.listStates());
    return await listing.catch((error) => remark(`${key} at ${url}`, error)) ?? [];
  });
  return await mergeStates(versions, listed, access, copies[0]?.unsent?.keys.get(key)?.lastMs);
}

/**
 * Returns whether a key that the caller may see below the folder had content at that time, or
 * without a time ever. The first candidate usually settles that. A large folder that the first
 * candidates leave in doubt is shown with a remark.
 */
async function hadFile(
  browsing: Browsing,
  folder: string,
  atMs: number | undefined,
  emit: Emit,
): Promise<boolean> {
  const reaching = browsing.copies
    .findIndex(({ reader }) => (reader.reachMs ?? Infinity) <= (atMs ?? 0));
  const copies = browsing.copies.slice(0, reaching + 1 || undefined);
  // A member must not learn the name of a folder whose files are all withheld.
  let mayName = browsing.access.findGrantedMs === undefined;
  const existed = async (key: string): Promise<boolean> => {
    const states = await readHistory(browsing, key, copies);
    mayName ||= states.length > 0;
    if (atMs === undefined) return states.length > 0;
    return states.find(({ fromMs }) => fromMs <= atMs)?.size !== undefined;
  };
  try {
    const candidates = listCandidates({ ...browsing, copies }, folder, atMs ?? Infinity);
    let readCount = 1;
    for await (const key of candidates) {
      if (await existed(key)) return true;
      for await (const keys of inBatches(candidates, CANDIDATE_CONCURRENCY)) {
        if ((readCount += keys.length) > CANDIDATES_MAX && mayName) {
          const message = `${folder} may have been empty at that time: open it to find out`;
          await emit({ kind: "remark", message });
          return true;
        }
        if ((await Promise.all(keys.map(existed))).includes(true)) return true;
        // This throws if the client has left.
        await emit({ kind: "progress", bytes: 0 });
      }
    }
    return false;
  } catch (error) {
    await browsing.remark(folder, error);
    return browsing.access.isAdmin;
  }
}

/** Yields the visible keys that may have existed then: those with an old version or a record. */
async function* listCandidates(
  { store, bucket, access, copies }: Browsing,
  prefix: string,
  atMs: number,
): AsyncGenerator<string> {
  async function* listChanged(): AsyncGenerator<string> {
    const scope = new KeyScope(prefix, true);
    for (const { reader, unsent } of copies) {
      // A deletion that is still queued has no record yet.
      const queued = [...unsent?.keys.keys() ?? []].filter((key) => key.startsWith(prefix));
      for (const keys of [queued, reader.scanRecorded(scope), reader.scanUnrecorded(scope)]) {
        for await (const key of keys) if (await access.mayRead(key)) yield key;
      }
    }
  }
  await using changed = listChanged();
  const query = { prefix, limit: CANDIDATE_PAGE_KEYS, skipsHashing: true };
  for await (const versions of allVersions(store, bucket, query)) {
    const old = versions.find((it) => it.kind === "object" && it.object.modifiedMs <= atMs);
    // If all files were overwritten, a record settles the question sooner than this listing.
    const key = old ? infoOf(old).key : (await changed.next()).value;
    if (key !== undefined && await access.mayList(key)) yield key;
  }
  yield* changed;
}

/** Sends the plaintext of a state from the nearest copy that has it intact. Throws S3Error. */
export async function readPast(
  server: RunningServer,
  { bucket, key, stateId }: StateAddress,
  access: PastAccess,
  send: SendState,
): Promise<void> {
  const { dataDir, encryptionKeys } = server.config;
  const info = await requireBucket(server.store, bucket);
  let failure = new S3Error("NoSuchKey", { message: "No copy has this state any longer." });
  for (const copy of await listBrowsed(server, info, { bucket, path: key }, access)) {
    await using cleanup = new AsyncDisposableStack();
    try {
      const viewer = { store: server.store, bucket, access, unsent: copy.unsent };
      const reader = limitReader(await openCopy(copy, cleanup), viewer);
      if (!mayUseCopy(access, info, reader)) continue;
      const found = await reader.openKey(key);
      const listed = (await found.listStates()).find(({ id }) => id === stateId);
      const state = await listed?.describe?.();
      if (listed === undefined || state === undefined) continue;
      if (!await access.mayFollow(findLinkTarget(reader, state.info, listed))) {
        failure = accessDenied("This state is a symbolic link to a file that you may not read.");
        break;
      }
      if (state.info.meta.encryption?.kind === "customer") {
        const message = "This state is encrypted with a client's key. Restore it in place.";
        failure = new S3Error("InvalidRequest", { message });
        break;
      }
      using object = await state.open();
      const masterKeys = openMasterKeys(dataDir, encryptionKeys, diskFiles);
      const stored = withholdEnd(new ContentCheck(object), object.info.size);
      const recorded = attributesAt(reader.record?.folders, state.info, listed.atMs);
      const { mtimeMs } = chooseAttributes(recorded, object) ?? recorded;
      return await send(object.info, decrypt(object.info, stored, masterKeys), mtimeMs);
    } catch (error) {
      const detailed = `${copy.url} cannot supply this state: ${systemReason(error)}`;
      failure = new S3Error("InvalidRequest", { message: access.isAdmin ? detailed : UNREADABLE });
    }
  }
  throw failure;
}

/** Returns the `linkTarget` of a state, or "" for a link whose copy does not name its target. */
function findLinkTarget(
  { record }: CopyReader,
  info: ObjectInfo,
  state: ListedState,
): string | undefined {
  // Earlier releases noted links only in the record of the folder, which is written with a delay.
  const isLinkAt = (atMs: number) => attributesAt(record?.folders, info, atMs).isLink;
  return info.meta.linkTarget ??
    ([state.atMs, (state.untilMs ?? Infinity) - 1].some(isLinkAt) ? "" : undefined);
}

/**
 * Yields the last bytes only once all are verified, so that a damaged download never completes. A
 * state that can be previewed is withheld entirely.
 */
async function* withholdEnd(check: ContentCheck, size: number): Body {
  const held: Uint8Array[] = [];
  for await (const chunk of check.transfer()) {
    const first = size > LIMITS.pastPreviewBytesMax && chunk.length > 0 ? held.shift() : undefined;
    // A source may reuse its buffer.
    held.push(new Uint8Array(chunk));
    if (first !== undefined) yield first;
  }
  if (check.doubt) throw new Error(`it cannot be verified, because ${check.doubt}`);
  yield* held;
}

function scanStore(store: Store<unknown>, bucket: string, scope: KeyScope) {
  return scope.scan(async function* (key, limit = LIMITS.listKeysMax) {
    const after = key === undefined ? undefined : { key, versionId: undefined };
    const query = { prefix: scope.prefix, after, limit, skipsHashing: true };
    for await (const [entry] of allVersions(store, bucket, query)) {
      if (entry !== undefined) yield infoOf(entry).key;
    }
  });
}

async function openCopy(copy: Copy, cleanup: AsyncDisposableStack): Promise<CopyReader> {
  const reader = await waitAtMost(systemTimers, OPEN_MS_MAX, copy.open(cleanup));
  if (reader === undefined) throw new Error("it does not answer");
  return reader;
}
