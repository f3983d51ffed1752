/** Deletes one version permanently, and asks whether to bypass its governance retention. */

import { useState } from "preact/hooks";
import { readDetails } from "../../api/object_details.ts";
import { deleteAll, type Version } from "../../api/objects.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Switch } from "../../parts/field.tsx";
import { capitalize, formatDateTime, formatMinute } from "../../parts/format.ts";
import { useShown } from "../../parts/use_shown.ts";
import { describeLock } from "./lock_facts.tsx";
import type { ObjectProps } from "./selection.ts";

interface DeleteVersionProps extends ObjectProps {
  readonly version: Version;
  /** The words that identify the version to the user. */
  readonly name: string;
}

export function DeleteVersionDialog({ bucket, may, version, name, onChange }: DeleteVersionProps) {
  const [bypasses, setBypasses] = useState(false);
  // If the lock cannot be read, nothing is bypassed, and the server explains its refusal.
  const { state: details, confirm } = useShown(() =>
    readDetails(bucket, version).catch(() => null)
  );
  const { isHeld = false, retention } = details?.lock ?? {};
  // Without versioning, each write replaces the version "null", so that ID can name newer content.
  const isReplaceable = version.versionId === "null";
  const submit = async () => {
    // A bypass covers only the retention that the dialog has shown.
    if (isReplaceable || bypasses) await confirm();
    await deleteAll(bucket, [version], bypasses).then(onChange);
  };
  const isGoverned = retention?.mode === "GOVERNANCE";
  // No user can bypass these two.
  const obstacle = describeLock({
    isHeld,
    retention: isGoverned || isHeld ? undefined : retention,
  });
  return (
    <Dialog
      title="Delete this version permanently?"
      action="Delete"
      isDanger
      isDisabled={(isGoverned && !bypasses) || (isReplaceable && details === undefined)}
      onSubmit={submit}
    >
      <p>
        {isReplaceable && details ? `Written ${formatMinute(details.modified)}` : name}. This cannot
        be undone.
      </p>
      {obstacle && (
        <p class="warning">{capitalize(obstacle)} prevents the deletion of this version.</p>
      )}
      {isGoverned && (
        <p class="warning">
          Governance retention protects this version until {formatDateTime(retention.until)}.
          {!may.bypassGovernance && " You may not bypass it."}
        </p>
      )}
      {isGoverned && may.bypassGovernance && (
        <Switch label="Bypass the retention" isOn={bypasses} onChange={setBypasses} />
      )}
    </Dialog>
  );
}
