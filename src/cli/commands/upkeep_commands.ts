/** `zs3 scrub`, `zs3 repair` and `zs3 rekey`: make a running server maintain its objects. */

import { oneLine } from "../../base/one_line.ts";
import { count, DAY_MS } from "../../base/quantities.ts";
import type { RekeyReport } from "../../jobs/maintenance/retire_key.ts";
import { parseObjectName } from "../../server/config/arguments.ts";
import type { Config } from "../../server/config/config.ts";
import type { Loaded } from "../../server/config/load.ts";
import { UsageError } from "../../server/config/usage_error.ts";
import type { Print } from "../print.ts";
import { postCommand } from "./admin_client.ts";
import { awaitEncryptedCopies } from "./await_copies.ts";

const REPAIR_TIMEOUT_MS = 6 * 3_600_000; // The server may have to download a very large object.
const REKEY_TIMEOUT_MS = 7 * DAY_MS; // The server may have to rewrite all of its objects.

export async function startScrub(config: Config): Promise<string> {
  const { isNew } = await postCommand(config, "scrub");
  const state = isNew ? "the scrub has started" : "a scrub is already running";
  return `${state}: zs3 status shows its progress`;
}

/** Chooses which bytes of an object are the right ones. Throws StartError if that is refused. */
export async function repairObject({ config, settings }: Loaded): Promise<string> {
  const { bucket, key } = parseObjectName(config.operands[0] ?? "");
  const keep = settings.value("keep");
  if (keep !== "file" && keep !== "copy") {
    throw new UsageError("repair needs --keep=file or --keep=copy");
  }
  const path = `repair?bucket=${bucket}&key=${encodeURIComponent(key)}&keep=${keep}`;
  const { message } = await postCommand(config, path, undefined, REPAIR_TIMEOUT_MS);
  return oneLine(String(message));
}

/** Moves the objects to the newest master key. Returns 1 if anything may still need the old one. */
export async function rekey(config: Config, print: Print): Promise<number> {
  const [name = ""] = config.operands;
  if (!/^[\w.-]+$/.test(name)) throw new UsageError("rekey needs only the name of a master key");
  const path = `rekey?from=${name}`;
  const report = await postCommand<RekeyReport>(config, path, undefined, REKEY_TIMEOUT_MS);
  const { newName, movedCount, leftCount, left } = report;
  print(`moved ${count(movedCount, "version")} from ${name} to ${newName}`);
  if (leftCount > 0) print(`keep ${name}, because ${count(leftCount, "item")} may still need it:`);
  for (const line of left) print(`  ${oneLine(line)}`);
  if (leftCount > 0) return 1;
  const outdated = await awaitEncryptedCopies(config, report.encryptedBuckets);
  if (outdated.length > 0) print(`keep ${name}, and run this command again for these copies:`);
  else print(`remove ${name}, and store it with your backups: they and the past of copies need it`);
  for (const line of outdated) print(`  ${oneLine(line)}`);
  return outdated.length === 0 ? 0 : 1;
}
