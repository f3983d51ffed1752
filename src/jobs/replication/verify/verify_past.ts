/** Reads the earlier states of keys back, with the checks of a restore. */

import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../base/errors.ts";
import { ImportStopped } from "../../import/import_contract.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { INSPECT_CONCURRENCY, type OpenTarget } from "../targets/destination.ts";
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
  inBatches,
  type PastStorage,
} from "../past/past_storage.ts";
import { AGELESS, type Horizon, HOURLY_MS } from "../past/retention.ts";
import { readBack } from "../../restore/read_back.ts";
import { preventsRestore, VERIFIED } from "../../finding.ts";
import { acceptLoss, CENSUS, findLoss } from "../past/census.ts";
import { countFailures, loadProgress, type PastProgress } from "../targets/progress.ts";
import { count } from "../../../base/quantities.ts";
import { findLostRecords } from "../past/lost_records.ts";
import { findQueuedMs } from "../sync/queue_drain.ts";

/** The records in one page. A mirror reads its whole directory for each page. */
const PAGE_RECORDS_MAX = 10_000;
const RECORD_LOST = "the record of a key's past is lost, so no restore finds its earlier " +
  "content: save it if you need it, and then add --delete-extra";
/** Matches the name of a trace, and the empty key with which a restore reports one. */
const TRACE = /^(?:$|witnesses\/|versions\/)/;
const FOLDERS_NAMED_MAX = 5;
/** The time for which a record that is being written may take to follow its witness. */
const TRACE_WAIT_MS_MAX = 30_000;

/** The server's own knowledge of the past, which reveals the loss of all of it. */
type KnownPast = Pick<PastProgress, "sinceMs" | "records">;

/** One finding for each earlier state. A damaged record has its name in place of a key. */
export interface PastPage {
  readonly findings: readonly KeyFinding[];
  /** The name after which the next page starts, or undefined at the end. */
  readonly next: string | undefined;
}

interface PastReading {
  readonly storage: PastStorage;
  /** Whether the bucket is gone, so that nothing else verifies the versions of its keys. */
  readonly isDeleted?: boolean;
  readonly admit: PastSample["admit"];
}

/** The part of the past that a drill reads. */
export interface PastSample {
  readonly known: KnownPast;
  readonly isBusy: () => Promise<boolean>;
  /** The keys of earlier failures, which are read first. */
  readonly suspects: readonly string[];
  /** The number of other keys, which are chosen at random. */
  readonly keysMax: number;
  /** Charges an object's size to the budget, or returns false if it does not fit. */
  readonly admit: (bytes: number) => boolean;
}

/** Reads a bounded number of records and bytes. Throws if the target is down. */
export async function verifyPastPage(
  storage: PastStorage,
  after: string,
  {
    known = {} as KnownPast,
    isDeleted = false,
    deletesOrphans = false,
    isBusy = () => Promise.resolve(false),
    bytesMax = VERIFY_BATCH_BYTES_MAX,
  } = {},
): Promise<PastPage> {
  const findings: KeyFinding[] = [];
  let [records, bytes] = [0, 0];
  const admit = (size: number): boolean => {
    bytes += size;
    return true;
  };
  const verify = (name: string) => verifyKey({ storage, isDeleted, admit }, name);
  for await (const names of inBatches(storage.listNamesAfter(after), INSPECT_CONCURRENCY)) {
    findings.push(...await inspectEach(names, "bytes", verify));
    records += names.length;
    if (records >= PAGE_RECORDS_MAX || bytes >= bytesMax) return { findings, next: names.at(-1) };
  }
  await verifyRecords(storage, findings, { known, isBusy }, deletesOrphans);
  return { findings, next: undefined };
}

/** Returns whether the queue, a retry, a comparison or an expiry may still write a record. */
export async function isBusy(open: OpenTarget): Promise<boolean> {
  if (await findQueuedMs(open) !== Infinity) return true;
  const progress = await loadProgress(open.store, open.bucket, open.target);
  const { hasUncounted = false, expiredMs } = progress.past ?? {};
  return countFailures(progress) > 0 || progress.isBehind || hasUncounted ||
    expiredMs === undefined;
}

/** Adds the losses of records to `findings`. It reads all records of the bucket. */
async function verifyRecords(
  storage: PastStorage,
  findings: KeyFinding[],
  { known, isBusy }: Pick<PastSample, "known" | "isBusy">,
  deletesOrphans = false,
): Promise<void> {
  // A damaged record has been reported, and its content would look like that of a lost one.
  const isDamaged = findings.some(({ key }) => key.startsWith(PASTS));
  const { orphans = [], isInDoubt = false } = isDamaged ? {} : await findTraces(storage, isBusy);
  for (const name of orphans) {
    if (isInDoubt) findings.push({ key: name, kind: "unverified", reason: "it has no record yet" });
    else if (deletesOrphans) await storage.delete(name);
    else findings.push({ key: name, kind: "different", reason: RECORD_LOST });
  }
  // The traces of a loss name it more exactly than the census does.
  const hasTraces = orphans.length > 0 && !isInDoubt && !deletesOrphans;
  const whole = await verifyWhole(storage, known, deletesOrphans);
  findings.push(...whole.filter(({ key }) => key !== CENSUS || !hasTraces));
}

/** Finds the traces of lost records. They are in doubt until the replicator has been idle once. */
async function findTraces(
  storage: PastStorage,
  isBusy: () => Promise<boolean>,
): Promise<{ readonly orphans: readonly string[]; readonly isInDoubt: boolean }> {
  let [orphans, isInDoubt] = [new Set(await findLostRecords(storage)), true];
  const endMs = performance.now() + TRACE_WAIT_MS_MAX;
  while (orphans.size > 0 && isInDoubt && performance.now() < endMs) {
    isInDoubt = await isBusy();
    // The loop needs no sleep, because `findLostRecords` waits whenever it finds a trace.
    orphans = orphans.intersection(new Set(await findLostRecords(storage)));
  }
  return { orphans: [...orphans], isInDoubt };
}

/** Verifies the bucket's record, and that the copy has as many records as it has received. */
async function verifyWhole(
  storage: PastStorage,
  known: KnownPast,
  acceptsLoss = false,
): Promise<KeyFinding[]> {
  const findings: KeyFinding[] = [];
  const record = await findBucketPast(storage);
  if (record === "damaged" || (record === undefined && known.sinceMs !== undefined)) {
    const reason = `the record of the bucket's past is ${record ?? "missing"}: ` +
      "add the target again to replace it";
    findings.push({ key: BUCKET_PAST, kind: "different", reason });
  }
  const loss = await findLoss(storage, known, typeof record === "object" ? record.horizonMs : 0);
  if (loss === "expiring") {
    findings.push({ key: CENSUS, kind: "unverified", reason: "an expiry has not finished" });
  } else if (loss !== undefined && acceptsLoss) await acceptLoss(storage, Date.now());
  else if (loss !== undefined) {
    const folders = loss.folders.slice(0, FOLDERS_NAMED_MAX).map((it) => JSON.stringify(it));
    const where = loss.folders.includes("") ? "" : `, such as in ${folders.join(", ")}`;
    const reason = `the copy has lost the past of ${count(loss.records, "key")}${where}, so a ` +
      "restore of an earlier time is incomplete: restore what you need from another copy, " +
      "and then run zs3 replication verify with --read --delete-extra";
    findings.push({ key: CENSUS, kind: "different", reason });
  }
  return findings;
}

/** Reads one key at a time, so that the suspects get the budget first. */
export async function verifyPastSample(
  storage: PastStorage,
  sample: PastSample,
): Promise<KeyFinding[]> {
  const findings: KeyFinding[] = [];
  for await (const name of drawNames(storage, sample)) {
    findings.push(...await verifyKey({ storage, admit: sample.admit }, name));
  }
  // The census misses the loss of an uncounted record, which an earlier failure may have been.
  if (sample.suspects.some((key) => TRACE.test(key))) {
    await verifyRecords(storage, findings, sample);
  } else findings.push(...await verifyWhole(storage, sample.known));
  return findings;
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
        findings.push({ key, kind: "unverified", reason: `${subject} exceeds the budget` });
        continue;
      }
      await storage.pace?.(content.info.size);
      const read = await readBack({ versions: [{ kind: "object", ...content }] }) ?? VERIFIED;
      if (read.kind !== "verified" && preventsRestore(read)) throw new Error(read.reason);
      findings.push({ key, ...read });
    } catch (error) {
      if (error instanceof ImportStopped) throw error.cause;
      if (error instanceof RemoteError && error.isRetryable) throw error;
      // The expiry and the copying of changes run concurrently.
      if (!retain(states, await findHorizon(storage)).includes(state)) continue;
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

async function findHorizon(storage: PastStorage): Promise<Horizon> {
  const record = await findIntactBucketPast(storage);
  if (record === undefined) return AGELESS;
  return { expiredMs: reachOf(record, Date.now()), dailyMs: Date.now() - HOURLY_MS };
}
