/**
 * A strict, bounded parser for XML request bodies. It allows no custom entities and preserves
 * whitespace in text.
 */

import {
  parseXml as parseDocument,
  type XmlDocument,
  XmlElement as ElementNode,
  XmlText as TextNode,
} from "@rgrove/parse-xml";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { decodeUnicode, TextError } from "../../base/text.ts";

/** A parsed element. Names have their namespace prefix removed. */
export interface XmlElement {
  readonly name: string;
  readonly children: readonly XmlElement[];
  /** Decoded character data, never trimmed; "" for an element that has children. */
  readonly text: string;
}

/**
 * Parses a document whose root element is `root`, in any namespace. Throws MalformedXML if the
 * document is not well-formed UTF-8 XML, has a DTD or a custom entity, mixes text with elements, is
 * nested too deeply or has a different root.
 */
export function parseXml(bytes: Uint8Array, root: string): XmlElement {
  if (bytes.length > LIMITS.xmlBytesMax) throw new S3Error("MaxMessageLengthExceeded");
  const text = decodeBody(bytes);
  if (countMarkup(text) > LIMITS.xmlMarkupMax) throw malformed("The XML has too many elements.");
  const { children } = readDocument(text);
  const [node] = children;
  // A DTD would be an additional child.
  if (children.length !== 1 || !(node instanceof ElementNode)) {
    throw malformed("The document must be one element, without a DTD.");
  }
  const element = toElement(node, 1);
  if (element.name !== root) throw malformed(`The document's root must be ${root}.`);
  return element;
}

/** Returns the child named `name`, if any. Throws MalformedXML if it is repeated. */
export function findChild(element: XmlElement, name: string): XmlElement | undefined {
  const found = element.children.filter((child) => child.name === name);
  if (found.length > 1) throw malformed(`${name} must not be repeated in ${element.name}.`);
  return found[0];
}

/**
 * Returns the text of the child named `name`, if any. Throws MalformedXML if the child is repeated
 * or has children.
 */
export function findText(element: XmlElement, name: string): string | undefined {
  const child = findChild(element, name);
  if (child !== undefined && child.children.length > 0) {
    throw malformed(`${name} must hold text only.`);
  }
  return child?.text;
}

/** Throws MalformedXML if the element contains text, or a child whose name is not in `names`. */
export function allowChildren(element: XmlElement, names: readonly string[]): void {
  if (element.text.trim() !== "") throw malformed(`${element.name} must not hold text.`);
  const unexpected = element.children.find((child) => !names.includes(child.name));
  if (unexpected !== undefined) {
    throw malformed(`${unexpected.name} is not allowed in ${element.name}.`);
  }
}

/** Returns the value of a Boolean child, if any. Throws MalformedXML for other content. */
export function findFlag(element: XmlElement, name: string): boolean | undefined {
  const text = findText(element, name);
  if (text === undefined) return undefined;
  if (text === "true" || text === "false") return text === "true";
  throw malformed(`${name} must be true or false.`);
}

/** Returns the element's children. Throws MalformedXML unless all are named `name`. */
export function childrenNamed(element: XmlElement, name: string): readonly XmlElement[] {
  allowChildren(element, [name]);
  return element.children;
}

export function malformed(message: string, cause?: unknown): S3Error {
  return new S3Error("MalformedXML", { message, cause });
}

function decodeBody(bytes: Uint8Array): string {
  try {
    return decodeUnicode(bytes);
  } catch (cause) {
    if (!(cause instanceof TextError)) throw cause;
    throw malformed(`The body ${cause.message}.`, cause);
  }
}

/**
 * Counts tags, references and control characters. They dominate the parsing time, at about 1 µs
 * each.
 */
function countMarkup(text: string): number {
  let count = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === LESS_THAN || code === AMPERSAND || isControl(code)) count++;
  }
  return count;
}

const LESS_THAN = 0x3c;
const AMPERSAND = 0x26;

/** Returns whether XML 1.0 forbids the code unit. Tab, CR and LF are allowed. */
function isControl(code: number): boolean {
  return code < 0x20 ? code !== 0x09 && code !== 0x0a && code !== 0x0d : code >= 0xfffe;
}

function readDocument(text: string): XmlDocument {
  try {
    return parseDocument(nameCharacters(text.replace(/\r\n?/g, "\n")), {
      preserveDocumentType: true,
      resolveUndefinedEntity: findCharacter,
    });
  } catch (cause) {
    // This includes a RangeError from stack overflow, because the parser is recursive.
    throw malformed("The XML is not well-formed.", cause);
  }
}

function toElement(node: ElementNode, depth: number): XmlElement {
  if (depth > LIMITS.xmlDepthMax) throw malformed("The XML is nested too deeply.");
  const name = node.name.slice(node.name.indexOf(":") + 1);
  const children: XmlElement[] = [];
  let text = "";
  for (const child of node.children) {
    if (child instanceof ElementNode) children.push(toElement(child, depth + 1));
    else if (child instanceof TextNode) text += child.text;
  }
  if (children.length === 0) return { name, children, text };
  if (text.trim() !== "") throw malformed(`${name} must not mix text and elements.`);
  return { name, children, text: "" };
}

/**
 * Matches CDATA sections (which are left unchanged), numeric references and control characters. XML
 * 1.0 and the parser reject control characters both literally and as references, but keys may
 * contain them. S3 accepts the references
 * (https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-keys.html), and the AWS SDKs send
 * the literal characters.
 */
const CHARACTERS =
  // deno-lint-ignore no-control-regex
  /<!\[CDATA\[[^]*?(?:\]\]>|$)|&#(x[\da-fA-F]+|\d+);|[\0-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]/g;

/** Rewrites numeric references and control characters as entities that `findCharacter` resolves. */
function nameCharacters(text: string): string {
  return text.replace(CHARACTERS, (found, number?: string) => {
    if (found.length === 1) return `&c${found.charCodeAt(0)};`;
    return number === undefined ? found : `&c${number};`;
  });
}

/** Resolves an entity from `nameCharacters`. Returns undefined otherwise, which fails the parse. */
function findCharacter(entity: string): string | undefined {
  const number = /^&c(.+);$/.exec(entity)?.[1];
  if (number === undefined) return undefined;
  const code = Number(number.replace("x", "0x"));
  const isScalar = code <= 0xd7ff || (code >= 0xe000 && code <= 0x10ffff);
  return isScalar ? String.fromCodePoint(code) : undefined;
}
