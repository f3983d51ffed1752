/** States what a new lifecycle rule will delete, and asks for confirmation. */

import { readVersioning } from "../../api/bucket_settings.ts";
import type { Entry } from "../../api/objects.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";
import { useTotal } from "../objects/use_total.ts";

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
  readonly onConfirm: () => Promise<void>;
}

export function LifecycleConfirmation(props: NewRule) {
  const { bucket, action, prefix, days, onConfirm } = props;
  const [noun, event] = EFFECTS[action];
  return (
    <Dialog
      title={`Delete ${noun}s automatically?`}
      action="Add this rule"
      isDanger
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
  const { value: versioning } = useLoad(() => readVersioning(bucket), []);
  const oldest = new Date(Date.now() - days * DAY_MS);
  const isOld = ({ modified }: Entry) => modified !== undefined && modified <= oldest;
  const { count, bytes, error, isComplete, isCounting } = useTotal({ bucket, prefix }, isOld);
  const total = `${counted(count, "object")} (${formatBytes(bytes)})`;
  return (
    <>
      <p role="status" aria-busy={isCounting}>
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
