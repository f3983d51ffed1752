/** Describes the buckets that have a quota, for the status, the alerts and the metrics. */

import { compose, markTime } from "../../base/marks.ts";
import { advise, type Problem } from "../../base/problem.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { Quota } from "../../store/quota.ts";
import type { Drops } from "./drop_count.ts";

export interface QuotaReport {
  readonly bucket: string;
  readonly quota: Quota;
  /** The bytes that count towards the quota, or undefined until they have been counted. */
  readonly usedBytes: number | undefined;
  /** The number of writes that this server has refused since its start. */
  readonly refusedWrites: number;
  /** The number of the latest refused writes, while the quota would still refuse them. */
  readonly lastingRefusals: number | undefined;
  /** The reason why a cache refuses writes until its objects are replicated. */
  readonly hold: string | undefined;
  /** Whether a recorder stays above its size, because of files that it may not drop. */
  readonly isOverfull: boolean;
  /** The losses of a bucket that has or had `drop-unsent`. */
  readonly drops: (Drops & { readonly isRecent: boolean }) | undefined;
}

/** A bucket with `drop-unsent`, and the objects that it has dropped before they were sent. */
export interface RecorderStatus {
  readonly bucket: string;
  readonly droppedObjects: number;
  readonly droppedBytes: number;
  /** The latest series of drops, which ends after a day without one. Absent before the first. */
  readonly latest?: {
    readonly objects: number;
    readonly bytes: number;
    /** The range of the objects' modification times, in ISO 8601. */
    readonly from: string;
    readonly to: string;
  };
}

export function listQuotaProblems(report: QuotaReport): Problem[] {
  return [findRefusalProblem(report), findDropProblem(report), findOverfullProblem(report)].filter((
    it,
  ) => it !== undefined);
}

/** Returns the line of the log for an object that was dropped before it was sent. */
export function describeDrop({ bucket, key, size, modifiedMs }: ObjectInfo): string {
  return `${bucket} has dropped the unsent file ${JSON.stringify(key)} of ${size} bytes, ` +
    `written at ${new Date(modifiedMs).toISOString()}`;
}

export function findRecorderStatus({ bucket, drops }: QuotaReport): RecorderStatus | undefined {
  if (drops === undefined) return undefined;
  const totals = { bucket, droppedObjects: drops.objects, droppedBytes: drops.bytes };
  if (drops.latest === undefined) return totals;
  const { objects, bytes, fromMs, toMs } = drops.latest;
  const from = new Date(fromMs).toISOString();
  const to = new Date(toMs).toISOString();
  return { ...totals, latest: { objects, bytes, from, to } };
}

function findRefusalProblem(report: QuotaReport): Problem | undefined {
  const { bucket, quota, usedBytes = 0, lastingRefusals, hold } = report;
  if (hold !== undefined) {
    return {
      kind: "cache-full",
      subject: bucket,
      message: `${bucket} is full and refuses writes: ${hold}`,
      actions: advise({
        label: "Raise the quota, or find out why its copy is behind",
        command: shell`zs3 replication status ${bucket}`,
      }),
    };
  }
  if (lastingRefusals === undefined) return undefined;
  return {
    kind: "quota-full",
    subject: bucket,
    message: `the quota of ${bucket} has refused ${count(lastingRefusals, "write")}: the bucket ` +
      `holds ${formatBytes(usedBytes)}, and may hold ${formatBytes(quota.bytes)}`,
    actions: advise(
      "Raise the quota in the bucket's settings in the console, or in --buckets if it is set there",
      "Otherwise delete objects, noncurrent versions or incomplete uploads",
    ),
  };
}

function findDropProblem(report: QuotaReport): Problem | undefined {
  const { bucket, drops } = report;
  const { latest } = findRecorderStatus(report) ?? {};
  if (!drops?.isRecent || latest === undefined) return undefined;
  return {
    kind: "unsent-dropped",
    subject: bucket,
    ...compose(
      `${bucket} has dropped ${count(latest.objects, "unsent file")} of ` +
        `${formatBytes(latest.bytes)}, written from `,
      markTime(latest.from),
      " to ",
      markTime(latest.to),
    ),
    actions: advise({
      label: "This report ends a day after the last drop. Find out why the copy fell behind",
      command: shell`zs3 replication status ${bucket}`,
    }),
  };
}

function findOverfullProblem(report: QuotaReport): Problem | undefined {
  const { bucket, quota, usedBytes = 0, isOverfull } = report;
  if (!isOverfull) return undefined;
  return {
    kind: "recorder-overfull",
    subject: bucket,
    message: `${bucket} holds ${formatBytes(usedBytes)}, which exceeds its size of ` +
      `${formatBytes(quota.bytes)}, and cannot drop enough files`,
    actions: advise(
      {
        label: "Files are evicted once they are sent. Find out why the copy is behind",
        command: shell`zs3 replication status ${bucket}`,
      },
      "Rotate any file that keeps growing, or raise the bucket's size",
    ),
  };
}
