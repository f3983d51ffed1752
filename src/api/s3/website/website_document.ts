/**
 * A bucket's website configuration: the PutBucketWebsite document and its stored form. routing.ts
 * applies it.
 */

import { LIMITS } from "../../../base/limits.ts";
import { isKey } from "../../../store/names.ts";
import { invalidArgument, invalidRequest } from "../../protocol/invalid_argument.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findChild,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_WebsiteConfiguration.html */
export type Website = RedirectAll | Pages;

/** A configuration that redirects all requests to another host. */
export interface RedirectAll {
  readonly kind: "elsewhere";
  readonly host: string;
  readonly protocol?: Protocol;
}

export interface Pages {
  readonly kind: "pages";
  /** The name of each folder's index document, such as "index.html". */
  readonly index: string;
  /** The key of the custom error document. */
  readonly errorKey?: string;
  readonly rules: readonly RoutingRule[];
}

export type Protocol = "http" | "https";

/** A rule that redirects the requests that meet all of its conditions. */
export interface RoutingRule {
  readonly keyPrefix?: string;
  /** The error status to match. Without it, the rule applies before the object is read. */
  readonly errorStatus?: number;
  readonly redirect: Redirect;
}

export interface Redirect {
  readonly protocol?: Protocol;
  readonly host?: string;
  /** The replacement for the rule's key prefix. It is prepended if the rule has no prefix. */
  readonly keyPrefix?: string;
  readonly key?: string;
  readonly status?: number;
}

/** Parses a website configuration. Throws MalformedXML, InvalidArgument or InvalidRequest. */
export function parseWebsiteXml(bytes: Uint8Array): Website {
  const root = parseXml(bytes, "WebsiteConfiguration");
  allowChildren(root, ["IndexDocument", "ErrorDocument", "RedirectAllRequestsTo", "RoutingRules"]);
  const elsewhere = findChild(root, "RedirectAllRequestsTo");
  if (elsewhere !== undefined) {
    if (root.children.length > 1) {
      throw invalidRequest(
        "RedirectAllRequestsTo cannot be provided in conjunction with other settings.",
      );
    }
    return parseRedirectAll(elsewhere);
  }
  const errorKey = parseErrorKey(findChild(root, "ErrorDocument"));
  const rules = findChild(root, "RoutingRules");
  return {
    kind: "pages",
    index: parseIndex(findChild(root, "IndexDocument")),
    ...(errorKey !== undefined && { errorKey }),
    rules: rules === undefined ? [] : parseRules(rules),
  };
}

export function websiteDocument(website: Website): Xml {
  return xmlDocument("WebsiteConfiguration", childrenOf(website));
}

/** Serializes the configuration for the bucket's settings. */
export function formatStoredWebsite(website: Website): string {
  return JSON.stringify(website);
}

function childrenOf(website: Website): readonly Xml[] {
  if (website.kind === "elsewhere") {
    const { host, protocol } = website;
    const target = [leaf("HostName", host), optionalLeaf("Protocol", protocol)];
    return [group("RedirectAllRequestsTo", target)];
  }
  const { index, errorKey, rules } = website;
  return [
    group("IndexDocument", [leaf("Suffix", index)]),
    ...(errorKey === undefined ? [] : [group("ErrorDocument", [leaf("Key", errorKey)])]),
    ...(rules.length === 0 ? [] : [group("RoutingRules", rules.map(ruleElement))]),
  ];
}

function ruleElement({ keyPrefix, errorStatus, redirect }: RoutingRule): Xml {
  const hasCondition = keyPrefix !== undefined || errorStatus !== undefined;
  return group("RoutingRule", [
    ...(hasCondition
      ? [group("Condition", [
        optionalLeaf("KeyPrefixEquals", keyPrefix),
        optionalLeaf("HttpErrorCodeReturnedEquals", errorStatus),
      ])]
      : []),
    group("Redirect", [
      optionalLeaf("Protocol", redirect.protocol),
      optionalLeaf("HostName", redirect.host),
      optionalLeaf("ReplaceKeyPrefixWith", redirect.keyPrefix),
      optionalLeaf("ReplaceKeyWith", redirect.key),
      optionalLeaf("HttpRedirectCode", redirect.status),
    ]),
  ]);
}

function parseRedirectAll(element: XmlElement): RedirectAll {
  allowChildren(element, ["HostName", "Protocol"]);
  const host = parseHost(findText(element, "HostName"));
  if (host === undefined) throw malformed("RedirectAllRequestsTo must hold a HostName.");
  const protocol = parseProtocol(findText(element, "Protocol"));
  return { kind: "elsewhere", host, ...(protocol !== undefined && { protocol }) };
}

function parseIndex(element: XmlElement | undefined): string {
  if (element === undefined) {
    throw invalidArgument(
      "A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty",
      "IndexDocument",
    );
  }
  allowChildren(element, ["Suffix"]);
  const suffix = findText(element, "Suffix") ?? "";
  if (!suffix.includes("/") && isKey(suffix)) return suffix;
  throw invalidArgument("The IndexDocument Suffix is not well formed", "IndexDocument");
}

function parseErrorKey(element: XmlElement | undefined): string | undefined {
  if (element === undefined) return undefined;
  allowChildren(element, ["Key"]);
  const key = findText(element, "Key") ?? "";
  if (isKey(key)) return key;
  throw invalidArgument("The ErrorDocument Key is not well formed", "ErrorDocument");
}

function parseRules(element: XmlElement): readonly RoutingRule[] {
  const rules = childrenNamed(element, "RoutingRule").map(parseRule);
  if (rules.length <= LIMITS.routingRulesMax) return rules;
  throw invalidRequest(
    `${rules.length} routing rules provided, the number of routing rules in a website configuration is limited to ${LIMITS.routingRulesMax}.`,
  );
}

function parseRule(element: XmlElement): RoutingRule {
  allowChildren(element, ["Condition", "Redirect"]);
  const redirect = findChild(element, "Redirect");
  if (redirect === undefined) throw malformed("A RoutingRule must hold a Redirect.");
  return {
    ...parseCondition(findChild(element, "Condition")),
    redirect: parseRedirect(redirect),
  };
}

function parseCondition(element: XmlElement | undefined): Omit<RoutingRule, "redirect"> {
  if (element === undefined) return {};
  allowChildren(element, ["KeyPrefixEquals", "HttpErrorCodeReturnedEquals"]);
  const keyPrefix = findText(element, "KeyPrefixEquals");
  const errorStatus = parseStatus(findText(element, "HttpErrorCodeReturnedEquals"), {
    pattern: /^[45]\d\d$/,
    message: "The provided HTTP error code is not valid. Valid codes are 4XX or 5XX.",
  });
  if (keyPrefix === undefined && errorStatus === undefined) {
    throw invalidRequest(
      "Condition cannot be empty. To redirect all requests without a condition, the condition element shouldn't be present.",
    );
  }
  return {
    ...(keyPrefix !== undefined && { keyPrefix }),
    ...(errorStatus !== undefined && { errorStatus }),
  };
}

function parseRedirect(element: XmlElement): Redirect {
  allowChildren(element, [
    "Protocol",
    "HostName",
    "ReplaceKeyPrefixWith",
    "ReplaceKeyWith",
    "HttpRedirectCode",
  ]);
  if (element.children.length === 0) throw malformed("A Redirect must not be empty.");
  const protocol = parseProtocol(findText(element, "Protocol"));
  const host = parseHost(findText(element, "HostName"));
  const keyPrefix = findText(element, "ReplaceKeyPrefixWith");
  const key = findText(element, "ReplaceKeyWith");
  if (keyPrefix !== undefined && key !== undefined) {
    throw invalidRequest("You can only define ReplaceKeyPrefix or ReplaceKey but not both.");
  }
  // The codes that AWS accepts, according to test_s3_website.py in github.com/ceph/s3-tests.
  const status = parseStatus(findText(element, "HttpRedirectCode"), {
    pattern: /^30[1234578]$/,
    message: "The provided HTTP redirect code is not valid. Valid codes are 3XX except 300.",
  });
  return {
    ...(protocol !== undefined && { protocol }),
    ...(host !== undefined && { host }),
    ...(keyPrefix !== undefined && { keyPrefix }),
    ...(key !== undefined && { key }),
    ...(status !== undefined && { status }),
  };
}

function parseStatus(
  text: string | undefined,
  { pattern, message }: { readonly pattern: RegExp; readonly message: string },
): number | undefined {
  if (text === undefined) return undefined;
  if (!pattern.test(text)) throw invalidRequest(message);
  return Number(text);
}

function parseProtocol(text: string | undefined): Protocol | undefined {
  if (text === undefined || text === "http" || text === "https") return text;
  throw invalidRequest(
    "Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.",
  );
}

/** Validates a host name or address with an optional port, since it is inserted into URLs. */
function parseHost(text: string | undefined): string | undefined {
  if (text === undefined || /^[A-Za-z0-9._-]+(?::\d{1,5})?$/.test(text)) return text;
  throw invalidRequest("The HostName is not valid.");
}
