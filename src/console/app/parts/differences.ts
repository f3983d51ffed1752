/** Describes how a document has changed, including the parts that no form shows. */

import { findChanges, type Values } from "../forms/form.ts";
import type { Tree } from "../forms/xml_tree.ts";

/** Returns a line for each value that differs. A policy has none, because it is shown whole. */
export function describeDifferences(before: unknown, after: unknown): string[] {
  const old = flatten(before);
  return Object.entries(findChanges(old, flatten(after))).map(([name, value]) => {
    const was = Object.hasOwn(old, name) ? old[name] : undefined;
    if (value === undefined) return `Removed ${name}: ${was}`;
    return was === undefined ? `Added ${name}: ${value}` : `Changed ${name}: ${value} (was ${was})`;
  });
}

function flatten(document: unknown): Values {
  if (typeof document !== "object" || document === null) return {};
  return isTree(document) ? Object.fromEntries(listLeaves(document, "")) : document as Values;
}

function isTree(document: object): document is Tree {
  return "children" in document && Array.isArray(document.children);
}

/** Names each text by its path. A repeated element is numbered from its second occurrence. */
function listLeaves({ children }: Tree, parent: string): (readonly [string, string])[] {
  return [...Map.groupBy(children, ({ name }) => name)].flatMap(([name, elements]) =>
    elements.flatMap((element, at) => {
      const path = parent + (at === 0 ? name : `${name} ${at + 1}`);
      return element.children.length > 0
        ? listLeaves(element, `${path} / `)
        : [[path, element.text] as const];
    })
  );
}
