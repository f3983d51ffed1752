/** The settings for versioning and Object Lock. */

import { element, leaf, textAt } from "../../api/xml.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import type { EditorProps, SettingKind } from "./setting.tsx";

export const VERSIONING: SettingKind = {
  title: "Versioning",
  hint: "Keeps overwritten and deleted objects, so that they can be restored.",
  describe: (document) => textAt(document, "Status") || "Off",
  Editor: VersioningDialog,
};

export const LOCK: SettingKind = {
  title: "Object lock",
  hint: "Protects new versions from deletion for a retention period.",
  describe: describeLock,
  Editor: LockDialog,
};

function VersioningDialog({ document, write }: EditorProps) {
  const isOn = textAt(document, "Status") === "Enabled";
  const status = isOn ? "Suspended" : "Enabled";
  return (
    <Dialog
      title={isOn ? "Suspend versioning?" : "Enable versioning?"}
      action={isOn ? "Suspend" : "Enable versioning"}
      onSubmit={() => write(element("VersioningConfiguration", leaf("Status", status)))}
    >
      <p>
        {isOn
          ? "Existing versions are kept, but new writes no longer create additional versions."
          : "Noncurrent versions use disk space. A lifecycle rule can delete them automatically."}
      </p>
    </Dialog>
  );
}

const MODES = {
  "": "No default retention",
  GOVERNANCE: "Governance: administrators can still delete",
  COMPLIANCE: "Compliance: no user can delete",
};

function LockDialog({ document, write }: EditorProps) {
  const { mode: before, days: daysBefore } = defaultLock(document);
  const [mode, modeField] = useField(before);
  const [days, daysField] = useField(daysBefore || "30");
  const retention = element("DefaultRetention", leaf("Mode", mode), leaf("Days", days));
  const submit = () =>
    write(element(
      "ObjectLockConfiguration",
      leaf("ObjectLockEnabled", "Enabled"),
      mode === "" ? undefined : element("Rule", retention),
    ));
  return (
    <Dialog title="Object lock" action="Save" onSubmit={submit}>
      {document === undefined && (
        <p class="fault">
          Object lock cannot be turned off again. It requires versioning, so enable that first.
        </p>
      )}
      <Choice label="New versions" {...modeField} options={MODES} />
      {mode !== "" && <Field label="Days" type="number" {...daysField} />}
    </Dialog>
  );
}

function defaultLock(document: string | undefined): { mode: string; days: string } {
  const read = (name: string) => textAt(document, "Rule", "DefaultRetention", name);
  const years = read("Years");
  const days = years === "" ? read("Days") : String(365 * Number(years));
  return { mode: read("Mode"), days };
}

function describeLock(document: string | undefined): string {
  if (document === undefined) return "Off";
  const { mode, days } = defaultLock(document);
  return mode === "" ? "On, no default retention" : `${days} days (${mode.toLowerCase()})`;
}
