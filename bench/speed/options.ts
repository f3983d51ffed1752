/** Parses the benchmark's command line. */

import { fileURLToPath } from "node:url";
import { parseArgs } from "@std/cli/parse-args";
import { HEAP_FLAG } from "../../scripts/build/compile.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";

export interface Options {
  /** The pattern that must match the start of a scenario's name. */
  readonly only: RegExp;
  readonly rounds: number;
  /** The duration of each load. wrk requires whole seconds. */
  readonly seconds: number;
  readonly peers: "auto" | readonly string[];
  /** The path of the JSON results file, or undefined to write none. */
  readonly out: string | undefined;
  /** The command that starts zs3. The benchmark appends its own flags. */
  readonly zs3: readonly string[];
  /** The command for a second zs3 to compare in the same rounds. */
  readonly before: readonly string[] | undefined;
  /** Whether to run the large-bucket scenarios. `keys` is the size of those buckets. */
  readonly isLarge: boolean;
  readonly keys: number;
}

export const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** The command that runs this checkout's sources, with the V8 options that the README gives. */
export const SOURCE_COMMAND: string = `${Deno.execPath()} run -A ${HEAP_FLAG} ${ROOT}main.ts`;
const STRING_FLAGS = [
  "only",
  "rounds",
  "seconds",
  "peers",
  "out",
  "zs3",
  "before",
  "keys",
] as const;

/** Throws UsageError for unknown or invalid arguments. */
export function parseOptions(words: readonly string[]): Options {
  const given = parseArgs([...words], {
    string: STRING_FLAGS,
    boolean: ["large"],
    negatable: ["large"],
    default: { large: undefined },
    unknown: (word: string) => {
      throw new UsageError(`unknown argument ${word}: see bench/README.md`);
    },
  });
  return {
    only: parseOnly(given.only ?? ""),
    rounds: parseCount("rounds", given.rounds ?? "3"),
    seconds: parseCount("seconds", given.seconds ?? "3"),
    peers: parsePeers(given.peers ?? "auto"),
    out: given.out,
    zs3: toWords(given.zs3 ?? SOURCE_COMMAND),
    before: given.before === undefined ? undefined : toWords(given.before),
    isLarge: given.large ?? given.only === undefined,
    keys: parseCount("keys", given.keys ?? "1000000"),
  };
}

export function parseOnly(text: string): RegExp {
  try {
    return new RegExp(`^(?:${text})`);
  } catch {
    throw new UsageError(`--only must be a regular expression, not ${text}`);
  }
}

export function parseCount(name: string, text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count > 0) return count;
  throw new UsageError(`--${name} must be a positive integer, not ${JSON.stringify(text)}`);
}

function parsePeers(text: string): "auto" | readonly string[] {
  if (text === "auto") return "auto";
  return text === "none" ? [] : text.split(",");
}

export function toWords(text: string): string[] {
  return text.split(" ").filter((word) => word !== "");
}
