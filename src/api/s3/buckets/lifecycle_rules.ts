/**
 * A bucket's lifecycle rules: XML parsing and formatting, and the stored form. The rules are
 * evaluated by store/rules/lifecycle.ts. MinIO's extensions to S3's format are accepted.
 */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import type { Expiration, LifecycleFilter, LifecycleRule } from "../../../store/rules/lifecycle.ts";
import type { Tags } from "../../../store/object_store.ts";
import { invalidArgument, invalidRequest } from "../../protocol/invalid_argument.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findChild,
  findFlag,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

const ROOT = "LifecycleConfiguration";
const ID_CHARS_MAX = 255;
const DAYS_MAX = 2_147_483_647;
const TERMS = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];

/**
 * Parses a lifecycle configuration. Throws MalformedXML, InvalidArgument or InvalidRequest.
 * Transitions throw NotImplemented, because accepting them would promise moves that never happen.
 */
export function parseLifecycleXml(bytes: Uint8Array): readonly LifecycleRule[] {
  const elements = childrenNamed(parseXml(bytes, ROOT), "Rule");
  if (elements.length === 0 || elements.length > LIMITS.lifecycleRulesMax) {
    throw malformed(`${ROOT} must hold 1 to ${LIMITS.lifecycleRulesMax} Rules.`);
  }
  const rules = elements.map(parseRule);
  const ids = new Set(rules.map(({ id }) => id));
  if (ids.size < rules.length) {
    throw invalidArgument("Rule ID must be unique. Found same ID for more than one rule");
  }
  return rules;
}

/**
 * Rebuilds the submitted document, with the ids from `rules`. Terraform waits until it reads back
 * every element exactly as it wrote it.
 */
export function echoLifecycle(bytes: Uint8Array, rules: readonly LifecycleRule[]): Xml {
  const elements = parseXml(bytes, ROOT).children;
  return xmlDocument(
    ROOT,
    elements.map((rule, at) => {
      const others = rule.children.filter(({ name }) => name !== "ID");
      return group("Rule", [leaf("ID", rules[at]?.id ?? ""), ...others.map(repeat)]);
    }),
  );
}

function repeat({ name, children, text }: XmlElement): Xml {
  if (children.length > 0) return group(name, children.map(repeat));
  return leaf(name, name === "Filter" ? "" : text);
}

export function lifecycleDocument(rules: readonly LifecycleRule[]): Xml {
  return xmlDocument(ROOT, rules.map(ruleXml));
}

/** Serializes the rules for the bucket's settings. */
export function formatLifecycle(rules: readonly LifecycleRule[]): string {
  return JSON.stringify(rules);
}

function parseRule(rule: XmlElement): LifecycleRule {
  if (findChild(rule, "Transition") ?? findChild(rule, "NoncurrentVersionTransition")) {
    throw new S3Error("NotImplemented", {
      message:
        "Lifecycle transitions are not implemented: storage classes are only recorded as labels.",
      details: { ArgumentName: "Transition" },
    });
  }
  allowChildren(rule, [
    "ID",
    "Status",
    "Prefix",
    "Filter",
    "Expiration",
    "NoncurrentVersionExpiration",
    "AbortIncompleteMultipartUpload",
    "DelMarkerExpiration",
  ]);
  const status = findText(rule, "Status");
  if (status !== "Enabled" && status !== "Disabled") {
    throw malformed("Status must be Enabled or Disabled.");
  }
  const id = findText(rule, "ID") || crypto.randomUUID();
  if (id.length > ID_CHARS_MAX) {
    throw invalidArgument(`ID length should not exceed ${ID_CHARS_MAX}`);
  }
  const filter = parseFilter(rule);
  const expiration = parseExpiration(findChild(rule, "Expiration"));
  const noncurrent = parseNoncurrent(findChild(rule, "NoncurrentVersionExpiration"));
  const uploads = findChild(rule, "AbortIncompleteMultipartUpload");
  const uploadDays = uploads && parseDays(uploads, "DaysAfterInitiation");
  const marker = findChild(rule, "DelMarkerExpiration");
  if (marker !== undefined) allowChildren(marker, ["Days"]);
  const markerDays = marker && parseDays(marker, "Days");
  if ((expiration ?? noncurrent ?? uploads ?? marker) === undefined) {
    throw invalidRequest("At least one action needs to be specified in a rule.");
  }
  const isNarrow = filter.tags !== undefined || filter.sizeOver !== undefined ||
    filter.sizeUnder !== undefined;
  if (isNarrow && (uploads ?? marker) !== undefined) {
    throw invalidRequest(
      "AbortIncompleteMultipartUpload and DelMarkerExpiration cannot be combined with tag or size filters.",
    );
  }
  return {
    id,
    isEnabled: status === "Enabled",
    filter,
    ...(expiration && { expiration }),
    ...(noncurrent && { noncurrent }),
    ...(uploadDays !== undefined && { uploadDays }),
    ...(markerDays !== undefined && { markerDays }),
  };
}

/**
 * Parses a rule's Filter, or the legacy Prefix element directly inside the rule. A rule with
 * neither applies to the whole bucket.
 */
function parseFilter(rule: XmlElement): LifecycleFilter {
  const filter = findChild(rule, "Filter");
  const prefix = findText(rule, "Prefix");
  if (filter !== undefined) allowChildren(filter, ["And", ...TERMS]);
  if (filter === undefined || filter.children.length === 0) return prefix ? { prefix } : {};
  if (prefix !== undefined) throw malformed("A Rule can't have both Filter and Prefix.");
  const and = findChild(filter, "And");
  const terms = and ?? filter;
  if (filter.children.length > 1) {
    throw malformed("A Filter with several conditions must wrap them in one And.");
  }
  if (and !== undefined && and.children.length === 0) {
    throw malformed("An And needs at least one condition.");
  }
  return parseTerms(terms);
}

function parseTerms(terms: XmlElement): LifecycleFilter {
  allowChildren(terms, TERMS);
  const prefix = findText(terms, "Prefix");
  const tags = terms.children.filter(({ name }) => name === "Tag").map((tag) => {
    const key = findText(tag, "Key");
    const value = findText(tag, "Value");
    if (key === undefined || value === undefined) throw malformed("A Tag needs Key and Value.");
    return [key, value] as const;
  });
  const named: Tags = Object.fromEntries(tags);
  if (Object.keys(named).length < tags.length) {
    throw invalidArgument("Duplicate Tag Keys are not allowed.");
  }
  const sizeOver = findNumber(terms, "ObjectSizeGreaterThan", 0);
  const sizeUnder = findNumber(terms, "ObjectSizeLessThan", 1);
  return {
    ...(prefix !== undefined && prefix !== "" && { prefix }),
    ...(tags.length > 0 && { tags: named }),
    ...(sizeOver !== undefined && { sizeOver }),
    ...(sizeUnder !== undefined && { sizeUnder }),
  };
}

function parseExpiration(element: XmlElement | undefined): Expiration | undefined {
  if (element === undefined) return undefined;
  const isAllVersions = findFlag(element, "ExpiredObjectAllVersions");
  if (element.children.length !== (isAllVersions === undefined ? 1 : 2)) {
    throw malformed("An Expiration needs one of Days, Date and ExpiredObjectDeleteMarker.");
  }
  allowChildren(element, ["Days", "Date", "ExpiredObjectDeleteMarker", "ExpiredObjectAllVersions"]);
  if (isAllVersions) return { kind: "days", days: parseDays(element, "Days"), isAllVersions };
  const removesMarkers = findFlag(element, "ExpiredObjectDeleteMarker");
  if (removesMarkers !== undefined) return removesMarkers ? { kind: "markers" } : undefined;
  const date = findText(element, "Date");
  if (date === undefined) return { kind: "days", days: parseDays(element, "Days") };
  const dateMs = /^\d{4}-\d{2}-\d{2}(?:T\d{2}:\d{2}:\d{2}(?:\.\d+)?Z)?$/.test(date)
    ? Date.parse(date)
    : NaN;
  if (Number.isNaN(dateMs)) throw malformed("Date must be in ISO 8601 format.");
  if (dateMs % DAY_MS !== 0) throw invalidArgument("'Date' must be at midnight GMT");
  return { kind: "date", dateMs };
}

function parseNoncurrent(element: XmlElement | undefined): LifecycleRule["noncurrent"] {
  if (element === undefined) return undefined;
  allowChildren(element, ["NoncurrentDays", "NewerNoncurrentVersions"]);
  const keep = findNumber(element, "NewerNoncurrentVersions", 1);
  const isByCount = keep !== undefined && findChild(element, "NoncurrentDays") === undefined;
  const days = isByCount ? 0 : parseDays(element, "NoncurrentDays");
  return { days, ...(keep !== undefined && { keep }) };
}

function parseDays(element: XmlElement, name: string): number {
  const days = findNumber(element, name, 1);
  if (days !== undefined) return days;
  throw malformed(`${element.name} needs ${name}.`);
}

function findNumber(element: XmlElement, name: string, min: number): number | undefined {
  const text = findText(element, name);
  if (text === undefined) return undefined;
  if (!/^-?\d{1,15}$/.test(text)) throw malformed(`${name} must be a whole number.`);
  const number = Number(text);
  const max = name.startsWith("ObjectSize") ? Infinity : DAYS_MAX;
  if (number >= min && number <= max) return number;
  throw invalidArgument(`'${name}' must be a positive integer`);
}

function ruleXml(rule: LifecycleRule): Xml {
  const { id, isEnabled, filter, expiration, noncurrent, uploadDays, markerDays } = rule;
  return group("Rule", [
    leaf("ID", id),
    filterXml(filter),
    leaf("Status", isEnabled ? "Enabled" : "Disabled"),
    ...(expiration === undefined ? [] : [group("Expiration", expirationXml(expiration))]),
    ...(noncurrent === undefined ? [] : [group("NoncurrentVersionExpiration", [
      optionalLeaf("NoncurrentDays", noncurrent.days || undefined),
      optionalLeaf("NewerNoncurrentVersions", noncurrent.keep),
    ])]),
    ...(uploadDays === undefined
      ? []
      : [group("AbortIncompleteMultipartUpload", [leaf("DaysAfterInitiation", uploadDays)])]),
    ...(markerDays === undefined ? [] : [group("DelMarkerExpiration", [leaf("Days", markerDays)])]),
  ]);
}

function filterXml({ prefix, tags = {}, sizeOver, sizeUnder }: LifecycleFilter): Xml {
  const terms = [
    ...(prefix === undefined ? [] : [leaf("Prefix", prefix)]),
    ...Object.entries(tags).map(([key, value]) =>
      group("Tag", [leaf("Key", key), leaf("Value", value)])
    ),
    ...(sizeOver === undefined ? [] : [leaf("ObjectSizeGreaterThan", sizeOver)]),
    ...(sizeUnder === undefined ? [] : [leaf("ObjectSizeLessThan", sizeUnder)]),
  ];
  if (terms.length === 0) return group("Filter", [leaf("Prefix", "")]);
  return group("Filter", terms.length === 1 ? terms : [group("And", terms)]);
}

function expirationXml(expiration: Expiration): Xml[] {
  switch (expiration.kind) {
    case "days":
      return [
        leaf("Days", expiration.days),
        optionalLeaf("ExpiredObjectAllVersions", expiration.isAllVersions),
      ];
    case "date":
      return [leaf("Date", new Date(expiration.dateMs).toISOString())];
    case "markers":
      return [leaf("ExpiredObjectDeleteMarker", true)];
  }
}
