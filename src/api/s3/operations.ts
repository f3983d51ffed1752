/**
 * The routing table of the S3 API. Each row has a method, a sub-resource (the query parameter that
 * selects the operation, or "" for none), the operation's name, the required permission, the
 * handler and the other accepted query parameters.
 *
 * The source is
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_Amazon_Simple_Storage_Service.html,
 * plus extensions of other servers that their clients send. Unimplemented operations have rows too,
 * so that they are never mistaken for another operation.
 */

import { S3Error } from "../../base/errors.ts";
import { abortMultipartUpload, createMultipartUpload } from "./uploads/create_upload.ts";
import { getBucketAcl, getObjectAcl, putBucketAcl, putObjectAcl } from "./acl/acl.ts";
import { deleteBucketCors, getBucketCors, preflight, putBucketCors } from "./cors.ts";
import {
  deleteBucketEncryption,
  getBucketEncryption,
  putBucketEncryption,
} from "./buckets/bucket_encryption.ts";
import {
  deleteBucketLifecycle,
  getBucketLifecycle,
  putBucketLifecycle,
} from "./buckets/bucket_lifecycle.ts";
import {
  getBucketNotification,
  putBucketNotification,
} from "./notification/bucket_notification.ts";
import {
  deleteBucketPolicy,
  getBucketPolicy,
  getBucketPolicyStatus,
  putBucketPolicy,
} from "./buckets/bucket_policy.ts";
import { getBucketQuota, putBucketQuota } from "./buckets/bucket_quota.ts";
import { deleteBucket, getBucketLocation, headBucket } from "./buckets/bucket_settings.ts";
import {
  deleteBucketTagging,
  getBucketTagging,
  listTagsForResource,
  putBucketTagging,
  tagResource,
  untagResource,
} from "./buckets/bucket_tagging.ts";
import { getBucketVersioning, putBucketVersioning } from "./buckets/bucket_versioning.ts";
import {
  deleteBucketOwnershipControls,
  deletePublicAccessBlock,
  getBucketOwnershipControls,
  getPublicAccessBlock,
  putBucketOwnershipControls,
  putPublicAccessBlock,
} from "./buckets/public_access.ts";
import {
  answerList,
  answerWith,
  getBucketAccelerate,
  getBucketRequestPayment,
  putBucketAccelerate,
  putBucketRequestPayment,
  refuseWith,
} from "./buckets/idle_settings.ts";
import type { Call, Handler } from "./call.ts";
import { completeMultipartUpload } from "./uploads/complete_upload.ts";
import { copyObject } from "./objects/copy_object.ts";
import { createBucket } from "./buckets/create_bucket.ts";
import { deleteObjects } from "./objects/delete_objects.ts";
import { deleteObject } from "./objects/delete_object.ts";
import { getObject, headObject, OVERRIDE_PARAMETERS } from "./objects/get_object.ts";
import { listBuckets } from "./buckets/list_buckets.ts";
import { listenBucketNotification, listenNotification } from "./notification/listen.ts";
import { listObjectVersions } from "./listing/list_object_versions.ts";
import { listObjects, listObjectsV2 } from "./listing/list_objects.ts";
import { listParts } from "./uploads/list_parts.ts";
import { listMultipartUploads } from "./uploads/list_uploads.ts";
import { getObjectAttributes } from "./objects/object_attributes.ts";
import { getObjectLockConfiguration, putObjectLockConfiguration } from "./lock/bucket_lock.ts";
import {
  getObjectLegalHold,
  getObjectRetention,
  putObjectLegalHold,
  putObjectRetention,
} from "./lock/object_lock.ts";
import {
  deleteObjectTagging,
  getObjectTagging,
  putObjectTagging,
} from "./objects/object_tagging.ts";
import { getBucketLogging, putBucketLogging } from "./access_log/bucket_logging.ts";
import type {
  BucketOperation,
  Need,
  ObjectOperation,
  Operation,
  ServiceOperation,
} from "../protocol/operation.ts";
import { postObject } from "./forms/post_object.ts";
import type { Reply } from "../protocol/reply.ts";
import { putObject } from "./objects/put_object.ts";
import { uploadPart, uploadPartCopy } from "./uploads/upload_part.ts";
import {
  deleteBucketWebsite,
  getBucketWebsite,
  putBucketWebsite,
} from "./website/bucket_website.ts";
import type { RefusedResource } from "./refusals.ts";
import { leaf } from "../protocol/xml.ts";
import {
  deleteBucketReplication,
  getBucketReplication,
  getReplicationMetrics,
  putBucketReplication,
} from "./replication/bucket_replication.ts";

export type Method = "GET" | "HEAD" | "PUT" | "POST" | "DELETE" | "OPTIONS";

interface OperationName {
  readonly method: Method;
  readonly subResource: string;
  readonly name: string;
}

export interface ImplementedEntry<O extends Operation> extends OperationName {
  readonly implementation: {
    readonly need: Need;
    readonly handler: Handler<O>;
    /** The accepted query parameters other than the sub-resource. */
    readonly parameters: readonly string[];
  };
}

/** An S3 operation that zs3 does not implement. */
export interface MissingEntry extends OperationName {
  readonly subResource: RefusedResource;
  readonly implementation?: undefined;
}

export type Entry<O extends Operation> = ImplementedEntry<O> | MissingEntry;

const LISTING = ["prefix", "delimiter", "encoding-type"];
const LISTENING = ["prefix", "suffix", "ping"];
const STS_PARAMETERS = [
  ...["Version", "DurationSeconds", "Policy", "RoleArn", "RoleSessionName", "WebIdentityToken"],
];
const ONE_OBJECT = ["versionId", "partNumber", ...OVERRIDE_PARAMETERS];

export const SERVICE_OPERATIONS: readonly Entry<ServiceOperation>[] = [
  row("GET", "", "ListBuckets", "signed", listBuckets, [
    "prefix",
    "max-buckets",
    "continuation-token",
    "bucket-region",
  ]),
  row("OPTIONS", "", "PreflightService", "open", preflight),
  // IAM and STS. GDAL and some clients of MinIO send the parameters in the URL.
  row("POST", "", "Action", "open", answerAction),
  row("POST", "Action", "Action", "open", answerAction, STS_PARAMETERS),
  row("GET", "Action", "Action", "open", answerAction, STS_PARAMETERS),
  row("GET", "events", "ListenNotification", "signed", listenNotification, LISTENING),
];

export const BUCKET_OPERATIONS: readonly Entry<BucketOperation>[] = [
  row("GET", "", "ListObjects", "list", listObjects, [...LISTING, "marker", "max-keys"]),
  row("HEAD", "", "HeadBucket", "list", headBucket),
  row("PUT", "", "CreateBucket", "create", createBucket),
  row("DELETE", "", "DeleteBucket", "own", deleteBucket),
  row("POST", "", "PostObject", "open", postObject),
  row("OPTIONS", "", "PreflightBucket", "open", preflight),
  row("POST", "delete", "DeleteObjects", "write", deleteObjects),

  row("GET", "list-type", "ListObjectsV2", "list", listObjectsV2, [
    ...LISTING,
    "max-keys",
    "continuation-token",
    "start-after",
    "fetch-owner",
  ]),
  row("GET", "versions", "ListObjectVersions", "listAll", listObjectVersions, [
    ...LISTING,
    "max-keys",
    "key-marker",
    "version-id-marker",
  ]),
  row("GET", "uploads", "ListMultipartUploads", "listAll", listMultipartUploads, [
    ...LISTING,
    "max-uploads",
    "key-marker",
    "upload-id-marker",
  ]),

  row("GET", "location", "GetBucketLocation", "list", getBucketLocation),
  row("GET", "acl", "GetBucketAcl", "inspect", getBucketAcl),
  row("PUT", "acl", "PutBucketAcl", "own", putBucketAcl),
  row("GET", "cors", "GetBucketCors", "inspect", getBucketCors),
  row("PUT", "cors", "PutBucketCors", "own", putBucketCors),
  row("DELETE", "cors", "DeleteBucketCors", "own", deleteBucketCors),
  row("GET", "tagging", "GetBucketTagging", "inspect", getBucketTagging),
  row("PUT", "tagging", "PutBucketTagging", "own", putBucketTagging),
  row("DELETE", "tagging", "DeleteBucketTagging", "own", deleteBucketTagging),
  row("GET", "policy", "GetBucketPolicy", "inspect", getBucketPolicy),
  row("DELETE", "policy", "DeleteBucketPolicy", "own", deleteBucketPolicy),
  row("PUT", "policy", "PutBucketPolicy", "own", putBucketPolicy),
  row("GET", "policyStatus", "GetBucketPolicyStatus", "inspect", getBucketPolicyStatus),

  row("GET", "lifecycle", "GetBucketLifecycleConfiguration", "inspect", getBucketLifecycle),
  row("PUT", "lifecycle", "PutBucketLifecycleConfiguration", "own", putBucketLifecycle),
  row("DELETE", "lifecycle", "DeleteBucketLifecycle", "own", deleteBucketLifecycle),

  row(
    "GET",
    "ownershipControls",
    "GetBucketOwnershipControls",
    "inspect",
    getBucketOwnershipControls,
  ),
  row("PUT", "ownershipControls", "PutBucketOwnershipControls", "own", putBucketOwnershipControls),
  row(
    "DELETE",
    "ownershipControls",
    "DeleteBucketOwnershipControls",
    "own",
    deleteBucketOwnershipControls,
  ),
  row("GET", "publicAccessBlock", "GetPublicAccessBlock", "inspect", getPublicAccessBlock),
  row("PUT", "publicAccessBlock", "PutPublicAccessBlock", "own", putPublicAccessBlock),
  row("DELETE", "publicAccessBlock", "DeletePublicAccessBlock", "own", deletePublicAccessBlock),

  row("GET", "object-lock", "GetObjectLockConfiguration", "inspect", getObjectLockConfiguration),
  row("PUT", "object-lock", "PutObjectLockConfiguration", "own", putObjectLockConfiguration),

  row("GET", "logging", "GetBucketLogging", "inspect", getBucketLogging),
  row("PUT", "logging", "PutBucketLogging", "own", putBucketLogging),
  row("GET", "website", "GetBucketWebsite", "inspect", getBucketWebsite),
  row("PUT", "website", "PutBucketWebsite", "own", putBucketWebsite),
  row("DELETE", "website", "DeleteBucketWebsite", "own", deleteBucketWebsite),
  row(
    "GET",
    "notification",
    "GetBucketNotificationConfiguration",
    "inspect",
    getBucketNotification,
  ),
  row("PUT", "notification", "PutBucketNotificationConfiguration", "own", putBucketNotification),

  row("GET", "accelerate", "GetBucketAccelerateConfiguration", "inspect", getBucketAccelerate),
  row("PUT", "accelerate", "PutBucketAccelerateConfiguration", "own", putBucketAccelerate),
  row("GET", "requestPayment", "GetBucketRequestPayment", "inspect", getBucketRequestPayment),
  row("PUT", "requestPayment", "PutBucketRequestPayment", "own", putBucketRequestPayment),

  // Extensions that AWS S3 does not have.
  row("GET", "quota", "GetBucketQuota", "inspect", getBucketQuota),
  row("PUT", "quota", "PutBucketQuota", "own", putBucketQuota),

  // AWS's S3 Control API. buckets/bucket_tagging.ts rewrites its requests to this form.
  row("GET", "resource-tags", "ListTagsForResource", "inspect", listTagsForResource),
  row("POST", "resource-tags", "TagResource", "own", tagResource),
  row("DELETE", "resource-tags", "UntagResource", "own", untagResource),

  // `unset` rows read unimplemented settings, and respond as if these were never configured.
  unset("abac", "GetBucketAbac", answerWith("AbacStatus", leaf("Status", "Disabled"))),
  missing("PUT", "abac", "PutBucketAbac"),
  ...unsetNoun(
    "analytics",
    "BucketAnalyticsConfiguration",
    answerList("ListBucketAnalyticsConfigurationsResult"),
  ),
  unset(
    "default-storage-class",
    "GetBucketDefaultStorageClass",
    answerWith("DefaultStorageClassConfiguration", leaf("DefaultStorageClass", "STANDARD")),
  ),
  missing("PUT", "default-storage-class", "PutBucketDefaultStorageClass"),
  row("GET", "encryption", "GetBucketEncryption", "inspect", getBucketEncryption),
  row("PUT", "encryption", "PutBucketEncryption", "own", putBucketEncryption),
  row("DELETE", "encryption", "DeleteBucketEncryption", "own", deleteBucketEncryption),
  ...unsetNoun(
    "intelligent-tiering",
    "BucketIntelligentTieringConfiguration",
    answerList("ListIntelligentTieringConfigurationsResult"),
  ),
  ...unsetNoun(
    "inventory",
    "BucketInventoryConfiguration",
    answerList("ListInventoryConfigurationsResult"),
  ),
  unset(
    "metadataConfiguration",
    "GetBucketMetadataConfiguration",
    refuseWith("MetadataConfigurationNotFound"),
  ),
  missing("POST", "metadataConfiguration", "CreateBucketMetadataConfiguration"),
  missing("DELETE", "metadataConfiguration", "DeleteBucketMetadataConfiguration"),
  unset(
    "metadataTable",
    "GetBucketMetadataTableConfiguration",
    refuseWith("MetadataConfigurationNotFound"),
  ),
  missing("POST", "metadataTable", "CreateBucketMetadataTableConfiguration"),
  missing("DELETE", "metadataTable", "DeleteBucketMetadataTableConfiguration"),
  ...unsetNoun(
    "metrics",
    "BucketMetricsConfiguration",
    answerList("ListMetricsConfigurationsResult"),
  ),
  row("GET", "replication", "GetBucketReplication", "inspect", getBucketReplication),
  row("PUT", "replication", "PutBucketReplication", "own", putBucketReplication),
  row("DELETE", "replication", "DeleteBucketReplication", "own", deleteBucketReplication),
  row("GET", "versioning", "GetBucketVersioning", "inspect", getBucketVersioning),
  row("PUT", "versioning", "PutBucketVersioning", "own", putBucketVersioning),

  row("GET", "events", "ListenBucketNotification", "listAll", listenBucketNotification, LISTENING),
  missing("PUT", "metadataAnnotationTable", "UpdateBucketMetadataAnnotationTableConfiguration"),
  missing("PUT", "metadataInventoryTable", "UpdateBucketMetadataInventoryTableConfiguration"),
  missing("PUT", "metadataJournalTable", "UpdateBucketMetadataJournalTableConfiguration"),
  row("GET", "replication-metrics", "GetBucketReplicationMetrics", "own", getReplicationMetrics),
  missing("PUT", "replication-reset", "ResetBucketReplicationStart"),
  missing("GET", "session", "CreateSession"),
];

export const OBJECT_OPERATIONS: readonly Entry<ObjectOperation>[] = [
  row("GET", "", "GetObject", "read", getObject, ONE_OBJECT),
  row("HEAD", "", "HeadObject", "read", headObject, ONE_OBJECT),
  row("PUT", "", "PutObject", "write", putObject),
  row("DELETE", "", "DeleteObject", "write", deleteObject, ["versionId"]),
  row("OPTIONS", "", "PreflightObject", "open", preflight),
  row("GET", "attributes", "GetObjectAttributes", "read", getObjectAttributes, ["versionId"]),

  row("GET", "acl", "GetObjectAcl", "inspect", getObjectAcl, ["versionId"]),
  row("PUT", "acl", "PutObjectAcl", "write", putObjectAcl, ["versionId"]),
  row("GET", "tagging", "GetObjectTagging", "inspect", getObjectTagging, ["versionId"]),
  row("PUT", "tagging", "PutObjectTagging", "write", putObjectTagging, ["versionId"]),
  row("DELETE", "tagging", "DeleteObjectTagging", "write", deleteObjectTagging, ["versionId"]),
  row("GET", "legal-hold", "GetObjectLegalHold", "inspect", getObjectLegalHold, ["versionId"]),
  row("PUT", "legal-hold", "PutObjectLegalHold", "own", putObjectLegalHold, ["versionId"]),
  row("GET", "retention", "GetObjectRetention", "inspect", getObjectRetention, ["versionId"]),
  row("PUT", "retention", "PutObjectRetention", "write", putObjectRetention, ["versionId"]),

  row("POST", "uploads", "CreateMultipartUpload", "write", createMultipartUpload),
  row("PUT", "uploadId", "UploadPart", "write", uploadPart, ["partNumber"]),
  row("POST", "uploadId", "CompleteMultipartUpload", "write", completeMultipartUpload),
  row("DELETE", "uploadId", "AbortMultipartUpload", "write", abortMultipartUpload),
  row("GET", "uploadId", "ListParts", "inspect", listParts, [
    "max-parts",
    "part-number-marker",
    "encoding-type",
  ]),

  missing("GET", "annotation", "GetObjectAnnotation"),
  missing("PUT", "annotation", "PutObjectAnnotation"),
  missing("DELETE", "annotation", "DeleteObjectAnnotation"),
  missing("POST", "append", "AppendObject"),
  missing("PUT", "append", "AppendObject"),
  missing("PUT", "encryption", "UpdateObjectEncryption"),
  missing("GET", "lambdaArn", "GetObject through Object Lambda"),
  missing("PUT", "renameObject", "RenameObject"),
  missing("POST", "restore", "RestoreObject"),
  missing("POST", "select", "SelectObjectContent"),
  missing("GET", "torrent", "GetObjectTorrent"),
];

/** The operations that replace PutObject and UploadPart when `x-amz-copy-source` is present. */
export const COPIES: readonly Entry<ObjectOperation>[] = [
  row("PUT", "", "CopyObject", "write", copyObject),
  row("PUT", "uploadId", "UploadPartCopy", "write", uploadPartCopy, ["partNumber"]),
];

function answerAction(call: Call<ServiceOperation>): Promise<Reply> {
  const { services } = call;
  if (services.answerAction === undefined) throw new S3Error("NotImplemented");
  return services.answerAction(call);
}

function row<O extends Operation>(
  method: Method,
  subResource: string,
  name: string,
  need: Need,
  handler: Handler<O>,
  parameters: readonly string[] = [],
): Entry<O> {
  return { method, subResource, name, implementation: { need, handler, parameters } };
}

/** Returns a row for an unimplemented operation. refusals.ts suggests an alternative. */
function missing(method: Method, subResource: RefusedResource, name: string): MissingEntry {
  return { method, subResource, name };
}

function unset(
  subResource: string,
  name: string,
  handler: Handler<BucketOperation>,
): Entry<BucketOperation> {
  return row("GET", subResource, name, "inspect", handler, ["id", "continuation-token"]);
}

/** Returns the Get, Put and Delete rows of an unimplemented bucket setting. */
function unsetNoun(
  subResource: RefusedResource,
  noun: string,
  handler: Handler<BucketOperation>,
): Entry<BucketOperation>[] {
  return [
    unset(subResource, `Get${noun}`, handler),
    missing("PUT", subResource, `Put${noun}`),
    missing("DELETE", subResource, `Delete${noun}`),
  ];
}
