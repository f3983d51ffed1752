/** Asks whether an upload replaces an existing object. */

import { useState } from "preact/hooks";
import { dateOf } from "../api/objects.ts";
import { Button } from "../parts/button.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { Switch } from "../parts/field.tsx";
import { formatBytes, formatDateTime } from "../parts/format.ts";
import { Warnings } from "../parts/states.tsx";
import { useStore } from "../parts/store.ts";
import { type Conflict, conflicts, decide } from "./conflicts.ts";

export function ConflictDialog() {
  const [conflict] = useStore(conflicts);
  return conflict === undefined ? null : <Question key={conflict} conflict={conflict} />;
}

function Question({ conflict }: { readonly conflict: Conflict }) {
  const { key, existing, batch, isVersioned, losses } = conflict;
  const [isForAll, setForAll] = useState(false);
  return (
    <Dialog
      title={losses ? "Replace the noncurrent version?" : "Replace the existing object?"}
      onClose={() => decide(conflict, "skip", true)}
      footer={
        <>
          <Button onPress={() => decide(conflict, "skip", isForAll)}>Skip</Button>
          <Button onPress={() => decide(conflict, "keepBoth", isForAll)}>Keep both</Button>
          <Button kind="danger" onPress={() => decide(conflict, "replace", isForAll)}>
            Replace
          </Button>
        </>
      }
    >
      <p class="key">{key}</p>
      {existing && (
        <p>
          The existing object has {formatBytes(existing.sizeBytes)} and was modified on{" "}
          {formatDateTime(dateOf(existing))}. Its metadata, tags and ACL are replaced too.
        </p>
      )}
      <Warnings texts={losses} />
      <p class="hint">{describeReplacing(isVersioned)}</p>
      {batch.hasSeveral && (
        <Switch label="Do the same for all other conflicts" isOn={isForAll} onChange={setForAll} />
      )}
    </Dialog>
  );
}

export function describeReplacing(isVersioned: boolean | undefined): string {
  return isVersioned === undefined
    ? "This bucket's versioning setting cannot be read. Replacing may be permanent."
    : isVersioned
    ? "Versioning is enabled in this bucket, so a replaced object can be restored."
    : "Versioning is not enabled in this bucket, or excludes some files, so replacing can be permanent.";
}
