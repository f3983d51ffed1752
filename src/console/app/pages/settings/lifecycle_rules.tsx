/** The editor for lifecycle rules, which delete objects after a number of days. */

import { LIFECYCLE_FORM } from "../../forms/rule_forms.ts";
import { findAll, formatTree, has, node, textIn, type Tree } from "../../forms/xml_tree.ts";
import { ConsequenceDialog } from "../../parts/consequence_dialog.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { capitalize, counted } from "../../parts/format.ts";
import { describeWith, ruleSetting } from "./rule_setting.tsx";
import { DAY_LABELS, findLifecycleFault, isDayCount } from "./setting_faults.ts";

export const LIFECYCLE = ruleSetting({
  name: "lifecycle",
  title: "Lifecycle",
  hint: "Deletes old objects automatically.",
  none: "No rules",
  form: LIFECYCLE_FORM,
  findFault: findLifecycleFault,
  create: () =>
    node("Rule", [
      node("ID", crypto.getRandomValues(new BigUint64Array(1)).join().padStart(20, "0")),
      node("Filter", [node("Prefix", "")]),
      node("Status", "Enabled"),
      node("Expiration", [node("Days", "30")]),
    ]),
  describe,
  render: ({ values, bind }) => (
    <>
      {Object.entries(DAY_LABELS).map(([name, label]) => (
        <Field
          key={name}
          label={label}
          {...bind(name)}
          placeholder="Never"
          fault={!values[name] || isDayCount(values[name])
            ? undefined
            : "Enter a whole number of at least 1."}
        />
      ))}
      <Field
        label="Key prefix"
        {...bind("prefix")}
        placeholder="logs/"
        hint="Leave empty to apply the rule to the whole bucket."
      />
      <Choice label="State" {...bind("status")} options={{ Enabled: "On", Disabled: "Off" }} />
    </>
  ),
  ask(bucket, rule, { onClose, onConfirm }) {
    // Transitions delete nothing.
    const terms = rule.children.filter(({ name }) => !name.endsWith("Transition"));
    const rules = formatTree(node("LifecycleConfiguration", [node("Rule", terms)]));
    const { prefix, status } = LIFECYCLE_FORM.read(rule);
    return status === "Enabled" && (
      <ConsequenceDialog
        title="Delete automatically?"
        action="Save this rule"
        planned={{ action: "expire", bucket, rules }}
        onClose={onClose}
        onConfirm={() => onConfirm()}
      >
        <p>
          This rule deletes{!prefix && ` in the whole bucket ${bucket}`}:{" "}
          <strong>{describe(rule)}</strong>.
        </p>
      </ConsequenceDialog>
    );
  },
});

/** Describes a rule, for example "Objects after 30 days, in logs/". */
function describe(rule: Tree): string {
  const after = (noun: string, path: string) =>
    has(rule, path) && `${noun} after ${counted(Number(textIn(rule, path)), "day")}`;
  const isSet = (path: string) => textIn(rule, `Expiration/${path}`) === "true";
  const [terms = rule] = [...findAll(rule, "Filter/And"), ...findAll(rule, "Filter")];
  const { prefix, status } = LIFECYCLE_FORM.read(rule);
  const kept = textIn(rule, "NoncurrentVersionExpiration/NewerNoncurrentVersions");
  const text = describeWith(
    rule,
    after(
      `objects${isSet("ExpiredObjectAllVersions") ? " with all versions" : ""}`,
      "Expiration/Days",
    ),
    has(rule, "Expiration/Date") && `objects from ${textIn(rule, "Expiration/Date").slice(0, 10)}`,
    isSet("ExpiredObjectDeleteMarker") && "delete markers without versions",
    after("noncurrent versions", "NoncurrentVersionExpiration/NoncurrentDays"),
    kept && `only noncurrent versions beyond the newest ${kept}`,
    after("incomplete uploads", "AbortIncompleteMultipartUpload/DaysAfterInitiation"),
    after("deleted objects with all versions", "DelMarkerExpiration/Days"),
    prefix && `in ${prefix}`,
    ...findAll(terms, "Tag").map((it) => `tagged ${textIn(it, "Key")}=${textIn(it, "Value")}`),
    ...findAll(terms, "ObjectSizeGreaterThan").map(({ text }) => `over ${text} bytes`),
    ...findAll(terms, "ObjectSizeLessThan").map(({ text }) => `under ${text} bytes`),
    status === "Disabled" && "turned off",
  );
  return capitalize(text);
}
