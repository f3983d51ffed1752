/** `zs3 status`: prints the state of a running server, and what needs attention. */

import type { NodeStatus, Status } from "../../api/admin/status.ts";
import { count, formatBytes, formatDuration } from "../../base/quantities.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import type { JobStatus } from "../../jobs/scheduler.ts";
import type { ScrubStatus } from "../../jobs/maintenance/integrity.ts";
import type { TargetReport } from "../../jobs/replication/target_report.ts";

/** The first release's nodes report neither a version nor problems, so their health is unknown. */
const NO_REPORT = "this node is too old to report its problems: upgrade it, or ask a newer node";

/** Returns 1 if something needs attention. Any field may be missing on an older server. */
export function showStatus(
  status: Partial<Status>,
  isJson: boolean,
  print: (line: string) => void,
): number {
  const { problems = [NO_REPORT] } = status;
  if (isJson) print(JSON.stringify(status));
  else for (const line of statusLines(status, problems)) print(oneLine(line));
  return problems.length === 0 ? 0 : 1;
}

function statusLines(status: Partial<Status>, problems: readonly string[]): string[] {
  const { version = "of an unknown version", nodes, members = [], jobs = [] } = status;
  const nodeRows = nodes?.map(nodeRow) ?? members.map(({ address, state }) => [address, state]);
  const details = [
    ...usageLines(status),
    ...(status.scrub === undefined ? [] : scrubLines(status.scrub)),
    ...alignColumns(nodeRows),
    ...alignColumns(jobs.map(jobRow)),
    ...alignColumns(status.replication?.map(targetRow) ?? []),
  ];
  return [
    `zs3 ${version}${nodes === undefined ? "" : `, a cluster of ${count(nodes.length, "node")}`}`,
    ...details.map((line) => `  ${line}`),
    ...(problems.length === 0 ? ["nothing needs attention"] : problems.map((text) => `! ${text}`)),
  ];
}

function* usageLines(status: Partial<Status>): Generator<string> {
  const { objects = 0, bytes = 0, buckets, olderVersions = 0, olderBytes = 0 } = status;
  const { freeBytes, totalBytes } = status;
  if (buckets !== undefined) {
    yield `${count(objects, "object")} of ${formatBytes(bytes)} in ${count(buckets, "bucket")}`;
  }
  if (status.indexing !== undefined) {
    const { filesAdded, foldersLeft } = status.indexing;
    const left = count(foldersLeft, "folder");
    yield `indexing existing files: ${count(filesAdded, "file")} added, at least ${left} left`;
  }
  if (olderVersions > 0) {
    yield `${count(olderVersions, "noncurrent version")} of ${formatBytes(olderBytes)}`;
  }
  if (freeBytes !== undefined && totalBytes !== undefined) {
    yield `${formatBytes(freeBytes)} of ${formatBytes(totalBytes)} left on the disk`;
  }
}

function* scrubLines(scrub: ScrubStatus): Generator<string> {
  const { running, lastPass, nextPass, repairedCount } = scrub;
  const result = ({ bytes, found }: { bytes: number; found: number }) =>
    `${formatBytes(bytes)} read, ${count(found, "problem")} found`;
  if (lastPass !== null) yield `last scrub ended ${lastPass.ended}: ${result(lastPass)}`;
  if (running !== null) yield `scrub at ${running.percent}%: ${result(running)}`;
  if (nextPass !== null) yield `next scrub at ${nextPass}`;
  if (repairedCount > 0) yield `${count(repairedCount, "damaged object")} repaired since the start`;
}

function nodeRow(node: NodeStatus): string[] {
  const { id, address, state, silentSeconds, missingCopies, freeBytes } = node;
  const isUnreachable = state === "silent" || freeBytes === null;
  const condition = isUnreachable
    ? `unreachable for ${formatDuration(silentSeconds * 1000)}`
    : state;
  return [
    address,
    id.slice(0, 8),
    node.rejection === undefined ? condition : "rejects this node",
    missingCopies === null ? "" : `${count(missingCopies, "copy", "copies")} to make`,
    freeBytes === null ? "" : `${formatBytes(freeBytes)} left`,
  ];
}

function targetRow(target: TargetReport): string[] {
  const { bucket, url, state, backlog, lagSeconds, failedObjects } = target;
  return [
    `replication of ${bucket} to ${url}`,
    state,
    `${backlog} waiting`,
    `lag ${formatDuration(lagSeconds * 1000)}`,
    `${failedObjects} failed`,
  ];
}

function jobRow({ name, lastRun, backlog, lastError }: JobStatus): string[] {
  return [
    `job ${name}`,
    lastRun === null ? "no run finished yet" : `last run ${lastRun}`,
    `${backlog} waiting`,
    lastError === null ? "" : `last error at ${lastError.time}: ${lastError.message}`,
  ];
}
