/** The facts that the list of buckets shows about each: its access, versions, copies and quota. */

import type { TargetReport } from "../../../jobs/replication/target_report.ts";
import { quotaOf, readSetting, readVersioning } from "../api/bucket_settings.ts";
import type { BucketTotal } from "../api/buckets.ts";
import type { Client } from "../api/client.ts";
import { parseXml, textOf } from "../api/xml.ts";
import { formatBytes } from "../parts/format.ts";

/** A setting that the user may not read counts as absent. */
export interface BucketFacts {
  readonly isPublic: boolean;
  readonly isVersioned: boolean;
  /** The quota, or 0 if there is none. */
  readonly quotaBytes: number;
}

export async function readFacts(client: Client, bucket: string): Promise<BucketFacts> {
  const [acl, status, versioning, quota] = await Promise.all([
    readSetting(client, bucket, "acl"),
    readSetting(client, bucket, "policyStatus"),
    readVersioning(client, bucket),
    readSetting(client, bucket, "quota"),
  ].map((request) => request.catch(() => undefined)));
  return {
    isPublic: acl?.includes("/groups/global/AllUsers") === true ||
      (status !== undefined && textOf(parseXml(status), "IsPublic") === "true"),
    isVersioned: versioning === "Enabled",
    quotaBytes: quotaOf(quota).bytes,
  };
}

interface BadgesProps {
  readonly facts: BucketFacts | undefined;
  /** The bucket's replication targets. */
  readonly targets: readonly TargetReport[];
}

export function BucketBadges({ facts, targets }: BadgesProps) {
  const active = targets.filter(({ state }) => state !== "off");
  const isCopied = active.every(({ problems }) => problems.length === 0);
  const isPartial = active.every(({ rules }) => rules.every((one) => !one.isEnabled || one.prefix));
  return (
    <span class="badges">
      {facts?.isPublic && <span class="badge">Public</span>}
      {facts?.isVersioned && <span class="badge plain">Versioned</span>}
      {active.length > 0 && (isCopied
        ? <span class="badge plain">{isPartial ? "Partly copied" : "Copied"}</span>
        : <span class="badge">Copy needs attention</span>)}
    </span>
  );
}

interface SizeProps {
  readonly total: BucketTotal;
  readonly facts: BucketFacts | undefined;
}

export function BucketSize({ total: { bytes, noncurrentBytes, isLowerBound }, facts }: SizeProps) {
  const allBytes = bytes + (noncurrentBytes ?? 0);
  const lacksVersions = noncurrentBytes === undefined && facts?.isVersioned === true;
  const least = isLowerBound ? "> " : "";
  const percent = facts?.quotaBytes ? Math.floor(100 * allBytes / facts.quotaBytes) : undefined;
  return (
    <>
      {least + formatBytes(bytes)}
      {allBytes > bytes && <div class="hint">{least + formatBytes(allBytes)} with versions</div>}
      {facts !== undefined && percent !== undefined && (
        <div class="hint">
          {lacksVersions ? "> " : least}
          {percent}% of {formatBytes(facts.quotaBytes)}
        </div>
      )}
    </>
  );
}
