/** States what a new lifecycle rule will delete, and asks for confirmation. */

import { useState } from "preact/hooks";
import { entryPages } from "../../api/objects.ts";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";
import { readVersioning } from "../../api/bucket_settings.ts";

/** The data that each lifecycle action deletes, and the event from which it counts the days. */
const EFFECTS = {
  Expiration: ["object", "it was written"],
  NoncurrentVersionExpiration: ["noncurrent version", "it was replaced or deleted"],
  AbortIncompleteMultipartUpload: ["incomplete upload", "it was started"],
} as const;

const DAY_MS = 86_400_000;

interface NewRule {
  readonly bucket: string;
  readonly action: keyof typeof EFFECTS;
  readonly prefix: string;
  readonly days: number;
}

export interface LifecycleConfirmationProps extends NewRule {
  readonly onConfirm: () => Promise<void>;
  readonly onClose: () => void;
}

export function LifecycleConfirmation(props: LifecycleConfirmationProps) {
  const { bucket, action, prefix, days, onConfirm, onClose } = props;
  const [noun, event] = EFFECTS[action];
  return (
    <Dialog
      title={`Delete ${noun}s automatically?`}
      action="Add this rule"
      isDanger
      onClose={onClose}
      onSubmit={onConfirm}
    >
      <p>
        This rule deletes{" "}
        <strong>
          every {noun}{" "}
          {prefix === "" ? `in the whole bucket ${bucket}` : `whose key starts with “${prefix}”`}
        </strong>, {counted(days, "day")} after {event}. It also applies to existing {noun}s.
      </p>
      {action === "Expiration" ? <ExpiredObjects {...props} /> : <p>This cannot be undone.</p>}
    </Dialog>
  );
}

/** Counts the objects that are already old enough, and says whether they can be restored. */
function ExpiredObjects({ bucket, prefix, days }: NewRule) {
  const client = useClient();
  const [{ count, bytes }, setTotal] = useState({ count: 0, bytes: 0 });
  const { value: versioning } = useLoad(() => readVersioning(client, bucket), []);
  const { value: isComplete, error } = useLoad(async (signal) => {
    const oldest = new Date(Date.now() - days * DAY_MS);
    for await (const page of entryPages(client, { bucket, prefix, delimiter: "", signal })) {
      const old = page.filter(({ modified }) => modified !== undefined && modified <= oldest);
      const oldBytes = old.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      setTotal(({ count, bytes }) => ({ count: count + old.length, bytes: bytes + oldBytes }));
    }
    return true;
  }, []);
  const total = `${counted(count, "object")} (${formatBytes(bytes)})`;
  return (
    <>
      <p role="status" aria-busy={!isComplete && error === undefined}>
        {error !== undefined
          ? "The existing objects could not be counted."
          : !isComplete
          ? `Counting the objects that are already that old: ${total} so far…`
          : count === 0
          ? "No object is that old yet."
          : `${total} will be deleted within a day.`}
      </p>
      <p>
        {versioning === "Enabled"
          ? "Versioning keeps the deleted objects as noncurrent versions."
          : "Without versioning, this cannot be undone."}
      </p>
    </>
  );
}
