/** Breaks of the checks that keep an accident in a folder from being followed in silence. */

import type { Break } from "./breaks.ts";

const IDENTITY = "standalone/folder_identity.test.ts";
const BACKUP = "copies/setting_up/backup_losses.test.ts";

export const ACCIDENTS: readonly Break[] = [
  {
    name: "a refusal ends once half of the files are back",
    file: "standalone/files/identity/writable_folder.ts",
    change: ["if (this.isRefused(bucket) || ", "if ("],
    caughtBy: [IDENTITY, "a refusal outlasts a copy back"],
  },
  {
    name: "a restart ends a refusal",
    file: "standalone/files/identity/writable_folder.ts",
    change: ["this.#options.records.setRefused(bucket, isRefused);", ""],
    caughtBy: [IDENTITY, "a refusal outlasts a copy back"],
  },
  {
    name: "a blank disk of the same age passes for a folder's disk",
    file: "standalone/files/identity/writable_folder.ts",
    change: ["hasRootInode(found) && parent?.dev !== stat.dev", "false"],
    caughtBy: [IDENTITY, "an unmodified root needs one original file"],
  },
  {
    name: "a file that is older than the folder proves it",
    file: "standalone/files/identity/recorded_files.ts",
    change: ["stat.ctimeMs + CTIME_LAG_MS <= Math.max(notBeforeMs, hashedMs)", "false"],
    caughtBy: [IDENTITY, "an older directory with the same inode"],
  },
  {
    name: "a backup does not learn that a marker was put back",
    file: "standalone/files/bucket_disks.ts",
    change: ["this.records.noteReplacement(bucket);", "{}"],
    caughtBy: [BACKUP, "files that follow the marker"],
  },
  {
    name: "a backup does not learn that a directory was created again",
    file: "standalone/objects/file_buckets.ts",
    change: ["tree.records.noteReplacement(name);", "{}"],
    caughtBy: [BACKUP, "the start has created again"],
  },
  {
    name: "a backup takes a file that was never listed for deleted through S3",
    file: "standalone/maintenance/backup_losses.ts",
    change: [" || previous.view.read.findObject(bucket, key) === undefined", ""],
    caughtBy: [BACKUP, "keeps never listed files"],
  },
  {
    name: "a refusal of a backup expires with the rows of missing files",
    file: "standalone/maintenance/backup_losses.ts",
    change: [" && Date.now() - backedUpMs < MISSING_MS_MAX", ""],
    caughtBy: [BACKUP, "outlasts the catalog's memory"],
  },
  {
    name: "a refill leaves out what the catalog has forgotten",
    file: "standalone/objects/service_times.ts",
    change: ["this.#findLastMs(bucket) - ACCIDENT_MS", "Infinity"],
    caughtBy: ["standalone/service_times.test.ts", "the last hour of service ends"],
  },
  {
    name: "the last removals expire during an outage",
    file: "standalone/file_index.ts",
    change: ["if (!isThere && catalog", "if (false && catalog"],
    caughtBy: ["standalone/service_times.test.ts", "outlast a long outage"],
  },
];
