/**
 * Checks an edited setting or rule before it is sent. The server refuses the same input, but in the
 * terms of S3's XML, whereas these messages name the field by its label.
 */

import { LOCK_FORM, parseRetention, WEBSITE_FORM } from "../../forms/bucket_forms.ts";
import { LIFECYCLE_FORM } from "../../forms/rule_forms.ts";
import { has, textIn, textsIn, type Tree } from "../../forms/xml_tree.ts";

export const DAY_LABELS = {
  objectDays: "Delete objects after days",
  versionDays: "Delete noncurrent versions after days",
  uploadDays: "Abort incomplete uploads after days",
};

const CORS_METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];
const PERIODS_MAX: Readonly<Record<string, number>> = { Days: 36_500, Years: 100 };
const HEADER_NAME = /^[\w!#$%&'+.^`|~-]+$/;

export function isDayCount(text: string): boolean {
  return /^[1-9]\d*$/.test(text) && Number(text) < 2 ** 31;
}

export function findLifecycleFault(rule: Tree): string | undefined {
  const values = LIFECYCLE_FORM.read(rule);
  for (const [name, label] of Object.entries(DAY_LABELS)) {
    const days = values[name];
    if (days && !isDayCount(days)) return `“${label}” must be a whole number of at least 1.`;
  }
  if (!rule.children.some(({ name }) => /(?:Expiration|Transition|Upload)$/.test(name))) {
    return "Enter a number of days in at least one field.";
  }
  const isNarrow = ["Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"]
    .some((term) => has(rule, `Filter/${term}`) || has(rule, `Filter/And/${term}`));
  return isNarrow && values["uploadDays"]
    ? `“${DAY_LABELS.uploadDays}” must be empty, because this rule selects by tag or size.`
    : undefined;
}

export function findCorsFault(rule: Tree): string | undefined {
  const origins = textsIn(rule, "AllowedOrigin");
  const methods = textsIn(rule, "AllowedMethod");
  const hasWildcards = (pattern: string) => pattern.split("*").length > 2;
  if (origins.length === 0) return "Fill in “Allowed origins”. Enter * for any origin.";
  if (origins.some(hasWildcards)) return "Each of the “Allowed origins” may have only one *.";
  if (methods.length === 0 || !methods.every((method) => CORS_METHODS.includes(method))) {
    return `“Allowed methods” must name one or more of ${CORS_METHODS.join(", ")}.`;
  }
  if (textsIn(rule, "AllowedHeader").some(hasWildcards)) {
    return "Each of the “Allowed headers” may have only one *.";
  }
  return textsIn(rule, "ExposeHeader").every((name) => HEADER_NAME.test(name))
    ? undefined
    : "“Exposed headers” must be header names such as ETag, without a *.";
}

export function findEventFault(rule: Tree): string | undefined {
  const lacksTarget = rule.name === "QueueConfiguration" &&
    /^(?:arn:minio:sqs:::webhook)?$/.test(textIn(rule, "Queue"));
  return lacksTarget ? "Fill in “Webhook” with the name of the webhook to notify." : undefined;
}

export function findLockFault(root: Tree): string | undefined {
  const { mode, period, unit } = parseRetention(LOCK_FORM.read(root)["retention"]);
  const max = PERIODS_MAX[unit] ?? 0;
  const isValid = mode === "" || (isDayCount(period) && Number(period) <= max);
  return isValid ? undefined : `“Period” must be a whole number from 1 to ${max}.`;
}

export function findWebsiteFault(root: Tree): string | undefined {
  const { index = "", errorKey = "", host } = WEBSITE_FORM.read(root);
  if (host) {
    if (index || errorKey) return "A website that has “Redirect to” can have no documents.";
    const isHost = /^[\w.-]+(?::\d{1,5})?$/.test(host);
    return isHost ? undefined : "“Redirect to” must be a host name, such as www.example.com.";
  }
  if (root.children.length > 0 && (index === "" || index === ".." || index.includes("/"))) {
    return "“Index document” must be a file name without a slash, such as index.html.";
  }
  return errorKey.split("/").includes("..")
    ? "“Error document” must be the key of an object, such as 404.html."
    : undefined;
}
