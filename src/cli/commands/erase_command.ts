/** `zs3 replication erase`: erases a file or a folder from the past of all copies. */

import { oneLine } from "../../base/one_line.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import { StartError } from "../../base/start_error.ts";
import type { EraseReport } from "../../copies/replication/erase/erase.ts";
import type { ErasedCopy } from "../../copies/replication/erase/erase_past.ts";
import { parseObjectName } from "../../server/config/arguments.ts";
import type { Transfer } from "../print.ts";
import { call } from "./replication_client.ts";

/** Returns 1 if something may remain in a copy or on the server. */
export async function runEraseCommand({ config, print }: Transfer): Promise<number> {
  const { operands: [, operand = ""], check: { isJson }, isConfirmed, isDryRun } = config;
  const { bucket, key: path } = parseObjectName(operand);
  const run = async (isDryRun: boolean): Promise<EraseReport> => {
    const report = await call<EraseReport>(config, "POST", "/erase", { bucket }, {
      path,
      isDryRun,
    });
    if (isJson) print(JSON.stringify({ ...report, isDryRun }));
    else for (const line of reportLines(report, bucket, isDryRun)) print(oneLine(line));
    return report;
  };
  if (isDryRun || !isConfirmed) {
    const preview = await run(true);
    if (!isDryRun && preview.refusal) throw new StartError(preview.refusal);
    if (isDryRun || preview.copies.every(({ files }) => files === 0)) return exitCodeOf(preview);
    if (isJson || !Deno.stdin.isTerminal() || !confirm("Erase that? It cannot be undone.")) {
      throw new StartError("nothing was erased: add --yes to erase without a question");
    }
  }
  return exitCodeOf(await run(false));
}

function exitCodeOf({ copies, remaining, refusal }: EraseReport): number {
  const isInCopy = copies.some(({ problem, remainingFiles }) => problem || remainingFiles > 0);
  return isInCopy || remaining.length > 0 || refusal ? 1 : 0;
}

function reportLines(report: EraseReport, bucket: string, isDryRun: boolean): string[] {
  const { copies, currentObjects, remaining, unsearched, refusal } = report;
  return [
    copies.length === 0 && `${bucket} has no copy`,
    ...copies.flatMap((copy) => copyLines(copy, bucket, isDryRun)),
    currentObjects > 0 &&
    `the server and the copies keep ${count(currentObjects, "current object")} there`,
    ...[...unsearched, "backups"].map((place) => `not searched: ${place}`),
    ...[...remaining, ...refusal ? [refusal] : []].map((text) => `! ${text}`),
  ].filter((line) => line !== false);
}

function copyLines(copy: ErasedCopy, bucket: string, isDryRun: boolean): string[] {
  const { objects, bytes, files, keys, remaining, remainingFiles, problem } = copy;
  const url = copy.isDeletedBucket ? `the deleted bucket ${bucket} at ${copy.url}` : copy.url;
  const others = (number: number): string[] => number > 0 ? [`  and ${number} more`] : [];
  return [
    `${isDryRun ? "would erase" : "erased"} ${count(objects, "earlier object")} of ${
      formatBytes(bytes)
    } from ${url}`,
    ...keys.map((key) => `  ${bucket}/${key}`),
    ...others(files - keys.length),
    ...remaining.map(({ key, reason }) => `! ${bucket}/${key} remains at ${url}: ${reason}`),
    ...others(remainingFiles - remaining.length),
    ...problem ? [`! something may remain at ${url}: ${problem}`] : [],
  ];
}
