/** The forms for one rule of a lifecycle, CORS or notification configuration. */

import { type Form, type FormField, formOf, isSame } from "./form.ts";
import {
  findAll,
  has,
  listField,
  node,
  replace,
  textField,
  textIn,
  type Tree,
  withTexts,
} from "./xml_tree.ts";

const OBJECT_DAYS = textField("Expiration/Days", "Expiration");
const METHODS = listField("AllowedMethod");
const FILTER_RULES = "Filter/S3Key/FilterRule";

/** An empty number of days removes its whole action, whose other terms would delete sooner. */
export const LIFECYCLE_FORM = formOf<Tree>({
  prefix: { get: (rule) => textIn(rule, prefixPathOf(rule)), set: withPrefix },
  objectDays: {
    ...OBJECT_DAYS,
    // An expiration has either a number of days, or a date, or removes delete markers.
    set: (rule, days) =>
      OBJECT_DAYS.set(has(rule, "Expiration/Days") ? rule : replace(rule, "Expiration", []), days),
  },
  versionDays: textField(
    "NoncurrentVersionExpiration/NoncurrentDays",
    "NoncurrentVersionExpiration",
  ),
  uploadDays: textField("AbortIncompleteMultipartUpload/DaysAfterInitiation"),
  status: textField("Status"),
});

export const CORS_FORM = formOf<Tree>({
  origins: listField("AllowedOrigin"),
  methods: { ...METHODS, set: (rule, methods) => METHODS.set(rule, methods.toUpperCase()) },
  headers: listField("AllowedHeader"),
  exposed: listField("ExposeHeader"),
});

export const EVENT_FORM = formOf<Tree>({
  target: {
    get: (rule) => textIn(rule, "Queue").replace(/^arn:.*:([^:]+):webhook$/, "$1"),
    set: (rule, name) =>
      withTexts(rule, "Queue", /^arn:/.test(name) ? name : `arn:minio:sqs::${name.trim()}:webhook`),
  },
  events: listField("Event"),
  prefix: filterField("prefix"),
  suffix: filterField("suffix"),
});

/**
 * Returns a form that edits one rule of a configuration. If the configuration lacks the rule,
 * because it is new or another client has removed it, the form appends it.
 */
export function formForRule(form: Form<Tree>, rule: Tree): Form<Tree> {
  return {
    read: (root) => form.read(root.children[findRule(root, rule)] ?? rule),
    write(root, changes) {
      const at = findRule(root, rule);
      const edited = form.write(root.children[at] ?? rule, changes);
      return node(root.name, at < 0 ? [...root.children, edited] : root.children.with(at, edited));
    },
  };
}

export function withoutRule(root: Tree, rule: Tree): Tree {
  const found = findRule(root, rule);
  return node(root.name, root.children.filter((_, at) => at !== found));
}

/** Returns the position of a rule, or -1. A CORS rule may have no ID, or share it with another. */
export function findRule({ children }: Tree, rule: Tree): number {
  const same = children.findIndex((other) => isSame(other, rule));
  if (same >= 0 || idOf(rule) === "") return same;
  const [named, other] = children.filter((it) => idOf(it) === idOf(rule));
  return named === undefined || other !== undefined ? -1 : children.indexOf(named);
}

export function idOf(rule: Tree): string {
  return textIn(rule, "ID") || textIn(rule, "Id");
}

/** Explains why no browser can send an origin that matches a pattern, if none can. */
export function findOriginFault(pattern: string): string | undefined {
  if (pattern === "null" || /^[a-z]*\*[^/A-Z]*$/.test(pattern)) return undefined;
  const sample = pattern.replace(/:\*$/, ":1").replace(/^[a-z]*\*:/, "http:").replace("*", "a");
  const url = URL.parse(sample);
  if (url && url.host !== "" && `${url.protocol}//${url.host}` === sample) return undefined;
  return `No browser sends the origin ${pattern}. An origin is a scheme and a host in lowercase, ` +
    "without a path, a final slash or a default port, such as https://app.example.com.";
}

function prefixPathOf(rule: Tree): string {
  if (textIn(rule, "Prefix") !== "" || !has(rule, "Filter")) return "Prefix";
  return has(rule, "Filter/And") ? "Filter/And/Prefix" : "Filter/Prefix";
}

function withPrefix(rule: Tree, prefix: string): Tree {
  const path = prefixPathOf(rule);
  const term = node("Prefix", prefix);
  const others = findAll(rule, "Filter").flatMap(({ children }) => children)
    .filter(({ name }) => name !== "Prefix");
  // A filter with several terms must wrap them in one element.
  return path === "Filter/Prefix" && others.length > 0
    ? replace(rule, "Filter", [node("Filter", [node("And", [term, ...others])])])
    : replace(rule, path, [term]);
}

function filterField(name: string): FormField<Tree> {
  const isOwn = (filter: Tree): boolean => textIn(filter, "Name") === name;
  return {
    get: (rule) => textIn(findAll(rule, FILTER_RULES).find(isOwn) ?? node(""), "Value"),
    set(rule, value) {
      const own = node("FilterRule", [node("Name", name), node("Value", value)]);
      const others = findAll(rule, FILTER_RULES).filter((filter) => !isOwn(filter));
      return replace(rule, FILTER_RULES, value === "" ? others : [...others, own]);
    },
  };
}
