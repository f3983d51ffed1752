/**
 * The S3 operations on a bucket's replication rules. They choose among the targets that an
 * administrator has added, because S3's document has no place for an address or credentials.
 */

import { STATUS_CODE } from "@std/http/status";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import { targetsOf } from "../../../store/rules/replication_targets.ts";
import { readSmallBody } from "../../auth/body/payload.ts";
import { requireAction } from "../../access/authorize_admin.ts";
import { requireBucket } from "../buckets/bucket.ts";
import type { Call, Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { xmlReply } from "../../protocol/xml.ts";
import { requireReplication } from "./add_target.ts";
import {
  type DocumentRule,
  parseReplicationXml,
  replicationDocument,
  resolveDestination,
} from "./replication_document.ts";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketReplication.html */
export const getBucketReplication: Handler<BucketOperation> = async ({ operation, services }) => {
  const targets = targetsOf((await requireBucket(services.store, operation.bucket)).settings);
  if (targets.some(({ rules }) => rules.length > 0)) return xmlReply(replicationDocument(targets));
  const details = { BucketName: operation.bucket };
  throw new S3Error("ReplicationConfigurationNotFoundError", { details });
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketReplication.html */
export const putBucketReplication: Handler<BucketOperation> = async (call) => {
  await setRules(call, parseReplicationXml(await readSmallBody(call.payload, LIMITS.xmlBytesMax)));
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
