/** Presents the result of an IAM or STS operation as the XML of AWS's query protocol. */

import { type Members, plainXmlDocument, type Xml, type XmlValue } from "../protocol/xml.ts";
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
  return plainXmlDocument(
    `${action}Response`,
    { "@xmlns": NAMESPACES[service] },
    membersOf(response),
  );
}

function membersOf(result: Result): Members {
  return Object.fromEntries(Object.entries(result).map(([name, it]) => [name, toXml(name, it)]));
}

function toXml(name: string, value: Value): XmlValue {
  if (value === undefined) return undefined;
  // IAM percent-encodes policy documents.
  if (typeof value !== "object") {
    return name.endsWith("Document") ? encodeURIComponent(value) : value;
  }
  if (value instanceof Date) return value.toISOString().replace(/\.\d+/, "");
  if (Array.isArray(value)) return { member: value.map((item) => toXml("member", item)) };
  if (!name.endsWith("Map")) return membersOf(value as Result);
  return { entry: Object.entries(value).map(([key, value]) => membersOf({ key, value })) };
}
