/** Restores one bucket, or the whole server, into a data directory or a cluster. */

import { diskFiles } from "../../base/disk/files.ts";
import { ownedFiles } from "../../base/disk/owned_files.ts";
import { oneLine } from "../../base/one_line.ts";
import { StartError } from "../../base/start_error.ts";
import type { FileOwner } from "../../base/system_users.ts";
import type { ImportDestination } from "../../jobs/import_contract.ts";
import type { ImportRun } from "../../copies/import/import_report.ts";
import { withOutageRetries } from "../../copies/remote/outage_retries.ts";
import { recordDetachment } from "../../copies/replication/targets/removed_targets.ts";
import { describeCompleteness } from "../../copies/restore/plan/restore_contract.ts";
import type { Config } from "../../server/config/config.ts";
import { isSuccession, type LostServer } from "../../server/recovery/destination.ts";
import { placeFolders } from "../../server/recovery/place_folders.ts";
import { kindOf } from "../../server/recovery/restore.ts";
import { chooseOwner, giveDirectories, giveRecords } from "../../server/recovery/restored_owner.ts";
import type { Transfer } from "../print.ts";
import { importInto } from "./import_run.ts";
import { describeKeyFile, describeStart } from "./start_advice.ts";

/** The settings of the restored server, and its user if that is not the user of this process. */
interface Successor {
  readonly config: Config;
  readonly owner: FileOwner | undefined;
}

/** Restores from the copy that `--from` names, and returns the exit code. */
export async function restoreInto(transfer: Transfer, bucket: string | undefined): Promise<number> {
  const { config, config: { remote, wholeServer }, log } = transfer;
  if (remote === undefined) throw new TypeError("the command names no copy");
  let successor: Successor = { config, owner: chooseOwner(config) };
  let opened: ImportDestination | undefined;
  using afterClosing = new DisposableStack();
  const code = await importInto(transfer, async (open, run) => {
    const adoptSetup = (lost: LostServer) => (successor = planSuccessor(config, lost, run)).config;
    const openForOwner = async () => {
      const { config, owner } = successor;
      if (owner === undefined) return opened = await open(config);
      for (const path of await giveDirectories(config, owner)) {
        run.print(
          `! ${path} belongs to root: give ${nameOf(owner)} access before the server starts`,
        );
      }
      afterClosing.defer(() => giveRecords(config, owner));
      return opened = await open(config, ownedFiles(diskFiles, owner));
    };
    const copy = { config, target: withOutageRetries(remote.target, run.print), adoptSetup };
    const totals = await kindOf(copy.target).restore(copy, bucket, openForOwner, run);
    const isDetached = wholeServer?.isDetached || run.account.exitCode !== 0;
    if (opened && bucket === undefined && isDetached) await recordDetachment(opened.store);
    if (run.account.exitCode !== 0) totals.completeAsOf = undefined;
    const completeness = describeCompleteness(totals.completeAsOf, wholeServer?.atMs);
    if (!run.style?.isBrief) completeness.forEach((line) => run.print(line));
    if (opened) describeKeyFile(config).forEach((line) => run.print(line));
    return totals;
  });
  // A trial or a failure ends with its verdict, which scheduled jobs read from the last line.
  if (opened === undefined || code !== 0 || !isSuccession(config)) return code;
  for (const line of describeStart(successor.config, successor.owner)) {
    if (config.check.isJson) log.notice(oneLine(line));
    else transfer.print(oneLine(line));
  }
  return code;
}

/** Prints the plan. Without `--yes`, asks unless the settings place every folder. */
function planSuccessor(given: Config, lost: LostServer, { print }: ImportRun): Successor {
  const { config, lines, needsConsent } = placeFolders(given, lost);
  const owner = chooseOwner(config, lost.user);
  for (const line of lines) print(oneLine(line));
  if (Deno.uid() === 0 && (owner !== undefined || lost.user?.uid !== 0) && !config.cluster) {
    const former = lost.user ? `ran as ${nameOf(lost.user)}` : "did not record its user";
    print(oneLine(`the server ${former}, and the files will belong to ${nameOf(owner)}`));
  }
  const asks = needsConsent && !config.isConfirmed && !config.isDryRun;
  if (asks && !confirm("Restore into these directories?")) {
    throw new StartError("nothing was changed");
  }
  return { config, owner };
}

function nameOf(user: FileOwner | undefined): string {
  return user === undefined ? "root" : user.name ?? `user ${user.uid}`;
}
