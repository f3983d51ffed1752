/** Reads the earlier states of keys back, with the checks of a restore. */

import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../base/errors.ts";
import { ImportStopped } from "../../../jobs/import_contract.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { type BucketTarget, INSPECT_CONCURRENCY } from "../targets/destination.ts";
import { inspectEach, type KeyFinding, VERIFY_BATCH_BYTES_MAX } from "../sync/walk.ts";
import { BUCKET_PAST, reachOf } from "../past/bucket_past.ts";
import { type KeyState, pastNameOf, PASTS, retain } from "../past/key_past.ts";
import {
  type CopiedKey,
  type CopiedObject,
  describeSaved,
  findBucketPast,
  findIntactBucketPast,
  findPast,
  findVersionOf,
  type PastStorage,
} from "../past/past_storage.ts";
import { AGELESS, type Horizon, HOURLY_MS } from "../past/retention.ts";
import { readBack } from "../../restore/read_back.ts";
import { preventsRestore, VERIFIED } from "../../../jobs/finding.ts";
import { loadHorizonMs, loadProgress, type PastProgress } from "../targets/progress.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { decodeDocument, encodeDocument } from "../format/reserved_objects.ts";
import { findLosses, PAST_MANIFEST } from "../past/past_manifest.ts";
import { inBatches } from "../../../base/async/concurrency.ts";

/** The records in one page. A mirror reads its whole directory for each page. */
const PAGE_RECORDS_MAX = 10_000;
/** The document that names the losses which the owner has accepted. */
const ACCEPTED = "accepted-losses";
/** Ends the reason for a state that a drill does not read. */
export const OVER_BUDGET = "exceeds the budget";
const REMEDY = "zs3 replication verify with --accept-losses ends this report, and deletes nothing";

/** The server's own knowledge of the past, which reveals the loss of all of it. */
interface KnownPast extends Pick<PastProgress, "sinceMs" | "manifest"> {
  /** Reads the server's present horizon. A full target loses expired content before it has that. */
  readonly loadHorizonMs?: () => Promise<number>;
}

/** One finding for each earlier state. A damaged record has its name in place of a key. */
export interface PastPage {
  readonly findings: readonly KeyFinding[];
  /** The name after which the next page starts, or undefined at the end. */
  readonly next: string | undefined;
  /** The keys of the losses that this run has accepted. */
  readonly accepted?: readonly string[];
}

interface PastReading {
  readonly storage: PastStorage;
  readonly known: KnownPast;
  /** Whether the bucket is gone, so that nothing else verifies the versions of its keys. */
  readonly isDeleted?: boolean;
  readonly admit: PastSample["admit"];
}

/** The part of the past that a drill reads. */
export interface PastSample {
  readonly known: KnownPast;
  /** The keys of earlier failures, which are read first. */
  readonly suspects: readonly string[];
  /** The number of other keys, which are chosen at random. */
  readonly keysMax: number;
  /** Charges an object's size to the budget, or returns false if it does not fit. */
  readonly admit: (bytes: number) => boolean;
}

/** Returns the stored progress of a target's past, or undefined if the target keeps none. */
export async function loadKnownPast(
  store: ObjectStore,
  { bucket, target }: BucketTarget,
): Promise<(PastProgress & KnownPast) | undefined> {
  const { past } = await loadProgress(store, bucket, target);
  return past && { ...past, loadHorizonMs: () => loadHorizonMs(store, bucket, target.id) };
}

/** Reads a bounded number of records and bytes. Throws if the target is down. */
export async function verifyPastPage(
  storage: PastStorage,
  after: string,
  {
    known = {} as KnownPast,
    isDeleted = false,
    acceptsLosses = false,
    bytesMax = VERIFY_BATCH_BYTES_MAX,
  } = {},
): Promise<PastPage> {
  const findings: KeyFinding[] = [];
  let records = 0;
  let bytes = 0;
  const admit = (size: number): boolean => {
    bytes += size;
    return true;
  };
  const verify = (name: string) => verifyKey({ storage, known, isDeleted, admit }, name);
  for await (const names of inBatches(storage.listNamesAfter(after), INSPECT_CONCURRENCY)) {
    findings.push(...await inspectEach(names, "bytes", verify));
    records += names.length;
    if (records >= PAGE_RECORDS_MAX || bytes >= bytesMax) return { findings, next: names.at(-1) };
  }
  const accepted = acceptsLosses ? [] : undefined;
  findings.push(...await verifyWhole(storage, known, accepted));
  return { findings, next: undefined, ...(accepted && { accepted }) };
}

/**
 * Verifies the bucket's record, and that the copy has the records which its manifest lists. With
 * `accepting`, the losses are accepted, and their keys are added to that list.
 */
async function verifyWhole(
  storage: PastStorage,
  known: KnownPast,
  accepting?: string[],
): Promise<KeyFinding[]> {
  const findings: KeyFinding[] = [];
  const record = await findBucketPast(storage);
  if (record === "damaged" || (record === undefined && known.sinceMs !== undefined)) {
    const reason = `the record of the bucket's past is ${record ?? "missing"}: ` +
      "add the target again to replace it";
    findings.push({ key: BUCKET_PAST, kind: "different", reason });
  }
  const horizonMs = typeof record === "object" ? record.horizonMs ?? 0 : 0;
  const losses = await listLosses(storage, known, horizonMs);
  if (losses.size === 0) return findings;
  const bytes = await storage.read(ACCEPTED);
  const accepted = new Set(bytes && decodeDocument<string[]>(bytes));
  const open = [...losses].filter(([id]) => !accepted.has(id)).map(([, finding]) => finding);
  if (accepting === undefined) return findings.concat(open);
  for (const { key } of open) accepting.push(key);
  if (open.length > 0) await storage.write(ACCEPTED, encodeDocument([...losses.keys()]));
  return findings;
}

/** Returns the losses that have not expired, each by an id that a later loss does not have. */
async function listLosses(
  storage: PastStorage,
  known: KnownPast,
  horizonMs: number,
): Promise<Map<string, KeyFinding>> {
  const found = await findLosses(storage);
  const losses = new Map<string, KeyFinding>();
  if (found ? found.followsLoss && found.sinceMs > horizonMs : known.manifest !== undefined) {
    const reason = `the copy has lost the manifest of its past, and may lack records: ${REMEDY}`;
    losses.set(`${found?.sinceMs}`, { key: PAST_MANIFEST, kind: "different", reason });
  }
  const { folders = [], untilMs = 0 } = found?.shortfall ?? {};
  for (const key of untilMs > horizonMs ? folders : []) {
    const reason = `the copy has lost records of this folder's past: ${REMEDY}`;
    losses.set(`folder ${key}`, { key: key || "/", kind: "different", reason });
  }
  const expiredMs = await known.loadHorizonMs?.() ?? 0;
  for (const [key, changedMs, serial] of found?.records ?? []) {
    if (expiredMs > 0 && changedMs <= expiredMs) continue;
    const reason = `the copy has lost the record of this key's past: ${REMEDY}`;
    losses.set(`${serial} ${key}`, { key, kind: "different", reason });
  }
  return losses;
}

/** Reads one key at a time, so that the suspects get the budget first. */
export async function verifyPastSample(
  storage: PastStorage,
  sample: PastSample,
): Promise<KeyFinding[]> {
  const findings: KeyFinding[] = [];
  for await (const name of drawNames(storage, sample)) {
    findings.push(...await verifyKey({ ...sample, storage }, name));
  }
  return findings.concat(await verifyWhole(storage, sample.known));
}

/** Yields the records of the suspects, and then a reservoir sample of the others. */
async function* drawNames(
  storage: PastStorage,
  { suspects, keysMax }: PastSample,
): AsyncGenerator<string> {
  const suspected = new Set([...suspects, ...suspects.map(pastNameOf)]);
  const drawn: string[] = [];
  let seen = 0;
  for await (const name of storage.listNames(PASTS)) {
    if (suspected.has(name)) yield name;
    else if (++seen <= keysMax) drawn.push(name);
    else if (Math.random() < keysMax / seen) drawn[Math.floor(Math.random() * keysMax)] = name;
  }
  yield* drawn;
}

async function verifyKey(reading: PastReading, name: string): Promise<KeyFinding[]> {
  const { storage, admit } = reading;
  const past = await findPast(storage, name);
  if (past === undefined) return [];
  if (past === "damaged") {
    return [{ key: name, kind: "different", reason: "this record of a key's past is damaged" }];
  }
  const { key, states } = past;
  const copied = await storage.findKey(key);
  const findings: KeyFinding[] = [];
  for (const state of states) {
    if (state.id === undefined || state.untilMs === undefined) continue;
    const subject = `its content before ${new Date(state.untilMs).toISOString()}`;
    try {
      const content = await findContent(reading, copied, state);
      if (content === undefined) continue;
      if (!admit(content.info.size)) {
        findings.push({ key, kind: "unverified", reason: `${subject} ${OVER_BUDGET}` });
        continue;
      }
      await storage.pace?.(content.info.size);
      const read = await readBack({ versions: [{ kind: "object", ...content }] }) ?? VERIFIED;
      const isFault = read.kind !== "verified" && read.kind !== "archived";
      if (isFault && preventsRestore(read)) throw new Error(read.reason);
      findings.push({ key, ...read });
    } catch (error) {
      if (error instanceof ImportStopped) throw error.cause;
      if (error instanceof RemoteError && error.isRetryable) throw error;
      // The expiry and the copying of changes run concurrently.
      if (!retain(states, await findHorizon(reading)).includes(state)) continue;
      if (!isDeepStrictEqual(past, await findPast(storage, name))) {
        const reason = "its past changed while it was read";
        return [...findings, { key, kind: "unverified", reason }];
      }
      const reason = `${subject} cannot be restored or sent again: ${messageOf(error)}`;
      findings.push({ key, kind: "different", reason });
    }
  }
  return findings;
}

/** Omits the content of a version that still exists, which is verified with its key. */
async function findContent(
  { storage, isDeleted }: PastReading,
  copied: CopiedKey,
  { id, saved }: KeyState,
): Promise<CopiedObject | undefined> {
  const { current } = copied;
  if (saved === undefined) return id === current?.id ? current?.describe() : undefined;
  const mayShare = saved.savedHash !== undefined || storage.readsVersions;
  const isShared = mayShare && !isDeleted && await findVersionOf(saved, copied) !== undefined;
  return isShared ? undefined : describeSaved(storage, saved);
}

async function findHorizon({ storage, known }: PastReading): Promise<Horizon> {
  const record = await findIntactBucketPast(storage);
  if (record === undefined) return AGELESS;
  const expiredMs = Math.max(reachOf(record, Date.now()), await known.loadHorizonMs?.() ?? 0);
  return { expiredMs, dailyMs: Date.now() - HOURLY_MS };
}
