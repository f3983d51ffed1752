/** Shows a target that receives the whole server. */

import type { ServerTargetReport } from "../../../../jobs/replication/server/server_report.ts";
import type { TargetReport } from "../../../../jobs/replication/target_report.ts";
import { counted, formatBytes, formatDateTime, formatSeconds } from "../../parts/format.ts";
import { Card, STATES, type TargetCardProps } from "./target_card.tsx";

export interface ServerTargetCardProps extends Omit<TargetCardProps, "target"> {
  readonly server: ServerTargetReport;
  /** The targets of the buckets that this target receives. */
  readonly buckets: readonly TargetReport[];
}

export function ServerTargetCard({ server, buckets, canChange, onChange }: ServerTargetCardProps) {
  const { url, state, savedAt, excluded } = server;
  const sum = (field: "backlog" | "failedObjects" | "copiedObjects" | "copiedBytes") =>
    buckets.reduce((total, bucket) => total + bucket[field], 0);
  const timeOf = (time: string | null) => time ? formatDateTime(new Date(time)) : "Not yet";
  const facts = {
    State: state === "current" && sum("failedObjects") > 0 ? "Incomplete" : STATES[state],
    Buckets: counted(server.buckets, "bucket"),
    Lag: formatSeconds(buckets.reduce((max, { lagSeconds }) => Math.max(max, lagSeconds), 0)),
    Backlog: counted(sum("backlog"), "change"),
    Failed: counted(sum("failedObjects"), "object"),
    Copied: `${counted(sum("copiedObjects"), "object")}, ${formatBytes(sum("copiedBytes"))}`,
    ...(/^https?:/.test(url) && { "Users and settings copied": timeOf(savedAt) }),
  };
  return (
    <Card target={server} {...{ facts, canChange, onChange }}>
      {server.problems.map((text, at) => <p key={at} class="problem">{text}</p>)}
      <p>
        All buckets except caches{excluded.length > 0 && ` and ${excluded.join(", ")}`},{" "}
        {server.copiesDeletions ? "with" : "without"} deletions
      </p>
    </Card>
  );
}
