/** The screen that shows the replication targets of all buckets, and refreshes their state. */

import { useEffect, useState } from "preact/hooks";
import type { TargetReport } from "../../../../jobs/replication/target_report.ts";
import { listTargets } from "../../api/replication.ts";
import { hasCode } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { Empty, Failure, Loading } from "../../parts/states.tsx";
import { type Loaded, useLoad } from "../../parts/use_load.ts";
import { AddRuleDialog } from "./add_rule_dialog.tsx";
import { TargetCard } from "./target_card.tsx";

const REFRESH_MS = 2_000;

export function ReplicationPage() {
  const client = useClient();
  const [isAdding, setAdding] = useState(false);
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
          <Button kind="main" icon="plus" onPress={() => setAdding(true)}>Add rule</Button>
        )}
      </header>
      <Targets {...{ targets, canChange, isDenied, error, reload }} />
      {isAdding && <AddRuleDialog onClose={() => setAdding(false)} onAdded={reload} />}
    </>
  );
}

interface TargetsProps extends Omit<Loaded<unknown>, "value"> {
  readonly targets: readonly TargetReport[] | undefined;
  readonly canChange: boolean;
  readonly isDenied: boolean;
}

function Targets({ targets, canChange, isDenied, error, reload }: TargetsProps) {
  if (isDenied) {
    return (
      <Empty icon="lock" title="For administrators">
        <p>You do not have permission to see the state of replication.</p>
      </Empty>
    );
  }
  if (error !== undefined) return <Failure error={error} onRetry={reload} />;
  if (targets === undefined) return <Loading />;
  const adminHint = !canChange && (
    <p class="hint">Only an administrator from the server's configuration can change targets.</p>
  );
  if (targets.length === 0) {
    return (
      <Empty icon="copy" title="No replication rules yet">
        <p>A rule keeps a current copy of a bucket on any other S3 server.</p>
        {adminHint}
      </Empty>
    );
  }
  return (
    <div class="page-body">
      {adminHint}
      {Array.from(
        Map.groupBy(targets, ({ bucket }) => bucket),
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
