/** `zs3 rekey`: makes a running server move its objects from an old master key to the newest. */

import { oneLine } from "../../base/one_line.ts";
import { count, DAY_MS } from "../../base/quantities.ts";
import type { RekeyReport } from "../../jobs/maintenance/retire_key.ts";
import type { Config } from "../../server/config/config.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import type { Print } from "../print.ts";
import { postCommand } from "./admin_client.ts";

const TIMEOUT_MS = 7 * DAY_MS; // The server may have to rewrite all of its objects.

/** Returns the exit code, which is 1 if anything may still need the old key. */
export async function rekey(config: Config, print: Print): Promise<number> {
  const [name = ""] = config.operands;
  if (!/^[\w.-]+$/.test(name)) throw new UsageError("rekey needs only the name of a master key");
  const path = `rekey?from=${name}`;
  const report = await postCommand<RekeyReport>(config, path, undefined, TIMEOUT_MS);
  const { newName, movedCount, leftCount, left } = report;
  print(`moved ${count(movedCount, "version")} from ${name} to ${newName}`);
  if (leftCount > 0) print(`keep ${name}, because ${count(leftCount, "item")} may still need it:`);
  for (const line of left) print(`  ${oneLine(line)}`);
  print(`copies need ${name} until zs3 status shows them as current, and for their past`);
  return leftCount === 0 ? 0 : 1;
}
