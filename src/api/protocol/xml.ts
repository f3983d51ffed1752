/** Writes S3's XML responses from plain data, and escapes all text. xml_reader.ts parses XML. */

import { Reply, type ReplyHeaders } from "./reply.ts";

const NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/";
/** The declaration that starts every document. */
export const XML_DECLARATION = '<?xml version="1.0" encoding="UTF-8"?>\n';

declare const isXml: unique symbol;

/**
 * A well-formed XML fragment. Only this module creates one, so unescaped text cannot pass as XML.
 */
export type Xml = string & { readonly [isXml]: true };

/**
 * The children of an element, by name and in order. A list repeats the child, and undefined omits
 * it. A name that starts with "@" is an attribute. Names are not escaped.
 */
export interface Members {
  readonly [name: string]: XmlValue | readonly XmlValue[];
}

export type XmlValue = string | number | boolean | Members | undefined;

/** A part of an element's content. */
type Part = Members | Xml | readonly Xml[];

/** Escapes a string as character data. */
export function text(value: string): Xml {
  return escapeXml(value) as Xml;
}

/**
 * Marks a string as XML without escaping it. Every value in it must be escaped by `text` or be a
 * trusted name or number. This is for elements that a listing repeats a thousand times, where one
 * template takes half the time of the equivalent `element` call, and for documents that zs3 stored.
 */
export function markup(written: string): Xml {
  return written as Xml;
}

/** Returns the element `name`, whose content is the sequence of `parts`. */
export function element(name: string, ...parts: readonly Part[]): Xml {
  let attributes = "";
  let content = "";
  for (const part of parts) {
    if (typeof part === "string") content += part;
    else if (Array.isArray(part)) content += part.join("");
    else {
      for (const [key, value] of Object.entries(part)) {
        if (key.startsWith("@")) attributes += ` ${key.slice(1)}="${escapeXml(String(value))}"`;
        else content += writeMember(key, value);
      }
    }
  }
  return `<${name}${attributes}>${content}</${name}>` as Xml;
}

/** Returns a document whose root has the S3 namespace. */
export function xmlDocument(root: string, ...parts: readonly Part[]): Xml {
  return plainXmlDocument(root, { "@xmlns": NAMESPACE }, ...parts);
}

/** Returns a document without the S3 namespace, such as an error. */
export function plainXmlDocument(root: string, ...parts: readonly Part[]): Xml {
  return XML_DECLARATION + element(root, ...parts) as Xml;
}

export function xmlReply(document: Xml, headers: ReplyHeaders = {}): Reply {
  return new Reply(document, { headers: { "content-type": "application/xml", ...headers } });
}

function writeMember(name: string, value: Members[string]): string {
  if (value === undefined) return "";
  if (typeof value !== "object") return `<${name}>${escapeXml(String(value))}</${name}>`;
  if (Array.isArray(value)) return value.map((item) => writeMember(name, item)).join("");
  return element(name, value as Members);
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
