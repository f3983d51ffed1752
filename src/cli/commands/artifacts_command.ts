/** `zs3 artifacts`: creates and lists the artifact buckets of a running server. */

import type {
  ArtifactBucket,
  ArtifactTerms,
  BucketCredentials,
  ListedArtifacts,
} from "../../api/admin/caches/cache_types.ts";
import { UNSET_ACCOUNT } from "../../api/admin/caches/tool_settings.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import type { Config } from "../../server/config/config.ts";
import type { Print } from "../print.ts";
import { postCommand } from "./admin_client.ts";

const NO_BUCKET = "there is no artifact bucket: `zs3 artifacts create NAME --days=30` creates one";

/** Throws StartError if the server refuses the action. */
export async function runArtifacts(config: Config, print: Print, warn: Print): Promise<void> {
  const show = (json: unknown, lines: readonly string[]) =>
    print(config.check.isJson ? JSON.stringify(json) : lines.join("\n"));
  if (config.operands[0] === "list") {
    const buckets = await postCommand<ListedArtifacts[]>(config, "artifacts/list", {});
    show(buckets, listLines(buckets));
    return;
  }
  const request = { ...config.cacheRequest, origin: config.serverUrl };
  const bucket = await postCommand<ArtifactBucket>(config, "artifacts/create", request);
  show(bucket, createdLines(bucket));
  bucket.warnings.forEach(warn);
}

function listLines(buckets: readonly ListedArtifacts[]): string[] {
  if (buckets.length === 0) return [NO_BUCKET];
  return alignColumns([
    ["bucket", "used", "size", "expiry"],
    ...buckets.map((bucket) => [
      bucket.name,
      formatBytes(bucket.usedBytes),
      bucket.sizeBytes === null ? "no limit" : formatBytes(bucket.sizeBytes),
      describeExpiry(bucket),
    ]),
  ]);
}

/** Returns lines that a shell can evaluate. */
function createdLines(bucket: ArtifactBucket): string[] {
  const { name, outcome, sizeBytes, endpoint, region, write, read } = bucket;
  const change = outcome === "unchanged" ? "exists" : `was ${outcome}`;
  return [
    `# The bucket ${name} ${change}. Its ${describeExpiry(bucket)}.`,
    ...(sizeBytes ? [`# It refuses uploads beyond ${formatBytes(sizeBytes)}.`] : []),
    UNSET_ACCOUNT,
    shell`export AWS_ENDPOINT_URL=${endpoint} AWS_REGION=${region}`,
    exportLine(write),
    '# An AWS CLI older than 2.13 (or 1.29) also needs: --endpoint-url "$AWS_ENDPOINT_URL"',
    "# These credentials can only read:",
    `# ${exportLine(read)}`,
  ];
}

function describeExpiry({ days, prefix, hasConditions, keepsOthers }: ArtifactTerms): string {
  if (days === null) return "its lifecycle rule was changed by hand";
  // A prefix that was set by hand could end the shell's comment with a line break.
  const place = prefix ? ` in ${oneLine(prefix)}` : "";
  const conditions = hasConditions ? " that match the lifecycle rule" : "";
  const others = keepsOthers ? ", and the others stay" : "";
  return `objects${place}${conditions} expire after ${count(days, "day")}${others}`;
}

function exportLine({ accessKey, secretKey }: BucketCredentials): string {
  return shell`export AWS_ACCESS_KEY_ID=${accessKey} AWS_SECRET_ACCESS_KEY=${secretKey}`;
}
