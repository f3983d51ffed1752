/** The confirmation and progress of clearing or removing a cache. */

import type { ClearedBatch, RemovedBatch } from "../../../../api/admin/caches/cache_types.ts";
import { client } from "../../api/client.ts";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { goTo } from "../../parts/route.ts";

interface ClearProps {
  readonly bucket: string;
  readonly action: "clear" | "remove";
  readonly onChange: () => void;
}

type Batch = ClearedBatch & Partial<RemovedBatch>;

const TEXTS = {
  clear: {
    verb: "Clear",
    effect: "All entries are deleted. The tokens keep working, and builds fill the cache again.",
  },
  remove: {
    verb: "Remove",
    effect: "All entries, the bucket and both access keys are deleted. The tokens stop working.",
  },
};

export function ClearDialog({ bucket, action, onChange }: ClearProps) {
  const { verb, effect } = TEXTS[action];
  const submit = async ({ signal, report }: Task) => {
    let batch: Batch | undefined;
    let [objects, bytes, locked, text] = [0, 0, 0, ""];
    const warnings: string[] = [];
    do {
      signal.throwIfAborted();
      const response = await client.command(`caches/${action}`, {
        name: bucket,
        after: batch?.next,
      });
      batch = await response.json() as Batch;
      objects += batch.objects;
      bytes += batch.bytes;
      locked += batch.locked;
      warnings.push(...batch.warnings ?? []);
      text = `Deleted ${counted(objects, "object")} (${formatBytes(bytes)}).`;
      report({ text });
    } while (batch.next !== undefined);
    const problems = [
      ...(locked > 0 ? [`Object Lock protects ${counted(locked, "object")}.`] : []),
      ...(action === "remove" && !batch.isBucketDeleted ? ["No bucket was deleted."] : []),
    ];
    if (problems.length > 0) throw new Error([text, ...problems, ...warnings].join(" "));
    notify([text, ...warnings].join(" "));
    if (action === "remove") goTo({ page: "caches" });
  };
  return (
    <TaskDialog
      title={`${verb} ${bucket}?`}
      action={`${verb} cache`}
      isDanger
      onSubmit={(task) => submit(task).finally(action === "clear" ? onChange : undefined)}
    >
      <p>{effect}</p>
    </TaskDialog>
  );
}
