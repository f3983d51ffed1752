/**
 * Parses the subset of XML 1.0 that has no DTD, in one pass. A request's document is parsed without
 * a pause, so every loop here is bounded by a limit.
 */

import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";

/** The class of the elements. `text` is "" for an element that has children. */
type ElementClass<Element> = new (
  name: string,
  children: readonly Element[],
  text: string,
  attributes: readonly string[],
) => Element;

/** The different names in one document, and their length. All of S3's documents stay far below. */
const NAMES_MAX = 1000;
const NAME_CHARS_MAX = 256;

const NAME_START = ":A-Z_a-z\\xc0-\\xd6\\xd8-\\xf6\\xf8-\\u02ff\\u0370-\\u037d\\u037f-\\u1fff" +
  "\\u200c-\\u200d\\u2070-\\u218f\\u2c00-\\u2fef\\u3001-\\udfff\\uf900-\\ufdcf\\ufdf0-\\ufffd";
const NAME = new RegExp(
  `[${NAME_START}][\\u0300-\\u036f${NAME_START}\\d.\\xb7\\u203f\\u2040-]*`,
  "y",
);
const SPACE = /[ \t\n]+/y;
const ATTRIBUTE_VALUE = /[ \t\n]*=[ \t\n]*(?:"[^<"]*"|'[^<']*')/y;
const DECLARATION = new RegExp(
  String
    .raw`<\?xml\s+version\s*=\s*(["'])1\.\d+\1\s*(?:encoding\s*=\s*(["'])[A-Za-z][\w.-]*\2\s*)?` +
    String.raw`(?:standalone\s*=\s*(["'])(?:yes|no)\3\s*)?\?>`,
  "y",
);
const NUMBER = /^#(?:\d+|x[\da-fA-F]+)$/;
const ENTITIES = new Map([["lt", "<"], ["gt", ">"], ["amp", "&"], ["quot", '"'], ["apos", "'"]]);
const NONE: readonly never[] = [];

/** Returns the root element. Throws MalformedXML. */
export function parseDocument<Element>(text: string, type: ElementClass<Element>): Element {
  const markupLeft = LIMITS.xmlMarkupMax - countMarkup(text);
  if (markupLeft < 0) throw tooMuchMarkup();
  return new Parser(text.trimStart().replace(/\r\n?/g, "\n"), type, markupLeft).readDocument();
}

class Parser<Element> {
  readonly #text: string;
  readonly #type: ElementClass<Element>;
  /** The names so far, each with its form without a namespace prefix. */
  readonly #names = new Map<string, string>();
  #attributesLeft: number;
  #at = 0;

  constructor(text: string, type: ElementClass<Element>, attributesMax: number) {
    this.#type = type;
    this.#text = text;
    this.#attributesLeft = attributesMax;
  }

  readDocument(): Element {
    this.#skip(DECLARATION);
    while (this.#skip(SPACE) || this.#skipRemark());
    if (this.#take("<!DOCTYPE")) {
      throw malformed("The document must be one element, without a DTD.");
    }
    this.#expect("<");
    const root = this.#readElement(1);
    while (this.#skip(SPACE) || this.#skipRemark());
    if (this.#at < this.#text.length) throw illFormed();
    return root;
  }

  /** Reads an element, starting after its "<". */
  #readElement(depth: number): Element {
    if (depth > LIMITS.xmlDepthMax) throw malformed("The XML is nested too deeply.");
    const tag = this.#readName();
    const name = this.#localName(tag);
    const attributes = this.#readAttributes();
    if (this.#take("/>")) return new this.#type(name, NONE, "", attributes);
    this.#expect(">");
    let children: Element[] | undefined;
    let text = "";
    for (;;) {
      text += this.#readText();
      const mark = this.#text[this.#at + 1];
      if (mark === "/") break;
      if (mark !== "!" && mark !== "?") {
        this.#at++;
        (children ??= []).push(this.#readElement(depth + 1));
      } else if (this.#take("<![CDATA[")) text += this.#readThrough("]]>");
      else if (!this.#skipRemark()) throw illFormed();
    }
    this.#at += "</".length;
    this.#expect(tag);
    if (!this.#take(">") && !(this.#skip(SPACE) && this.#take(">"))) throw illFormed();
    if (children === undefined) return new this.#type(name, NONE, text, attributes);
    if (text.trim() !== "") throw malformed(`${name} must not mix text and elements.`);
    return new this.#type(name, children, "", attributes);
  }

  /** Returns the names of the attributes, except those that declare or have a namespace. */
  #readAttributes(): readonly string[] {
    let names: Set<string> | undefined;
    while (!this.#isAtTagEnd() && this.#skip(SPACE) && !this.#isAtTagEnd()) {
      if (--this.#attributesLeft < 0) throw tooMuchMarkup();
      const name = this.#readName();
      const start = this.#at;
      this.#localName(name);
      if (names?.has(name) || !this.#skip(ATTRIBUTE_VALUE)) throw illFormed();
      resolveReferences(this.#text.slice(start, this.#at));
      (names ??= new Set()).add(name);
    }
    return names ? [...names].filter((name) => name !== "xmlns" && !name.includes(":")) : NONE;
  }

  #isAtTagEnd(): boolean {
    const next = this.#text[this.#at];
    return next === ">" || next === "/";
  }

  /** Reads up to the next "<". */
  #readText(): string {
    if (this.#text[this.#at] === "<") return "";
    const text = this.#readThrough("<");
    this.#at--;
    if (text.includes("]]>")) throw illFormed();
    return resolveReferences(text);
  }

  /** Skips a comment or a processing instruction. Returns whether there was one. */
  #skipRemark(): boolean {
    if (this.#take("<!--")) {
      this.#readThrough("--");
      this.#expect(">");
      return true;
    }
    if (!this.#take("<?")) return false;
    if (this.#readName().toLowerCase() === "xml") throw illFormed();
    if (this.#skip(SPACE)) this.#readThrough("?>");
    else this.#expect("?>");
    return true;
  }

  #readName(): string {
    const start = this.#at;
    if (!this.#skip(NAME)) throw illFormed();
    return this.#text.slice(start, this.#at);
  }

  /** Applies the limits on names, which bound the work of looking for misspellings. */
  #localName(name: string): string {
    const known = this.#names.get(name);
    if (known !== undefined) return known;
    if (name.length > NAME_CHARS_MAX) throw malformed("A name in the XML is too long.");
    if (this.#names.size >= NAMES_MAX) {
      throw malformed("The XML has too many different names.");
    }
    return this.#names.getOrInsert(name, name.slice(name.indexOf(":") + 1));
  }

  /** Returns the text before the next `end`, and moves past both. */
  #readThrough(end: string): string {
    const start = this.#at;
    const found = this.#text.indexOf(end, this.#at);
    if (found < 0) throw illFormed();
    this.#at = found + end.length;
    return this.#text.slice(start, found);
  }

  #skip(pattern: RegExp): boolean {
    pattern.lastIndex = this.#at;
    if (!pattern.test(this.#text)) return false;
    this.#at = pattern.lastIndex;
    return true;
  }

  #take(word: string): boolean {
    if (!this.#text.startsWith(word, this.#at)) return false;
    this.#at += word.length;
    return true;
  }

  #expect(word: string): void {
    if (!this.#take(word)) throw illFormed();
  }
}

function resolveReferences(text: string): string {
  let resolved = "";
  let at = 0;
  for (let start; (start = text.indexOf("&", at)) >= 0;) {
    const end = text.indexOf(";", start);
    if (end < 0) throw illFormed();
    const name = text.slice(start + 1, end);
    resolved += text.slice(at, start) + (ENTITIES.get(name) ?? parseCharacter(name));
    at = end + 1;
  }
  return resolved + text.slice(at);
}

/**
 * XML 1.0 rejects control characters both literally and as references, but keys may contain them.
 * S3 accepts the references
 * (https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-keys.html), and the AWS SDKs send
 * the literal characters.
 */
function parseCharacter(reference: string): string {
  const code = NUMBER.test(reference) ? Number(`0${reference.slice(1)}`) : NaN;
  if (code <= 0xd7ff || (code >= 0xe000 && code <= 0x10ffff)) return String.fromCodePoint(code);
  throw illFormed();
}

/**
 * Counts tags, references and control characters, which dominate the time for parsing a document
 * and for escaping its text in a response. Carriage returns have an allowance of their own.
 */
function countMarkup(text: string): number {
  let count = 0;
  let returns = 0;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === LESS_THAN || code === AMPERSAND || isControl(code)) count++;
    else if (code === CARRIAGE_RETURN && ++returns > LIMITS.xmlMarkupMax) count++;
  }
  return count;
}

const CARRIAGE_RETURN = 0x0d;
const LESS_THAN = 0x3c;
const AMPERSAND = 0x26;

/** Returns whether XML 1.0 forbids the code unit. Tab, CR and LF are allowed. */
function isControl(code: number): boolean {
  return code < 0x20 ? code !== 0x09 && code !== 0x0a && code !== 0x0d : code >= 0xfffe;
}

function malformed(message: string): Error {
  return new S3Error("MalformedXML", { message });
}

function illFormed(): Error {
  return malformed("The XML is not well-formed.");
}

function tooMuchMarkup(): Error {
  return malformed("The XML has too many elements.");
}
