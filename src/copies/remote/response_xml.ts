/** Reads the XML responses of another S3 server, and escapes the text of requests to it. */

import { parseXml, XmlElement } from "@rgrove/parse-xml";
import { unlessThrown } from "../../base/errors.ts";

export type { XmlElement };

/** Returns the root element, or undefined if the text is not XML. */
export function findRoot(text: string): XmlElement | undefined {
  // CompleteMultipartUpload sends whitespace to keep the connection open.
  return unlessThrown(Error, () => parseXml(text.trimStart()).root) ?? undefined;
}

/** Returns the children that have one of the names, in document order. */
export function childrenOf(parent: XmlElement | undefined, ...names: string[]): XmlElement[] {
  return (parent?.children ?? []).filter((child): child is XmlElement =>
    child instanceof XmlElement && names.includes(child.name)
  );
}

export function textOf(parent: XmlElement | undefined, name: string): string | undefined {
  const isNamed = (child: unknown): child is XmlElement =>
    child instanceof XmlElement && child.name === name;
  return parent?.children.find(isNamed)?.text;
}

/** Returns a key of a listing that was requested with `encoding-type=url`. */
export function listedKey(listing: XmlElement): (text: string | undefined) => string {
  const isEncoded = textOf(listing, "EncodingType") === "url";
  return (text = "") => isEncoded ? decodeURIComponent(text.replaceAll("+", " ")) : text;
}

export function textElement(name: string, text: string | number): string {
  const escaped = String(text).replace(/[<>&\r\n]/g, (unit) => `&#${unit.charCodeAt(0)};`);
  return `<${name}>${escaped}</${name}>`;
}

/** Returns a request's document, in the namespace that the schema of S3 requires. */
export function xmlDocument(root: string, content: string): string {
  return `<${root} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</${root}>`;
}
