/** Runs one step of `zs3 replication verify` for a bucket, and records the check's result. */

import { Account } from "../../../jobs/account.ts";
import { preventsRestore } from "../../../jobs/finding.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { judgeCheck, judgeError, type Verdict } from "../targets/check.ts";
import type { BucketTarget } from "../targets/destination.ts";
import {
  addChecks,
  addPassed,
  findLastCheck,
  listPlaces,
  type Proof,
  proofNameOf,
  recordCheck,
  saveProof,
  type UnrestorableCopy,
} from "../targets/proof.ts";
import { enterBatch } from "./batch_account.ts";
import { DRILL_OBJECTS_MAX } from "./drill.ts";
import type { VerifiedBatch, VerifyQuery } from "./verify_batch.ts";

/** Precedes the state of a run in a position. No key, and no position of a batch, starts with it. */
const STATE_POSITION = "../../../";
/** The state of a run, which only increases. */
const NOTHING_READ = 0;
const PASSING = 1;
const INCOMPLETE = 2;
const FAILED = 3;
const LACKING = 4; // the run has failed, and a copy that a restore needs is still lost

/** Throws the errors of `verify`. A RemoteError becomes the result of the check. */
export async function verifyStep(
  store: ObjectStore,
  place: BucketTarget,
  query: VerifyQuery,
  verify: (query: VerifyQuery) => Promise<VerifiedBatch>,
): Promise<VerifiedBatch> {
  const { depth, after = "" } = query;
  const kind = depth === "bytes" ? "read" : "verify";
  const hasState = after.startsWith(STATE_POSITION);
  const earlier = hasState && Number(after[STATE_POSITION.length]) || NOTHING_READ;
  const position = hasState ? after.slice(STATE_POSITION.length + 1) : after;
  const batch = await verify({ ...query, after: position }).catch(async (error) => {
    if (error instanceof RemoteError) await recordCheck(store, [place], kind, judgeError(error));
    throw error;
  });
  const state = await recordBatch(store, place, kind, batch, earlier);
  const { repaired: _, next, ...response } = batch;
  // A comparison proves nothing, so it needs no state until it has a finding.
  const prefix = kind === "verify" && state <= PASSING ? "" : STATE_POSITION + state;
  return { ...response, next: next && prefix + next };
}

/** Stores a failure immediately, and a success at the end. Returns the new state of the run. */
async function recordBatch(
  store: ObjectStore,
  place: BucketTarget,
  kind: "verify" | "read",
  batch: VerifiedBatch,
  earlier: number,
): Promise<number> {
  const { bucket, target } = place;
  const account = new Account();
  enterBatch(account, batch, (key) => `${bucket}/${key}`);
  const verdict = judgeCheck(account);
  const remaining = batch.differences.filter(({ key }) => !batch.repaired?.includes(key));
  const passing = batch.verified > 0 ? PASSING : NOTHING_READ;
  const failing = remaining.some(preventsRestore) ? LACKING : FAILED;
  const found = { passed: passing, incomplete: INCOMPLETE, failed: failing, unreachable: failing };
  const state = Math.max(earlier, found[verdict.result]);
  const isLast = batch.next === undefined;
  const isDecided = state > PASSING ? state > earlier && earlier < FAILED : isLast;
  // A key that waits for its first copy fails the check, but is no fault of the copy.
  const faults = kind === "read" ? remaining.filter(({ isPending }) => !isPending) : [];
  if (!isDecided && !isLast && faults.length === 0) return state;
  const name = proofNameOf(bucket, target);
  const places = isLast
    ? await listPlaces(store, (it) => proofNameOf(it.bucket, it.target) === name)
    : [];
  const replaceOwn = (old: readonly UnrestorableCopy[] = [], own: typeof faults) => [
    ...old.filter((it) => it.bucket !== bucket),
    ...own.slice(0, DRILL_OBJECTS_MAX).map(({ key, reason }) => ({ bucket, key, reason })),
  ];
  await saveProof(store, name, (old) => {
    const settled = old.hasStateFault
      ? withStateFault(verdict, findLastCheck(old, place))
      : verdict;
    let proof: Proof = isDecided ? addChecks(old, [place], kind, settled) : old;
    if (kind === "verify") return proof;
    const lost = faults.filter(preventsRestore);
    if (lost.length > 0 || (isLast && state < LACKING)) {
      proof = { ...proof, failures: replaceOwn(old.failures, lost) };
    }
    const replaced = faults.filter((it) => it.kind === "newer");
    if (replaced.length > 0 || (isLast && state < FAILED)) {
      proof = { ...proof, replaced: replaceOwn(old.replaced, replaced) };
    }
    if (!isLast) return proof;
    if (state > PASSING) {
      return { ...proof, passed: (proof.passed ?? []).filter((it) => it.bucket !== bucket) };
    }
    const passed = { bucket, timeMs: Date.now(), hasObjects: state === PASSING };
    return { ...proof, ...addPassed(proof, passed, places.map((it) => it.bucket)) };
  });
  return state;
}

/** Adds to a bucket's verdict that the last attempt to read the users and settings has failed. */
function withStateFault(own: Verdict, last: Verdict | null): Verdict {
  if (last?.result === "failed") return last;
  if (own.result !== "passed") return own;
  return { result: "incomplete", reason: "the users and settings were not read back" };
}
