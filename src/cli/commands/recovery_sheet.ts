/** Prints the sheet of an encrypted copy, and checks the key that the user has written down. */

import { StartError } from "../../base/start_error.ts";
import { normalizeTyped } from "../../copies/remote/seal/recovery_key.ts";
import type { Config } from "../../server/config/config.ts";
import type { Print } from "../print.ts";
import { call } from "./replication_client.ts";

const ATTEMPTS_MAX = 3;

/** Runs `zs3 replication sheet`, and returns the exit code. */
export async function printSheets(config: Config, print: Print): Promise<number> {
  type Response = { sheets: { url: string; sheet: string[] }[] };
  const query = { all: "true", id: config.replicationTarget };
  const response = await call<Response>(config, "POST", "/sheet", query, {});
  if (config.check.isJson) print(JSON.stringify(response));
  else for (const { sheet } of response.sheets) [...sheet, ""].forEach((line) => print(line));
  return 0;
}

/** Runs `zs3 replication check-key`. Returns 1 unless the key belongs to one of the copies. */
export async function checkKey(config: Config, print: Print): Promise<number> {
  const recoveryKey = config.recoveryKey ?? prompt("Recovery key:");
  if (!recoveryKey) throw new StartError("set ZS3_RECOVERY_KEY, or run this on a terminal");
  type Response = { copies: { url: string; isRight: boolean }[] };
  const query = { all: "true", id: config.replicationTarget };
  const response = await call<Response>(config, "POST", "/check-key", query, { recoveryKey });
  const lines = response.copies
    .map(({ url, isRight }) => `the key is ${isRight ? "right" : "wrong"} for ${url}`);
  for (const line of config.check.isJson ? [JSON.stringify(response)] : lines) print(line);
  return response.copies.some(({ isRight }) => isRight) ? 0 : 1;
}

/** Has the user type two groups of a new key back. Returns false if that fails. */
export function confirmSheet(sheet: readonly string[], print: Print): boolean {
  const key = sheet.map((line) => /^recovery key +(\S+)$/.exec(line)?.[1]).find(Boolean) ?? "";
  const end = normalizeTyped(key).slice(-10);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const typed = prompt("Print or write down the sheet. Then type the key's last two groups:");
    if (typed === null) break;
    if (normalizeTyped(typed) === end) return true;
    print("that does not match the key");
  }
  print("! the key was not confirmed: keep the sheet, and run zs3 replication check-key");
  return false;
}
