/** Deletes one version permanently, and asks whether to bypass its governance retention. */

import { useState } from "preact/hooks";
import { readDetails } from "../../api/object_details.ts";
import { deleteAll, type Version } from "../../api/objects.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Switch } from "../../parts/field.tsx";
import { formatDateTime } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";
import type { ObjectProps } from "./selection.ts";

interface DeleteVersionProps extends ObjectProps {
  readonly version: Version;
  /** The words that identify the version to the user. */
  readonly name: string;
}

export function DeleteVersionDialog({ bucket, may, version, name, onChange }: DeleteVersionProps) {
  const [bypasses, setBypasses] = useState(false);
  // If the lock cannot be read, nothing is bypassed, and the server explains its refusal.
  const { value: until } = useLoad(
    async () => version.isDeleted ? undefined : (await readDetails(bucket, version)).governedUntil,
    [],
  );
  const isGoverned = until !== undefined && until > new Date();
  return (
    <Dialog
      title="Delete this version permanently?"
      action="Delete"
      isDanger
      isDisabled={isGoverned && !bypasses}
      onSubmit={() => deleteAll(bucket, [version], bypasses).then(onChange)}
    >
      <p>{name}. This cannot be undone.</p>
      {isGoverned && (
        <p class="warning">
          Governance retention protects this version until {formatDateTime(until)}.
          {!may.bypassGovernance && " You may not bypass it."}
        </p>
      )}
      {isGoverned && may.bypassGovernance && (
        <Switch label="Bypass the retention" isOn={bypasses} onChange={setBypasses} />
      )}
    </Dialog>
  );
}
