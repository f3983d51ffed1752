/** Formats the reports of replication for `zs3 replication list` and the two status commands. */

import { alignColumns } from "../../base/one_line.ts";
import { count, formatBytes, formatDuration } from "../../base/quantities.ts";
import type { ReplicationOverview } from "../../jobs/replication/reports.ts";
import type { ServerTargetReport } from "../../jobs/replication/server/server_report.ts";
import { describeProof, type TargetReport } from "../../jobs/replication/target_report.ts";

/** The number of buckets without a target that are named. `zs3 status --json` names all. */
const UNCOPIED_NAMED_MAX = 50;

export function listLines(overview: ReplicationOverview): string[] {
  const { targets, serverTargets, bucketsWithoutTarget } = overview;
  const serverRows = serverTargets.map((server) =>
    listRow("(all)", server, { ...server, prefix: "", isEnabled: true }, [
      server.excluded.length > 0 && `excludes ${server.excluded.join(" ")}`,
      server.included.length > 0 && `includes ${server.included.join(" ")}`,
    ])
  );
  const rows = targets.filter((it) => !serverTargets.some(({ id }) => id === it.serverTargetId))
    .flatMap((target) => target.rules.map((rule) => listRow(target.bucket, target, rule, [])));
  const heading = ["bucket", "target", "prefix", "deletions", "bandwidth", ""];
  return [
    ...alignColumns([heading, ...serverRows, ...rows]),
    ...uncopiedLines(bucketsWithoutTarget),
  ];
}

export function statusLines(overview: ReplicationOverview): string[] {
  const { targets, serverTargets, bucketsWithoutTarget, problems } = overview;
  const heading = ["bucket", "target", "state", "waiting", "lag", "copied", "failed"];
  const rows = targets.map((target) => [
    target.bucket,
    target.url,
    target.state,
    String(target.backlog),
    formatDuration(target.lagSeconds * 1000),
    `${count(target.copiedObjects, "object")} of ${formatBytes(target.copiedBytes)}`,
    String(target.failedObjects),
    describeProof(target),
  ]);
  const notes = new Set(targets.flatMap(({ drillNote }) => drillNote ?? []));
  return [
    ...alignColumns([[...heading, "proved restorable"], ...rows]),
    ...serverTargets.map(describeServerTarget),
    ...uncopiedLines(bucketsWithoutTarget),
    ...pastLines(targets, serverTargets),
    ...searchLines(targets),
    ...Array.from(notes, (note) => `last restore drill: ${note}`),
    ...(problems.length === 0 ? ["nothing needs attention"] : problems.map((it) => `! ${it}`)),
    ...targets.flatMap(({ bucket, failures }) =>
      failures.map(({ key, reason }) => `  ${bucket}/${key}: ${reason}`)
    ),
  ];
}

export function describeServerTarget(server: ServerTargetReport): string {
  const { url, state, buckets, savedAt } = server;
  return `replication of the server to ${url}: ${state}, ${count(buckets, "bucket")}, ` +
    (savedAt === null ? "" : `users and settings as of ${savedAt}, `) +
    `proved restorable: ${describeProof(server)}`;
}

export function describeKeep(keepMs: number | undefined): string {
  return keepMs
    ? `replaced and deleted content is kept for ${formatDuration(keepMs)}`
    : "this copy keeps no past: add the target again with --keep=30d to change that";
}

/** Names the options that adding a target again has turned off. */
export function resetLines(
  before: readonly (TargetReport | ServerTargetReport)[],
  after: typeof before,
): string[] {
  const countDeleting = (target: typeof before[number]): number =>
    ("rules" in target ? target.rules : [target]).filter((rule) => rule.copiesDeletions).length;
  return before.flatMap((old) => {
    const now = after.find(({ id }) => id === old.id) ?? old;
    return [
      countDeleting(now) < countDeleting(old) && "--deletions",
      old.bytesPerSecond && !now.bytesPerSecond && `--bandwidth=${old.bytesPerSecond}`,
    ].filter(Boolean).map((flag) =>
      `changed: ${flag} is now off. To keep it, repeat the command with it`
    );
  });
}

/** Says for each copy how far back it reaches, and what that takes. */
export function pastLines(
  targets: readonly TargetReport[],
  servers: readonly ServerTargetReport[],
): string[] {
  const own = targets.filter((it) => !servers.some(({ id }) => id === it.serverTargetId));
  return [...servers, ...own].map((copy) => {
    const { url, keepMs, past } = copy;
    const name = `the copy of ${"bucket" in copy ? copy.bucket : "the server"} in ${url}`;
    if (!keepMs || past === undefined) return `${name} keeps no past`;
    const reach = past.reachesBackTo === null ? "" : `, and reaches back to ${past.reachesBackTo}`;
    return `${name} keeps the past for ${formatDuration(keepMs)}${reach}: ` +
      `${count(past.objects, "earlier object")} of ${formatBytes(past.bytes)}`;
  });
}

/** Returns whether `zs3 status` gives a target a line besides that of its server-wide target. */
export function isNotable({ serverTargetId, backlog, failedObjects }: TargetReport): boolean {
  return serverTargetId === undefined || backlog + failedObjects > 0;
}

/** Returns one line for each bucket whose changed files are found late. */
export function searchLines(targets: readonly TargetReport[]): string[] {
  const notes = new Map(
    targets.flatMap(({ bucket, searchNote }) => searchNote ? [[bucket, searchNote]] : []),
  );
  return Array.from(notes, ([bucket, note]) => `${bucket}: ${note}`);
}

export function uncopiedLines(buckets: readonly string[]): string[] {
  if (buckets.length === 0) return [];
  const more = buckets.length - UNCOPIED_NAMED_MAX;
  const names = buckets.slice(0, UNCOPIED_NAMED_MAX).join(", ");
  return [`buckets without a replication target: ${names}${more > 0 ? ` and ${more} more` : ""}`];
}

function listRow(
  bucket: string,
  { url, bytesPerSecond, isDeclared }: TargetReport | ServerTargetReport,
  { prefix, copiesDeletions, isEnabled }: Omit<TargetReport["rules"][number], "id" | "priority">,
  remarks: readonly (string | false)[],
): string[] {
  return [
    bucket,
    url,
    prefix || "(all)",
    copiesDeletions ? "copied" : "not copied",
    bytesPerSecond ? `${formatBytes(bytesPerSecond)}/s` : "unlimited",
    [isDeclared && "from the configuration", !isEnabled && "disabled", ...remarks].filter(Boolean)
      .join(", "),
  ];
}
