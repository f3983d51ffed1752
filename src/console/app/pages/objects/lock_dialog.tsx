/** Sets or lifts the legal hold of one version, and sets or extends its retention. */

import { useState } from "preact/hooks";
import { readDetails } from "../../api/object_details.ts";
import { type Retention, setLegalHold, setRetention } from "../../api/object_lock.ts";
import { ComplianceDialog, RETENTION_MODES } from "../../parts/compliance.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, Switch } from "../../parts/field.tsx";
import { formatMinute } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { Fault } from "../../parts/states.tsx";
import { useQuestion } from "../../parts/use_question.ts";
import { useShown } from "../../parts/use_shown.ts";
import { inputOf, parseNewRetention, type RetentionInput } from "./retention_input.ts";
import type { VersionProps } from "./selection.ts";

const TITLE = "Lock of this version";

export function LockDialog({ bucket, version, may, onChange }: VersionProps) {
  const { state, error, confirm, refresh } = useShown(
    () => readDetails(bucket, version),
    0,
    ({ versionId, lock }) => [versionId, lock],
  );
  const [input, setInput] = useState<Partial<RetentionInput & { isHeld: boolean }>>({});
  const [question, ask] = useQuestion<boolean>();
  if (state === undefined && error === undefined) return <span class="unseen" aria-busy />;
  if (state === undefined) {
    return (
      <Dialog title={TITLE}>
        <Fault error={error} />
      </Dialog>
    );
  }
  const { lock, versionId, modified } = state;
  const values = { isHeld: lock.isHeld, ...inputOf(lock.retention), ...input };
  const change = (changes: typeof input) => setInput({ ...input, ...changes });
  const agreesTo = ({ until }: Retention) =>
    ask((answer) => (
      <ComplianceDialog
        effect={`This version of ${version.key} cannot be deleted until ${formatMinute(until)}.`}
        onClose={() => answer(false)}
        onConfirm={() => answer(true)}
      />
    ));
  const submit = async () => {
    const retention = parseNewRetention(values, lock.retention);
    if (retention === undefined && values.isHeld === lock.isHeld) return;
    if (retention?.mode === "COMPLIANCE" && !await agreesTo(retention)) {
      throw new Error("Nothing was saved.");
    }
    await confirm();
    const shown = { key: version.key, versionId };
    try {
      if (retention !== undefined) {
        const changesMode = lock.retention !== undefined && lock.retention.mode !== retention.mode;
        await setRetention(bucket, shown, retention, changesMode);
      }
      if (values.isHeld !== lock.isHeld) await setLegalHold(bucket, shown, values.isHeld);
    } catch (error) {
      await refresh().catch(() => {}); // The retention may have been saved.
      throw error;
    } finally {
      onChange();
    }
    notify("Lock saved");
  };
  return (
    <Dialog title={TITLE} action="Save" onSubmit={submit}>
      <p class="key">{version.key}, written {formatMinute(modified)}</p>
      {may.legalHold && (
        <Switch
          label="Legal hold"
          hint="The version cannot be deleted until the hold is lifted."
          isOn={values.isHeld}
          onChange={(isHeld) => change({ isHeld })}
        />
      )}
      {may.retention && (
        <Choice
          label="Retention"
          value={values.mode}
          onChange={(mode) => change({ mode })}
          options={modesAfter(lock.retention, may.bypassGovernance)}
        />
      )}
      {may.retention && values.mode !== "" && (
        <Field
          label="Keep until"
          type="date"
          hint="The retention ends with this day. You can extend it later."
          value={values.day}
          onChange={(day) => change({ day })}
        />
      )}
      {question}
    </Dialog>
  );
}

/** Returns the modes that can follow a retention without weakening it. */
function modesAfter(old: Retention | undefined, mayBypass: boolean): Record<string, string> {
  if (old === undefined) return { "": "No retention", ...RETENTION_MODES };
  const isFixed = old.mode === "COMPLIANCE" || !mayBypass;
  return isFixed ? { [old.mode]: RETENTION_MODES[old.mode] } : RETENTION_MODES;
}
