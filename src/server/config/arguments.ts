/**
 * Splits the command line into a command and raw flag values. The values are not interpreted here.
 */

import { parseArgs } from "@std/cli/parse-args";
import { FLAG_NAMES, type FlagName, flagOf, isSwitch, REMOVED_FLAG_NAMES } from "./flags/flags.ts";
import { findNearest } from "./nearest.ts";
import { UsageError } from "./usage_error.ts";
import { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { type MinioOptions, takeMinioFlags, translateMinioCommand } from "./minio/command.ts";

export const COMMANDS = [
  "serve",
  "check",
  "backup",
  "index",
  "import",
  "rm-minio",
  "config",
  "doctor",
  "status",
  "health",
  "alert",
  "scrub",
  "nodes",
  "user",
  "key",
  "policy",
  "cache",
  "share",
  "replication",
  "help",
  "version",
] as const;
export type Command = typeof COMMANDS[number];

export type HelpRequest =
  /** `zs3 help` and `zs3 help TOPIC`. */
  | { readonly kind: "manual"; readonly topic: string | undefined }
  /** `zs3 --help` and `zs3 COMMAND --help`. */
  | { readonly kind: "flags"; readonly command: Command | undefined }
  /** `zs3 minio server --help`. */
  | { readonly kind: "minio" };

export interface Arguments {
  readonly command: Command;
  /** The action and its arguments, for example "remove" and an address. */
  readonly operands?: readonly string[];
  /** The raw value of each given flag. A switch without a value has "true". */
  readonly flags: ReadonlyMap<FlagName, string>;
  readonly help?: HelpRequest;
  /** Present if the command is `server` or `minio server`. */
  readonly minio?: MinioOptions;
}

/**
 * Parses `--flag value`, `--flag=value`, `-f` and at most one command, in any order. Throws
 * UsageError for an unknown or repeated flag, or a missing value.
 */
export function parseArguments(given: readonly string[], environment: Environment = {}): Arguments {
  const { words, minioFlags } = takeMinioFlags(given);
  const names = [...FLAG_NAMES, ...REMOVED_FLAG_NAMES];
  // A switch with a value is parsed as a string, because parseArgs treats "0" and "no" as true.
  const isBare = (name: FlagName) =>
    isSwitch(name) && !words.some((word) => word.startsWith(`--${name}=`));
  const parsed: Readonly<Record<string, unknown>> = parseArgs(
    words.filter((word) => word !== "--"), // Package runners pass "--" through.
    {
      boolean: names.filter(isBare),
      string: ["_", ...names.filter((name) => !isBare(name))],
      alias: Object.fromEntries(names.map((name) => [name, flagOf(name).short ?? []])),
      collect: names,
      unknown: refuseFlag,
    },
  );
  const flags = new Map<FlagName, string>();
  for (const name of names) {
    const [text, ...others] = (parsed[name] as readonly unknown[]).map(String);
    if (text === undefined) continue;
    if (text === "" && !isSwitch(name)) throw new UsageError(`--${name} needs a value`);
    if (others.length > 0) throw new UsageError(`--${name} is given twice`);
    flags.set(name, text);
  }
  const [command, ...rest] = parsed._ as readonly string[];
  if (command === "help" && rest.length <= 1 && !flags.has("help")) {
    return { command, flags, help: { kind: "manual", topic: rest[0] } };
  }
  if (new Settings(flags, {}).value("help")) {
    if (command === "server") return { command: "help", flags, help: { kind: "minio" } };
    const named = command && parseCommand(command);
    return { command: "help", flags, help: { kind: "flags", command: named || undefined } };
  }
  if (command === "server") {
    return { command: "serve", ...translateMinioCommand(rest, flags, minioFlags, environment) };
  }
  if (command === "health" && rest.length <= 1) return { command, operands: rest, flags };
  if (command === "alert") {
    if (rest.join(" ") === "test") return { command, operands: rest, flags };
    throw new UsageError("usage: zs3 alert test");
  }
  if (command === "nodes") {
    const [action, operand, ...others] = rest;
    const isKnown = action === "remove" || action === "safe-to-stop";
    if (isKnown && operand !== undefined && others.length === 0) {
      return { command, operands: rest, flags };
    }
    throw new UsageError(
      "usage: zs3 nodes remove|safe-to-stop ADDRESS (`zs3 status` lists the nodes)",
    );
  }
  if (command === "share") {
    if (rest.length === 1) return { command, operands: rest, flags };
    throw new UsageError("usage: zs3 share BUCKET/KEY");
  }
  if (hasActions(command)) {
    const isAll = command === "replication" && new Settings(flags, {}).value("all") === true;
    return { command, operands: requireAction(command, rest, isAll), flags };
  }
  const known = command === undefined ? "serve" : parseCommand(command);
  if (rest.length > 0) {
    throw new UsageError(`unexpected argument ${JSON.stringify(rest[0])} after ${command}`);
  }
  return { command: known, flags };
}

/** The actions of the commands that have several, each with its operands. */
export const ACTIONS = {
  user: ["list", "add NAME", "remove NAME"],
  key: [
    "list USER",
    "add USER",
    "add USER KEY",
    "add USER KEY SECRET",
    "disable USER KEY",
    "enable USER KEY",
    "remove USER KEY",
  ],
  policy: [
    ...["list", "show NAME", "put NAME FILE", "remove NAME"],
    ...["attach NAME USER", "detach NAME USER"],
  ],
  cache: ["create NAME", "list", "stats [NAME]", "clear NAME", "remove NAME"],
  replication: [
    ...["add BUCKET", "add --all", "list [BUCKET]", "status [BUCKET]"],
    ...["verify BUCKET", "verify --all", "restore BUCKET", "restore --all"],
    ...["remove BUCKET", "remove --all"],
  ],
} as const;

function hasActions(command: string | undefined): command is keyof typeof ACTIONS {
  return command !== undefined && Object.hasOwn(ACTIONS, command);
}

function requireAction(
  command: keyof typeof ACTIONS,
  words: readonly string[],
  isAll: boolean,
): readonly string[] {
  if (words.length === 0 && command !== "key") return ["list"];
  const matches = (usage: string) => {
    const [action, ...names] = usage.split(" ");
    if (isAll || names[0] === "--all") return isAll && usage === `${words.join(" ")} --all`;
    const required = names.filter((name) => !name.startsWith("["));
    return action === words[0] && [names.length, required.length].includes(words.length - 1);
  };
  if (ACTIONS[command].some(matches)) return words;
  throw new UsageError(
    `usage: zs3 ${command} ${ACTIONS[command].join(" | ")}`,
  );
}

function parseCommand(word: string): Command {
  const command = COMMANDS.find((known) => known === word);
  if (command !== undefined) return command;
  const nearest = findNearest(word, COMMANDS);
  throw new UsageError(
    nearest === undefined
      ? `unknown command ${JSON.stringify(word)}: the commands are ${COMMANDS.join(", ")}`
      : `unknown command ${JSON.stringify(word)}: did you mean ${nearest}?`,
  );
}

/** Throws UsageError for an unknown flag. parseArgs also calls this for positional arguments. */
function refuseFlag(word: string): void {
  if (!word.startsWith("-")) return;
  const [written = ""] = word.split("=");
  const nearest = findNearest(written.replace(/^-+/, "").toLowerCase(), FLAG_NAMES);
  throw new UsageError(
    nearest === undefined
      ? `unknown flag ${written}: see zs3 --help`
      : `unknown flag ${written}: did you mean --${nearest}?`,
  );
}
