/** The tests' one definition of "copied", which is that of `zs3 replication wait`. */

import { COMMAND_HEADER } from "../../../src/api/admin/admin_request.ts";
import { until } from "../until.ts";

/**
 * Waits until every copy has everything that exists now, including the files that were changed by
 * hand, and the users and settings. `source` is a client from `clientOf`, or a `Replication` job.
 * `bucket` selects the copies of one bucket, and `url` those whose URL starts with it.
 */
export async function untilCopied(source, { bucket = undefined, url = "" } = {}): Promise<void> {
  let report;
  await until(async () => {
    report = await askServer(source, bucket, report?.sinceMs);
    return report.shortfalls?.every((it) => !it.url.startsWith(url));
  }, () => `the copies: ${JSON.stringify(report)}`);
}

async function askServer(source, bucket: string | undefined, sinceMs: number | undefined) {
  if (source.reportWait) return await source.reportWait(bucket, sinceMs);
  const path = `/_zs3/replication/wait${bucket ? `?bucket=${bucket}` : ""}`;
  const body = JSON.stringify({ sinceMs });
  const { status, text } = await source.send("POST", path, body, { [COMMAND_HEADER]: "1" });
  // A cluster that is starting, or that has just lost a node, is unavailable for a moment.
  if (status === 503) return { sinceMs, error: text };
  if (status !== 200) throw new Error(`POST ${path}: ${status} ${text}`);
  return JSON.parse(text);
}
