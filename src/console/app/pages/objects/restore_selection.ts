/** Previews the restore of a selection, or starts it as a job of the server and follows it. */

import type { Marked } from "../../../../base/marks.ts";
import type { RestoreReport } from "../../../../copies/restore/plan/restore_contract.ts";
import { findPast } from "../../api/history.ts";
import type { Entry } from "../../api/objects.ts";
import { readEvents } from "../../api/restore.ts";
import type { Selection } from "./selection.ts";

/** Without `at`, each entry returns to its own state. */
export interface RestoreOrder extends Selection {
  readonly removes: boolean;
  readonly isDryRun: boolean;
}

export interface Outcome extends RestoreReport {
  /** The first changes and remarks of the server. */
  readonly lines: readonly string[];
  readonly remarks: readonly Marked[];
  /** The existing keys that a preview replaces or removes. */
  readonly losses: ReadonlySet<string>;
  /** The keys whose noncurrent version "null" moves to `.replaced`. */
  readonly displaced: ReadonlySet<string>;
}

export const LINES_MAX = 10;

/** Calls `onProgress` once the job exists. Aborting `signal` ends a preview, but not a job. */
export async function restoreSelection(
  order: RestoreOrder,
  signal: AbortSignal,
  onProgress?: (files: number) => void,
): Promise<Outcome> {
  const lines = new Array<string>();
  const remarks = new Map<string, Marked>();
  const keys = { losses: new Set<string>(), displaced: new Set<string>() };
  let files = 0;
  for await (const events of readEvents("restore", await requestOf(order), signal)) {
    for (const event of events) {
      if (event.kind === "change") files++;
      if (event.kind === "change" && order.isDryRun) {
        if (files <= LINES_MAX) lines.push(`${event.key} will be ${event.action}`);
        if (event.action !== "added") keys.losses.add(event.key);
        if (event.displacesVersion) keys.displaced.add(event.key);
      }
      if (event.kind === "remark" && remarks.size < LINES_MAX) remarks.set(event.message, event);
      if (event.kind === "done") {
        return { ...event.report, ...keys, lines, remarks: [...remarks.values()] };
      }
    }
    onProgress?.(files);
  }
  throw new Error("The server stopped. Try again.");
}

/** Returns the bucket and the path under which the server lists the job. */
export function placeOf({ bucket, prefix, entries: [first, second] }: Selection) {
  return { bucket, path: first && !second ? first.key : prefix };
}

async function requestOf(order: RestoreOrder): Promise<object> {
  const { entries, at, removes, isDryRun } = order;
  const place = placeOf(order);
  const trustsVersions = !(await findPast(place.bucket, place.path)).hasCopies;
  // A listing of versions has whole seconds, so a view shows the state at the end of its second.
  const timeOf = (date?: Date) =>
    date && (trustsVersions ? new Date(date).setUTCMilliseconds(999) : date.getTime());
  const request = { ...place, atMs: timeOf(at), removes, isDryRun, trustsVersions };
  if (at !== undefined && entries.length === 1) return request;
  const select = ({ key: path, atMs, versionId, modified }: Entry) => {
    if (at !== undefined || atMs !== undefined) return { path, atMs: request.atMs ?? atMs };
    return trustsVersions ? { path, versionId, atMs: timeOf(modified) } : { path };
  };
  return { ...request, entries: entries.map(select) };
}
