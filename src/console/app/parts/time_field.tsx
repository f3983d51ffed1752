/** A field for a date and a time in the user's time zone. */

import { Field, type FieldProps } from "./field.tsx";

export function TimeField({ hint = "", ...props }: Omit<FieldProps, "label">) {
  const text = `The time is in this device's time zone. ${hint}`.trim();
  return <Field {...props} label="Date and time" type="datetime-local" step={1} hint={text} />;
}

/** Formats a time as the value of the field. */
export function localTime(date: Date): string {
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}
