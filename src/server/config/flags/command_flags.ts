/** The section of the flag table in flags.ts for the commands other than `serve`. */

import type { Flag } from "./flag.ts";
import {
  integer,
  parseBandwidth,
  parseLinkDurationMs,
  parseRemoteRegion,
  parseSwitch,
  parseText,
} from "./values.ts";

export const COMMAND_FLAGS = {
  "check-rate": {
    group: "Check",
    help: "Maximum read rate in megabytes per second.",
    placeholder: "MB",
    parse: integer(1, 1_000_000),
    isCommandLineOnly: true,
  },
  "restart": {
    group: "Check",
    help: "Start from the beginning instead of resuming an interrupted check.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "check-state": {
    group: "Check",
    help: "File that records the progress. The default is .index/check.json in the data directory.",
    placeholder: "FILE",
    parse: parseText,
    path: "one",
    isCommandLineOnly: true,
  },
  "report": {
    group: "Check",
    help: "Also write the report to this file as JSON.",
    placeholder: "FILE",
    parse: parseText,
    path: "one",
    isCommandLineOnly: true,
  },
  "json": {
    group: "Check",
    help: "Print only JSON.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "repair": {
    group: "Check",
    help:
      "Update the catalog to match the files, or quarantine the damaged blocks of a node. Stop the server first.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "accept-damaged": {
    group: "Check",
    help: "With --repair, accept the current content of damaged objects as correct.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "to": {
    group: "Backup",
    help:
      "With backup, the directory for the backup, in which an earlier backup is replaced. With replication, the URL of the target, as https://HOST/BUCKET[/PREFIX], or the directory of a mirror.",
    placeholder: "DIR|URL",
    parse: parseText,
    path: "one",
    isCommandLineOnly: true,
  },
  "from": {
    group: "Import",
    help:
      "Data directory to copy into --data-dir: that of MinIO or of a standalone server, or those of a cluster's remaining nodes. Or the URL of a running S3 server, as https://HOST[/BUCKET]. With replication restore, the URL or directory of the target.",
    placeholder: "DIR,…",
    parse: parseText,
    path: "list",
    isCommandLineOnly: true,
  },
  "delete": {
    group: "Import",
    help: "Also delete the objects that are not in the source.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "all": {
    group: "Replication",
    help:
      "Replicate, verify or restore the whole server: every present and future bucket, with versions, settings and users.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "exclude": {
    group: "Replication",
    help: "With add --all, the buckets whose objects are not copied.",
    placeholder: "BUCKET,…",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "include": {
    group: "Replication",
    help: "With add --all, the caches and formerly excluded buckets that are copied too.",
    placeholder: "BUCKET,…",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "take-over": {
    group: "Replication",
    help: "With add --all, write to a target that holds the copy of another server.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "detached": {
    group: "Replication",
    help: "With restore --all, leave out all replication targets, as a trial restore should.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "before": {
    group: "Replication",
    help:
      "With restore --all, undo the deletions and the changes of users and settings since this time, such as 2026-05-01T12:00Z. It implies --detached.",
    placeholder: "TIME",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "prefix": {
    group: "Replication",
    help: "With add, copy only the keys that start with this prefix.",
    placeholder: "PREFIX",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "deletions": {
    group: "Replication",
    help: "With add, also delete the copy of an object that is deleted.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "read": {
    group: "Replication",
    help: "With verify, download every copy as a restore would, and send damaged ones again.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "bandwidth": {
    group: "Replication",
    help: "With add, the maximum number of bytes to send per second, such as 10M.",
    placeholder: "SIZE",
    parse: parseBandwidth,
    isCommandLineOnly: true,
  },
  "remote-region": {
    group: "Replication",
    help: "Region of the other server. By default it is discovered.",
    placeholder: "NAME",
    parse: parseRemoteRegion,
    isCommandLineOnly: true,
  },
  "remote-access-key": {
    group: "Replication",
    help: "Access key for the other server in zs3 replication and zs3 import.",
    placeholder: "KEY",
    parse: parseText,
  },
  "remote-session-token": {
    group: "Replication",
    help: "Session token for the other server, if its credentials are temporary.",
    placeholder: "TOKEN",
    parse: parseText,
    isSecret: true,
  },
  "remote-secret-key": {
    group: "Replication",
    help:
      "Secret key for the other server. Prefer the environment variable, because other users can see a command line.",
    placeholder: "SECRET",
    parse: parseText,
    isSecret: true,
  },
  "size": {
    group: "Caches",
    help: "With create, the size of the cache, such as 50G. An existing cache is resized.",
    placeholder: "SIZE",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "unused": {
    group: "Caches",
    help:
      "With create, the time after its last use at which an entry expires, such as 14d, or off.",
    placeholder: "DURATION",
    parse: parseText,
    isCommandLineOnly: true,
  },
  "rotate": {
    group: "Caches",
    help: "With create, replace both tokens. The old tokens stop working immediately.",
    parse: parseSwitch,
    isCommandLineOnly: true,
  },
  "expires": {
    group: "Caches",
    help: "With share, the time for which the link is valid, up to 7d. The default is 1d.",
    placeholder: "DURATION",
    parse: parseLinkDurationMs,
    isCommandLineOnly: true,
  },
} satisfies Record<string, Flag>;
