/** The section of the flag table in flags.ts for the commands other than `serve`. */

import { TOOL_NAMES } from "../../../api/admin/caches/tool_settings.ts";
import { FILE, type Flag } from "./flag.ts";
import {
  integer,
  oneOf,
  parseBandwidth,
  parseDurationMs,
  parseLinkDurationMs,
  parseRemoteRegion,
} from "./values.ts";
import { ARTIFACT_DAYS_MAX } from "../../../api/admin/caches/cache_types.ts";

export const COMMAND_FLAGS = {
  "check-rate": {
    help: "Maximum read rate in megabytes per second.",
    placeholder: "MB",
    parse: integer(1, 1_000_000),
  },
  "restart": {
    help: "Start from the beginning instead of resuming an interrupted check.",
  },
  "check-state": {
    help: "File that records the progress. The default is .index/check.json in the data directory.",
    ...FILE,
  },
  "report": {
    help: "Also write the report to this file as JSON.",
    ...FILE,
  },
  "json": {
    help: "Print only JSON.",
  },
  "repair": {
    help:
      "Update the catalog to match the files, or quarantine the damaged blocks of a node. Stop the server first.",
  },
  "accept-damaged": {
    help: "With --repair, accept the current content of damaged objects as correct.",
  },
  "keep": {
    help:
      "How long a copy of the whole server or a mirror keeps replaced and deleted content: a duration such as 90d or 1y, forever, or off. A new target without --deletions keeps it for 30d.",
    placeholder: "VALUE",
  },
  "link": {
    help:
      "Use hard links to the server's files instead of copies, if they are on the backup's disk. They need no space, but a program that edits a file in place changes the backup too.",
  },
  "accept-removals": {
    help:
      "Buckets whose files you remove on purpose, as in a build folder. The backup then follows even if most of them have disappeared.",
    placeholder: "BUCKET,…",
  },
  "to": {
    help: "Directory for the backup, in which an earlier backup is replaced.",
    placeholder: "TARGET",
    path: "one",
  },
  "from": {
    help:
      "Data directory to copy into --data-dir: that of MinIO or of a standalone server, or those of a cluster's remaining nodes, separated by commas. Or the URL of a running S3 server, as https://HOST[/BUCKET].",
    placeholder: "SOURCE",
    path: "list",
  },
  "delete": {
    help: "Also delete the objects that are not in the source.",
  },
  "all": {
    help:
      "Replicate, verify or restore the whole server: every present and future bucket, with versions, settings and users.",
  },
  "exclude": {
    help: "Buckets whose objects are not copied.",
    placeholder: "BUCKET,…",
  },
  "include": {
    help: "Caches and formerly excluded buckets that are copied too.",
    placeholder: "BUCKET,…",
  },
  "take-over": {
    help:
      "Write to a target that holds the copy of another server, or restart a mirror on a new disk.",
  },
  "encrypt": {
    help: "Encrypt all names and content of a new copy on S3, and print its recovery key.",
  },
  "detached": {
    help: "Leave out all replication targets, as a trial restore should.",
  },
  "at": {
    help:
      'Time to return to, such as 3h, "yesterday 18:00", monday or 2026-05-01T12:00Z. Without it, only missing and damaged files are restored.',
    placeholder: "TIME",
  },
  "list": {
    help: "Print the kept states of a file, or the times at which a folder changed.",
  },
  "cancel": {
    help: "Stop the restores of this path, and dismiss those that have ended.",
  },
  "dry-run": {
    help: "Show what would be restored, and change nothing.",
  },
  "yes": {
    help: "Do not ask for confirmation.",
  },
  "lose-data": {
    help: "Give up the data that only a lost node has, or that a restored database does not know.",
  },
  "ignore-unknown": {
    help: "Succeed if no node has the address, as when the node has never joined.",
  },
  "prefix": {
    help: "Copy only the keys that start with this prefix.",
    placeholder: "PREFIX",
  },
  "deletions": {
    help: "Also delete the copy of an object that is deleted.",
  },
  "read": {
    help: "Download every copy as a restore would, and send damaged ones again.",
  },
  "accept-losses": {
    help: "Stop reporting the records that the copy's past has lost. It implies --read.",
  },
  "only": {
    help: "End only the problems of this kind, such as mass-change or clock-behind.",
    placeholder: "KIND",
  },
  "delete-extra": {
    help:
      "Delete the copies of keys and versions that the server no longer has. With --read, it also implies --accept-losses.",
  },
  "bandwidth": {
    help:
      'Maximum number of bytes to send per second, such as 10M, or off, or a timetable in the time zone of the server, such as "07:00,128K 23:00,off".',
    placeholder: "SIZE",
    parse: parseBandwidth,
  },
  "remote-region": {
    help: "Region of the other server. By default it is discovered.",
    placeholder: "NAME",
    parse: parseRemoteRegion,
  },
  "remote-access-key": {
    group: "Replication",
    help: "Access key for the other server in zs3 replication and zs3 import.",
    placeholder: "KEY",
  },
  "remote-session-token": {
    group: "Replication",
    help: "Session token for the other server, if its credentials are temporary.",
    placeholder: "TOKEN",
    isSecret: true,
  },
  "remote-secret-key": {
    group: "Replication",
    help:
      "Secret key for the other server. Prefer the environment variable, because other users can see a command line.",
    placeholder: "SECRET",
    isSecret: true,
  },
  "recovery-key": {
    group: "Replication",
    help:
      "Key of an encrypted copy, for zs3 restore, zs3 replication and ;encrypt in --replicate. Prefer the environment variable, because other users can see a command line.",
    placeholder: "KEY",
    isSecret: true,
  },
  "size": {
    help: "Size of the cache, such as 50G. An existing cache is resized.",
    placeholder: "SIZE",
  },
  "unused": {
    help: "Time after its last use at which an entry expires, such as 14d, or off.",
    placeholder: "DURATION",
  },
  "days": {
    help: "Number of days after its upload at which an artifact expires.",
    placeholder: "DAYS",
    parse: integer(1, ARTIFACT_DAYS_MAX),
  },
  "tool": {
    help: `Print the settings of one tool only: ${TOOL_NAMES.join(", ")}.`,
    placeholder: "NAME",
    parse: oneOf(...TOOL_NAMES),
  },
  "rotate": {
    help: "Replace both tokens. The old tokens stop working immediately.",
  },
  "can-write": {
    help:
      "Folders in which the new user may read, write, delete and restore files, each as BUCKET or BUCKET/FOLDER.",
    placeholder: "FOLDER,…",
  },
  "can-read": {
    help: "Folders whose files and earlier states the new user may only read.",
    placeholder: "FOLDER,…",
  },
  "timeout": {
    help:
      "Time after which the wait fails, such as 2h. By default, it fails once the remaining copies have been down or failing for 20 minutes.",
    placeholder: "DURATION",
    parse: parseDurationMs,
  },
  "expires": {
    help: "Time for which the link is valid, up to 365d. The default is 1d.",
    placeholder: "DURATION",
    parse: parseLinkDurationMs,
  },
} satisfies Record<string, Flag>;
