/** `zs3 replication wait`: waits until every copy has what existed at the command's start. */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { oneLine } from "../../base/one_line.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import type { Shortfall, WaitReport } from "../../copies/replication/copy_wait.ts";
import type { Config } from "../../server/config/config.ts";
import type { Print } from "../print.ts";
import { describeShortfall, nameShortfall, POLL_MS } from "./await_copies.ts";
import { call } from "./replication_client.ts";
import { uncopiedLines } from "./replication_lines.ts";

/** The time for which `wait` tolerates errors by default. It includes a retry of failed objects. */
const FAILING_MS_MAX = 1_200_000;

/** Returns 1 if a copy still lacks anything at the timeout, or cannot get some files. */
export async function runWaitCommand(config: Config, print: Print): Promise<number> {
  const { bucketsWithoutTarget, ...report } = await awaitShortfalls(config);
  const shortfalls = [...report.shortfalls, ...report.omissions];
  const isComplete = shortfalls.length === 0;
  const scope = config.operands[1] ?? "the server";
  if (config.check.isJson) print(JSON.stringify({ isComplete, shortfalls, bucketsWithoutTarget }));
  else {
    for (const line of uncopiedLines(bucketsWithoutTarget)) print(line);
    print(isComplete ? `every copy of ${scope} is up to date` : "these copies are not up to date:");
    for (const shortfall of shortfalls) print(`  ${oneLine(describeShortfall(shortfall))}`);
  }
  return isComplete ? 0 : 1;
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
    if (shown) bar.showText(oneLine(`waiting for ${describeShortfall(shown)}`));
    await sleep(systemTimers, POLL_MS);
    const next = await call<WaitReport>(config, "POST", "/wait", {}, { sinceMs });
    // A copy that has caught up once can only lack later changes.
    const awaited = new Set(shortfalls.map(nameShortfall));
    // A configured copy of the whole server names its buckets only once it has started.
    const mayAddBuckets = shortfalls.some(({ bucket }) => bucket === undefined);
    const isAwaited = (it: Shortfall): boolean => mayAddBuckets || awaited.has(nameShortfall(it));
    report = { ...next, shortfalls: next.shortfalls.filter(isAwaited) };
  }
  return report;
}
