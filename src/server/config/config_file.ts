/**
 * Converts a configuration file to raw flag values. Its settings have the same names as the flags.
 */

import {
  FLAG_NAMES,
  type FlagName,
  isFileFlag,
  isFlagName,
  isSwitch,
  parserOf,
} from "./flags/flags.ts";
import { LIST_SEPARATOR } from "./flags/values.ts";
import { findNearest } from "./nearest.ts";
import { UsageError } from "./usage_error.ts";
import { checkJsonSyntax, JsonError, lineAt } from "../../base/json_syntax.ts";
import { readTextFile, TextError } from "../../base/text.ts";
import { getNodeValue, parseTree } from "jsonc-parser";

export interface ConfigFile {
  /** The path as given. */
  readonly path: string;
  /** The value of each setting, as it would be written on the command line. */
  readonly texts: ReadonlyMap<FlagName, string>;
}

/** The property by which editors find the JSON schema. The server ignores it. */
const SCHEMA_NAME = "$schema";

/** A configuration file is JSON with comments and trailing commas. */
const DIALECT = { allowTrailingComma: true };

/** Reads and parses the file. Throws UsageError if it is unreadable or invalid. */
export function readConfigFile(path: string): ConfigFile {
  try {
    return parseConfigFile(path, readTextFile(path));
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new UsageError(`the configuration file ${error.message}`);
  }
}

/**
 * Throws UsageError for invalid JSON, an unknown or repeated setting, or a value of the wrong type.
 * The message names the file, the line and the setting.
 */
export function parseConfigFile(path: string, text: string): ConfigFile {
  const texts = new Map<FlagName, string>();
  const seen = new Set<FlagName>();
  for (const { name, value, line } of entriesOf(path, text)) {
    if (name === SCHEMA_NAME) continue;
    const place = `${path}:${line}:`;
    if (!isFlagName(name) || !isFileFlag(name)) throw new UsageError(`${place} ${unknown(name)}`);
    if (seen.has(name)) throw new UsageError(`${place} ${name} is given twice`);
    seen.add(name);
    const isList = parserOf(name).json?.kind === "list";
    if (isList && Array.isArray(value) && value.length === 0) continue;
    const written = findText(name, value);
    if (written === undefined) throw new UsageError(`${place} ${name} must be ${kindOf(name)}`);
    texts.set(name, written);
  }
  return { path, texts };
}

function entriesOf(path: string, text: string) {
  try {
    return parseEntries(text);
  } catch (error) {
    if (!(error instanceof JsonError)) throw error;
    throw new UsageError(`${path}:${error.line}: ${error.message}`);
  }
}

function unknown(name: string): string {
  const shown = JSON.stringify(name);
  if (isFlagName(name)) return `${shown} is only for the command line`;
  const typed = name.toLowerCase().replaceAll("_", "-").replace(/^-+/, "");
  const nearest = findNearest(typed, FLAG_NAMES.filter(isFileFlag));
  const advice = nearest === undefined ? "see zs3 help settings" : `did you mean ${nearest}?`;
  return `unknown setting ${shown}: ${advice}`;
}

/**
 * Converts a JSON value to its command-line form. Returns undefined if the value has the wrong
 * type, or if a list item contains a separator.
 */
function findText(name: FlagName, value: unknown): string | undefined {
  const { json } = parserOf(name);
  if (isSwitch(name)) return typeof value === "boolean" ? String(value) : undefined;
  if (typeof value === "string") return value;
  if (typeof value === "number") {
    return json?.kind === "integer" && Number.isSafeInteger(value) ? String(value) : undefined;
  }
  if (json?.kind === "object") return JSON.stringify(value);
  if (json?.kind !== "list" || !Array.isArray(value)) return undefined;
  const isList = value.every((item) =>
    typeof item === "string" && !item.includes("\n") && !LIST_SEPARATOR.test(item)
  );
  return isList ? value.join(",") : undefined;
}

function kindOf(name: FlagName): string {
  if (isSwitch(name)) return "true or false";
  switch (parserOf(name).json?.kind) {
    case "integer":
      return "a whole number";
    case "list":
      return "a string, or an array of strings without commas";
    default:
      return "a string in double quotes";
  }
}

/** Returns the entries of one object in order, including repeated names. Throws JsonError. */
function parseEntries(file: string): { name: string; value: unknown; line: number }[] {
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
