/** Gives every kind of import one account, and prints the last line or the JSON report. */

import { ProgressBar } from "../../base/progress_bar.ts";
import { Account } from "../../jobs/account.ts";
import type { ImportRun } from "../../jobs/import/import_store.ts";
import type { Transfer } from "../print.ts";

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
