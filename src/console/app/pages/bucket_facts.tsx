/** The facts that the list of buckets shows about each: its access, versions, copies and quota. */

import type { TargetReport } from "../../../copies/replication/sync/target_report.ts";
import { readSetting, type SettingName } from "../api/bucket_settings.ts";
import type { BucketTotal } from "../api/buckets.ts";
import { isInForce, readPublicAccess } from "../api/in_force.ts";
import { textAt } from "../api/xml.ts";
import { formatBytes } from "../parts/format.ts";

/** A fact is "unknown" if its request failed or was refused, or if the server cannot decide it. */
export interface BucketFacts {
  readonly isPublic: boolean | "unknown";
  readonly isVersioned: boolean | "unknown";
  /** The quota, or 0 if there is none. */
  readonly quotaBytes: number | "unknown";
}

export async function readFacts(bucket: string): Promise<BucketFacts> {
  const read = <Fact,>(name: SettingName, parse: (document: string | undefined) => Fact) =>
    readSetting(bucket, name).then(parse).catch(() => "unknown" as const);
  const [isPublic, isVersioned, quotaBytes] = await Promise.all([
    readPublicAccess(bucket, "", false)
      .then(({ grants, mayBePublic }) =>
        grants.some(isInForce) || mayBePublic && "unknown" as const
      )
      .catch(() => "unknown" as const),
    read("versioning", (versioning) => textAt(versioning, "Status") === "Enabled"),
    read("quota", (quota) => Number(textAt(quota, "StorageQuota"))),
  ]);
  return { isPublic, isVersioned, quotaBytes };
}

interface BadgesProps {
  readonly facts: BucketFacts | undefined;
  /** The bucket's replication targets. */
  readonly targets: readonly TargetReport[];
}

export function BucketBadges({ facts, targets }: BadgesProps) {
  const active = targets.filter(({ state }) => state !== "off");
  const problems = active.flatMap(({ problemDetails }) => problemDetails);
  const isPartial = active.every(({ rules }) => rules.every((one) => !one.isEnabled || one.prefix));
  return (
    <span class="badges">
      {facts?.isPublic === true && <span class="badge">Public</span>}
      {facts?.isPublic === "unknown" && <span class="badge">Public access unknown</span>}
      {facts?.isVersioned === true && <span class="badge plain">Versioned</span>}
      {facts?.isVersioned === "unknown" && <span class="badge plain">Versioning unknown</span>}
      {active.length > 0 && (problems.every(({ isExpected }) => isExpected)
        ? (
          <span class="badge plain">
            {problems[0] ? "Copying" : isPartial ? "Partly copied" : "Copied"}
          </span>
        )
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
  const lacksVersions = noncurrentBytes === undefined && facts?.isVersioned !== false;
  const least = isLowerBound ? "> " : "";
  const quotaBytes = facts?.quotaBytes ?? 0;
  return (
    <>
      {least + formatBytes(bytes)}
      {allBytes > bytes && <div class="hint">{least + formatBytes(allBytes)} with versions</div>}
      {quotaBytes === "unknown"
        ? <div class="hint">Quota unknown</div>
        : quotaBytes > 0 && (
          <div class="hint">
            {lacksVersions ? "> " : least}
            {Math.floor(100 * allBytes / quotaBytes)}% of {formatBytes(quotaBytes)}
          </div>
        )}
    </>
  );
}
