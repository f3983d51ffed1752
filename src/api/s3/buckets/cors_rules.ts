/** A bucket's CORS rules: XML parsing and formatting, the stored form, and request matching. */

import { LIMITS } from "../../../base/limits.ts";
import { isHeaderName } from "../../../base/http/header_text.ts";
import { invalidRequest } from "../../protocol/invalid_argument.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

export interface CorsRule {
  readonly id?: string;
  readonly methods: readonly string[];
  /** Origin patterns. Each may contain one `*`, which matches any sequence of characters. */
  readonly origins: readonly string[];
  /** Header name patterns, with the same syntax as `origins` but case-insensitive. */
  readonly headers: readonly string[];
  /** The exposed header names. A single `*` exposes every header of the response. */
  readonly exposed: readonly string[];
  readonly maxAgeSeconds?: number;
}

const METHODS = ["GET", "PUT", "HEAD", "POST", "DELETE"];
const ID_CHARS_MAX = 255;

/**
 * The default rules for a bucket without a CORS configuration, which allow every origin. This is
 * safe because access depends on the signature or on public grants, not on the origin, and zs3 uses
 * no cookies that a browser could attach automatically.
 */
export const OPEN_RULES: readonly CorsRule[] = [
  { methods: METHODS, origins: ["*"], headers: ["*"], exposed: ["*"], maxAgeSeconds: 3000 },
];

/** Parses a CORS configuration. Throws MalformedXML, or InvalidRequest for an invalid rule. */
export function parseCorsXml(bytes: Uint8Array): readonly CorsRule[] {
  const rules = childrenNamed(parseXml(bytes, "CORSConfiguration"), "CORSRule").map(parseRule);
  if (rules.length === 0 || rules.length > LIMITS.corsRulesMax) {
    throw malformed(`CORSConfiguration must hold 1 to ${LIMITS.corsRulesMax} CORSRules.`);
  }
  return rules;
}

export function corsDocument(rules: readonly CorsRule[]): Xml {
  return xmlDocument(
    "CORSConfiguration",
    rules.map((rule) =>
      group("CORSRule", [
        optionalLeaf("ID", rule.id),
        ...rule.methods.map((method) => leaf("AllowedMethod", method)),
        ...rule.origins.map((origin) => leaf("AllowedOrigin", origin)),
        ...rule.headers.map((header) => leaf("AllowedHeader", header)),
        ...rule.exposed.map((header) => leaf("ExposeHeader", header)),
        optionalLeaf("MaxAgeSeconds", rule.maxAgeSeconds),
      ])
    ),
  );
}

/** Serializes the rules for `BucketInfo.cors`. */
export function formatStoredRules(rules: readonly CorsRule[]): string {
  return JSON.stringify(rules);
}

/** Parses the output of `formatStoredRules`. */
export function parseStoredRules(text: string): readonly CorsRule[] {
  return JSON.parse(text) as readonly CorsRule[];
}

export interface CorsRequest {
  readonly origin: string;
  readonly method: string;
  /** The header names that a preflight request asks for. */
  readonly headers: readonly string[];
}

/** Returns the first rule that allows the origin, the method and all the headers. */
export function findRule(rules: readonly CorsRule[], question: CorsRequest): CorsRule | undefined {
  const headers = question.headers.map((name) => name.toLowerCase());
  return rules.find((rule) => {
    const allowed = rule.headers.map((name) => name.toLowerCase());
    return rule.methods.includes(question.method) &&
      matchesAny(rule.origins, question.origin) &&
      headers.every((header) => matchesAny(allowed, header));
  });
}

function matchesAny(patterns: readonly string[], text: string): boolean {
  return patterns.some((pattern) => matches(pattern, text));
}

function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf("*");
  if (star === -1) return pattern === text;
  const after = pattern.slice(star + 1);
  return text.length >= pattern.length - 1 && text.startsWith(pattern.slice(0, star)) &&
    text.endsWith(after);
}

function parseRule(element: XmlElement): CorsRule {
  allowChildren(element, [
    "ID",
    "AllowedMethod",
    "AllowedOrigin",
    "AllowedHeader",
    "ExposeHeader",
    "MaxAgeSeconds",
  ]);
  const id = findText(element, "ID");
  const maxAgeSeconds = parseMaxAge(findText(element, "MaxAgeSeconds"));
  const rule = {
    methods: texts(element, "AllowedMethod"),
    origins: texts(element, "AllowedOrigin"),
    headers: texts(element, "AllowedHeader"),
    exposed: texts(element, "ExposeHeader"),
    ...(id !== undefined && { id }),
    ...(maxAgeSeconds !== undefined && { maxAgeSeconds }),
  };
  checkRule(rule);
  return rule;
}

function checkRule(rule: CorsRule): void {
  if (rule.methods.length === 0 || rule.origins.length === 0) {
    throw malformed("A CORSRule must hold an AllowedMethod and an AllowedOrigin.");
  }
  if (rule.id !== undefined && rule.id.length > ID_CHARS_MAX) {
    throw malformed(`The ID of a CORSRule must not be longer than ${ID_CHARS_MAX} characters.`);
  }
  const method = rule.methods.find((candidate) => !METHODS.includes(candidate));
  if (method !== undefined) {
    throw invalidRequest(
      `Found unsupported HTTP method in CORS config. Unsupported method is ${method}`,
    );
  }
  const pattern = [...rule.origins, ...rule.headers].find((text) => text.split("*").length > 2);
  if (pattern !== undefined) {
    throw invalidRequest(`"${pattern}" can not have more than one wildcard.`);
  }
  const exposed = rule.exposed.find((header) => header.includes("*"));
  if (exposed !== undefined) {
    throw invalidRequest(
      `ExposeHeader "${exposed}" contains wildcard, which is not supported there.`,
    );
  }
  if (!rule.exposed.every(isHeaderName)) {
    throw invalidRequest("Each ExposeHeader must be a valid header name.");
  }
}

function parseMaxAge(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (!/^\d{1,9}$/.test(text)) throw malformed("MaxAgeSeconds must be a number of seconds.");
  return Number(text);
}

function texts(element: XmlElement, name: string): readonly string[] {
  return element.children.filter((child) => child.name === name).map((child) => child.text);
}
