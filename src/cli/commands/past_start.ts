/** Tells the user of a terminal that `--at` precedes everything that the copies have recorded. */

import type { Reach } from "../../api/admin/past_endpoints.ts";
import { canonicalQueryText } from "../../api/auth/uri_encoding.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type { RestoreConfig } from "../../server/config/restore.ts";
import type { Transfer } from "../print.ts";
import { callAdminEndpoint } from "./admin_client.ts";

/** Returns undefined if the past covers the time, or if the server cannot say when it begins. */
export async function explainEarlyTime(
  { config, style }: Transfer,
  { bucket, path, atMs }: RestoreConfig,
): Promise<string[] | undefined> {
  if (atMs === undefined || !style?.isBrief) return undefined;
  const query = `bucket=${bucket}&path=${canonicalQueryText(encodeURIComponent(path))}`;
  const reach = await callAdminEndpoint<Reach>(config, "GET", `/_zs3/restore/reach?${query}`)
    .catch((error) => {
      if (!(error instanceof StartError)) throw error;
    });
  if (reach?.reachMs === undefined || reach.reachMs <= atMs) return undefined;
  return [
    `nothing to restore as of ${style.time(atMs)}, because the copies' past of ${bucket} ` +
    `begins at ${style.time(reach.reachMs)}`,
    "nothing was changed. To see the times that you can restore, run:",
    shell`zs3 restore ${path === "" ? bucket : `${bucket}/${path}`} --list`,
  ];
}
