/**
 * The S3 operations on a bucket's replication rules. They choose among the targets that an
 * administrator has added, because S3's document has no place for an address or credentials.
 */

import { STATUS_CODE } from "@std/http/status";
import { S3Error } from "../../../base/errors.ts";
import { findQuery } from "../../../base/http/incoming_request.ts";
import type { TargetReport } from "../../../jobs/replication/target_report.ts";
import { hasArn, ruleTargets, targetsOf } from "../../../store/rules/replication_targets.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { requireAction } from "../../access/authorize_admin.ts";
import { requireBucket } from "../buckets/bucket.ts";
import type { Call, Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlReply } from "../../protocol/xml.ts";
import { requireReplication } from "./add_target.ts";
import {
  arnOf,
  type DocumentRule,
  parseReplicationXml,
  replicationDocument,
  resolveDestination,
} from "./replication_document.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketReplication.html */
export const getBucketReplication: Handler<BucketOperation> = async ({ operation, services }) => {
  const { settings } = await requireBucket(services.store, operation.bucket);
  const targets = ruleTargets(targetsOf(settings));
  if (targets.some(({ rules }) => rules.length > 0)) return xmlReply(replicationDocument(targets));
  const details = { BucketName: operation.bucket };
  throw new S3Error("ReplicationConfigurationNotFoundError", { details });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketReplication.html */
export const putBucketReplication: Handler<BucketOperation> = async (call) => {
  await setRules(call, parseReplicationXml(await readSmallBody(call.payload)));
  return new Reply(null);
};

/**
 * Removes the rules. The targets stay, so that PutBucketReplication can use them again.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketReplication.html
 */
export const deleteBucketReplication: Handler<BucketOperation> = async (call) => {
  await setRules(call, []);
  // minio-go treats S3's status as a failure, because MinIO answers 200.
  const isMinioGo = call.request.headers.get("user-agent")?.includes("minio-go");
  return new Reply(null, { status: isMinioGo ? STATUS_CODE.OK : STATUS_CODE.NoContent });
};

/**
 * Requires an administrator. Otherwise a bucket's owner could end its off-site copy, or make its
 * deletions reach that copy.
 */
async function setRules(
  { operation, request, caller, services }: Call<BucketOperation>,
  rules: readonly DocumentRule[],
): Promise<void> {
  if (caller.kind === "anonymous") throw new S3Error("AccessDenied");
  await requireAction({ request, caller, services }, "SetBucketTarget");
  const replication = requireReplication(services);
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
export const getReplicationMetrics: Handler<BucketOperation> = async (call) => {
  const reports = (await requireReplication(call.services).report(call.operation.bucket))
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
