/** An immutable XML tree, whose edits keep all other elements and their order. */

import { parseXml, XmlElement } from "@rgrove/parse-xml";
import type { FormField } from "./form.ts";

export interface Tree {
  readonly name: string;
  /** The text of an element without children. */
  readonly text: string;
  readonly children: readonly Tree[];
}

export function node(name: string, content: string | readonly Tree[] = []): Tree {
  return typeof content === "string"
    ? { name, text: content, children: [] }
    : { name, text: "", children: content };
}

/** Parses a setting. Their only attribute is the namespace, which the server does not need. */
export function parseTree(xml: string): Tree {
  const convert = (element: XmlElement): Tree => {
    const children = element.children.filter((child) => child instanceof XmlElement);
    return node(element.name, children.length === 0 ? element.text : children.map(convert));
  };
  const { root } = parseXml(xml);
  return root === null ? node("") : convert(root);
}

export function formatTree({ name, text, children }: Tree): string {
  const escaped = text.replace(/[&<>\r]/g, (char) => `&#${char.charCodeAt(0)};`);
  return `<${name}>${escaped}${children.map(formatTree).join("")}</${name}>`;
}

/** Returns the elements at a path such as "Filter/Tag". */
export function findAll(tree: Tree, path: string): readonly Tree[] {
  return path.split("/").reduce(
    (found, step) => found.flatMap(({ children }) => children.filter(({ name }) => name === step)),
    [tree],
  );
}

export function has(tree: Tree, path: string): boolean {
  return findAll(tree, path).length > 0;
}

export function textsIn(tree: Tree, path: string): readonly string[] {
  return findAll(tree, path).map(({ text }) => text);
}

export function textIn(tree: Tree, path: string): string {
  return textsIn(tree, path)[0] ?? "";
}

/** Replaces the elements at a path. Adds missing ancestors, and removes those that become empty. */
export function replace(tree: Tree, path: string, elements: readonly Tree[]): Tree {
  const [step = "", ...rest] = path.split("/");
  const at = tree.children.findIndex(({ name }) => name === step);
  const inner = rest[0] && replace(tree.children[at] ?? node(step), rest.join("/"), elements);
  const added = inner ? [inner].filter(({ children }) => children.length > 0) : elements;
  const others = tree.children.filter(({ name }) => name !== step);
  return node(tree.name, others.toSpliced(at < 0 ? others.length : at, 0, ...added));
}

/** Replaces the elements at a path by one for each text that is not empty. */
export function withTexts(tree: Tree, path: string, ...texts: readonly string[]): Tree {
  const name = path.replace(/.*\//, "");
  return replace(tree, path, texts.filter(Boolean).map((text) => node(name, text)));
}

/** Returns the field for one element. An empty value removes the element at `owner`. */
export function textField(path: string, owner = path): FormField<Tree> {
  return {
    get: (tree) => textIn(tree, path),
    set: (tree, value) => withTexts(tree, value === "" ? owner : path, value),
  };
}

/** Returns the field for a repeated element, whose values are separated by commas. */
export function listField(path: string): FormField<Tree> {
  return {
    get: (tree) => textsIn(tree, path).join(", "),
    set: (tree, value) => withTexts(tree, path, ...splitList(value)),
  };
}

export function splitList(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
