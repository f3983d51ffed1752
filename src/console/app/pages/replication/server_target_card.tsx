/** Shows a target that receives the whole server. */

import type { ServerTargetReport } from "../../../../jobs/replication/server/server_report.ts";
import type { TargetReport } from "../../../../jobs/replication/target_report.ts";
import { removeServerTarget } from "../../api/replication.ts";
import { useClient } from "../../parts/client_context.ts";
import { ConfirmButton } from "../../parts/confirm_button.tsx";
import { counted, formatBytes, formatDateTime, formatSeconds } from "../../parts/format.ts";
import { Facts, STATES } from "./target_card.tsx";

export interface ServerTargetCardProps {
  readonly server: ServerTargetReport;
  /** The targets of the buckets that this target receives. */
  readonly buckets: readonly TargetReport[];
  readonly canChange: boolean;
  readonly onChange: () => void;
}

export function ServerTargetCard({ server, buckets, canChange, onChange }: ServerTargetCardProps) {
  const { url, state, savedAt, provedAt, bytesPerSecond, excluded, isDeclared } = server;
  const client = useClient();
  const remove = async () => {
    await removeServerTarget(client, server);
    onChange();
  };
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
    "Proved restorable": timeOf(provedAt),
    ...(bytesPerSecond && { Limit: `${formatBytes(bytesPerSecond)}/s` }),
  };
  return (
    <article class="target">
      <header class="section-head">
        <h3>{url}</h3>
        {canChange && !isDeclared && (
          <ConfirmButton
            kind="quiet"
            icon="trash"
            label={`Remove the target ${url} of the server`}
            question="Remove the target?"
            action="Remove"
            onConfirm={remove}
          >
            The server will no longer be copied to {url}. The copy there is kept.
          </ConfirmButton>
        )}
      </header>
      {isDeclared && <p class="hint">This target is set in the server's configuration.</p>}
      <Facts facts={facts} />
      {server.problems.map((text, at) => <p key={at} class="problem">{text}</p>)}
      <p>
        All buckets except caches{excluded.length > 0 && ` and ${excluded.join(", ")}`},{" "}
        {server.copiesDeletions ? "with" : "without"} deletions
      </p>
    </article>
  );
}
