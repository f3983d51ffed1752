/** The confirmation and progress of clearing or removing a cache. */

import { useState } from "preact/hooks";
import { clearCache, type Cleared } from "../../api/caches.ts";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";

interface ClearProps {
  readonly bucket: string;
  readonly action: "clear" | "remove";
  readonly onClose: () => void;
}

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

export function ClearDialog({ bucket, action, onClose }: ClearProps) {
  const client = useClient();
  const [progress, setProgress] = useState<Cleared>();
  const { verb, effect } = TEXTS[action];
  const submit = async (signal: AbortSignal) => {
    const total = await clearCache(client, bucket, action, signal, setProgress);
    const problems = [
      ...(total.locked > 0 ? [`Object Lock protects ${counted(total.locked, "object")}.`] : []),
      ...(action === "remove" && !total.isBucketDeleted ? ["No bucket was deleted."] : []),
    ];
    if (problems.length > 0) throw new Error([...problems, ...total.warnings].join(" "));
    notify([describe(total), ...total.warnings].join(" "));
    if (action === "remove") goTo({ page: "caches" });
  };
  return (
    <Dialog
      title={`${verb} ${bucket}?`}
      action={`${verb} cache`}
      isDanger
      onClose={onClose}
      onSubmit={submit}
    >
      <p>{effect}</p>
      <p class="hint" role="status">{progress && describe(progress)}</p>
    </Dialog>
  );
}

function describe({ objects, bytes }: Cleared): string {
  return `Deleted ${counted(objects, "object")} (${formatBytes(bytes)}).`;
}
