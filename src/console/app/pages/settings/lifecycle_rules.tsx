/** The editor for lifecycle rules, which delete objects after a number of days. */

import { useState } from "preact/hooks";
import { childOf, element, leaf, textOf } from "../../api/xml.ts";
import { Button } from "../../parts/button.tsx";
import { Choice, Field } from "../../parts/field.tsx";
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
  const [days, setDays] = useState("30");
  const [prefix, setPrefix] = useState("");
  const [isConfirming, setConfirming] = useState(false);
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
        value={days}
        onChange={setDays}
        fault={isValid ? undefined : "Enter a whole number of at least 1."}
      />
      <Field
        label="Key prefix"
        value={prefix}
        onChange={setPrefix}
        placeholder="logs/"
        hint="Leave empty to apply the rule to the whole bucket."
      />
      <Button kind="main" isDisabled={!isValid} onPress={() => setConfirming(true)}>
        Add rule
      </Button>
      {isConfirming && (
        <LifecycleConfirmation
          {...{ bucket, action, prefix }}
          days={Number(days)}
          onConfirm={() => onAdd(rule)}
          onClose={() => setConfirming(false)}
        />
      )}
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
  name: "lifecycle",
  title: "Lifecycle",
  hint: "Deletes old objects automatically.",
  root: "LifecycleConfiguration",
  none: "No rules",
  isDeletable: true,
  describe,
  Form: LifecycleForm,
};
