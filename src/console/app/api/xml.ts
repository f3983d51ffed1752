/** Parses and builds S3's XML. Values are read as plain text, so they cannot inject markup. */

import { createPolicy } from "./trusted_types.ts";

/** The Content Security Policy requires a Trusted Types policy for DOMParser input. */
const policy = createPolicy("xml", { createHTML: (text: string) => text });

/** Parses a document and returns its root element. Throws SyntaxError. */
export function parseXml(text: string): Element {
  const parsed = new DOMParser().parseFromString(policy.createHTML(text), "application/xml");
  if (parsed.getElementsByTagName("parsererror").length > 0) {
    throw new SyntaxError("The response is not valid XML.");
  }
  return parsed.documentElement;
}

/** Returns the text of the first child with this name, or "" if there is none. */
export function textOf(element: Element | undefined, name: string): string {
  return childOf(element, name)?.textContent ?? "";
}

/** Returns the text at a path below the root, or "" if the document or an element is missing. */
export function textAt(document: string | undefined, ...path: readonly string[]): string {
  if (document === undefined) return "";
  return path.reduce<Element | undefined>(childOf, parseXml(document))?.textContent ?? "";
}

export function childOf(element: Element | undefined, name: string): Element | undefined {
  return childrenOf(element, name)[0];
}

export function childrenOf(element: Element | undefined, name: string): readonly Element[] {
  return Array.from(element?.children ?? []).filter((child) => child.localName === name);
}

/** Serializes an element from already serialized children, and omits undefined ones. */
export function element(name: string, ...children: readonly (string | undefined)[]): string {
  return `<${name}>${children.join("")}</${name}>`;
}

/** Serializes an element with escaped text content. Returns undefined if `text` is undefined. */
export function leaf(name: string, text: string | number | undefined): string | undefined {
  if (text === undefined) return undefined;
  return `<${name}>${escape(String(text))}</${name}>`;
}

/** Escapes markup characters, and also control characters, which object keys can contain. */
function escape(text: string): string {
  // deno-lint-ignore no-control-regex -- the pattern must match control characters
  return text.replace(/[&<>"\x00-\x1f]/g, (char) => `&#${char.charCodeAt(0)};`);
}
