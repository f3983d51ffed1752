/** `zs3 artifacts create`: creates a bucket whose objects expire, and prints its credentials. */

import { postCommand } from "./admin_client.ts";
import type { ArtifactBucket, BucketCredentials } from "../../api/admin/caches/cache_types.ts";
import { UNSET_ACCOUNT } from "../../api/admin/caches/tool_settings.ts";
import { count } from "../../base/quantities.ts";
import type { Config } from "../../server/config/config.ts";
import type { Print } from "../print.ts";

/** Throws StartError if the server refuses the request. */
export async function createArtifacts(config: Config, print: Print, warn: Print): Promise<void> {
  const request = { ...config.cacheRequest, origin: config.serverUrl };
  const bucket = await postCommand<ArtifactBucket>(config, "artifacts/create", request);
  print(config.check.isJson ? JSON.stringify(bucket) : describe(bucket).join("\n"));
  bucket.warnings.forEach(warn);
}

/** Returns lines that a shell can evaluate. */
function describe(
  { name, days, outcome, endpoint, region, write, read }: ArtifactBucket,
): string[] {
  const change = outcome === "unchanged" ? "exists" : `was ${outcome}`;
  return [
    `# The bucket ${name} ${change}. Its objects expire after ${count(days, "day")}.`,
    UNSET_ACCOUNT,
    `export AWS_ENDPOINT_URL=${endpoint} AWS_REGION=${region}`,
    exportLine(write),
    '# An AWS CLI older than 2.13 (or 1.29) also needs: --endpoint-url "$AWS_ENDPOINT_URL"',
    "# These credentials can only read:",
    `# ${exportLine(read)}`,
  ];
}

function exportLine({ accessKey, secretKey }: BucketCredentials): string {
  return `export AWS_ACCESS_KEY_ID=${accessKey} AWS_SECRET_ACCESS_KEY=${secretKey}`;
}
