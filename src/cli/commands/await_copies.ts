/** Waits until copies have caught up, for `zs3 replication wait` and `zs3 rekey`. */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { oneLine } from "../../base/one_line.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import { count } from "../../base/quantities.ts";
import type { Shortfall, WaitReport } from "../../copies/replication/copy_wait.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import type { Config } from "../../server/config/config.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { Print } from "../print.ts";
import { callAdminEndpoint } from "./admin_client.ts";
import { call } from "./replication_client.ts";
import { uncopiedLines } from "./replication_lines.ts";

const POLL_MS = 250;
/** The time without any progress after which `rekey` counts a copy as stuck. */
const STALL_MS_MAX = 600_000;
/** The time for which `wait` tolerates errors by default. It includes a retry of failed objects. */
const FAILING_MS_MAX = 1_200_000;

/** Runs `zs3 replication wait`. Returns 1 if a copy still lacks anything at the timeout. */
export async function runWaitCommand(config: Config, print: Print): Promise<number> {
  const { shortfalls, bucketsWithoutTarget } = await awaitShortfalls(config);
  const isComplete = shortfalls.length === 0;
  const scope = config.operands[1] ?? "the server";
  if (config.check.isJson) print(JSON.stringify({ isComplete, shortfalls, bucketsWithoutTarget }));
  else {
    for (const line of uncopiedLines(bucketsWithoutTarget)) print(line);
    print(isComplete ? `every copy of ${scope} is up to date` : "these copies are not up to date:");
    for (const shortfall of shortfalls) print(`  ${describe(shortfall)}`);
  }
  return isComplete ? 0 : 1;
}

/**
 * Returns a line for each mirror and whole-server copy that may lack an earlier change of an
 * encrypted object, and is down, failing or stuck. Only those copies hold ciphertext.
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
      return outdated.map((it) => describe({ ...it, reason: explainOutdated(it) }));
    }
    const backlog = waiting.reduce((sum, it) => sum + it.backlog, 0);
    bar.showText(`waiting for the copies, which lack ${count(backlog, "change")}`);
  }
}

/** Polls until nothing is missing or the time is up, and returns the last report. */
async function awaitShortfalls(config: Config): Promise<WaitReport> {
  using bar = new ProgressBar(config.check.isJson ? Deno.stderr : Deno.stdout);
  const { waitTimeoutMs } = config;
  let endMs = systemTimers.elapsed() + (waitTimeoutMs ?? FAILING_MS_MAX);
  let report = await call<WaitReport>(config, "POST", "/wait", {}, {});
  while (report.shortfalls.length > 0 && systemTimers.elapsed() < endMs) {
    const { sinceMs, shortfalls } = report;
    const active = shortfalls.find(({ isFailing }) => !isFailing);
    if (active && waitTimeoutMs === undefined) endMs = systemTimers.elapsed() + FAILING_MS_MAX;
    const [shown] = active ? [active] : shortfalls;
    if (shown) bar.showText(oneLine(`waiting for ${describe(shown)}`));
    await sleep(systemTimers, POLL_MS);
    const next = await call<WaitReport>(config, "POST", "/wait", {}, { sinceMs });
    // A copy that has caught up once can only lack later changes.
    const awaited = new Set(shortfalls.map(nameOf));
    // A configured copy of the whole server names its buckets only once it has started.
    const mayAddBuckets = shortfalls.some(({ bucket }) => bucket === undefined);
    const isAwaited = (it: Shortfall): boolean => mayAddBuckets || awaited.has(nameOf(it));
    report = { ...next, shortfalls: next.shortfalls.filter(isAwaited) };
  }
  return report;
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

function describe(shortfall: Omit<Shortfall, "isFailing">): string {
  return `${nameOf(shortfall)}: ${shortfall.reason}`;
}

function nameOf({ bucket, url }: Pick<Shortfall, "bucket" | "url">): string {
  return `${bucket ?? "the users and settings"} at ${url}`;
}
