/** The editor for lifecycle rules, which delete objects after a number of days. */

import { readVersioning } from "../../api/bucket_settings.ts";
import type { Entry } from "../../api/objects.ts";
import { childOf, element, leaf, textOf } from "../../api/xml.ts";
import { Dialog, DialogButton } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { useLoad } from "../../parts/use_load.ts";
import { useTotal } from "../objects/use_total.ts";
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

/** The data that each lifecycle action deletes, and the event from which it counts the days. */
const EFFECTS = {
  Expiration: ["object", "it was written"],
  NoncurrentVersionExpiration: ["noncurrent version", "it was replaced or deleted"],
  AbortIncompleteMultipartUpload: ["incomplete upload", "it was started"],
} as const;

const DAY_MS = 86_400_000;

type Action = keyof typeof ACTIONS;

function LifecycleForm({ bucket, onAdd }: RuleFormProps) {
  const [chosen, actionField] = useField("Expiration");
  const action = chosen as Action;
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
      <Choice label="Remove" {...actionField} options={options} />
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

interface NewRule {
  readonly bucket: string;
  readonly action: Action;
  readonly prefix: string;
  readonly days: number;
  readonly onConfirm: () => Promise<void>;
}

/** States what a new rule will delete, and asks for confirmation. */
function LifecycleConfirmation(props: NewRule) {
  const { bucket, action, prefix, days, onConfirm } = props;
  const [noun, event] = EFFECTS[action];
  return (
    <Dialog
      title={`Delete ${noun}s automatically?`}
      action="Add this rule"
      isDanger
      onSubmit={onConfirm}
    >
      <p>
        This rule deletes{" "}
        <strong>
          every {noun}{" "}
          {prefix === "" ? `in the whole bucket ${bucket}` : `whose key starts with “${prefix}”`}
        </strong>, {counted(days, "day")} after {event}. It also applies to existing {noun}s.
      </p>
      {action === "Expiration" ? <ExpiredObjects {...props} /> : <p>This cannot be undone.</p>}
    </Dialog>
  );
}

/** Counts the objects that are already old enough, and says whether they can be restored. */
function ExpiredObjects({ bucket, prefix, days }: NewRule) {
  const { value: versioning } = useLoad(() => readVersioning(bucket), []);
  const oldest = new Date(Date.now() - days * DAY_MS);
  const isOld = ({ modified }: Entry) => modified !== undefined && modified <= oldest;
  const { count, bytes, error, isComplete, isCounting } = useTotal({ bucket, prefix }, isOld);
  const total = `${counted(count, "object")} (${formatBytes(bytes)})`;
  return (
    <>
      <p role="status" aria-busy={isCounting}>
        {error !== undefined
          ? "The existing objects could not be counted."
          : !isComplete
          ? `Counting the objects that are already that old: ${total} so far…`
          : count === 0
          ? "No object is that old yet."
          : `${total} will be deleted within a day.`}
      </p>
      <p>
        {versioning === "Enabled"
          ? "Versioning keeps the deleted objects as noncurrent versions."
          : "Without versioning, this cannot be undone."}
      </p>
    </>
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
  describe,
  Form: LifecycleForm,
};
