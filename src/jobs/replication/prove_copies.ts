/** Reads copies back as a restore does, and has those that fail sent again. */

import { isDeepStrictEqual } from "node:util";
import { eachLimited } from "../../base/async/concurrency.ts";
import { hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import { findObject } from "../../store/find_object.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { ReplicationTarget } from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import { type ComparedBatch, tally, type Verdict } from "../remote/compare_bucket.ts";
import { isReplica } from "../remote/marker.ts";
import { listQueuedKeys } from "./copy_guard.ts";
import { COPY_GONE, type Destination } from "./destination.ts";
import { addFailures, type Failure } from "./progress.ts";

const READ_CONCURRENCY = 4;
const CHANGING: Verdict = { kind: "unverified", reason: "it changed while its copy was read" };

export interface ProvedTarget {
  readonly store: Store<unknown>;
  readonly bucket: string;
  readonly target: ReplicationTarget;
  readonly destination: Destination;
}

/** Returns the result for each key. Throws RemoteError if the target fails as a whole. */
export async function proveCopies(
  { store, bucket, target, destination }: ProvedTarget,
  keys: readonly string[],
): Promise<Omit<ComparedBatch, "last">> {
  const find = (key: string) => findObject(store, { bucket, key, isBackground: true });
  const verdicts = new Map<string, Verdict>();
  const suspects: ObjectInfo[] = [];
  await destination.connect();
  await eachLimited(keys, READ_CONCURRENCY, async (key) => {
    const info = await find(key);
    const verdict = info === undefined ? CHANGING : await proveCopy(destination, info);
    verdicts.set(key, verdict);
    if (info !== undefined && needsResend(info, verdict)) suspects.push(info);
  });
  // A copy differs legitimately while a change is queued, or was sent during the check.
  const queued = suspects.length === 0 ? new Set() : await listQueuedKeys(store, bucket, target);
  const resends: Failure[] = [];
  for (const info of suspects) {
    const { key } = info;
    const verdict = verdicts.get(key) ?? CHANGING;
    const hasArrived = "isOutdated" in verdict &&
      (await destination.confirm(info)).kind === "present";
    if (queued.has(key) || hasArrived || !isDeepStrictEqual(await find(key), info)) {
      verdicts.set(key, CHANGING);
    } else if ("reason" in verdict) {
      const { reason } = verdict;
      resends.push({ key, kind: "write", reason, isDamaged: true, attempts: 0, retryAtMs: 0 });
    }
  }
  await addFailures(store, bucket, target, resends);
  return tally(verdicts);
}

async function proveCopy(
  destination: Destination,
  info: ObjectInfo,
): Promise<Verdict & { readonly isOutdated?: true }> {
  const confirmation = await destination.confirm(info);
  if (confirmation.kind === "lost") {
    const { reason } = confirmation;
    return { kind: reason === COPY_GONE ? "missing" : "different", reason, isOutdated: true };
  }
  if (confirmation.kind === "unlisted") {
    return { kind: "unlisted", reason: "the target does not list it, so a restore would miss it" };
  }
  return await destination.readBack(info) ??
    { kind: "unverified", reason: "it came from the target, which no longer has it" };
}

/** A copy by release 0.3.0 may lack a hash, which a new copy has unless the original lacks it too. */
function needsResend(info: ObjectInfo, { kind }: Verdict): boolean {
  if (kind === "unverified") return hashStateOf(info) !== UNPROVEN && !isReplica(info);
  return kind === "missing" || kind === "different";
}
