/** Gives every kind of import one account, and prints the last line or the JSON report. */

import { ProgressBar } from "../../base/progress_bar.ts";
import { Account } from "../../jobs/account.ts";
import type { ImportDestination, OpenDestination } from "../../jobs/import/import_contract.ts";
import {
  describeImport,
  type ImportRun,
  type ImportTotals,
} from "../../jobs/import/import_store.ts";
import { recordDetachment } from "../../jobs/replication/past/removed_targets.ts";
import type { DeploymentKind } from "../../server/deployments/deployment.ts";
import { findDeploymentKind } from "../../server/deployments/deployment_kinds.ts";
import {
  closeToOthers,
  destinationOf,
  isEmptyFolder,
  refuseForeignFolders,
  withFillableFolders,
} from "../../server/restore/destination.ts";
import type { Transfer } from "../print.ts";

/** Restores one bucket, or the whole server, from the copy that `--from` names. */
export async function restoreInto(transfer: Transfer, bucket: string | undefined): Promise<number> {
  const { config, config: { remote } } = transfer;
  if (remote === undefined) throw new TypeError("the command names no copy");
  const { kindOf } = await import("../../server/restore/restore.ts");
  const copy = { config, target: remote.target };
  return await importInto(transfer, async (open, run) => {
    let opened: ImportDestination | undefined;
    const totals = await kindOf(copy.target).restore(
      copy,
      bucket,
      async () => opened = await open(),
      run,
    );
    const isDetached = config.wholeServer?.isDetached || run.account.exitCode !== 0;
    if (opened && bucket === undefined && isDetached) await recordDetachment(opened.store);
    if (totals.completeAsOf) run.print(`complete as of ${totals.completeAsOf}`);
    return totals;
  });
}

/** Runs an import or a restore into the store that the settings name. Returns the exit code. */
export function importInto(
  transfer: Transfer,
  work: (open: OpenDestination, run: ImportRun) => Promise<ImportTotals>,
  kind?: DeploymentKind,
): Promise<number> {
  const { config, log } = transfer;
  refuseForeignFolders(config);
  // A copy records no owners, so its files may have been private.
  const isPrivate = ["replication", "restore"].includes(config.command) &&
    isEmptyFolder(config.dataDir);
  return runImport(transfer, describeImport, async (run) => {
    await using opened = new AsyncDisposableStack();
    return await work(async () => {
      const deployment = kind ?? await findDeploymentKind(config);
      const offline = await deployment.openOffline(withFillableFolders(config), log);
      opened.use(offline);
      if (isPrivate) closeToOthers(config.dataDir, log);
      return destinationOf(offline.store, config.dataDir);
    }, run);
  });
}

/**
 * Runs `work`, which returns the fields of the JSON report, and returns the exit code. With
 * `--json`, remarks go to standard error.
 */
export async function runImport<Totals extends object>(
  { config, log, print: printResult }: Transfer,
  describe: (totals: Totals) => string,
  work: (run: ImportRun) => Promise<Totals>,
): Promise<number> {
  const { isJson } = config.check;
  using bar = new ProgressBar(isJson ? Deno.stderr : Deno.stdout);
  const print = (line: string) => {
    bar.erase();
    if (isJson) log.notice(line);
    else printResult(line);
  };
  const account = new Account(isJson ? undefined : print);
  const totals = await work({ account, bar, print, deletes: config.importDeletes });
  bar.erase();
  printResult(
    isJson ? JSON.stringify({ ...totals, account }) : account.summarize(describe(totals)),
  );
  return account.exitCode;
}
