/** The editor for lifecycle rules, which delete objects after a number of days. */

import { useState } from "preact/hooks";
import { childOf, element, leaf, textOf } from "../../api/xml.ts";
import { DialogButton } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { LifecycleConfirmation } from "./lifecycle_confirmation.tsx";
import type { RuleFormProps, RuleKind } from "./rule_setting.tsx";

/** The lifecycle actions by XML element name. `days` names the child element with the day count. */
const ACTIONS = {
  Expiration: { days: "Days", text: "Objects" },
  NoncurrentVersionExpiration: { days: "NoncurrentDays", text: "Noncurrent versions" },
  AbortIncompleteMultipartUpload: { days: "DaysAfterInitiation", text: "Incomplete uploads" },
} as const;

/** Adds MinIO's extension, which the form does not offer. */
const DESCRIBED_ACTIONS = {
  ...ACTIONS,
  DelMarkerExpiration: { days: "Days", text: "Deleted objects with all versions" },
} as const;

type Action = keyof typeof ACTIONS;

function LifecycleForm({ bucket, onAdd }: RuleFormProps) {
  const [action, setAction] = useState<Action>("Expiration");
  const [days, daysField] = useField("30");
  const [prefix, prefixField] = useField();
  const isValid = /^[1-9]\d*$/.test(days);
  const rule = element(
    "Rule",
    leaf("ID", crypto.getRandomValues(new Uint32Array(2)).join("-")),
    element("Filter", leaf("Prefix", prefix)),
    leaf("Status", "Enabled"),
    element(action, leaf(ACTIONS[action].days, days)),
  );
  const options = Object.fromEntries(
    Object.entries(ACTIONS).map(([name, { text }]) => [name, text]),
  );
  const confirmation = (
    <LifecycleConfirmation
      {...{ bucket, action, prefix }}
      days={+days}
      onConfirm={() => onAdd(rule)}
    />
  );
  return (
    <div class="rule-form">
      <Choice
        label="Remove"
        value={action}
        options={options}
        onChange={(value) => setAction(value as Action)}
      />
      <Field
        label="After days"
        type="number"
        {...daysField}
        fault={isValid ? undefined : "Enter a whole number of at least 1."}
      />
      <Field
        label="Key prefix"
        {...prefixField}
        placeholder="logs/"
        hint="Leave empty to apply the rule to the whole bucket."
      />
      <DialogButton kind="main" isDisabled={!isValid} dialog={confirmation}>Add rule</DialogButton>
    </div>
  );
}

/**
 * Describes a rule, for example "Objects after 30 days in logs/". Also handles rules that the form
 * cannot create.
 */
function describe(rule: Element): string {
  const filter = childOf(rule, "Filter");
  const terms = childOf(filter, "And") ?? filter ?? rule;
  const prefix = textOf(terms, "Prefix") || textOf(rule, "Prefix");
  const isNarrow = Array.from(terms.children).some(({ localName }) =>
    /^Tag$|^ObjectSize/.test(localName)
  );
  const actions = Object.entries(DESCRIBED_ACTIONS).flatMap(([name, { days, text }]) => {
    const action = childOf(rule, name);
    if (action === undefined) return [];
    const count = textOf(action, days);
    const extent = textOf(action, "ExpiredObjectAllVersions") === "true"
      ? " with all versions"
      : "";
    const when = count === "" ? "as configured" : `after ${count} days`;
    return [`${text.toLowerCase()}${extent} ${when}`];
  });
  const where = `${prefix && ` in ${prefix}`}${isNarrow ? " (filtered)" : ""}`;
  const text = `${actions.join(", ")}${where}`;
  const isOff = textOf(rule, "Status") === "Disabled";
  return `${text[0]?.toUpperCase() ?? ""}${text.slice(1)}${isOff ? " (off)" : ""}`;
}

export const LIFECYCLE: RuleKind = {
  title: "Lifecycle",
  hint: "Deletes old objects automatically.",
  root: "LifecycleConfiguration",
  none: "No rules",
  isDeletable: true,
  describe,
  Form: LifecycleForm,
};
