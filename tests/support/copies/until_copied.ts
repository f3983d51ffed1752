/** The tests' one definition of "copied", which is that of `zs3 replication wait`. */

import { AwsClient } from "aws4fetch";
import { COMMAND_HEADER } from "../../../src/api/admin/admin_request.ts";
import { until } from "../until.ts";

/**
 * Waits until every copy has everything that exists now, including the files that were changed by
 * hand, and the users and settings. `source` is a client from `clientOf`, the URL of a server with
 * the default credentials, or a `Replication` job. `bucket` selects the copies of one bucket, and
 * `url` those whose URL starts with it.
 */
export async function untilCopied(source, { bucket = undefined, url = "" } = {}): Promise<void> {
  let report;
  await until(async () => {
    report = await askServer(source, bucket, report?.sinceMs);
    return report.shortfalls?.every((it) => !it.url.startsWith(url));
  }, () => `the copies: ${JSON.stringify(report)}`);
}

async function askServer(source, bucket: string | undefined, sinceMs: number | undefined) {
  if (source.reportWait) {
    await source.refresh(); // No scheduler runs such a job.
    return await source.reportWait(bucket, sinceMs);
  }
  const path = `/_zs3/replication/wait${bucket ? `?bucket=${bucket}` : ""}`;
  const body = JSON.stringify({ sinceMs });
  const headers = { [COMMAND_HEADER]: "1" };
  const { status, text } = typeof source === "string"
    ? await postAsDefaultUser(source + path, body, headers)
    : await source.send("POST", path, body, headers);
  // A cluster that is starting, or that has just lost a node, is unavailable for a moment.
  if (status === 503) return { sinceMs, error: text };
  if (status !== 200) throw new Error(`POST ${path}: ${status} ${text}`);
  return JSON.parse(text);
}

async function postAsDefaultUser(url: string, body: string, headers: HeadersInit) {
  const keys = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
  const client = new AwsClient({ ...keys, service: "s3", retries: 0 });
  const response = await client.fetch(url, { method: "POST", body, headers });
  return { status: response.status, text: await response.text() };
}
