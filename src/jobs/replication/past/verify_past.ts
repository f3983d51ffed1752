/** Reads the earlier states of keys back, with the checks of a restore. */

import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../base/errors.ts";
import { ImportStopped } from "../../import/import_contract.ts";
import { ContentCheck } from "../../import/source_content.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { INSPECT_CONCURRENCY } from "../destination.ts";
import { inspectEach, type KeyFinding, VERIFY_BATCH_BYTES_MAX } from "../walk.ts";
import { BUCKET_PAST } from "./bucket_past.ts";
import { type KeyState, pastNameOf, PASTS, retain } from "./key_past.ts";
import {
  type CopiedKey,
  type CopiedObject,
  describeSaved,
  findBucketPast,
  findPast,
  findVersionOf,
  inBatches,
  type PastStorage,
} from "./past_storage.ts";

/** The records in one page. A mirror reads its whole directory for each page. */
const PAGE_RECORDS_MAX = 10_000;

/** One finding for each earlier state. A damaged record has its name in place of a key. */
export interface PastPage {
  readonly findings: readonly KeyFinding[];
  /** The name after which the next page starts, or undefined at the end. */
  readonly next: string | undefined;
}

interface PastReading {
  readonly storage: PastStorage;
  readonly keepMs: number;
  /** Whether the bucket is gone, so that nothing else verifies the versions of its keys. */
  readonly isDeleted?: boolean;
  readonly admit: PastSample["admit"];
}

/** The part of the past that a drill reads. */
export interface PastSample {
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
  { isDeleted = false, bytesMax = VERIFY_BATCH_BYTES_MAX } = {},
): Promise<PastPage> {
  const record = await findBucketPast(storage);
  const findings: KeyFinding[] = [];
  if (record === "damaged" && after === "") {
    const reason = "the record of the bucket's past is damaged: add the target again to replace it";
    findings.push({ key: BUCKET_PAST, kind: "different", reason });
  }
  let [records, bytes] = [0, 0];
  const admit = (size: number): boolean => {
    bytes += size;
    return true;
  };
  const keepMs = typeof record === "object" ? record.keepMs : Infinity;
  const verify = (name: string) => verifyKey({ storage, keepMs, isDeleted, admit }, name);
  for await (const names of inBatches(storage.listNamesAfter(after), INSPECT_CONCURRENCY)) {
    findings.push(...await inspectEach(names, "bytes", verify));
    records += names.length;
    if (records >= PAGE_RECORDS_MAX || bytes >= bytesMax) return { findings, next: names.at(-1) };
  }
  return { findings, next: undefined };
}

/** Reads one key at a time, so that the suspects get the budget first. */
export async function verifyPastSample(
  storage: PastStorage,
  keepMs: number,
  sample: PastSample,
): Promise<KeyFinding[]> {
  const findings: KeyFinding[] = [];
  for await (const name of drawNames(storage, sample)) {
    findings.push(...await verifyKey({ storage, keepMs, admit: sample.admit }, name));
  }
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
  const { storage, keepMs, admit } = reading;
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
      using object = await content.open();
      await new ContentCheck(object).drain(() => object.body());
      findings.push({ key, kind: "verified" });
    } catch (error) {
      if (error instanceof ImportStopped) throw error.cause;
      if (error instanceof RemoteError && error.isRetryable) throw error;
      // The expiry and the copying of changes run concurrently.
      if (!retain(states, keepMs, Date.now()).includes(state)) continue;
      if (!isDeepStrictEqual(past, await findPast(storage, name))) {
        return [...findings, {
          key,
          kind: "unverified",
          reason: "its past changed while it was read",
        }];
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
