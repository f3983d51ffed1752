/** Runs the import engine and collects its output. */

import { Account } from "../../src/jobs/account.ts";
import type { ImportSink, ImportSource } from "../../src/jobs/import/import_contract.ts";
import { describeImport, importStore } from "../../src/jobs/import/import_store.ts";

/** Returns the exit code and the printed lines. A given `account` should print to `lines`. */
export async function importAll(
  source: ImportSource,
  sink: ImportSink,
  options: { deletes?: boolean; isBackup?: boolean; account?: Account; lines?: string[] } = {},
): Promise<{ code: number; lines: string[] }> {
  const { deletes = false, isBackup = false, lines = [] } = options;
  const print = (line: string) => void lines.push(line);
  const account = options.account ?? new Account(print);
  const bar = { show: () => {}, erase: () => {} };
  const totals = await importStore(source, sink, { account, bar, print, deletes, isBackup });
  print(account.summarize(describeImport(totals)));
  return { code: account.exitCode, lines };
}
