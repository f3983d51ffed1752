/** Parses JSON with comments and trailing commas, the syntax of a configuration file. */

import { getNodeValue, parseTree } from "jsonc-parser";
import { checkJsonSyntax, JsonError, lineAt } from "../../base/json_syntax.ts";

const DIALECT = { allowTrailingComma: true };

/** Returns the entries of one object in order, including repeated names. Throws JsonError. */
export function parseEntries(file: string): { name: string; value: unknown; line: number }[] {
  const text = file.replace(/^\uFEFF/, "");
  checkJsonSyntax(text, { ...DIALECT, allowEmptyContent: true });
  const root = parseTree(text, [], DIALECT);
  if (root?.type !== "object") throw new JsonError(lineAt(text, root?.offset ?? 0), 'expected "{"');
  return (root.children ?? []).map(({ offset, children: [name, value] = [] }) => ({
    name: name?.value,
    value: value && getNodeValue(value),
    line: lineAt(text, offset), // The line of the name, counting from 1.
  }));
}
