/** Renders `--help` from the flag table. It shows no configured value, and therefore no secret. */

import { ACTIONS, type Command, COMMANDS } from "./arguments.ts";
import { FLAG_NAMES, type FlagName, flagOf, isFileFlag } from "./flags/flags.ts";
import { MINIO_SETTINGS } from "./minio/table.ts";

interface CommandHelp {
  readonly summary: string;
  /** The arguments after the command's name, one string for each form. */
  readonly forms: readonly string[];
  readonly example: string;
  readonly flags: readonly FlagName[];
}

const COLUMNS = 100;
const LEFT_COLUMNS = 30;

const SETTINGS: readonly FlagName[] = [...FLAG_NAMES.filter(isFileFlag), "config"];
/** The flags with which a command finds a running server and signs its requests. */
const CLIENT: readonly FlagName[] = [
  "host",
  "port",
  "region",
  "access-key",
  "secret-key",
  "config",
];
/** The descriptions of the flags that mean something else to a client than to the server. */
const CLIENT_HELP: Partial<Record<FlagName, string>> = {
  host: "Address of the running server. The default is this machine.",
  port: "Port of the server's S3 API.",
  to: "Target to add, verify or remove, as https://HOST/BUCKET[/PREFIX].",
  from: "Target to restore from, as https://HOST/BUCKET[/PREFIX].",
  "data-dir": "Directory to restore into. Its server must not be running.",
};
/** The flags with which a command opens stored data. */
const DATA: readonly FlagName[] = ["data-dir", "encryption-keys", "distributed", "index", "config"];
/** The flags with which a command fetches blocks from the running nodes of a database cluster. */
const PEERS: readonly FlagName[] = ["access-key", "secret-key", "cluster-secret", "tls-ca"];
/** The flags with which a command signs its requests to another S3 server. */
const REMOTE: readonly FlagName[] = [
  "remote-access-key",
  "remote-secret-key",
  "remote-session-token",
  "remote-region",
];

export const COMMAND_HELP: Readonly<Record<Command, CommandHelp>> = {
  serve: {
    summary: "Serve the S3 API until SIGINT or SIGTERM. This is the default command.",
    forms: [""],
    example: "zs3 --data-dir=/srv/s3 --buckets=photos,assets:public",
    flags: SETTINGS,
  },
  check: {
    summary: "Read every object and compare it with its recorded hash.",
    forms: [""],
    example: "zs3 check --data-dir=/srv/s3 --check-rate=50",
    flags: [...DATA, ...flagsIn("Check")],
  },
  backup: {
    summary: "Copy the data directory and verify the copy. The server may keep running.",
    forms: ["--to=DIR"],
    example: "zs3 backup --data-dir=/srv/s3 --to=/mnt/backup/s3",
    flags: [...DATA, ...PEERS, ...flagsIn("Backup"), "json"],
  },
  index: {
    summary: "Print every object with its ETag and size. Stop the server first.",
    forms: [""],
    example: "zs3 index --data-dir=/srv/s3",
    flags: DATA,
  },
  import: {
    summary: "Copy the data of any S3 server, or the directories of MinIO or zs3.",
    forms: ["--from=DIR --data-dir=NEW", "--from=URL --data-dir=NEW"],
    example: "zs3 import --from=/mnt/minio --data-dir=/srv/s3",
    flags: [...DATA, ...PEERS, ...flagsIn("Import"), ...REMOTE, "json"],
  },
  "rm-minio": {
    summary: "Verify the copy of an imported MinIO volume, and delete MinIO's files.",
    forms: [""],
    example: "zs3 rm-minio --data-dir=/data",
    flags: ["data-dir", "encryption-keys", "access-key", "secret-key", "config", "force"],
  },
  config: {
    summary: "Print the effective settings and the source of each, without secrets.",
    forms: [""],
    example: "zs3 config --config=/etc/zs3/zs3.json",
    flags: SETTINGS,
  },
  doctor: {
    summary: "Look for problems with this machine and the data directory.",
    forms: [""],
    example: "zs3 doctor --data-dir=/srv/s3",
    flags: [...DATA, "host", "port", "tls-cert", "tls-key"],
  },
  status: {
    summary: "Show the state of a running server and anything that needs attention.",
    forms: [""],
    example: "zs3 status --port=9000 --json",
    flags: [...CLIENT, "json"],
  },
  scrub: {
    summary: "Make a running server verify all of its data now, in the background.",
    forms: [""],
    example: "zs3 scrub --port=9000",
    flags: CLIENT,
  },
  alert: {
    summary: "Send a test message to the alert URL.",
    forms: ["test"],
    example: "zs3 alert test --config=/etc/zs3/zs3.json",
    flags: ["alert-url", "config"],
  },
  health: {
    summary: "Request a health check, and exit with status 1 if it fails.",
    forms: ["URL"],
    example: "zs3 health https://127.0.0.1:9000/_zs3/health",
    flags: [],
  },
  nodes: {
    summary: "Evict a node from its cluster, or check that it can be stopped.",
    forms: ["remove ADDRESS", "safe-to-stop ADDRESS"],
    example: "zs3 nodes remove 10.0.0.7:9000",
    flags: [...CLIENT, "force"],
  },
  user: {
    summary: "List, create or delete the users of a running server.",
    forms: ACTIONS.user,
    example: "zs3 user add alice",
    flags: [...CLIENT, "json"],
  },
  key: {
    summary: "Manage the access keys of a user.",
    forms: ACTIONS.key,
    example: "zs3 key add alice",
    flags: [...CLIENT, "json"],
  },
  policy: {
    summary: "Manage policies and attach them to users.",
    forms: ACTIONS.policy,
    example: "zs3 policy attach AmazonS3ReadOnlyAccess alice",
    flags: [...CLIENT, "json"],
  },
  cache: {
    summary: "Create a build cache with its tokens, show its statistics, clear it or remove it.",
    forms: ACTIONS.cache,
    example: "zs3 cache create ci --size=50G --unused=14d",
    flags: ["size", "unused", "rotate", "force", "server-url", ...CLIENT, "json"],
  },
  share: {
    summary: "Print a link with which anyone can download an object for a limited time.",
    forms: ["BUCKET/KEY"],
    example: "zs3 share artifacts/app.zip --expires=7d",
    flags: ["expires", "server-url", ...CLIENT, "json"],
  },
  replication: {
    summary: "Keep a copy of the server or a bucket elsewhere, verify it, or restore from it.",
    forms: ACTIONS.replication,
    example: "zs3 replication add --all --to=https://s3.example.com/my-backup",
    flags: [
      ...["all", "exclude", "include", "take-over", "detached", "before"] as const,
      ...["to", "prefix", "deletions", "bandwidth", "read", "from", "data-dir"] as const,
      ...[...REMOTE, ...CLIENT, "json"] as const,
    ],
  },
  help: {
    summary: "List the topics of the manual, or print one.",
    forms: ["[TOPIC]"],
    example: "zs3 help settings",
    flags: [],
  },
  version: { summary: "Print the version.", forms: [""], example: "zs3 version", flags: [] },
};

const PRECEDENCE = `\
Write --flag=value or --flag value. A flag overrides its environment variable (--data-dir is
ZS3_DATA_DIR), which overrides the configuration file. SIGHUP reloads credentials and TLS files.`;

/**
 * Returns the help for `command`. Without a command, returns the list of commands and the server's
 * flags.
 */
export function helpText(command?: Command): string {
  if (command === undefined) {
    const flags = flagSections([...SETTINGS, "help", "version"]);
    return [overviewText(), PRECEDENCE, ...flags].join("\n\n");
  }
  const { summary, forms, example, flags } = COMMAND_HELP[command];
  const usages = forms.map((form) =>
    ["  zs3", command, form, flags.length === 0 ? "" : "[flags]"].filter(Boolean).join(" ")
  );
  const isClient = CLIENT.every((name) => flags.includes(name));
  const sections = flags === SETTINGS
    ? [PRECEDENCE, ...flagSections(flags)]
    : flags.length === 0
    ? []
    : [["Flags:", ...flags.map((name) => flagLines(name, isClient))].join("\n")];
  return [summary, `Usage:\n${usages.join("\n")}`, `Example:\n  ${example}`, ...sections]
    .join("\n\n");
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
    "`zs3 help minio-settings` lists all of MinIO's settings, and `zs3 help minio` the differences.\n" +
    "The flags of `zs3 serve --help` work too.",
  ].join("\n\n");
}

/** Returns the introduction and the list of commands. */
export function overviewText(): string {
  return [
    "zs3: S3-compatible object storage in one executable.",
    "",
    "Usage: zs3 [COMMAND] [flags]",
    "",
    "Commands:",
    ...COMMANDS.map((command) => `  ${command.padEnd(13)}${COMMAND_HELP[command].summary}`),
    "",
    "`zs3 minio server DIR` accepts MinIO's flags. See `zs3 help minio`.",
    "`zs3 COMMAND --help` shows the flags of a command, and `zs3 help TOPIC` a page of the manual.",
  ].join("\n");
}

function flagsIn(group: string): readonly FlagName[] {
  return FLAG_NAMES.filter((name) => flagOf(name).group === group);
}

function flagSections(names: readonly FlagName[]): string[] {
  return [...Map.groupBy(names, (name) => flagOf(name).group)]
    .map(([group, members]) =>
      [`${group}:`, ...members.map((name) => flagLines(name, false))].join("\n")
    );
}

function flagLines(name: FlagName, isClient: boolean): string {
  const { short, placeholder, help, fallback, aliases } = flagOf(name);
  const description = [
    isClient ? CLIENT_HELP[name] ?? help : help,
    ...(fallback === undefined ? [] : [`Default: ${fallback}.`]),
    ...(aliases === undefined ? [] : [`Also read from ${aliases.join(", ")}.`]),
  ].join(" ");
  const shown = isClient && (name === "to" || name === "from") ? "URL" : placeholder;
  const prefix = short === undefined ? "" : `-${short}, `;
  const left = `  ${prefix}--${name}${shown === undefined ? "" : `=${shown}`} `;
  return wrap(description, COLUMNS - LEFT_COLUMNS)
    .map((line, index) => (index === 0 ? left : "").padEnd(LEFT_COLUMNS) + line).join("\n");
}

function wrap(text: string, columns: number): string[] {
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
