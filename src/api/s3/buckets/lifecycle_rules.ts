/**
 * A bucket's lifecycle rules: their operations and their XML. The rules are evaluated by
 * store/rules/lifecycle.ts. MinIO's extensions to S3's format are accepted.
 */

import { TimeSlice } from "../../../base/async/concurrency.ts";
import { invalidArgument, invalidRequest, notImplemented } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import {
  type Expiration,
  type LifecycleFilter,
  type LifecycleRule,
  parseStoredLifecycle,
} from "../../../store/rules/lifecycle.ts";
import type { Tags } from "../../../store/object_store.ts";
import {
  element,
  markup,
  type Members,
  text,
  type Xml,
  xmlDocument,
  xmlReply,
} from "../../protocol/xml.ts";
import {
  formatElement,
  malformed,
  oneOf,
  parseXml,
  XmlElement,
} from "../../protocol/xml_reader.ts";
import { tagMembers } from "../../protocol/headers/tags.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import { Reply } from "../../protocol/reply.ts";
import { deleteWith, notConfigured, requireAvailableBucket } from "./bucket.ts";
import type { Setting } from "../call.ts";
import { formatTimestamp } from "../../auth/request_time.ts";
import { canonicalSpelling, isTolerant } from "../../protocol/tolerance.ts";
import { ISO_TIME } from "../../protocol/http_date.ts";
import { isEmulator } from "../../protocol/emulator.ts";

const ROOT = "LifecycleConfiguration";
const ID_CHARS_MAX = 255;
const DAYS_MAX = 2_147_483_647;
const ACTIONS = [
  "Expiration",
  "NoncurrentVersionExpiration",
  "AbortIncompleteMultipartUpload",
  "DelMarkerExpiration",
];
const TRANSITIONS = ["Transition", "NoncurrentVersionTransition"];
const TERMS = ["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"];
/** The elements that are absent if they are blank. */
const OPTIONAL = [
  ...[...ACTIONS, ...TRANSITIONS, "StorageClass", "And", "Tag"],
  ...["ObjectSizeGreaterThan", "ObjectSizeLessThan", "Days", "Date", "DaysAfterInitiation"],
  ...["NoncurrentDays", "NewerNoncurrentVersions", "ExpiredObjectDeleteMarker"],
  "ExpiredObjectAllVersions",
];
/** The size of a rule, which is read without a pause. A filter with ten tags has 32 elements. */
const RULE_ELEMENTS_MAX = 1000;
/** The elements in which every character counts. */
const VERBATIM = ["ID", "Prefix", "Key", "Value"];

/**
 * The header for the minimum size of objects that lifecycle rules transition. zs3 never transitions
 * objects, but stores the value because clients read it back and compare.
 */
const MINIMUM_HEADER = "x-amz-transition-default-minimum-object-size";
const MINIMA = ["all_storage_classes_128K", "varies_by_storage_class"] as const;
/** MinIO's header for the time of the last change, such as 20260102T030405Z. */
const UPDATED_HEADER = "x-minio-lifecycleconfig-updatedat";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketLifecycleConfiguration.html */
export const LIFECYCLE: Setting = {
  async GetBucketLifecycleConfiguration({ operation, request, services }) {
    const { name, settings = {} } = await requireAvailableBucket(services.store, operation.bucket);
    const rules = settings.lifecycle ?? notConfigured("NoSuchLifecycleConfiguration", name);
    const { lifecycleDocument: document, transitionMinimum = MINIMA[0] } = settings;
    const updated = findQuery(request, "withUpdatedAt") === "true" && settings.lifecycleUpdated;
    return xmlReply(
      document === undefined ? lifecycleDocument(parseStoredLifecycle(rules)) : markup(document),
      { [MINIMUM_HEADER]: transitionMinimum, ...(updated && { [UPDATED_HEADER]: updated }) },
    );
  },
  async PutBucketLifecycleConfiguration({ operation, request, payload, services }) {
    const body = await readSmallBody(payload);
    const turn = new TimeSlice();
    const rules: LifecycleRule[] = [];
    const echoes: Xml[] = [];
    for (const sent of readRules(body)) {
      if (turn.isOver) await turn.rest();
      const normal = normalize(sent);
      const rule = parseRule(normal, isTolerant(services), isEmulator(services));
      rules.push(rule);
      echoes.push(echoRule(normal, rule));
    }
    requireUniqueIds(rules);
    const transitionMinimum = request.headers.get(MINIMUM_HEADER) ?? MINIMA[0];
    if (!MINIMA.some((minimum) => minimum === transitionMinimum)) {
      const message = `The ${MINIMUM_HEADER} header must be ${MINIMA.join(" or ")}.`;
      throw invalidArgument(message, MINIMUM_HEADER);
    }
    await services.store.updateBucket(operation.bucket, {
      settings: {
        lifecycle: formatLifecycle(rules),
        lifecycleDocument: xmlDocument(ROOT, echoes),
        lifecycleUpdated: formatTimestamp(services.clock.now()),
        transitionMinimum,
      },
    });
    return new Reply(null, { headers: { [MINIMUM_HEADER]: transitionMinimum } });
  },
  DeleteBucketLifecycle: deleteWith({
    settings: {
      lifecycle: null,
      lifecycleDocument: null,
      lifecycleUpdated: null,
      transitionMinimum: null,
    },
  }),
};

/**
 * Parses a lifecycle configuration. Throws MalformedXML, InvalidArgument or InvalidRequest.
 * Transitions throw NotImplemented, because they would never happen.
 */
export function parseLifecycleXml(bytes: Uint8Array): readonly LifecycleRule[] {
  const rules = readRules(bytes).map((rule) => parseRule(normalize(rule), false, false));
  requireUniqueIds(rules);
  return rules;
}

/**
 * Rebuilds the submitted document, with the ids from `rules`. Terraform waits until it reads back
 * every element exactly as it wrote it.
 */
export function echoLifecycle(bytes: Uint8Array, rules: readonly LifecycleRule[]): Xml {
  return xmlDocument(
    ROOT,
    readRules(bytes).map((rule, at) => echoRule(normalize(rule), rules[at])),
  );
}

function echoRule(sent: XmlElement, rule: LifecycleRule | undefined): Xml {
  const status = element("Status", text(rule?.isEnabled ? "Enabled" : "Disabled"));
  const others = sent.children.filter(({ name }) => name !== "ID")
    .map((child) => child.name === "Status" ? status : formatElement(child));
  return element("Rule", { ID: rule?.id ?? "" }, others);
}

function readRules(bytes: Uint8Array): readonly XmlElement[] {
  const reserved = ["Filter", "Status", ...TERMS, ...OPTIONAL];
  return parseXml(bytes, ROOT).withoutUnknown(["Rule"], { reserved })
    .parseAll("Rule", LIMITS.lifecycleRulesMax, (rule) => {
      if (countElements(rule) <= RULE_ELEMENTS_MAX) return rule;
      throw malformed(`A Rule must not have more than ${RULE_ELEMENTS_MAX} elements.`);
    });
}

function countElements({ children }: XmlElement): number {
  return children.reduce((sum, child) => sum + countElements(child), 1);
}

function requireUniqueIds(rules: readonly LifecycleRule[]): void {
  if (new Set(rules.map(({ id }) => id)).size === rules.length) return;
  throw invalidArgument("Rule ID must be unique. Found same ID for more than one rule");
}

/** Removes padding and blank elements, which serializers write for fields that are not set. */
function normalize(node: XmlElement): XmlElement {
  const { name, children, text, attributes } = node;
  if (attributes.length > 0) throw malformed(`${name} must not have attributes.`);
  if (name === "Filter" && isBlank(node) && hasTagOrSize(node)) {
    throw malformed("The Filter has only blank conditions. Remove them to match every object.");
  }
  if (name === "And" && !isBlank(node) && children.some((it) => isBlank(it) && hasTagOrSize(it))) {
    throw malformed("The And has a blank tag or size. Give it a value, or remove it.");
  }
  const present = children.map(normalize).filter((child) =>
    child.name === "Tag"
      ? !isBlank(child.allow("Key", "Value"))
      : child.children.length > 0 || child.text !== "" || !OPTIONAL.includes(child.name)
  );
  const content = VERBATIM.includes(name)
    ? text
    : canonicalSpelling(text.trim(), ["true", "false"]);
  return new XmlElement(name, present, content);
}

function isBlank({ name, children, text }: XmlElement): boolean {
  return (VERBATIM.includes(name) ? text : text.trim()) === "" && children.every(isBlank);
}

function hasTagOrSize({ name, children }: XmlElement): boolean {
  return (name !== "Prefix" && TERMS.includes(name)) || children.some(hasTagOrSize);
}

export function lifecycleDocument(rules: readonly LifecycleRule[]): Xml {
  return xmlDocument(ROOT, { Rule: rules.map(ruleMembers) });
}

/** Serializes the rules for the bucket's settings. */
export function formatLifecycle(rules: readonly LifecycleRule[]): string {
  return JSON.stringify(rules);
}

function parseRule(
  rule: XmlElement,
  ignoresCase: boolean,
  acceptsTransitions: boolean,
): LifecycleRule {
  const hasTransition = rule.children.some(({ name }) => TRANSITIONS.includes(name));
  if (hasTransition && !acceptsTransitions) {
    throw notImplemented(
      "Lifecycle transitions are not implemented: storage classes are only recorded as labels.",
      { ArgumentName: "Transition" },
    );
  }
  rule.allow("ID", "Status", "Prefix", "Filter", ...ACTIONS, ...TRANSITIONS);
  const status = oneOf("Status", rule.findText("Status"), ["Enabled", "Disabled"], ignoresCase);
  const id = rule.findText("ID") || crypto.randomUUID();
  if (id.length > ID_CHARS_MAX) {
    throw invalidArgument(`ID length should not exceed ${ID_CHARS_MAX}`);
  }
  const filter = parseFilter(rule);
  const expiration = parseExpiration(rule.find("Expiration"));
  const noncurrent = parseNoncurrent(rule.find("NoncurrentVersionExpiration"));
  const uploads = rule.find("AbortIncompleteMultipartUpload");
  const uploadDays = uploads && parseDays(uploads, "DaysAfterInitiation");
  const marker = rule.find("DelMarkerExpiration")?.allow("Days");
  const markerDays = marker && parseDays(marker, "Days");
  if ((expiration ?? noncurrent ?? uploads ?? marker) === undefined && !hasTransition) {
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
  const prefix = rule.findText("Prefix");
  const filter = rule.find("Filter")?.allow("And", ...TERMS);
  const hasPrefix = Boolean(filter?.findText("Prefix"));
  const terms = filter?.children.filter(({ name }) => name !== "Prefix" || hasPrefix);
  if (filter === undefined || !terms?.length) return prefix ? { prefix } : {};
  if (prefix) throw malformed("A Rule can't have both Filter and Prefix.");
  if (terms.length > 1) {
    throw malformed("A Filter with several conditions must wrap them in one And.");
  }
  return parseTerms((filter.find("And") ?? filter).allow(...TERMS));
}

function parseTerms(terms: XmlElement): LifecycleFilter {
  const prefix = terms.findText("Prefix");
  const tags = terms.all("Tag").map((tag) => {
    const key = tag.findText("Key");
    const value = tag.findText("Value");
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
    ...(prefix && { prefix }),
    ...(tags.length > 0 && { tags: named }),
    ...(sizeOver !== undefined && { sizeOver }),
    ...(sizeUnder !== undefined && { sizeUnder }),
  };
}

function parseExpiration(parent: XmlElement | undefined): Expiration | undefined {
  if (parent === undefined) return undefined;
  const isAllVersions = parent.findFlag("ExpiredObjectAllVersions");
  const removesMarkers = parent.findFlag("ExpiredObjectDeleteMarker");
  parent.allow("Days", "Date", "ExpiredObjectDeleteMarker", "ExpiredObjectAllVersions");
  const count = [parent.find("Days"), parent.find("Date"), removesMarkers].filter(Boolean).length;
  if (count === 0 && removesMarkers === false && !isAllVersions) return undefined;
  if (count !== 1) {
    throw malformed("An Expiration needs one of Days, Date and ExpiredObjectDeleteMarker.");
  }
  if (isAllVersions) return { kind: "days", days: parseDays(parent, "Days"), isAllVersions };
  if (removesMarkers) return { kind: "markers" };
  const date = parent.findText("Date");
  if (date === undefined) return { kind: "days", days: parseDays(parent, "Days") };
  const dateMs = /^\d{4}-\d\d-\d\d$/.test(date) || ISO_TIME.test(date) ? Date.parse(date) : NaN;
  if (Number.isNaN(dateMs)) throw malformed("Date must be in ISO 8601 format.");
  if (dateMs % DAY_MS !== 0) throw invalidArgument("'Date' must be at midnight GMT");
  return { kind: "date", dateMs };
}

function parseNoncurrent(parent: XmlElement | undefined): LifecycleRule["noncurrent"] {
  if (parent === undefined) return undefined;
  parent.allow("NoncurrentDays", "NewerNoncurrentVersions");
  const keep = findNumber(parent, "NewerNoncurrentVersions", 1);
  const isByCount = keep !== undefined && parent.find("NoncurrentDays") === undefined;
  const days = isByCount ? 0 : parseDays(parent, "NoncurrentDays");
  return { days, ...(keep !== undefined && { keep }) };
}

function parseDays(parent: XmlElement, name: string): number {
  const days = findNumber(parent, name, 1);
  if (days !== undefined) return days;
  throw malformed(`${parent.name} needs ${name}.`);
}

function findNumber(parent: XmlElement, name: string, min: number): number | undefined {
  const text = parent.findText(name);
  if (text === undefined) return undefined;
  if (!/^-?\d{1,15}$/.test(text)) throw malformed(`${name} must be a whole number.`);
  const number = Number(text);
  const max = name.startsWith("ObjectSize") ? Infinity : DAYS_MAX;
  if (number >= min && number <= max) return number;
  throw invalidArgument(`'${name}' must be a positive integer`);
}

function ruleMembers(rule: LifecycleRule): Members {
  const { id, isEnabled, filter, expiration, noncurrent, uploadDays, markerDays } = rule;
  return {
    ID: id,
    Filter: filterMembers(filter),
    Status: isEnabled ? "Enabled" : "Disabled",
    Expiration: expiration && expirationMembers(expiration),
    NoncurrentVersionExpiration: noncurrent &&
      { NoncurrentDays: noncurrent.days || undefined, NewerNoncurrentVersions: noncurrent.keep },
    AbortIncompleteMultipartUpload: uploadDays ? { DaysAfterInitiation: uploadDays } : undefined,
    DelMarkerExpiration: markerDays ? { Days: markerDays } : undefined,
  };
}

function filterMembers({ prefix, tags = {}, sizeOver, sizeUnder }: LifecycleFilter): Members {
  const sizes = { ObjectSizeGreaterThan: sizeOver, ObjectSizeLessThan: sizeUnder };
  const terms = { Prefix: prefix, ...tagMembers(tags), ...sizes };
  const count = Object.values(terms).flat().filter((term) => term !== undefined).length;
  if (count === 0) return { Prefix: "" };
  return count === 1 ? terms : { And: terms };
}

function expirationMembers(expiration: Expiration): Members {
  switch (expiration.kind) {
    case "days":
      return { Days: expiration.days, ExpiredObjectAllVersions: expiration.isAllVersions };
    case "date":
      return { Date: new Date(expiration.dateMs).toISOString() };
    case "markers":
      return { ExpiredObjectDeleteMarker: true };
  }
}
