/** Renders `--help` from the tables of commands and flags. It shows no configured value. */

import { type Command, COMMANDS } from "./arguments.ts";
import { CLIENT, COMMAND_TABLE, type CommandSpec, flagsOf, SETTINGS } from "./commands.ts";
import { type FlagName, flagOf, isSetting } from "./flags/flags.ts";
import { MINIO_SETTINGS } from "./minio/table.ts";

const COLUMNS = 100;
const LEFT_COLUMNS = 30;

/** The flags that `zs3 --help` shows, each with a description that fits one line. */
const USUAL_FLAGS: readonly (readonly [FlagName, string])[] = [
  ["data-dir", "Directory for all data. Further nodes use data-PORT."],
  ["host", "Address to listen on: 0.0.0.0, or 127.0.0.1 with default credentials."],
  ["port", "Port of the S3 API."],
  ["access-key", "Access key of the administrator."],
  ["secret-key", "Secret key of the administrator. Prefer the variable ZS3_SECRET_KEY."],
  ["buckets", "Buckets to create at startup, such as photos,assets:public."],
  ["tls-cert", "PEM file with the certificate chain for HTTPS."],
  ["tls-key", "PEM file with the certificate's private key."],
  ["distributed", "Run as a cluster node."],
  ["config", "JSON file with settings, named like the flags."],
];

/** The descriptions of the flags that mean something else to a client than to the server. */
const CLIENT_HELP: Partial<Record<FlagName, string>> = {
  host: "Address of the running server. The default is this machine.",
  port: "Port of the server's S3 API.",
};

const PRECEDENCE = `\
Write --flag=value or --flag value. A flag overrides its environment variable (--data-dir is
ZS3_DATA_DIR), which overrides the configuration file. SIGHUP reloads credentials and TLS files.`;

/** Returns the help for `command`, or else the list of commands and the server's usual flags. */
export function helpText(command?: Command): string {
  if (command === undefined) {
    const heading = "Usual flags of the server (`zs3 serve --help` has all of them):";
    const flags = USUAL_FLAGS.map(([name, help]) => flagLines(name, help));
    return [overviewText(), [heading, ...flags].join("\n"), PRECEDENCE].join("\n\n");
  }
  const spec: CommandSpec = COMMAND_TABLE[command];
  const isServer = spec.flags === SETTINGS;
  const shown: FlagName[] = isServer ? [...SETTINGS, "help", "version"] : flagsOf(spec);
  const groups = Map.groupBy(shown, (name) => isServer ? flagOf(name).group ?? "Other" : "Flags");
  const sections = [...groups].map(([group, names]) => {
    const flags = names.map((name) =>
      flagLines(name, describeFlag(spec, name), flagOf(name).aliases)
    );
    return [`${group}:`, ...flags].join("\n");
  });
  return [
    spec.summary,
    ["Usage:", ...usageLines(command)].join("\n  "),
    `Example:\n  ${spec.example}`,
    ...(isServer ? [PRECEDENCE] : []),
    ...sections,
  ].join("\n\n");
}

/** Returns the synopsis of each action, with the options that it accepts. */
export function usageLines(command: Command): string[] {
  const spec: CommandSpec = COMMAND_TABLE[command];
  return spec.actions.flatMap((action) => {
    const options = flagsOf(spec, action)
      .filter((name) => !isSetting(name) && !action.usage.includes(`--${name}`))
      .map((name) => `[${spellFlag(name)}]`);
    const words = ["zs3", command, action.usage, ...options, spec.flags.length > 0 && "[flags]"];
    return wrap(words.filter(Boolean).join(" "), COLUMNS - 6)
      .map((line, index) => index === 0 ? line : `    ${line}`);
  });
}

/** Returns the meaning of a flag for one command. */
export function describeFlag({ flags, flagHelp }: CommandSpec, name: FlagName): string {
  const isClient = flags !== SETTINGS && CLIENT.every((each) => flags.includes(each));
  return flagHelp?.[name] ?? (isClient ? CLIENT_HELP[name] : undefined) ?? flagOf(name).help;
}

/** Returns `--name` for a switch, and otherwise `--name=PLACEHOLDER`. */
export function spellFlag(name: FlagName): string {
  const { placeholder } = flagOf(name);
  return placeholder === undefined ? `--${name}` : `--${name}=${placeholder}`;
}

/** Returns the help for `zs3 minio server`, with the flags of MinIO that take effect. */
export function minioHelpText(): string {
  const flags = MINIO_SETTINGS.flatMap(({ names, treatment, note }) => {
    const own = names.split(" ").filter((name) => name.startsWith("-"));
    if (treatment !== "honored" || own.length === 0) return [];
    const shown = own.map((name) => name.replace(/=$/, " VALUE")).join(", ");
    const lines = wrap(note.replaceAll("`", ""), COLUMNS - 6);
    return [`  ${shown}`, ...lines.map((line) => `      ${line}`)];
  });
  return [
    "Run the server with the command line and the environment variables of MinIO.",
    "Usage:\n  zs3 minio server [flags] DIR",
    "Example:\n  zs3 minio server /data --console-address :9001",
    ["Flags:", ...flags].join("\n"),
    "MINIO_ROOT_USER and MINIO_ROOT_PASSWORD set the administrator's credentials.\n" +
    "`zs3 help minio-settings` lists MinIO's settings, and `zs3 help minio` says how to switch.\n" +
    "The flags of `zs3 serve --help` work too.",
  ].join("\n\n");
}

/** Returns the introduction and the list of commands. */
export function overviewText(): string {
  const groups = Map.groupBy(COMMANDS, (command) => COMMAND_TABLE[command].group);
  return [
    "zs3: S3-compatible object storage in one executable.",
    "",
    "Usage: zs3 [COMMAND] [flags]",
    "",
    ...[...groups].flatMap(([group, commands]) => [
      `${group} commands:`,
      ...commands.map((command) => `  ${command.padEnd(13)}${COMMAND_TABLE[command].summary}`),
      "",
    ]),
    "`zs3 minio server DIR` accepts MinIO's flags. See `zs3 help minio`.",
    "`zs3 localstack` replaces LocalStack's S3. See `zs3 help localstack`.",
    "`zs3 COMMAND --help` shows the flags of a command, and `zs3 help TOPIC` a page of the manual.",
  ].join("\n");
}

function flagLines(name: FlagName, help: string, aliases?: readonly string[]): string {
  const { short, fallback } = flagOf(name);
  const description = [
    help,
    ...(fallback === undefined ? [] : [`Default: ${fallback}.`]),
    ...(aliases === undefined ? [] : [`Also read from ${aliases.join(", ")}.`]),
  ].join(" ");
  const prefix = short === undefined ? "" : `-${short}, `;
  const left = `  ${prefix}${spellFlag(name)} `;
  return wrap(description, COLUMNS - LEFT_COLUMNS)
    .map((line, index) => (index === 0 ? left : "").padEnd(LEFT_COLUMNS) + line).join("\n");
}

export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && line.length + 1 + word.length > columns) {
      lines.push(line);
      line = "";
    }
    line += line === "" ? word : ` ${word}`;
  }
  return [...lines, line];
}
