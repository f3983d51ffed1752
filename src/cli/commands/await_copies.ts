/** Waits until the mirrors and whole-server copies, which hold ciphertext, have caught up. */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import { count } from "../../base/quantities.ts";
import type { Shortfall } from "../../copies/replication/copy_wait.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import type { Config } from "../../server/config/config.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import { callAdminEndpoint } from "./admin_client.ts";

export const POLL_MS = 250;
/** The time without any progress after which `rekey` counts a copy as stuck. */
const STALL_MS_MAX = 600_000;

/**
 * Returns a line for each mirror and whole-server copy that may lack an earlier change of an
 * encrypted object, and is down, failing or stuck.
 */
export async function awaitEncryptedCopies(
  config: Config,
  buckets: readonly string[],
): Promise<string[]> {
  using bar = new ProgressBar(Deno.stdout);
  const startMs = systemTimers.elapsed();
  for (let progress = "", progressMs = startMs;; await sleep(systemTimers, POLL_MS)) {
    const nowMs = systemTimers.elapsed();
    const { targets } = await callAdminEndpoint<{ targets: TargetReport[] }>(
      config,
      "GET",
      "/_zs3/replication?failures=encrypted",
    );
    const outdated = targets.filter((target) =>
      buckets.includes(target.bucket) && isOutdated(target, nowMs - startMs)
    );
    const waiting = outdated.filter((it) => it.state !== "down" && it.failedObjects === 0);
    const counts = waiting.map((it) => [it.copiedObjects, it.copiedBytes]).join();
    if (counts !== progress) {
      progress = counts;
      progressMs = nowMs;
    }
    if (waiting.length === 0 || nowMs - progressMs > STALL_MS_MAX) {
      return outdated.map((it) => describeShortfall({ ...it, reason: explainOutdated(it) }));
    }
    const backlog = waiting.reduce((sum, it) => sum + it.backlog, 0);
    bar.showText(`waiting for the copies, which lack ${count(backlog, "change")}`);
  }
}

/** A busy server always has queued changes, so only those from before the wait count. */
function isOutdated(target: TargetReport, waitedMs: number): boolean {
  const { state, serverTargetId, isBehind, backlog, lagSeconds, failedObjects } = target;
  if (state === "off" || (serverTargetId === undefined && !isDirectory(target))) return false;
  return isBehind || failedObjects > 0 || (backlog > 0 && (lagSeconds + 1) * 1000 > waitedMs);
}

function explainOutdated({ reason, failedObjects }: TargetReport): string {
  const failed = `${count(failedObjects, "object")} could not be copied`;
  return reason ?? (failedObjects > 0 ? failed : "it makes no progress");
}

export function describeShortfall(shortfall: Omit<Shortfall, "isFailing">): string {
  return `${nameShortfall(shortfall)}: ${shortfall.reason}`;
}

export function nameShortfall({ bucket, url }: Pick<Shortfall, "bucket" | "url">): string {
  return `${bucket ?? "the users and settings"} at ${url}`;
}
