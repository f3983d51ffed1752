/** Tells the user of a terminal that `--at` precedes everything that the copies have recorded. */

import type { Reach } from "../../api/admin/past_endpoints.ts";
import { canonicalQueryText } from "../../api/auth/uri_encoding.ts";
import { oneLine } from "../../base/one_line.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type { RestoreReport } from "../../copies/restore/plan/restore_contract.ts";
import type { RestoreConfig } from "../../server/config/restore.ts";
import type { Transfer } from "../print.ts";
import { callAdminEndpoint } from "./admin_client.ts";

/** Prints when the past begins, if that is why a restore has no files. Returns whether it did. */
export async function explainEarlyTime(
  { config, print, style }: Transfer,
  { bucket, path, atMs, from, to }: RestoreConfig,
  { added, replaced, removed }: RestoreReport,
): Promise<boolean> {
  if (atMs === undefined || !style?.isBrief || added + replaced + removed > 0) return false;
  // Both flags together read any copy, which need not belong to the running server.
  if (from !== undefined && to !== undefined) return false;
  const query = `bucket=${bucket}&path=${canonicalQueryText(encodeURIComponent(path))}`;
  const reach = await callAdminEndpoint<Reach>(config, "GET", `/_zs3/restore/reach?${query}`)
    .catch((error) => {
      if (!(error instanceof StartError)) throw error;
    });
  if (reach?.reachMs === undefined || reach.reachMs <= atMs) return false;
  const lines = [
    `nothing to restore as of ${style.time(atMs)}, because the copies' past of ${bucket} ` +
    `begins at ${style.time(reach.reachMs)}`,
    "no file was changed. To see the times that you can restore, run:",
    shell`zs3 restore ${path === "" ? bucket : `${bucket}/${path}`} --list`,
  ];
  for (const line of lines) print(oneLine(line));
  return true;
}
