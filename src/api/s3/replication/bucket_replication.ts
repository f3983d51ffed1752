/**
 * The S3 operations on a bucket's replication rules. They choose among the targets that an
 * administrator has added, because S3's document has no place for an address or credentials.
 */

import { S3Error } from "../../../base/errors.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import type { TargetReport } from "../../../copies/replication/sync/target_report.ts";
import { hasArn, ruleTargets, targetsOf } from "../../../store/rules/replication_targets.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { requireAction } from "../../access/authorize_admin.ts";
import { noContent, Reply } from "../../protocol/reply.ts";
import { requireReplication } from "./add_target.ts";
import {
  arnOf,
  type DocumentRule,
  parseReplicationXml,
  replicationDocument,
  resolveDestination,
} from "./replication_document.ts";
import type { BucketCall, BucketHandler, Setting } from "../call.ts";
import { isMinioGo } from "../minio_go.ts";
import { getWith, notConfigured } from "../buckets/bucket.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketReplication.html */
export const REPLICATION: Setting = {
  GetBucketReplication: getWith(({ name, settings }, call) => {
    const targets = ruleTargets(targetsOf(settings));
    if (targets.every(({ rules }) => rules.length === 0)) {
      notConfigured("ReplicationConfigurationNotFoundError", name);
    }
    // minio-go reads a prefix only from a Filter, so mc would write a legacy rule back without it.
    return replicationDocument(targets, !isMinioGo(call));
  }),
  async PutBucketReplication(call) {
    await setRules(call, parseReplicationXml(await readSmallBody(call.payload)));
    return new Reply(null);
  },
  // Removes only the rules, so that PutBucketReplication can use the targets again.
  async DeleteBucketReplication(call) {
    await setRules(call, []);
    // minio-go treats S3's status as a failure, because MinIO answers 200.
    return isMinioGo(call) ? new Reply(null) : noContent();
  },
};

/**
 * Requires an administrator. Otherwise a bucket's owner could end its off-site copy, or make its
 * deletions reach that copy.
 */
async function setRules(
  { operation, request, caller, services }: BucketCall,
  rules: readonly DocumentRule[],
): Promise<void> {
  if (caller.kind === "anonymous") throw new S3Error("AccessDenied");
  await requireAction({ request, caller, services }, "SetBucketTarget");
  const replication = await requireReplication(services);
  await replication.targets.setRules(
    operation.bucket,
    (targets) => Map.groupBy(rules, (rule) => resolveDestination(targets, rule.destination).id),
  );
  await replication.refresh();
}

/**
 * Answers MinIO's `?replication-metrics`. Version 2 wraps the statistics of version 1. See
 * https://pkg.go.dev/github.com/minio/minio-go/v7/pkg/replication#MetricsV2
 */
export const getReplicationMetrics: BucketHandler = async (call) => {
  const replication = await requireReplication(call.services);
  const reports = (await replication.report(call.operation.bucket))
    .filter(hasArn);
  const stats = {
    ...statsOf(reports),
    Stats: Object.fromEntries(reports.map((report) => [
      arnOf(report),
      { ...statsOf([report]), limitInBits: report.bytesPerSecond ?? 0 },
    ])),
  };
  const queueStats = { nodes: [] };
  const uptime = Math.floor(performance.now() / 1000);
  const isWrapped = findQuery(call.request, "replication-metrics") === "2";
  return new Reply(JSON.stringify(isWrapped ? { uptime, currStats: stats, queueStats } : stats), {
    headers: { "content-type": "application/json" },
  });
};

function statsOf(reports: readonly TargetReport[]) {
  const sum = (field: "copiedObjects" | "copiedBytes" | "failedObjects" | "backlog") =>
    reports.reduce((total, report) => total + report[field], 0);
  return {
    replicationCount: sum("copiedObjects"),
    completedReplicationSize: sum("copiedBytes"),
    failed: { totals: { count: sum("failedObjects") } },
    queued: { curr: { count: sum("backlog") } },
  };
}
