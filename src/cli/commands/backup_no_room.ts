/** Explains a backup that does not fit, and lists the commands that would. */

import { oneLine } from "../../base/one_line.ts";
import { count, DAY_MS, formatBytes, formatDuration } from "../../base/quantities.ts";
import { quoteForShell, shell } from "../../base/shell.ts";
import type { BackupRequest } from "../../jobs/maintenance/backup.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import {
  type BackupNeed,
  type BackupSpace,
  findLongestKeep,
  findMissingBytes,
} from "../../jobs/maintenance/backup_room.ts";
import type { Config } from "../../server/config/config.ts";

/** The means to measure one backup with other options. */
export interface Sizing {
  readonly config: Config;
  readonly folder: { readonly path: string };
  readonly request: BackupRequest;
  readonly disk: BackupDisk;
  readonly measure: (request: BackupRequest, disk: BackupDisk) => Promise<BackupNeed>;
}

interface Choice {
  readonly need: BackupNeed;
  readonly mayLink: boolean;
  readonly keepMs: number | undefined;
  /** Whether a later run is expected not to fit. */
  readonly isTemporary?: boolean;
}

/** Returns several lines. `missingBytes` is unknown if the disk has filled up during the run. */
export async function describeNoRoom(
  sizing: Sizing,
  need: BackupNeed,
  space: BackupSpace,
  missingBytes?: number,
): Promise<string> {
  const spare = need.isServerDisk ? ", including a tenth of the disk for the server" : "";
  const lack = missingBytes === undefined
    ? `, and this backup needs ${formatBytes(need.writtenBytes)}`
    : `: it needs ${formatBytes(missingBytes)} more for this backup${spare}`;
  const safety = sizing.request.previous === undefined ? "" : "The earlier backup is intact. ";
  const choices = await listChoices(sizing, need, space);
  return [
    oneLine(`the disk of ${sizing.folder.path} is full${lack}`),
    `${safety}Free some space, or set --to to another disk.`,
    ...choices.flatMap((it) => [describeChoice(sizing, it), `  ${commandOf(sizing, it)}`]),
  ].join("\n");
}

/** Lists first the choice that gives up no file, because a later refusal destroys nothing. */
async function listChoices(
  { request, disk, measure }: Sizing,
  need: BackupNeed,
  space: BackupSpace,
): Promise<Choice[]> {
  const { keepMs } = request;
  const listLasting = (need: BackupNeed, mayLink: boolean): Choice[] => {
    const keep = findLongestKeep(need, space, keepMs);
    return keep === undefined ? [] : [{ need, mayLink, ...keep }];
  };
  const shorter = listLasting(need, request.mayLink);
  if (!need.isServerDisk || request.mayLink) return shorter;
  const linked = await measure({ ...request, mayLink: true }, disk);
  if (linked.writtenBytes - linked.relinkedBytes >= need.writtenBytes) return shorter;
  const lasting = listLasting(linked, true);
  if (findMissingBytes(linked, space, keepMs) > 0) return [...shorter, ...lasting];
  const shorterLinked = lasting.filter((choice) => choice.keepMs !== keepMs);
  const isTemporary = shorterLinked.length > 0;
  return [{ need: linked, mayLink: true, keepMs, isTemporary }, ...shorter, ...shorterLinked];
}

function describeChoice({ request }: Sizing, choice: Choice): string {
  const { need, mayLink, keepMs, isTemporary } = choice;
  const changes: string[] = [];
  if (mayLink !== request.mayLink) {
    changes.push("use hard links, which change when a program edits a file in place");
  }
  if (keepMs === undefined || keepMs === request.keepMs) {
    const outlook = isTemporary ? ". If the recent changes continue, the job will stop again" : "";
    return `Or ${changes.join()}${outlook}:`;
  }
  changes.push(
    keepMs === 0
      ? "keep no deleted or replaced files"
      : `keep deleted and replaced files for ${formatDuration(keepMs)}`,
  );
  return `Or ${changes.join(", and ")}.${describeLoss(need, keepMs, request.keepMs)} ` +
    "Use this command in every run:";
}

/**
 * Counts by the present time. After a long pause, that includes files which only the next run will
 * expire.
 */
function describeLoss(need: BackupNeed, keepMs: number, usualMs: number | undefined): string {
  const due = need.listDue(usualMs);
  const { dropped, kept } = need;
  const isLost = (timeMs: number): boolean => keepMs === 0 || timeMs + keepMs < dropped.timeMs;
  const lost = [...kept.filter((run) => !due.includes(run)), dropped]
    .filter(({ timeMs }) => isLost(timeMs)).flatMap(({ buckets }) => [...buckets]);
  const amounts = [...Map.groupBy(lost, ([bucket]) => bucket)].map(([bucket, entries]) => {
    const sum = (field: "files" | "bytes") => entries.reduce((all, [, it]) => all + it[field], 0);
    return `${count(sum("files"), "file")} of ${formatBytes(sum("bytes"))} in ${oneLine(bucket)}`;
  });
  return amounts.length === 0 ? "" : ` That gives up ${amounts.join(", ")}.`;
}

function commandOf({ config, request, folder }: Sizing, { mayLink, keepMs }: Choice): string {
  const isChanged = keepMs !== undefined && keepMs !== request.keepMs;
  const flags = config.backupFlags.filter((flag) => !isChanged || !flag.startsWith("--keep="));
  if (mayLink) flags.push("--link");
  const words = [shell`zs3 backup --data-dir=${request.source} --to=${folder.path}`];
  words.push(...flags.map(quoteForShell));
  if (isChanged) words.push(shell`--keep=${formatKeep(keepMs)}`);
  return words.join(" ");
}

function formatKeep(keepMs: number): string {
  if (keepMs === 0) return "off";
  return keepMs < DAY_MS ? `${24 * keepMs / DAY_MS}h` : `${keepMs / DAY_MS}d`;
}
