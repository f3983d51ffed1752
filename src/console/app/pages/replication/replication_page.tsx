/** The screen that shows the replication targets of all buckets, and refreshes their state. */

import { useEffect, useState } from "preact/hooks";
import { listTargets, type TargetList } from "../../api/replication.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Empty, Pending, Refused } from "../../parts/states.tsx";
import { type Loaded, useLoad } from "../../parts/use_load.ts";
import { AddRuleDialog } from "./add_rule_dialog.tsx";
import { ServerTargetCard } from "./server_target_card.tsx";
import { TargetCard } from "./target_card.tsx";

const REFRESH_MS = 2_000;

export function ReplicationPage() {
  const client = useClient();
  const [adding, setAdding] = useState<"bucket" | "server">();
  const { value, error, reload } = useLoad((signal) => listTargets(client, signal), []);
  const { targets, canChange = false } = value ?? {};
  const isDenied = hasCode(error, "403");
  useEffect(() => {
    if (isDenied || (targets ?? error) === undefined) return;
    const timer = setTimeout(reload, REFRESH_MS);
    return () => clearTimeout(timer);
  }, [targets, error]);
  return (
    <>
      <header class="page-head">
        <h1>Replication</h1>
        {canChange && (
          <div class="buttons">
            <Button icon="plus" onPress={() => setAdding("bucket")}>Add rule</Button>
            <Button kind="main" icon="copy" onPress={() => setAdding("server")}>
              Copy the server
            </Button>
          </div>
        )}
      </header>
      <Targets {...{ value, isDenied, error, reload }} />
      {adding && (
        <AddRuleDialog
          isWhole={adding === "server"}
          onClose={() => setAdding(undefined)}
          onAdded={reload}
        />
      )}
    </>
  );
}

interface TargetsProps extends Loaded<TargetList> {
  readonly isDenied: boolean;
}

function Targets({ value, isDenied, error, reload }: TargetsProps) {
  if (isDenied) {
    return <Refused>You do not have permission to see the state of replication.</Refused>;
  }
  if (value === undefined) return <Pending error={error} onRetry={reload} />;
  const { targets, serverTargets = [], bucketsWithoutTarget = [], canChange } = value;
  const adminHint = !canChange && (
    <p class="hint">Only an administrator from the server's configuration can change targets.</p>
  );
  if (targets.length + serverTargets.length === 0) {
    return (
      <Empty icon="copy" title="No replication rules yet">
        <p>Keep a current copy of the whole server, or of one bucket, on any other S3 server.</p>
        {adminHint}
      </Empty>
    );
  }
  // A server-wide target has one card. Its buckets get their own only to name failed objects.
  const shown = targets.filter((it) => !it.serverTargetId || it.failedObjects > 0);
  return (
    <div class="page-body">
      {adminHint}
      {bucketsWithoutTarget.length > 0 && (
        <p class="hint">Buckets without a target: {bucketsWithoutTarget.join(", ")}</p>
      )}
      {serverTargets.length > 0 && (
        <section class="targets">
          <h2>The whole server</h2>
          {serverTargets.map((server) => (
            <ServerTargetCard
              key={server.id}
              {...{ server, canChange }}
              buckets={targets.filter(({ serverTargetId }) => serverTargetId === server.id)}
              onChange={reload}
            />
          ))}
        </section>
      )}
      {Array.from(
        Map.groupBy(shown, ({ bucket }) => bucket),
        ([bucket, targets]) => (
          <section key={bucket} class="targets">
            <h2>{bucket}</h2>
            {targets.map((target) => (
              <TargetCard key={target.id} {...{ target, canChange }} onChange={reload} />
            ))}
          </section>
        ),
      )}
    </div>
  );
}
