/** The editor for event notification rules, which send bucket events to webhooks. */

import { EVENT_FORM } from "../../forms/rule_forms.ts";
import { node, splitList } from "../../forms/xml_tree.ts";
import { Choice, Field } from "../../parts/field.tsx";
import { describeWith, ruleSetting } from "./rule_setting.tsx";
import { findEventFault } from "./setting_faults.ts";

const CREATED = "s3:ObjectCreated:*";
const TYPES: Readonly<Record<string, string>> = {
  [CREATED]: "New and changed objects",
  "s3:ObjectRemoved:*": "Deleted objects",
  [`${CREATED}, s3:ObjectRemoved:*`]: "New, changed and deleted objects",
};

export const EVENTS = ruleSetting({
  name: "notification",
  title: "Events",
  hint: "Notifies webhooks when objects are created or deleted.",
  none: "No notifications",
  form: EVENT_FORM,
  findFault: findEventFault,
  create: () => node("QueueConfiguration", [node("Event", CREATED)]),
  describe(rule) {
    const { target, events = "", prefix, suffix } = EVENT_FORM.read(rule);
    const types = splitList(events).map((event) => TYPES[event]?.toLowerCase() ?? event);
    const keys = (prefix || suffix) && `for ${prefix}…${suffix}`;
    return describeWith(rule, `${target} is notified of ${types.join(", ")}`, keys);
  },
  render: ({ values: { events = "" }, bind }) => (
    <>
      <Field
        label="Webhook"
        {...bind("target")}
        placeholder="thumbnails"
        hint="The name of a webhook in the server's --webhooks setting, or the ARN of an SQS queue."
      />
      <Choice
        label="Event type"
        {...bind("events")}
        options={{ ...TYPES, [events]: TYPES[events] ?? events }}
      />
      <Field label="Key prefix" {...bind("prefix")} />
      <Field label="Key suffix" {...bind("suffix")} placeholder=".jpg" />
    </>
  ),
});
