/**
 * The routing table of the S3 API. Each row has a method, a sub-resource (the query parameter that
 * selects the operation, or "" for none), the operation's name, the required permission, the
 * handler and the other query parameters that it reads.
 *
 * The source is
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_Operations_Amazon_Simple_Storage_Service.html,
 * plus extensions of other servers that their clients send. Unimplemented operations have rows too,
 * so that they are never mistaken for another operation.
 */

import { S3Error } from "../../base/errors.ts";
import { abortMultipartUpload, createMultipartUpload } from "./uploads/create_upload.ts";
import { BUCKET_ACL, OBJECT_ACL } from "./acl/acl.ts";
import { preflight } from "./cors.ts";
import { getBucketPolicyStatus, POLICY } from "./buckets/bucket_policy.ts";
import { deleteBucket, getBucketLocation, headBucket } from "./buckets/bucket_settings.ts";
import {
  listTagsForResource,
  TAGGING,
  tagResource,
  untagResource,
} from "./buckets/bucket_tagging.ts";
import {
  ACCELERATE,
  answerList,
  answerWith,
  refuseWith,
  REQUEST_PAYMENT,
} from "./buckets/idle_settings.ts";
import type { BucketHandler, Call, Handler, Setting } from "./call.ts";
import { completeMultipartUpload } from "./uploads/complete_upload.ts";
import { copyObject } from "./objects/copy_object.ts";
import { createBucket } from "./buckets/create_bucket.ts";
import { deleteObject, deleteObjects } from "./objects/delete_objects.ts";
import { getObject, headObject, OVERRIDE_PARAMETERS } from "./objects/get_object.ts";
import { listBuckets } from "./buckets/list_buckets.ts";
import { listenBucketNotification, listenNotification } from "./notification/listen.ts";
import { listObjectVersions } from "./listing/list_object_versions.ts";
import { listObjects, listObjectsV2 } from "./listing/list_objects.ts";
import { listParts } from "./uploads/list_parts.ts";
import { listMultipartUploads } from "./uploads/list_uploads.ts";
import { getObjectAttributes } from "./objects/object_attributes.ts";
import type {
  BucketOperation,
  Need,
  ObjectOperation,
  Operation,
  ServiceOperation,
} from "../protocol/operation.ts";
import { withPlainSseS3 } from "./minio_go.ts";
import { postObject } from "./forms/post_object.ts";
import type { Reply } from "../protocol/reply.ts";
import { putObject } from "./objects/put_object.ts";
import { renameObject } from "./objects/rename_object.ts";
import { uploadPart, uploadPartCopy } from "./uploads/upload_part.ts";
import type { RefusedResource } from "./refusals.ts";
import { getReplicationMetrics, REPLICATION } from "./replication/bucket_replication.ts";
import { CORS } from "./buckets/cors_rules.ts";
import { ENCRYPTION } from "./buckets/bucket_encryption.ts";
import { LIFECYCLE } from "./buckets/lifecycle_rules.ts";
import { LOGGING } from "./access_log/bucket_logging.ts";
import { NOTIFICATION } from "./notification/notification_rules.ts";
import { OBJECT_LOCK } from "./lock/bucket_lock.ts";
import { OWNERSHIP, PUBLIC_ACCESS } from "./buckets/public_access.ts";
import { QUOTA } from "./buckets/bucket_quota.ts";
import { VERSIONING } from "./buckets/bucket_versioning.ts";
import { WEBSITE } from "./website/website_document.ts";
import { LEGAL_HOLD, RETENTION } from "./lock/object_lock.ts";
import { OBJECT_TAGGING } from "./objects/object_tagging.ts";
import { restoreObject } from "./emulator/archives.ts";
import {
  STORED_NOTIFICATION,
  STORED_REPLICATION,
  storedWithIds,
} from "./emulator/stored_documents.ts";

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
    /** The query parameters that the handler sees, other than the sub-resource. */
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
const ONE_OBJECT = ["versionId", "partNumber", "x-zs3-file-time", ...OVERRIDE_PARAMETERS];

const METHODS = { Create: "POST", Put: "PUT", Delete: "DELETE" } as const;

const refuseMetadata = refuseWith("MetadataConfigurationNotFound");
const answerStandardClass = answerWith("DefaultStorageClassConfiguration", {
  DefaultStorageClass: "STANDARD",
});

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
    "marker", // For list-type=1.
    "fetch-owner",
    "metadata",
    "x-zs3-file-time",
  ]),
  row("GET", "versions", "ListObjectVersions", "listAll", listObjectVersions, [
    ...LISTING,
    "max-keys",
    "key-marker",
    "version-id-marker",
    "metadata",
  ]),
  row("GET", "uploads", "ListMultipartUploads", "listAll", listMultipartUploads, [
    ...LISTING,
    "max-uploads",
    "key-marker",
    "upload-id-marker",
  ]),

  row("GET", "location", "GetBucketLocation", "list", getBucketLocation),
  ...setting("acl", BUCKET_ACL),
  ...setting("cors", CORS),
  ...setting("tagging", TAGGING),
  ...setting("policy", POLICY),
  row("GET", "policyStatus", "GetBucketPolicyStatus", "inspect", getBucketPolicyStatus),
  ...setting("lifecycle", LIFECYCLE, "own", ["withUpdatedAt"]),
  ...setting("ownershipControls", OWNERSHIP),
  ...setting("publicAccessBlock", PUBLIC_ACCESS),
  ...setting("object-lock", OBJECT_LOCK),
  ...setting("logging", LOGGING),
  ...setting("website", WEBSITE),
  ...setting("notification", NOTIFICATION),
  ...setting("accelerate", ACCELERATE),
  ...setting("requestPayment", REQUEST_PAYMENT),
  ...setting("quota", QUOTA), // An extension that AWS S3 does not have.

  // AWS's S3 Control API. buckets/bucket_tagging.ts rewrites its requests to this form.
  row("GET", "resource-tags", "ListTagsForResource", "inspect", listTagsForResource),
  row("POST", "resource-tags", "TagResource", "own", tagResource),
  row("DELETE", "resource-tags", "UntagResource", "own", untagResource),

  ...setting("encryption", ENCRYPTION),
  ...setting("replication", REPLICATION),
  ...setting("versioning", VERSIONING),

  // Unimplemented settings, which read as if they were never configured.
  ...unset("abac", "Abac", answerWith("AbacStatus", { Status: "Disabled" }), ["Put"]),
  ...unsetList("analytics", "Analytics", "ListBucketAnalyticsConfigurationsResult"),
  ...unset("default-storage-class", "DefaultStorageClass", answerStandardClass, ["Put"]),
  ...unsetList("intelligent-tiering", "IntelligentTiering"),
  ...unsetList("inventory", "Inventory"),
  ...unset("metadataConfiguration", "MetadataConfiguration", refuseMetadata, ["Create", "Delete"]),
  ...unset("metadataTable", "MetadataTableConfiguration", refuseMetadata, ["Create", "Delete"]),
  ...unsetList("metrics", "Metrics"),

  row("GET", "events", "ListenBucketNotification", "listAll", listenBucketNotification, LISTENING),
  missing("PUT", "metadataAnnotationTable", "UpdateBucketMetadataAnnotationTableConfiguration"),
  missing("PUT", "metadataInventoryTable", "UpdateBucketMetadataInventoryTableConfiguration"),
  missing("PUT", "metadataJournalTable", "UpdateBucketMetadataJournalTableConfiguration"),
  row("GET", "replication-metrics", "GetBucketReplicationMetrics", "own", getReplicationMetrics),
  missing("GET", "minio-inventory", "GetBucketMinioInventory"),
  missing("PUT", "minio-inventory", "PutBucketMinioInventory"),
  missing("GET", "qos", "GetBucketQOS"),
  missing("PUT", "qos", "PutBucketQOS"),
  missing("GET", "qos-metrics", "GetBucketQOSMetrics"),
  missing("GET", "replication-check", "CheckBucketReplication"),
  missing("GET", "replication-reset-status", "ResetBucketReplicationStatus"),
  missing("PUT", "replication-reset", "ResetBucketReplicationStart"),
  missing("GET", "session", "CreateSession"),
];

export const OBJECT_OPERATIONS: readonly Entry<ObjectOperation>[] = [
  row("GET", "", "GetObject", "read", getObject, ONE_OBJECT),
  row("HEAD", "", "HeadObject", "read", withPlainSseS3(headObject), ONE_OBJECT),
  row("PUT", "", "PutObject", "write", putObject),
  row("DELETE", "", "DeleteObject", "write", deleteObject, ["versionId"]),
  row("OPTIONS", "", "PreflightObject", "open", preflight),
  row("GET", "attributes", "GetObjectAttributes", "read", getObjectAttributes, ["versionId"]),
  row("PUT", "renameObject", "RenameObject", "write", renameObject),

  ...setting("acl", OBJECT_ACL, "write", ["versionId"]),
  ...setting("tagging", OBJECT_TAGGING, "write", ["versionId"]),
  ...setting("legal-hold", LEGAL_HOLD, "own", ["versionId"]),
  ...setting("retention", RETENTION, "write", ["versionId"]),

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
  missing("POST", "restore", "RestoreObject"),
  missing("POST", "select", "SelectObjectContent"),
  missing("GET", "torrent", "GetObjectTorrent"),
];

/** The operations that replace PutObject and UploadPart when `x-amz-copy-source` is present. */
export const COPIES: readonly Entry<ObjectOperation>[] = [
  row("PUT", "", "CopyObject", "write", copyObject),
  row("PUT", "uploadId", "UploadPartCopy", "write", uploadPartCopy, ["partNumber"]),
];

/** The operations that `zs3 localstack` adds or replaces. */
export const EMULATED_BUCKET_OPERATIONS: readonly Entry<BucketOperation>[] = [
  ...setting("notification", STORED_NOTIFICATION),
  ...setting("replication", STORED_REPLICATION),
  ...storedList("analytics", "Analytics", "ListBucketAnalyticsConfigurationsResult"),
  ...storedList("intelligent-tiering", "IntelligentTiering"),
  ...storedList("inventory", "Inventory"),
  ...storedList("metrics", "Metrics"),
];

export const EMULATED_OBJECT_OPERATIONS: readonly Entry<ObjectOperation>[] = [
  row("POST", "restore", "RestoreObject", "write", restoreObject, ["versionId"]),
];

export const ALL_OPERATIONS: readonly Entry<never>[] = [
  ...SERVICE_OPERATIONS,
  ...BUCKET_OPERATIONS,
  ...OBJECT_OPERATIONS,
  ...COPIES,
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

/** Returns the rows of a setting. Reading it needs `inspect`, and any change needs `need`. */
function setting<O extends Operation>(
  subResource: string,
  handlers: Setting<O>,
  need: Need = "own",
  parameters?: readonly string[],
): Entry<O>[] {
  return Object.entries(handlers).map(([name, handler]) =>
    name.startsWith("Get")
      ? row("GET", subResource, name, "inspect", handler, parameters)
      : row(name.startsWith("Put") ? "PUT" : "DELETE", subResource, name, need, handler, parameters)
  );
}

/** Returns the rows of an unimplemented bucket setting. `read` answers its Get operation. */
function unset(
  subResource: RefusedResource,
  noun: string,
  read: BucketHandler,
  verbs: readonly (keyof typeof METHODS)[],
): Entry<BucketOperation>[] {
  return [
    row("GET", subResource, `GetBucket${noun}`, "inspect", read, ["id", "continuation-token"]),
    ...verbs.map((verb) => missing(METHODS[verb], subResource, `${verb}Bucket${noun}`)),
  ];
}

/** Works like `unset`, for a setting of which a bucket can have several. */
function unsetList(
  subResource: RefusedResource,
  noun: string,
  root = `List${noun}ConfigurationsResult`,
) {
  return unset(subResource, `${noun}Configuration`, answerList(root), ["Put", "Delete"]);
}

/** Returns the rows that replace those of `unsetList` in `zs3 localstack`. */
function storedList(subResource: string, noun: string, root = `List${noun}ConfigurationsResult`) {
  return setting(subResource, storedWithIds(noun, root), "own", ["id", "continuation-token"]);
}
