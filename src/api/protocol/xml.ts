/**
 * Builds S3's XML responses from typed fragments that enforce escaping. xml_reader.ts parses XML.
 */

import { Reply } from "./reply.ts";

const NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/";
/** The declaration that starts every document. */
export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';

declare const isXml: unique symbol;

/**
 * A well-formed XML fragment. Only this module creates one, so unescaped text cannot pass as XML.
 */
export type Xml = string & { readonly [isXml]: true };

/** Escapes a string as character data. */
export function text(value: string): Xml {
  return escapeXml(value) as Xml;
}

/**
 * Marks a string as XML without escaping it. Every value in it must be escaped by `text` or be a
 * trusted name or number. This is for elements that a listing repeats a thousand times, where one
 * template takes half the time of the equivalent `leaf` calls, and for documents that zs3 stored.
 */
export function markup(written: string): Xml {
  return written as Xml;
}

/** Returns `<name>value</name>`, with the value escaped. */
export function leaf(name: string, value: string | number | boolean): Xml {
  const content = typeof value === "string" ? escapeXml(value) : String(value);
  return `<${name}>${content}</${name}>` as Xml;
}

/** Returns a `leaf`, or no element if the value is undefined. */
export function optionalLeaf(name: string, value: string | number | boolean | undefined): Xml {
  return value === undefined ? "" as Xml : leaf(name, value);
}

/** Returns an element with children. `attributes` is not escaped, so pass only constants. */
export function group(name: string, children: readonly Xml[], attributes = ""): Xml {
  const open = attributes === "" ? name : `${name} ${attributes}`;
  return `<${open}>${children.join("")}</${name}>` as Xml;
}

/** Returns a document whose root has the S3 namespace. */
export function xmlDocument(root: string, children: readonly Xml[]): Xml {
  return XML_DECLARATION + group(root, children, `xmlns="${NAMESPACE}"`) as Xml;
}

/** Returns a document without the S3 namespace, such as an error. `attributes` is not escaped. */
export function plainXmlDocument(root: string, children: readonly Xml[], attributes = ""): Xml {
  return XML_DECLARATION + group(root, children, attributes) as Xml;
}

export function xmlReply(
  document: Xml,
  headers: Readonly<Record<string, string>> = {},
): Reply {
  return new Reply(document, { headers: { "content-type": "application/xml", ...headers } });
}

// Characters that XML 1.0 forbids are written as numeric references (`&#x1;`), as S3 does, so that
// a lenient parser recovers the key. Tab, CR and LF are legal, but are escaped because parsers may
// normalize them.
// deno-lint-ignore no-control-regex
const UNSAFE = /[&<>"\u0000-\u001f\ufffe\uffff]/;
const UNSAFE_ALL = new RegExp(UNSAFE, "g");
const NAMED: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
};

function escapeXml(value: string): string {
  if (!UNSAFE.test(value)) return value;
  return value.replace(
    UNSAFE_ALL,
    (char) => NAMED[char] ?? `&#x${char.charCodeAt(0).toString(16)};`,
  );
}
