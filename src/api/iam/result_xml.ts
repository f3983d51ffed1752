/** Presents the result of an IAM or STS operation as the XML of AWS's query protocol. */

import { group, leaf, plainXmlDocument, type Xml } from "../protocol/xml.ts";
import type { Result, Value } from "./actions/action.ts";

const NAMESPACES = {
  iam: "https://iam.amazonaws.com/doc/2010-05-08/",
  sts: "https://sts.amazonaws.com/doc/2011-06-15/",
};

export function resultXml(
  service: keyof typeof NAMESPACES,
  action: string,
  result: Result | void,
  RequestId: string,
): Xml {
  const response = { [`${action}Result`]: result ?? undefined, ResponseMetadata: { RequestId } };
  const attributes = `xmlns="${NAMESPACES[service]}"`;
  return plainXmlDocument(`${action}Response`, Object.entries(response).flatMap(toXml), attributes);
}

function toXml([name, value]: [string, Value]): Xml | [] {
  if (value === undefined) return [];
  // IAM percent-encodes policy documents.
  if (typeof value !== "object") {
    return leaf(name, name.endsWith("Document") ? encodeURIComponent(value) : value);
  }
  if (value instanceof Date) return leaf(name, value.toISOString().replace(/\.\d+/, ""));
  if (Array.isArray(value)) return group(name, value.flatMap((item) => toXml(["member", item])));
  const entries = Object.entries(value);
  if (!name.endsWith("Map")) return group(name, entries.flatMap(toXml));
  return group(name, entries.flatMap(([key, value]) => toXml(["entry", { key, value }])));
}
