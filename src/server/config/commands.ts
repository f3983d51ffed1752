/**
 * The command table, which drives the parsing of operands, the refusal of misplaced flags, `--help`
 * and the manual's page of commands.
 */

import { FLAG_NAMES, type FlagName, isSetting } from "./flags/flags.ts";

export interface CommandSpec {
  /** The heading under which `zs3 --help` lists the command. */
  readonly group: "Server" | "Monitoring" | "Data" | "Access" | "Other";
  readonly summary: string;
  readonly example: string;
  /** The flags of all actions. Only a command with `config` among them reads any settings. */
  readonly flags: readonly FlagName[];
  /** The descriptions that replace those of the flag table in this command's help. */
  readonly flagHelp?: Partial<Record<FlagName, string>>;
  readonly actions: readonly Action[];
}

export interface Action {
  /**
   * The arguments after the command's name: a literal word, then `OPERAND` and `[OPTIONAL]`, and
   * then the required flags. `--all` selects between two actions with the same word.
   */
  readonly usage: string;
  /** The flags that this action adds to those of its command. */
  readonly flags?: readonly FlagName[];
  /** The use of the data directory. An action that opens it may create files in it. */
  readonly dataDir?: "creates" | "opens";
  /** Marks an action that recognizes a node's data directory without --distributed. */
  readonly detectsNode?: true;
}

export const SETTINGS: readonly FlagName[] = FLAG_NAMES.filter(isSetting);
/** The flags with which a command finds a running server and signs its requests. */
export const CLIENT = ["host", "port", "region", "access-key", "secret-key", "config"] as const;
/** The flags with which a command opens stored data. */
const DATA = ["data-dir", "encryption-keys", "distributed", "index", "config"] as const;
/** The flags with which a command fetches blocks from the running nodes of a database cluster. */
const PEERS = ["access-key", "secret-key", "cluster-secret", "tls-ca"] as const;
/** The flags with which a command signs its requests to another S3 server. */
const REMOTE = [
  "remote-access-key",
  "remote-secret-key",
  "remote-session-token",
  "remote-region",
] as const;
/** The flags that describe a new replication target. */
const TARGET = ["take-over", "deletions", "keep", "yes", "bandwidth", ...REMOTE] as const;
const VERIFY = ["read", "accept-losses", "delete-extra", "yes"] as const;

export const COMMAND_TABLE = {
  serve: {
    group: "Server",
    summary: "Serve the S3 API until SIGINT or SIGTERM. This is the default command.",
    example: "zs3 --data-dir=/srv/s3 --buckets=photos,assets:public",
    flags: SETTINGS,
    actions: [{ usage: "", dataDir: "creates" }],
  },
  config: {
    group: "Server",
    summary: "Print the effective settings and the source of each, without secrets.",
    example: "zs3 config --config=/etc/zs3/zs3.json",
    flags: SETTINGS,
    actions: [{ usage: "" }],
  },
  nodes: {
    group: "Server",
    summary: "Remove a node, check that it can be stopped, confirm it, or hand over its objects.",
    example: "zs3 nodes remove 10.0.0.7:9000",
    flags: CLIENT,
    flagHelp: { from: "Data directories of the cluster's other nodes, separated by commas." },
    actions: [{ usage: "remove ADDRESS", flags: ["force", "lose-data", "ignore-unknown", "yes"] }, {
      usage: "safe-to-stop ADDRESS",
    }, {
      usage: "confirm",
      flags: ["force", "lose-data"],
    }, { usage: "hand-over URL", flags: ["data-dir", "from", "encryption-keys"] }],
  },
  cache: {
    group: "Server",
    summary: "Create a build cache with its tokens, show its statistics, clear it or remove it.",
    example: "zs3 cache create ci --size=50G --unused=14d",
    flags: ["server-url", ...CLIENT, "json"],
    flagHelp: { force: "Turn a bucket into a cache even if it has objects." },
    actions: [
      { usage: "create NAME", flags: ["size", "unused", "tool", "rotate", "force"] },
      { usage: "list" },
      { usage: "stats [NAME]" },
      { usage: "clear NAME" },
      { usage: "remove NAME" },
    ],
  },
  artifacts: {
    group: "Server",
    summary: "Create a bucket whose objects expire, with credentials for it alone, or list them.",
    example: "zs3 artifacts create builds --days=30",
    flags: ["server-url", ...CLIENT, "json"],
    flagHelp: {
      prefix:
        "Expire only this folder, such as builds/, and keep the rest. With /, everything expires.",
      size: "Size at which the bucket refuses uploads, such as 50G, or off.",
      force:
        "Expire objects that the bucket has kept until now. Without it, the command counts them and refuses.",
      rotate: "Replace both secret keys. The old ones stop working immediately.",
    },
    actions: [
      { usage: "create NAME --days=DAYS", flags: ["days", "prefix", "size", "rotate", "force"] },
      { usage: "list" },
    ],
  },
  status: {
    group: "Monitoring",
    summary: "Show the state of a running server and anything that needs attention.",
    example: "zs3 status --port=9000 --json",
    flags: [...CLIENT, "json"],
    actions: [{ usage: "" }],
  },
  doctor: {
    group: "Monitoring",
    summary: "Look for problems with this machine and the data directory.",
    example: "zs3 doctor --data-dir=/srv/s3",
    flags: [...DATA, "host", "port", "tls-cert", "tls-key"],
    actions: [{ usage: "", dataDir: "opens" }],
  },
  health: {
    group: "Monitoring",
    summary: "Request a health check, and exit with status 1 if it fails.",
    example: "zs3 health https://127.0.0.1:9000/_zs3/health",
    flags: [],
    actions: [{ usage: "URL" }],
  },
  alert: {
    group: "Monitoring",
    summary: "Send a test message to the alert URL.",
    example: "zs3 alert test --config=/etc/zs3/zs3.json",
    flags: ["alert-url", "config"],
    actions: [{ usage: "test" }],
  },
  replication: {
    group: "Data",
    summary: "Keep a copy of the server or a bucket elsewhere, verify it, or restore from it.",
    example: "zs3 replication add --all --to=https://s3.example.com/my-backup",
    flags: [...CLIENT, "json"],
    flagHelp: {
      "to": "The target, as https://HOST/BUCKET[/PREFIX] or the directory of a mirror.",
      "dry-run": "Show what would be erased, and change nothing.",
      "from": "The target to restore from, in the same form as --to.",
      "data-dir": "Directory to restore into. Its server must not be running.",
    },
    actions: [
      { usage: "add BUCKET --to=TARGET", flags: ["to", "prefix", ...TARGET] },
      {
        usage: "add --all --to=TARGET",
        flags: ["all", "to", "exclude", "include", "encrypt", "recovery-key", ...TARGET],
      },
      { usage: "sheet", flags: ["to"] },
      { usage: "check-key", flags: ["to", "recovery-key"] },
      { usage: "list [BUCKET]" },
      { usage: "status [BUCKET]" },
      { usage: "wait [BUCKET]", flags: ["timeout"] },
      { usage: "verify BUCKET", flags: ["to", ...VERIFY] },
      { usage: "verify --all", flags: ["all", "to", ...VERIFY] },
      {
        usage: "restore BUCKET --from=SOURCE",
        flags: ["from", ...DATA, ...PEERS, ...REMOTE, "recovery-key"],
        dataDir: "creates",
      },
      { usage: "accept [BUCKET]", flags: ["only"] },
      { usage: "erase BUCKET/PATH", flags: ["dry-run", "yes"] },
      { usage: "expire BUCKET", flags: ["to"] },
      { usage: "expire --all", flags: ["all", "to"] },
      { usage: "remove BUCKET", flags: ["to"] },
      { usage: "remove --all", flags: ["all", "to"] },
    ],
  },
  restore: {
    group: "Data",
    summary: "Get back a file, a folder, a disk or the whole server from a copy.",
    example: "zs3 restore photos/2023 --at=yesterday",
    flags: ["from", ...CLIENT, "encryption-keys", ...REMOTE, "recovery-key", "json"],
    flagHelp: {
      "all": "Restore the whole server. Pass the lost server's settings, such as its --config.",
      "from": "The copy to read, as https://HOST/BUCKET[/PREFIX] or the directory of a mirror.",
      "delete": "Also remove the files that did not exist at that time. They stay restorable.",
      "to": "Write plain files below this directory. With --from, no server is needed.",
      "data-dir": "Directory that --all restores into. Its server must not be running.",
    },
    actions: [
      { usage: "BUCKET[/PATH]", flags: ["at", "list", "delete", "to", "dry-run", "yes", "cancel"] },
      {
        usage: "--all --from=SOURCE",
        flags: ["all", "at", "detached", "dry-run", "yes", "buckets", ...DATA, ...PEERS],
        dataDir: "creates",
      },
    ],
  },
  backup: {
    group: "Data",
    summary: "Copy the data directory and verify the copy. The server may keep running.",
    example: "zs3 backup --data-dir=/srv/s3 --to=/mnt/backup/s3",
    flags: ["to", "keep", "link", "accept-removals", ...DATA, ...PEERS, "json"],
    flagHelp: {
      keep:
        "How long the backup of a single server keeps replaced and deleted files in .missing: a duration such as 90d, forever, or off. A run without it uses 30d, but never shortens the time of files that are already kept.",
    },
    actions: [{ usage: "--to=TARGET", dataDir: "opens", detectsNode: true }],
  },
  check: {
    group: "Data",
    summary: "Read every object that has a recorded hash, and compare it with that hash.",
    example: "zs3 check --data-dir=/srv/s3 --check-rate=50",
    flags: [...DATA, "json"],
    actions: [{
      usage: "",
      flags: ["repair", "accept-damaged", "check-rate", "restart", "check-state", "report"],
      dataDir: "opens",
      detectsNode: true,
    }],
  },
  scrub: {
    group: "Data",
    summary: "Make a running server verify all of its data now, in the background.",
    example: "zs3 scrub --port=9000",
    flags: CLIENT,
    actions: [{ usage: "" }],
  },
  rekey: {
    group: "Data",
    summary: "Move all encrypted versions from an old master key to the newest.",
    example: "zs3 rekey key-1",
    flags: CLIENT,
    actions: [{ usage: "KEY_NAME" }],
  },
  repair: {
    group: "Data",
    summary: "Decide about a file in a served folder that differs from its recorded hash.",
    example: "zs3 repair photos/cat.jpg --keep=file",
    flags: ["keep", ...CLIENT],
    flagHelp: {
      keep: "With file, accept the file as it is. With copy, replace it with an intact copy.",
    },
    actions: [{ usage: "BUCKET/KEY --keep=file|copy" }],
  },
  index: {
    group: "Data",
    summary: "Print every object with its ETag and size. Stop the server first.",
    example: "zs3 index --data-dir=/srv/s3",
    flags: DATA,
    actions: [{ usage: "", dataDir: "opens", detectsNode: true }],
  },
  import: {
    group: "Data",
    summary: "Copy the data of any S3 server, or the directories of MinIO or zs3.",
    example: "zs3 import --from=/mnt/minio --data-dir=/srv/s3",
    flags: ["from", "delete", ...DATA, ...PEERS, ...REMOTE, "json"],
    actions: [{ usage: "--from=SOURCE", dataDir: "creates" }],
  },
  "rm-minio": {
    group: "Data",
    summary: "Verify the copy of an imported MinIO volume, and delete MinIO's files.",
    example: "zs3 rm-minio --data-dir=/data",
    flags: ["force", "data-dir", "encryption-keys", "access-key", "secret-key", "config"],
    flagHelp: { force: "Delete MinIO's files even if zs3 lacks some objects." },
    actions: [{ usage: "" }],
  },
  user: {
    group: "Access",
    summary: "List, create or delete the users of a running server, or set a password.",
    example: "zs3 user add alice --can-write=photos/alice --can-read=photos/shared,music",
    flags: [...CLIENT, "json"],
    actions: [
      { usage: "list" },
      { usage: "add NAME", flags: ["can-write", "can-read"] },
      {
        usage: "password NAME",
      },
      { usage: "renew NAME" },
      { usage: "remove NAME" },
    ],
  },
  key: {
    group: "Access",
    summary: "Manage the access keys of a user.",
    example: "zs3 key add alice",
    flags: [...CLIENT, "json"],
    actions: [
      { usage: "list [USER]" },
      { usage: "add USER [KEY] [SECRET]" },
      { usage: "disable USER KEY" },
      { usage: "enable USER KEY" },
      { usage: "remove USER KEY" },
    ],
  },
  policy: {
    group: "Access",
    summary: "Manage policies and attach them to users.",
    example: "zs3 policy attach diagnostics alice",
    flags: [...CLIENT, "json"],
    actions: [
      { usage: "list" },
      { usage: "show NAME [USER]" },
      { usage: "put NAME FILE" },
      { usage: "remove NAME" },
      { usage: "attach NAME USER" },
      { usage: "detach NAME USER" },
    ],
  },
  share: {
    group: "Access",
    summary: "Print a link with which anyone can read an object or a folder for a limited time.",
    example: "zs3 share artifacts/101/report/ --expires=14d",
    flags: ["expires", "force", "server-url", ...CLIENT, "json"],
    flagHelp: { force: "Share a whole bucket, written as BUCKET/." },
    actions: [{ usage: "BUCKET/KEY|BUCKET/FOLDER/" }],
  },
  help: {
    group: "Other",
    summary: "List the topics of the manual, or print one.",
    example: "zs3 help settings",
    flags: [],
    actions: [{ usage: "[TOPIC]" }],
  },
  version: {
    group: "Other",
    summary: "Print the version.",
    example: "zs3 version",
    flags: [],
    actions: [{ usage: "" }],
  },
} as const satisfies Record<string, CommandSpec>;

/** Returns the flags of one action, or by default those of all the command's actions. */
export function flagsOf({ flags, actions }: CommandSpec, action?: Action): FlagName[] {
  const added = (action ? [action] : actions).flatMap((each) => each.flags ?? []);
  return [...new Set([...added, ...flags])];
}
