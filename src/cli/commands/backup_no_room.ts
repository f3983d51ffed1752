/** Explains a backup that does not fit, and lists the commands that would. */

import { oneLine } from "../../base/one_line.ts";
import { count, DAY_MS, formatBytes, formatDuration } from "../../base/quantities.ts";
import { quoteForShell, shell } from "../../base/shell.ts";
import type { BackupRequest } from "../../jobs/maintenance/backup.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import {
  type BackupNeed,
  type BackupSpace,
  findDailyRoom,
  findLongestKeep,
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
    ...choices.flatMap((it) => [describeChoice(sizing, space, it), `  ${commandOf(sizing, it)}`]),
  ].join("\n");
}

/** Lists the commands that also fit on later nights. One that gives up no file comes first. */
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
  const links = listLasting(linked, true);
  return links[0]?.keepMs === keepMs ? [...links, ...shorter] : [...shorter, ...links];
}

function describeChoice({ request }: Sizing, space: BackupSpace, choice: Choice): string {
  const { need, mayLink, keepMs } = choice;
  const changes: string[] = [];
  if (mayLink !== request.mayLink) {
    changes.push("use hard links, which change when a program edits a file in place");
  }
  if (keepMs === undefined || keepMs === request.keepMs) {
    // A first backup has seen no change, so only its user knows whether the period will fit.
    const room = formatBytes(findDailyRoom(need, space, keepMs));
    return `Or ${changes.join()}. That leaves room for ${room} of deleted and replaced files ` +
      "each day. If more changes, add a shorter --keep:";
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
