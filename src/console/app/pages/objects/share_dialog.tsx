/** A dialog that creates a time-limited presigned URL for an object. */

import { useState } from "preact/hooks";
import { pathOf } from "../../api/client.ts";
import { useClient } from "../../parts/client_context.ts";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice } from "../../parts/field.tsx";
import { formatDateTime } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";

export interface ShareDialogProps {
  readonly bucket: string;
  readonly objectKey: string;
  readonly onClose: () => void;
}

const TIMES = { 3600: "1 hour", 86400: "1 day", 259200: "3 days", 604800: "7 days" };

export function ShareDialog({ bucket, objectKey, onClose }: ShareDialogProps) {
  const client = useClient();
  const [seconds, setSeconds] = useState("86400");
  const { value: link = "" } = useLoad(
    () => client.link({ path: pathOf(bucket, objectKey) }, Number(seconds)),
    [seconds],
  );
  const { signOn } = client.session;
  const end = new Date(
    Math.min(Date.now() + 1000 * Number(seconds), signOn?.expiresMs ?? Infinity),
  );
  return (
    <Dialog title="Share a link" onClose={onClose}>
      <Choice label="Expires after" value={seconds} options={TIMES} onChange={setSeconds} />
      <CopyText label="Link" text={link} />
      <p class="hint">
        Anyone with the link can read this object until {formatDateTime(end)}. {signOn
          ? "A link cannot outlast your session."
          : "The link expires early if your access key is deleted."}
      </p>
    </Dialog>
  );
}
