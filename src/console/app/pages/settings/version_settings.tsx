/** The settings for versioning and Object Lock. */

import {
  formatRetention,
  LOCK_FORM,
  parseRetention,
  type Retention,
  VERSIONING_FORM,
} from "../../forms/bucket_forms.ts";
import { has, textIn, textsIn, type Tree } from "../../forms/xml_tree.ts";
import { ComplianceDialog, RETENTION_MODES } from "../../parts/compliance.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { counted } from "../../parts/format.ts";
import { findLockFault } from "./setting_faults.ts";
import { formSetting } from "./setting.tsx";

const MODES = { "": "No default retention", ...RETENTION_MODES };

export const VERSIONING = formSetting({
  name: "versioning",
  title: "Versioning",
  hint: "Keeps overwritten and deleted objects, so that they can be restored.",
  form: VERSIONING_FORM,
  describe: (root) =>
    (textIn(root, "Status") || "Off") + (exclusionsOf(root) && `, except ${exclusionsOf(root)}`),
  suggest: (_, opened) => ({
    status: textIn(opened, "Status") === "Enabled" ? "Suspended" : "Enabled",
  }),
  render: ({ values, document }) =>
    values["status"] === "Enabled"
      ? {
        title: "Enable versioning?",
        action: "Enable versioning",
        children: <p>Noncurrent versions use disk space. A lifecycle rule can delete them.</p>,
      }
      : {
        title: "Suspend versioning?",
        action: "Suspend",
        children: (
          <p>
            What was written with versioning is kept. Content from before that, or from now on, is
            lost when its object is replaced, edited or deleted.{" "}
            {document && exclusionsOf(document) &&
              `Suspending also removes the exclusion of ${exclusionsOf(document)}.`}
          </p>
        ),
      },
});

function exclusionsOf(root: Tree): string {
  const folders = has(root, "ExcludeFolders") ? ["folder markers"] : [];
  return [...textsIn(root, "ExcludedPrefixes/Prefix"), ...folders].join(", ");
}

export const LOCK = formSetting({
  name: "object-lock",
  title: "Object lock",
  hint: "Protects new versions from deletion for a retention period.",
  form: LOCK_FORM,
  describe(root) {
    const { enabled, retention } = LOCK_FORM.read(root);
    const terms = parseRetention(retention);
    if (!enabled) return "Off";
    if (!terms.mode) return "On, no default retention";
    return `${describePeriod(terms)} (${terms.mode.toLowerCase()})`;
  },
  suggest: () => ({ enabled: "Enabled" }),
  render: ({ document, bind }, bucket) => ({
    action: document?.children.length === 0 ? "Turn on object lock" : "Save",
    findFault: findLockFault,
    ask(edited, props) {
      const { retention } = LOCK_FORM.read(edited);
      const terms = parseRetention(retention);
      const isChanged = retention !== (document && LOCK_FORM.read(document)["retention"]);
      const effect = `No new version in ${bucket} can be deleted for ${describePeriod(terms)}.`;
      return isChanged && terms.mode === "COMPLIANCE" && (
        <ComplianceDialog {...props} effect={effect} />
      );
    },
    children: (
      <>
        {document?.children.length === 0 && (
          <p class="fault">
            Object lock cannot be turned off again. It requires versioning, so enable that first.
          </p>
        )}
        <RetentionFields
          {...bind("retention")}
          stored={document && LOCK_FORM.read(document)["retention"]}
        />
      </>
    ),
  }),
});

function describePeriod({ period, unit }: Retention): string {
  return counted(Number(period), unit === "Days" ? "day" : "year");
}

interface RetentionProps {
  readonly value: string;
  /** The server's value, whose period returns if the user switches the retention off and on. */
  readonly stored: string | undefined;
  readonly onChange: (value: string) => void;
}

function RetentionFields({ value, stored, onChange }: RetentionProps) {
  const retention = value === "" ? { ...parseRetention(stored), mode: "" } : parseRetention(value);
  const bind = (name: keyof Retention) => ({
    value: retention[name],
    onChange: (part: string) => onChange(formatRetention({ ...retention, [name]: part })),
  });
  return (
    <>
      <Choice label="New versions" {...bind("mode")} options={MODES} />
      {retention.mode !== "" && (
        <div class="field-pair">
          <Field label="Period" type="number" {...bind("period")} />
          <Choice label="Unit" {...bind("unit")} options={{ Days: "Days", Years: "Years" }} />
        </div>
      )}
    </>
  );
}
