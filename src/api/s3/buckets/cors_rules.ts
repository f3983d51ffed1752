/** A bucket's CORS rules: their operations, XML and stored form, and request matching. */

import { invalidRequest } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { isHeaderName } from "../../../base/http/header_text.ts";
import { type Xml, xmlDocument } from "../../protocol/xml.ts";
import { malformed, parseXml, type XmlElement } from "../../protocol/xml_reader.ts";
import { deleteWith, getWith, notConfigured, putWith } from "./bucket.ts";
import type { Setting } from "../call.ts";

export interface CorsRule {
  readonly id?: string;
  readonly methods: readonly string[];
  /**
   * Origin patterns. Each may contain one `*`, which matches any sequence of characters. A blank
   * pattern, as from an unset Terraform variable, matches nothing.
   */
  readonly origins: readonly string[];
  /** Header name patterns, with the same syntax as `origins` but case-insensitive. */
  readonly headers: readonly string[];
  /** The exposed header names. A single `*` exposes every header of the response. */
  readonly exposed: readonly string[];
  readonly maxAgeSeconds?: number;
}

const METHODS = ["GET", "PUT", "HEAD", "POST", "DELETE"];
const ID_CHARS_MAX = 255;
const LISTS = ["AllowedMethod", "AllowedOrigin", "AllowedHeader", "ExposeHeader"];

/**
 * The default rules for a bucket without a CORS configuration, which allow every origin. This is
 * safe because access depends on the signature or on public grants, not on the origin, and zs3 uses
 * no cookies that a browser could attach automatically.
 */
export const OPEN_RULES: readonly CorsRule[] = [
  { methods: METHODS, origins: ["*"], headers: ["*"], exposed: ["*"], maxAgeSeconds: 3000 },
];

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketCors.html */
export const CORS: Setting = {
  GetBucketCors: getWith(({ name, cors }) =>
    corsDocument(parseStoredRules(cors ?? notConfigured("NoSuchCORSConfiguration", name)))
  ),
  PutBucketCors: putWith(
    (body) => ({ cors: JSON.stringify(parseCorsXml(body)) }),
    LIMITS.corsConfigurationBytesMax,
  ),
  DeleteBucketCors: deleteWith({ cors: null }),
};

/** Parses a CORS configuration. Throws MalformedXML, or InvalidRequest for an invalid rule. */
export function parseCorsXml(bytes: Uint8Array): readonly CorsRule[] {
  const root = parseXml(bytes, "CORSConfiguration").withoutUnknown(["CORSRule"], {
    reserved: ["MaxAge", ...LISTS],
  });
  return root.parseAll("CORSRule", LIMITS.corsRulesMax, parseRule);
}

export function corsDocument(rules: readonly CorsRule[]): Xml {
  const CORSRule = rules.map((rule) => ({
    ID: rule.id,
    AllowedMethod: rule.methods,
    AllowedOrigin: rule.origins,
    AllowedHeader: rule.headers,
    ExposeHeader: rule.exposed,
    MaxAgeSeconds: rule.maxAgeSeconds,
  }));
  return xmlDocument("CORSConfiguration", { CORSRule });
}

/** Parses `BucketInfo.cors`. */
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
      rule.origins.some((pattern) => matches(pattern, question.origin)) &&
      headers.every((header) => allowed.some((pattern) => matches(pattern, header)));
  });
}

function matches(pattern: string, text: string): boolean {
  const star = pattern.indexOf("*");
  if (star === -1) return pattern !== "" && pattern === text;
  const after = pattern.slice(star + 1);
  return text.length >= pattern.length - 1 && text.startsWith(pattern.slice(0, star)) &&
    text.endsWith(after);
}

function parseRule(element: XmlElement): CorsRule {
  const id = element.allow("ID", "MaxAgeSeconds", ...LISTS).findText("ID");
  const maxAge = element.findValue("MaxAgeSeconds");
  if (!/^\d{1,9}$/.test(maxAge ?? "0")) {
    throw malformed("MaxAgeSeconds must be a number of seconds.");
  }
  const texts = (name: string) =>
    element.all(name).map(({ text }) => text.trim()).filter((text) => text !== "");
  const rule = {
    methods: texts("AllowedMethod"),
    origins: element.all("AllowedOrigin").map(({ text }) => text.trim()),
    headers: texts("AllowedHeader"),
    exposed: texts("ExposeHeader"),
    ...(id !== undefined && { id }),
    ...(maxAge !== undefined && { maxAgeSeconds: Number(maxAge) }),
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
