/** Formats the reports of replication for `zs3 replication list` and the two status commands. */

import { LIMITS } from "../../base/limits.ts";
import type { ReportStyle } from "../../base/report_style.ts";
import { formatLocal, verdictLines } from "../problem_lines.ts";
import { shell } from "../../base/shell.ts";
import type { Omission } from "../../store/folder_tree.ts";
import { alignColumns } from "../../base/one_line.ts";
import { count, formatBytes, formatDuration } from "../../base/quantities.ts";
import type { ReplicationOverview } from "../../copies/replication/reports.ts";
import type { ServerTargetReport } from "../../copies/replication/server/server_report.ts";
import { describeCheck } from "../../copies/replication/targets/check.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import { FOREVER_MS } from "../../copies/replication/past/retention.ts";
import type { KeptPast } from "../../copies/replication/setup/removed_past.ts";
import type { PastReport } from "../../copies/replication/sync/past_report.ts";
import { describeLock } from "../../copies/remote/capabilities.ts";
import { followsRemovals } from "../../store/rules/replication_targets.ts";

type FormatTime = (time: string) => string;

/** The number of buckets that one line names. `zs3 status --json` names all. */
const NAMED_MAX = 50;
const NO_PAST = "keeps no history of replaced or deleted files";

export function listLines(overview: ReplicationOverview): string[] {
  const { targets, serverTargets, bucketsWithoutTarget } = overview;
  const serverRows = serverTargets.map((server) =>
    listRow("(all)", server, { ...server, prefix: "", isEnabled: true }, [
      server.isEncrypted === true && "encrypted",
      server.excluded.length > 0 && `excludes ${server.excluded.join(" ")}`,
      server.included.length > 0 && `includes ${server.included.join(" ")}`,
    ])
  );
  const rows = targets.filter((it) => !serverTargets.some(({ id }) => id === it.serverTargetId))
    .flatMap((target) =>
      target.rules.map((rule) =>
        listRow(target.bucket, target, rule, [
          target.overriddenRules?.includes(rule.id) === true && "overridden by a rule above",
        ])
      )
    );
  const heading = ["bucket", "target", "prefix", "deletions", "bandwidth", ""];
  return [
    ...alignColumns([heading, ...serverRows, ...rows]),
    ...uncopiedLines(bucketsWithoutTarget),
  ];
}

export function statusLines(overview: ReplicationOverview, style?: ReportStyle): string[] {
  const { targets, serverTargets, bucketsWithoutTarget } = overview;
  const heading = ["bucket", "target", "state", "waiting", "lag", "copied", "failed"];
  const rows = targets.map((target) => [
    target.bucket,
    target.url,
    target.state,
    String(target.backlog),
    formatDuration(target.lagSeconds * 1000),
    `${count(target.copiedObjects, "object")} of ${formatBytes(target.copiedBytes)}`,
    String(target.failedObjects),
    describeCheck(target),
  ]);
  const warnings = sharedDiskLines(targets);
  const formatTime = style?.isBrief ? formatLocal : String;
  const notes = new Set(targets.flatMap(({ drillNote }) => drillNote ?? []));
  return [
    ...alignColumns([[...heading, "last check"], ...rows]),
    ...serverTargets.map((server) => describeServerTarget(server, formatTime, style)),
    ...uncopiedLines(bucketsWithoutTarget, style),
    ...pastLines(targets, serverTargets, formatTime, style),
    ...searchLines(targets, formatTime),
    ...checkLines(overview),
    ...Array.from(notes, (note) => `last restore drill: ${note}`),
    ...warnings,
    ...verdictLines(overview, warnings.length, style),
    ...targets.flatMap(({ bucket, failures }) =>
      failures.map(({ key, reason }) => `  ${bucket}/${key}: ${reason}`)
    ),
  ];
}

/** Says why the last check of each copy did not pass. */
export function checkLines(
  { targets, serverTargets }: Pick<ReplicationOverview, "targets" | "serverTargets">,
): string[] {
  const own = targets.filter((it) => !serverTargets.some(({ id }) => id === it.serverTargetId));
  const lines = [...serverTargets, ...own].flatMap(({ url, lastCheck }) =>
    lastCheck?.reason ? `the last check of ${url}: ${lastCheck.reason}` : []
  );
  return [...new Set(lines)];
}

/** A terminal says "copy" throughout. Scripts may depend on the other wording. */
export function nameCopy(source: string, url: string, style?: ReportStyle): string {
  return style?.isBrief ? `the copy of ${source} in ${url}` : `replication of ${source} to ${url}`;
}

export function describeServerTarget(
  server: ServerTargetReport,
  formatTime: FormatTime,
  style?: ReportStyle,
): string {
  const { url, state, buckets, savedAt } = server;
  return `${nameCopy("the server", url, style)}: ${state}, ${count(buckets, "bucket")}, ` +
    (savedAt === null ? "" : `users and settings last copied at ${formatTime(savedAt)}, `) +
    `last check: ${describeCheck(server, formatTime)}`;
}

export function describeKeep(keepMs: number | undefined): string {
  return keepMs
    ? `replaced and deleted content is kept ${formatKeep(keepMs)}`
    : `this copy ${NO_PAST}: add the target again with --keep=30d to change that`;
}

export function describeShortening(past: Omit<KeptPast, "keepMs">, keepMs: number): string {
  const time = new Date(Date.now() - keepMs).toISOString();
  const names = past.deletedBuckets?.map(({ name }) => `, and the deleted bucket ${name}`) ?? [];
  const kept = keepMs ? `the past ${formatKeep(keepMs)}` : "no past";
  const { objects, bytes = 0 } = past;
  const size = objects === undefined ? "" : `: up to ${describeEarlier({ objects, bytes })}`;
  return `keeping ${kept} deletes what was replaced or removed before ${time}${size}${
    names.join("")
  }`;
}

/** Says what the removal of a target leaves in its copy, and what never reaches that copy. */
export function describeRemoval(
  { targets, serverTargets }: ReplicationOverview,
  url: string,
): string[] {
  const server = serverTargets.find((it) => it.url === url);
  const own = targets.filter((it) => server ? it.serverTargetId === server.id : it.url === url);
  const past = (server ?? own[0])?.past;
  const unsent = own.reduce((sum, it) => sum + it.backlog + it.failedObjects, 0);
  const isBehind = own.some((it) => it.isBehind);
  return [
    server?.isEncrypted ? "the server keeps its recovery key: zs3 replication sheet prints it" : [],
    past?.objects ? `its past stays too, and no longer expires: ${describeEarlier(past)}` : [],
    unsent > 0 || isBehind
      ? `the copy is incomplete: ${
        isBehind ? "it was still catching up" : `it lacks ${count(unsent, "change")}`
      }`
      : [],
  ].flat();
}

/** Warns of a mirror that would be lost together with these buckets, if there are any. */
export function describeSharedDisk(url: string, buckets: readonly string[]): string | undefined {
  if (buckets.length === 0) return undefined;
  return `warning: the mirror ${url} is on the same file system as ${listNames(buckets)}, so ` +
    "both are lost with that disk: check that the mirror's disk is mounted";
}

export function sharedDiskLines(targets: readonly TargetReport[]): string[] {
  const sharing = Map.groupBy(targets.filter((it) => it.sharesFileSystem), ({ url }) => url);
  return [...sharing].flatMap(([url, own]) =>
    describeSharedDisk(url, own.map((it) => it.bucket)) ?? []
  );
}

function formatKeep(keepMs: number): string {
  return keepMs >= FOREVER_MS ? "forever" : `for ${formatDuration(keepMs)}`;
}

function describeEarlier({ objects, bytes }: Pick<PastReport, "objects" | "bytes">): string {
  return `${count(objects, "earlier object")} of ${formatBytes(bytes)}`;
}

/** Says for each copy how far back it reaches, what that takes, and how long it is locked. */
export function pastLines(
  targets: readonly TargetReport[],
  servers: readonly ServerTargetReport[],
  formatTime: FormatTime,
  style?: ReportStyle,
): string[] {
  const describeSize = (past: PastReport): string =>
    style?.isBrief
      ? `${style.amount(past.objects, "object", past.bytes)} in its past`
      : describeEarlier(past);
  const own = targets.filter((it) => !servers.some(({ id }) => id === it.serverTargetId));
  return [...servers, ...own].flatMap((copy) => {
    const { url, keepMs, past } = copy;
    const target = "bucket" in copy ? copy : targets.find((it) => it.serverTargetId === copy.id);
    const lock = describeLock(target ?? {}).map((line) => `  ${line}`);
    const name = `the copy of ${"bucket" in copy ? copy.bucket : "the server"} in ${url}`;
    const left = past?.bytes ? `, but still has ${describeSize(past)}` : "";
    if (!keepMs || past === undefined) return [`${name} ${NO_PAST}${left}`, ...lock];
    const reach = past.reachesBackTo === null
      ? ""
      : `, and reaches back to ${formatTime(past.reachesBackTo)}`;
    const { storedBytes, removedBytes, deletedBuckets = [], otherBytes = 0 } = past;
    const keptBytes = deletedBuckets.reduce((sum, { bytes }) => sum + bytes, removedBytes);
    const scope = "bucket" in copy ? copy.bucket : "--all";
    return [
      `${name} keeps the past ${formatKeep(keepMs)}${reach}: ${describeSize(past)}`,
      ...lock,
      ...deletedBuckets.map((it) =>
        `  the deleted bucket ${it.name} takes ${formatBytes(it.bytes)}`
      ),
      otherBytes > 0 &&
      `  excluded buckets and other folders take ${formatBytes(otherBytes)}, which never expires`,
      storedBytes > 0 &&
      `  the whole copy takes about ${formatBytes(storedBytes)}`,
      !copy.expiresRemovals && keptBytes > 0 &&
      `  removed objects never expire there: to free up to ${formatBytes(keptBytes)}, run ` +
        shell`zs3 replication expire ${scope} --to=${url}`,
    ].filter((line) => line !== false);
  });
}

/** Returns whether `zs3 status` gives a target a line besides that of its server-wide target. */
export function isNotable({ serverTargetId, backlog, failedObjects }: TargetReport): boolean {
  return serverTargetId === undefined || backlog + failedObjects > 0;
}

/** Returns one line for each bucket whose changed files are found late. */
export function searchLines(targets: readonly TargetReport[], formatTime: FormatTime): string[] {
  const notes = new Map(targets.flatMap(({ bucket, searchNote, currentAsOf }) => {
    const asOf = currentAsOf &&
      `current as of ${formatTime(currentAsOf)}, when its files were last searched`;
    const note = [asOf, searchNote].filter(Boolean).join("; ");
    return note ? [[bucket, note]] : [];
  }));
  return Array.from(notes, ([bucket, note]) => `${bucket}: ${note}`);
}

export function uncopiedLines(buckets: readonly string[], style?: ReportStyle): string[] {
  const missing = style?.isBrief ? "a copy" : "a replication target";
  return buckets.length === 0 ? [] : [`buckets without ${missing}: ${listNames(buckets)}`];
}

function listNames(buckets: readonly string[]): string {
  const more = buckets.length - NAMED_MAX;
  const names = buckets.slice(0, NAMED_MAX).join(", ");
  return more > 0 ? `${names} and ${more} more` : names;
}

function listRow(
  bucket: string,
  { url, bytesPerSecond, timetable, isDeclared, ...settings }:
    | TargetReport
    | ServerTargetReport,
  { prefix, copiesDeletions, isEnabled }: Omit<TargetReport["rules"][number], "id" | "priority">,
  remarks: readonly (string | false)[],
): string[] {
  const deletions = copiesDeletions ? "copied" : "not copied";
  return [
    bucket,
    url,
    prefix || "(all)",
    followsRemovals(settings) ? `kept ${formatKeep(settings.keepMs ?? 0)}` : deletions,
    timetable ?? (bytesPerSecond ? `${formatBytes(bytesPerSecond)}/s` : "unlimited"),
    [isDeclared && "from the configuration", !isEnabled && "disabled", ...remarks].filter(Boolean)
      .join(", "),
  ];
}

/** Counts what a new copy will not hold, and names the first entries. */
export function omissionLines(omissions: readonly Omission[] = []): string[] {
  if (omissions.length === 0) return [];
  const named = omissions.slice(0, LIMITS.unverifiedPrintedMax);
  return [
    `the copy will have ${count(omissions.length, "omission")}:`,
    ...named.map(({ key, reason }) => `  ${key}: ${reason}`),
    ...(named.length < omissions.length ? ["  --json names the others"] : []),
  ];
}
