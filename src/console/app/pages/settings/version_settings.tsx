/** The settings for versioning and Object Lock. */

import { useState } from "preact/hooks";
import { element, leaf, textAt } from "../../api/xml.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { type EditorProps, Setting, useSetting } from "./setting.tsx";

export function VersionSettings({ bucket }: { readonly bucket: string }) {
  const versioning = useSetting(bucket, "versioning");
  const lock = useSetting(bucket, "object-lock");
  const status = textAt(versioning.document, "Status");
  return (
    <>
      <Setting
        title="Versioning"
        hint="Keeps overwritten and deleted objects, so that they can be restored."
        setting={versioning}
        state={status === "Enabled" ? "Enabled" : status === "Suspended" ? "Suspended" : "Off"}
        editor={(props) => <VersioningDialog {...props} />}
      />
      <Setting
        title="Object lock"
        hint="Protects new versions from deletion for a retention period."
        setting={lock}
        state={describeLock(lock.document)}
        editor={(props) => <LockDialog {...props} />}
      />
    </>
  );
}

function VersioningDialog({ setting, onClose }: EditorProps) {
  const isOn = textAt(setting.document, "Status") === "Enabled";
  const status = isOn ? "Suspended" : "Enabled";
  return (
    <Dialog
      title={isOn ? "Suspend versioning?" : "Enable versioning?"}
      action={isOn ? "Suspend" : "Enable versioning"}
      onClose={onClose}
      onSubmit={() => setting.write(element("VersioningConfiguration", leaf("Status", status)))}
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

function LockDialog({ setting, onClose }: EditorProps) {
  const { mode: before, days: daysBefore } = defaultLock(setting.document);
  const [mode, setMode] = useState(before);
  const [days, setDays] = useState(daysBefore || "30");
  const retention = element("DefaultRetention", leaf("Mode", mode), leaf("Days", days));
  const submit = () =>
    setting.write(element(
      "ObjectLockConfiguration",
      leaf("ObjectLockEnabled", "Enabled"),
      mode === "" ? undefined : element("Rule", retention),
    ));
  return (
    <Dialog title="Object lock" action="Save" onClose={onClose} onSubmit={submit}>
      {setting.document === undefined && (
        <p class="fault">
          Object lock cannot be turned off again. It requires versioning, so enable that first.
        </p>
      )}
      <Choice label="New versions" value={mode} options={MODES} onChange={setMode} />
      {mode !== "" && <Field label="Days" type="number" value={days} onChange={setDays} />}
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
