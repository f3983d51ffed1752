/** The screen that shows the replication targets of all buckets, and refreshes their state. */

import { useState } from "preact/hooks";
import { listTargets, type TargetList } from "../../api/replication.ts";
import { hasCode } from "../../api/server_error.ts";
import { Command } from "../../parts/command.tsx";
import { withPort } from "../../parts/localize.ts";
import { DialogButton } from "../../parts/dialog.tsx";
import { Empty, OutOfDate, Pending, Refused } from "../../parts/states.tsx";
import type { Loaded } from "../../parts/use_load.ts";
import { usePolling } from "../../parts/use_polling.ts";
import { AddRuleDialog } from "./add_rule_dialog.tsx";
import { SheetDialog } from "./sheet_dialog.tsx";
import { ServerTargetCard, TargetCard } from "./target_card.tsx";

const REFRESH_MS = 2_000;

export function ReplicationPage() {
  const { value, error, reload } = usePolling(listTargets, REFRESH_MS);
  const [newKeyId, setNewKeyId] = useState<string>();
  const onAdded = (id?: string) => {
    setNewKeyId(id);
    reload();
  };
  const dialog = (isWhole: boolean) => <AddRuleDialog isWhole={isWhole} onAdded={onAdded} />;
  return (
    <>
      {newKeyId && <SheetDialog id={newKeyId} onClose={() => setNewKeyId(undefined)} />}
      <header class="page-head">
        <h1>Replication</h1>
        {value?.canChange && (
          <div class="buttons">
            <DialogButton icon="plus" dialog={dialog(false)}>Add rule</DialogButton>
            <DialogButton kind="main" icon="copy" dialog={dialog(true)}>
              Copy the server
            </DialogButton>
          </div>
        )}
      </header>
      {value && <OutOfDate error={error} />}
      <Targets {...{ value, error, reload }} />
    </>
  );
}

function Targets({ value, error, reload }: Loaded<TargetList>) {
  if (hasCode(error, "403")) {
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
        <p>For a mirror on a second disk, run this on the server's machine, with your own path:</p>
        <Command text={withPort("zs3 replication add --all --to=/mnt/disk2/zs3-mirror")} />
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
      {[...Map.groupBy(shown, ({ bucket }) => bucket)].map(([bucket, targets]) => (
        <section key={bucket} class="targets">
          <h2>{bucket}</h2>
          {targets.map((target) => (
            <TargetCard key={target.id} {...{ target, canChange }} onChange={reload} />
          ))}
        </section>
      ))}
    </div>
  );
}
