/** Runs one step of `zs3 replication verify`: the local keys, the target's, and their past. */

import { eachLimited } from "../../base/async/concurrency.ts";
import { isKey } from "../../store/names.ts";
import { commonPrefix, copiesDeletions, findRule } from "../../store/rules/replication_targets.ts";
import { type DifferenceKind, preventsRestore } from "../finding.ts";
import { type Depth, INSPECT_CONCURRENCY, type OpenTarget } from "./destination.ts";
import { DRILL_OBJECTS_MAX } from "./drill.ts";
import { readVersions } from "./local_keys.ts";
import { resendLost } from "./lost_copies.ts";
import { type PastPage, verifyPastPage } from "./past/verify_past.ts";
import { changeProof, proofNameOf } from "./proof.ts";
import { type KeyFinding, walk } from "./walk.ts";

export interface VerifyQuery {
  readonly depth: Exclude<Depth, "record">;
  /** The `next` of the previous step. */
  readonly after?: string | undefined;
  /** Whether to delete the copies of the keys and versions that the server no longer has. */
  readonly deletesExtra?: boolean;
}

/** The response of the endpoint. Each compared key is verified, unverified or a difference. */
export interface VerifiedBatch {
  readonly differences: readonly Difference[];
  /** The keys without a difference whose content could not be compared. */
  readonly unverified: readonly Omit<Difference, "kind">[];
  readonly verified: number;
  readonly compared: number;
  /** The number of earlier states that were read back intact. They do not count as keys. */
  readonly pastStates?: number;
  /** The keys whose extra copies were deleted. */
  readonly deleted?: readonly string[];
  /** The position to pass as `after`, or undefined at the end. */
  readonly next?: string | undefined;
  /** Whether a rule copies deletions. */
  readonly deletes: boolean;
}

interface Difference {
  readonly key: string;
  readonly kind: DifferenceKind;
  readonly reason: string;
}

interface Step {
  readonly findings: readonly KeyFinding[];
  readonly next: string | undefined;
}

/** Precedes a continuation token of the target in a position. No key starts with it. */
const TARGET_POSITION = "../";
/** Precedes the name of a record of the past in a position. */
const PAST_POSITION = "../../";
/**
 * The state of `verify --read`, which is the first character of its positions. It only increases.
 */
const [NOTHING_READ, PASSING, FAILED] = [0, 1, 2];
const EXTRA_REMEDY = ". Files that are removed or renamed by hand keep their copies: restore " +
  "what you need, and then run zs3 replication verify with --delete-extra";

/** Has lost copies sent again. At the depth "bytes", also records the result in the proof. */
export async function verifyBatch(
  open: OpenTarget,
  { depth, after = "", deletesExtra = false }: VerifyQuery,
): Promise<VerifiedBatch> {
  const position = (depth === "bytes" ? after.slice(1) : after) || undefined;
  const pastAfter = position?.startsWith(PAST_POSITION) ? position.slice(PAST_POSITION.length) : "";
  const step = pastAfter
    ? { findings: [], next: undefined }
    : await inspectNext(open, depth, position);
  const { findings: present, deleted } = deletesExtra
    ? await deleteExtras(open, step.findings, depth)
    : { ...step, deleted: undefined };
  const past = depth === "bytes" && step.next === undefined && open.target.keepMs
    ? await open.destination.usePast?.((storage) => verifyPastPage(storage, pastAfter))
    : undefined;
  const findings = [...present, ...past?.findings ?? []];
  const next = past?.next ? PAST_POSITION + past.next : step.next;
  const state = depth === "bytes"
    ? await recordProof(open, { findings, next }, Number(after[0]) || NOTHING_READ)
    : "";
  return {
    ...(past ? tallyPast(past, present) : tally(present)),
    ...(deleted && { deleted }),
    next: next && state + next,
    deletes: copiesDeletions(open.target),
  };
}

/** Counts a page of the past, together with the findings for present keys. */
export function tallyPast(
  { findings }: PastPage,
  present: readonly KeyFinding[] = [],
): Omit<VerifiedBatch, "deletes"> {
  const others = findings.filter(({ kind }) => kind !== "verified");
  return { ...tally([...present, ...others]), pastStates: findings.length - others.length };
}

export function tally(findings: readonly KeyFinding[]): Omit<VerifiedBatch, "deletes"> {
  const differences: Difference[] = [];
  const unverified: Omit<Difference, "kind">[] = [];
  for (const found of findings) {
    if (found.kind === "verified") continue;
    const { key, kind, reason } = found;
    if (kind === "unverified") unverified.push({ key, reason });
    else differences.push({ key, kind, reason: kind === "extra" ? reason + EXTRA_REMEDY : reason });
  }
  const verified = findings.length - differences.length - unverified.length;
  return { differences, unverified, verified, compared: findings.length };
}

async function inspectNext(open: OpenTarget, depth: Depth, position?: string): Promise<Step> {
  const { target, destination } = open;
  const token = position?.startsWith(TARGET_POSITION)
    ? position.slice(TARGET_POSITION.length)
    : undefined;
  if (token === undefined) {
    for await (const inspected of walk(open, depth, position)) {
      const settled = await resendLost(open, inspected);
      // A queued change is a difference, but it must not fail the proof that reading records.
      return { findings: depth === "bytes" ? settled : inspected, next: inspected.at(-1)?.key };
    }
    // A walk of an empty bucket sends no request, and so would pass during an outage.
    await destination.ping();
  }
  // An object that only the target has is expected unless its rule copies deletions.
  if (!copiesDeletions(target)) return { findings: [], next: undefined };
  const covers = (key: string): boolean => findRule(target, key)?.copiesDeletions === true;
  const page = await destination.findExtras({ prefix: commonPrefix(target), covers, token });
  const reason = "only the target has this object";
  return {
    findings: page.keys.map((key) => ({ key, kind: "extra", reason })),
    next: page.token && TARGET_POSITION + page.token,
  };
}

/** Deletes the extra copies, and replaces their findings with the state afterwards. */
async function deleteExtras(
  { store, bucket, destination, target: { keepMs } }: OpenTarget,
  before: readonly KeyFinding[],
  depth: Depth,
): Promise<{ findings: KeyFinding[]; deleted: string[] }> {
  const findings = before.filter(({ kind }) => kind !== "extra");
  const deleted: string[] = [];
  await eachLimited(before, INSPECT_CONCURRENCY, async ({ key, kind }) => {
    if (kind !== "extra") return;
    // The extra copy may be the only content of a state that is due. The next expiry counts it.
    const usage = { objects: 0, bytes: 0 };
    const keeping = keepMs ? { keepMs, nowMs: Date.now(), usage } : undefined;
    if (!isKey(key) || (await destination.copy(key, true, false, keeping)).outcome === "kept") {
      const reason =
        "only the target has this object, and another writer stored it: delete it there";
      return void findings.push({ key, kind: "newer", reason });
    }
    deleted.push(key);
    const versions = await readVersions(store, { bucket, key }, true);
    if (versions.size === 0) return;
    // The replicator does not serialize this deletion, which may have hit a concurrent copy.
    await destination.copy(key, false, false, keeping);
    findings.push({ key, ...await destination.inspect({ key, versions }, depth) });
  });
  return { findings, deleted };
}

/** Stores failures immediately, and a success at the end. Returns the new state of the run. */
async function recordProof(
  { store, bucket, target }: OpenTarget,
  { findings, next }: Step,
  earlier: number,
): Promise<number> {
  const { differences, verified } = tally(findings);
  const failures = differences.filter(preventsRestore).map(({ key, reason }) => ({
    bucket,
    key,
    reason,
  }));
  const found = failures.length > 0 ? FAILED : verified > 0 ? PASSING : NOTHING_READ;
  const state = Math.max(earlier, found);
  if (found === FAILED || (next === undefined && state !== FAILED)) {
    await changeProof(store, proofNameOf(bucket, target), (proof) => {
      const others = (proof.failures ?? []).filter((failure) => failure.bucket !== bucket);
      return {
        failures: [...others, ...failures.slice(0, DRILL_OBJECTS_MAX)],
        ...(state === PASSING && others.length === 0 && { provedMs: Date.now() }),
      };
    });
  }
  return state;
}
