/** Erases a file or a folder from the past of all copies of its bucket. */

import { invalidRequest } from "../../../base/errors.ts";
import type { Timers } from "../../../base/async/timers.ts";
import { LIMITS } from "../../../base/limits.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import { count } from "../../../base/quantities.ts";
import { allVersions, infoOf } from "../../../store/all_versions.ts";
import { requireBucket } from "../../../store/find_object.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { isDirectory, targetsOf } from "../../../store/rules/replication_targets.ts";
import { listReplaced } from "../../import/replaced_objects.ts";
import { isSelected } from "../../restore/plan/restore_contract.ts";
import { overlaps } from "../../restore_job.ts";
import { findOrigins } from "./moved_origins.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { Replicators } from "../upkeep/replicators.ts";
import type { Sites } from "../sites.ts";
import { reasonOf } from "../sync/key_copier.ts";
import type { TargetReport } from "../sync/target_report.ts";
import { listDeletedEntries } from "../targets/deleted_entries.ts";
import { listLeftUploads } from "../targets/left_uploads.ts";
import { bucketUrlOf } from "../targets/server_target.ts";
import { listRemovals } from "../targets/removed_targets.ts";
import {
  emptyResult,
  type ErasedCopy,
  eraseDeletedPast,
  erasePast,
  type EraseRequest,
} from "./erase_past.ts";
import { findUnanswered, type GuardedTarget } from "../verify/extra_guard.ts";
import { isFullReason } from "../../remote/remote_error.ts";

/** The response of `POST /_zs3/replication/erase`. Scripts depend on this type. */
export interface EraseReport {
  readonly copies: readonly ErasedCopy[];
  /** The number of objects that the server has at the path. They stay in the copies too. */
  readonly currentObjects: number;
  /** The descriptions of the earlier content that stays on the server, or in another bucket. */
  readonly remaining: readonly string[];
  /** The descriptions of the places that zs3 knows but cannot search. */
  readonly unsearched: readonly string[];
  /** The reason why a previewed erasure would be refused. */
  readonly refusal?: string | undefined;
}

interface EraseContext extends Omit<GuardedTarget, "destination" | "target"> {
  readonly timers: Timers;
  readonly dataDir?: string | undefined;
  readonly sites: Sites;
  readonly replicators: Replicators;
  readonly report: () => Promise<readonly TargetReport[]>;
}

/** Throws InvalidRequest, before any change, while the past may still be needed. */
export async function eraseFromCopies(
  context: EraseContext,
  request: EraseRequest,
): Promise<EraseReport> {
  const { store, bucket, sites, replicators } = context;
  const deleted = (await listDeletedEntries(store)).filter(({ name }) => name === bucket);
  // A bucket that was only found on the target may be one that this server has lost.
  const known = deleted.filter(({ isUnknown }) => !isUnknown);
  const isGone = deleted.length > 0 && await store.findBucket(bucket) === undefined;
  if (isGone && known.length === 0) {
    const urls = [...new Set(deleted.map(({ url }) => url))].join(" and ");
    throw invalidRequest(
      `This server has no record of deleting ${bucket}, so its copy at ${urls} may be all that ` +
        "is left. Restore the bucket first.",
    );
  }
  const { settings, isMissing }: Partial<BucketInfo> = isGone
    ? {}
    : await requireBucket(store, bucket);
  if (isMissing) {
    throw invalidRequest(
      `The disk of ${bucket} is missing, so its copies may be all that is left.`,
    );
  }
  const place = { bucket, path: request.path };
  if ((await context.listRestores()).some((it) => it.state === "running" && overlaps(it, place))) {
    throw invalidRequest(
      compose(
        "A restore of these files is running. ",
        markCommand("zs3 status"),
        " shows its progress.",
      ),
    );
  }
  // The listing also queues the changes by hand that no search has found yet.
  const content = await describeContent(context, request.path, isGone);
  const objection = isGone ? undefined : await findUnanswered(context);
  const refusal = objection && `Nothing is erased, because ${objection.reason}.`;
  if (refusal && !request.isDryRun) throw invalidRequest(refusal);
  const reports = isGone ? [] : await context.report();
  // The stored progress may still list a failure that has just been resolved.
  await replicators.saveProgress();
  const copies: ErasedCopy[] = [];
  for (const target of targetsOf(settings)) {
    const result = emptyResult(target.url);
    copies.push(result);
    try {
      // A copy that is down may belong to another server by now, unless it is only full.
      const { state, reason, failures = [] } = reports.find(({ id }) => id === target.id) ?? {};
      const isFull = !isDirectory(target) &&
        (state === "down" ? isFullReason(reason) : failures.some((it) => isFullReason(it.reason)));
      if (state === "down" && !isFull) throw new Error(reason);
      using destination = await sites.open({ bucket, target });
      const wake = () => replicators.wake({ bucket, target });
      await erasePast({ ...context, target, destination, wake, isFull }, request, result);
    } catch (error) {
      result.problem = reasonOf(error);
    }
  }
  for (const entry of known) {
    const result: ErasedCopy = { ...emptyResult(entry.url), isDeletedBucket: true };
    copies.push(result);
    const erase = (storage: PastStorage) =>
      eraseDeletedPast({ ...context, isReused: !isGone }, storage, request, result);
    await sites.ofServer(entry).usePast(entry, erase)
      .catch((error) => result.problem = reasonOf(error));
  }
  if (!request.isDryRun) await replicators.saveProgress();
  const removed = (await listRemovals(store, bucket))
    .filter(({ id }) => !targetsOf(settings).some((target) => target.id === id));
  const origins = await findOrigins(context, place);
  const remaining = [...content.remaining, ...origins.remaining];
  const searched = copies.map((it) => it.isDeletedBucket ? bucketUrlOf(it, bucket) : it.url);
  const unreached = (await listLeftUploads(store, bucket))
    .filter(({ key, url }) => isSelected(request.path, key) && !searched.includes(url));
  const unsearched = [
    ...unreached.map(({ key, url }) => `${url}, which may keep an unfinished upload of ${key}`),
    ...origins.unsearched,
    ...removed.map(({ id, url }) => `the removed target ${url ?? `with the id ${id}`}`),
    ...deleted.filter((it) => it.isUnknown).map(({ url }) => `another bucket ${bucket} at ${url}`),
  ];
  return { copies, ...content, remaining, unsearched: [...new Set(unsearched)], refusal };
}

async function describeContent(
  { store, bucket, dataDir }: EraseContext,
  path: string,
  isGone: boolean,
): Promise<Pick<EraseReport, "currentObjects" | "remaining">> {
  let currentObjects = 0;
  let noncurrent = 0;
  const query = { prefix: path, skipsHashing: true };
  for await (const versions of isGone ? [] : allVersions(store, bucket, query)) {
    const key = versions[0] && infoOf(versions[0]).key;
    if (key === undefined || !isSelected(path, key)) continue;
    if (versions[0]?.kind === "object") currentObjects++;
    noncurrent += versions.slice(1).filter(({ kind }) => kind === "object").length;
  }
  const remaining = noncurrent === 0 ? [] : [
    `the server has ${count(noncurrent, "noncurrent version")} there, which stay readable and ` +
    "stay in the copies too: delete them, and then erase again",
  ];
  let files = 0;
  for await (const saved of dataDir === undefined ? [] : listReplaced(dataDir)) {
    if (saved.bucket !== bucket || !isSelected(path, saved.key)) continue;
    if (++files > LIMITS.unverifiedPrintedMax) continue;
    remaining.push(
      `${saved.path} has replaced content of ${bucket}/${saved.key}: delete that file`,
    );
  }
  const others = files - LIMITS.unverifiedPrintedMax;
  if (others > 0) remaining.push(`.replaced has ${count(others, "more file")} of this path`);
  return { currentObjects, remaining };
}
