/** The dialog that reads a copy back, as `zs3 replication verify --read` does. */

import type { VerifiedBatch } from "../../../../copies/replication/verify/verify_batch.ts";
import { client } from "../../api/client.ts";
import { hasCode } from "../../api/server_error.ts";
import { counted } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { type Task, TaskDialog } from "../../parts/progress.tsx";

interface VerifyDialogProps {
  readonly url: string;
  /** Whether the copy also holds the users and the settings. */
  readonly hasSettings: boolean;
  readonly buckets: readonly { bucket: string; url: string; origin?: string }[];
  /** Called after the check, whose result the page shows. */
  readonly onChange: () => void;
}

type Settings = { states?: { problem?: string }[]; deletedBuckets?: VerifyDialogProps["buckets"] };

const LINES_MAX = 10;

export function VerifyDialog({ url, hasSettings, buckets, onChange }: VerifyDialogProps) {
  const submit = async ({ signal, report }: Task) => {
    const ask = <Result,>(query: object) =>
      client.readAdmin<Result>("replication/verify", signal, { ...query, read: "true" });
    const settings = hasSettings ? await ask<Settings>({ all: "true", id: url }) : {};
    const problems = settings.states?.flatMap(({ problem }) => problem ?? []) ?? [];
    let objects = 0;
    let states = 0;
    let text = "Verified 0 objects";
    for (const { bucket, url: id, origin } of [...buckets, ...settings.deletedBuckets ?? []]) {
      let after: string | undefined;
      do {
        const batch = await ask<VerifiedBatch>({ bucket, id, origin, after }).catch((error) => {
          if (origin === undefined || !hasCode(error, "404")) throw error;
          problems.push(`${bucket}: its past is gone, and may have expired during the run`);
        });
        if (batch === undefined) break;
        for (const it of [...batch.differences, ...batch.unverified, ...batch.omissions ?? []]) {
          problems.push(`${bucket}/${it.key}: ${it.reason}`);
        }
        objects += batch.verified;
        states += batch.pastStates ?? 0;
        text = `Verified ${counted(objects, "object")} and ${counted(states, "earlier state")}`;
        report({ text });
        after = batch.next;
      } while (after !== undefined);
    }
    if (problems.length === 0) return notify(text);
    const lines = problems.slice(0, LINES_MAX).join("\n");
    throw new Error(`${text}, and found ${counted(problems.length, "problem")}.\n${lines}`);
  };
  return (
    <TaskDialog
      title="Verify this copy?"
      action="Verify"
      onSubmit={(task) => submit(task).finally(onChange)}
    >
      <p class="key">{url}</p>
      <p>
        The server reads the copy back, and tries to repair damaged objects. A provider may charge
        for that traffic. Keep this tab open.
      </p>
    </TaskDialog>
  );
}
