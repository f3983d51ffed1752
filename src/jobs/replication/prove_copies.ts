/** Reads copies back as a restore does, and has those that fail sent again. */

import { isDeepStrictEqual } from "node:util";
import { eachLimited } from "../../base/async/concurrency.ts";
import { allObjects, allVersions, infoOf } from "../../store/all_versions.ts";
import { hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import { findObject } from "../../store/find_object.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import {
  commonPrefix,
  findRule,
  type ReplicationTarget,
} from "../../store/rules/replication_targets.ts";
import type { Store } from "../../store/store.ts";
import { type ComparedBatch, tally, type Verdict } from "../remote/compare_bucket.ts";
import { isReplica } from "../remote/marker.ts";
import { listQueuedKeys } from "./copy_guard.ts";
import { COPY_GONE, type Destination } from "./destination.ts";
import { addFailures, type Failure } from "./progress.ts";

const READ_CONCURRENCY = 4;
const CHANGING: Verdict = { kind: "unverified", reason: "it changed while its copy was read" };
const NO_VERSIONS: Verdict = {
  kind: "unverified",
  reason: "it has no current version, and the target has no other",
};

export interface ProvedTarget {
  readonly store: Store<unknown>;
  readonly bucket: string;
  readonly target: ReplicationTarget;
  readonly destination: Destination;
}

export interface CopiedKey {
  readonly key: string;
  /** The number of bytes that reading its copy back downloads. */
  readonly size: number;
  readonly modifiedMs: number;
}

/** Yields the keys whose content the target holds. A server-wide one holds all their versions. */
export async function* listCopiedKeys(
  { store, bucket, target }: Omit<ProvedTarget, "destination">,
  after?: string,
): AsyncGenerator<CopiedKey> {
  const prefix = commonPrefix(target);
  if (target.serverTargetId === undefined) {
    for await (const info of allObjects(store, bucket, { prefix, after })) {
      if (findRule(target, info.key) !== undefined) yield info;
    }
    return;
  }
  const position = after === undefined ? undefined : { key: after, versionId: undefined };
  for await (const versions of allVersions(store, bucket, { prefix, after: position })) {
    const sizes = versions.flatMap((each) => each.kind === "object" ? each.object.size : []);
    const [newest] = versions.map(infoOf);
    if (newest === undefined || sizes.length === 0) continue;
    yield { ...newest, size: sizes.reduce((sum, size) => sum + size, 0) };
  }
}

/** Returns the result for each key. Throws RemoteError if the target fails as a whole. */
export async function proveCopies(
  { store, bucket, target, destination }: ProvedTarget,
  keys: readonly string[],
): Promise<Omit<ComparedBatch, "last">> {
  const find = (key: string) => findObject(store, { bucket, key, isBackground: true });
  const verdicts = new Map<string, Verdict>();
  const suspects = new Map<string, ObjectInfo | undefined>();
  await destination.connect();
  await eachLimited(keys, READ_CONCURRENCY, async (key) => {
    const info = await find(key);
    // A key without a current object may still have noncurrent versions on the target.
    const verdict = info === undefined
      ? await destination.readBack({ bucket, key }) ?? NO_VERSIONS
      : await proveCopy(destination, info);
    verdicts.set(key, verdict);
    if (needsResend(info, verdict)) suspects.set(key, info);
  });
  // A copy differs legitimately while a change is queued, or was sent during the check.
  const queued = suspects.size === 0 ? new Set() : await listQueuedKeys(store, bucket, target);
  const resends: Failure[] = [];
  for (const [key, info] of suspects) {
    const verdict = verdicts.get(key) ?? CHANGING;
    const hasArrived = info !== undefined && "isOutdated" in verdict &&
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

/** A copy by release 0.3.0 may lack a hash. A new copy has one if the original does. */
function needsResend(info: ObjectInfo | undefined, { kind }: Verdict): boolean {
  if (kind === "unverified") {
    return info !== undefined && hashStateOf(info) !== UNPROVEN && !isReplica(info);
  }
  return kind === "missing" || kind === "different";
}
