/**
 * The names of the policy actions of S3, without their prefix:
 * https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazons3.html
 */

/** The action of each operation whose action name differs from the operation name. */
export const OPERATION_ACTIONS: Readonly<Record<string, string>> = {
  HeadObject: "GetObject",
  CreateMultipartUpload: "PutObject",
  UploadPart: "PutObject",
  UploadPartCopy: "PutObject",
  CompleteMultipartUpload: "PutObject",
  CopyObject: "PutObject",
  RenameObject: "PutObject",
  ListParts: "ListMultipartUploadParts",
  DeleteObjects: "DeleteObject",
  ListObjects: "ListBucket",
  ListObjectsV2: "ListBucket",
  HeadBucket: "ListBucket",
  ListObjectVersions: "ListBucketVersions",
  ListMultipartUploads: "ListBucketMultipartUploads",
  GetBucketCors: "GetBucketCORS",
  PutBucketCors: "PutBucketCORS",
  DeleteBucketCors: "PutBucketCORS",
  DeleteBucketTagging: "PutBucketTagging",
  ListTagsForResource: "GetBucketTagging",
  TagResource: "PutBucketTagging",
  UntagResource: "PutBucketTagging",
  GetBucketLifecycleConfiguration: "GetLifecycleConfiguration",
  PutBucketLifecycleConfiguration: "PutLifecycleConfiguration",
  DeleteBucketLifecycle: "PutLifecycleConfiguration",
  GetPublicAccessBlock: "GetBucketPublicAccessBlock",
  PutPublicAccessBlock: "PutBucketPublicAccessBlock",
  DeletePublicAccessBlock: "PutBucketPublicAccessBlock",
  DeleteBucketOwnershipControls: "PutBucketOwnershipControls",
  GetBucketAccelerateConfiguration: "GetAccelerateConfiguration",
  PutBucketAccelerateConfiguration: "PutAccelerateConfiguration",
  GetBucketAnalyticsConfiguration: "GetAnalyticsConfiguration",
  GetBucketEncryption: "GetEncryptionConfiguration",
  PutBucketEncryption: "PutEncryptionConfiguration",
  DeleteBucketEncryption: "PutEncryptionConfiguration",
  GetBucketIntelligentTieringConfiguration: "GetIntelligentTieringConfiguration",
  GetBucketInventoryConfiguration: "GetInventoryConfiguration",
  GetBucketMetricsConfiguration: "GetMetricsConfiguration",
  GetBucketNotificationConfiguration: "GetBucketNotification",
  PutBucketNotificationConfiguration: "PutBucketNotification",
  GetBucketReplication: "GetReplicationConfiguration",
  GetBucketReplicationMetrics: "GetReplicationConfiguration",
  PutBucketReplication: "PutReplicationConfiguration",
  DeleteBucketReplication: "PutReplicationConfiguration",
  GetObjectLockConfiguration: "GetBucketObjectLockConfiguration",
  PutObjectLockConfiguration: "PutBucketObjectLockConfiguration",
};

const OBJECT_ACTIONS = new Set([
  ...["", "Acl", "Tagging", "Attributes"].flatMap((noun) => [
    `GetObject${noun}`,
    `GetObjectVersion${noun}`,
  ]),
  ...["Acl", "Tagging"].flatMap((noun) => [`PutObject${noun}`, `PutObjectVersion${noun}`]),
  ...["", "Tagging"].flatMap((noun) => [`DeleteObject${noun}`, `DeleteObjectVersion${noun}`]),
  "PutObject",
  "GetObjectTorrent",
  "GetObjectVersionTorrent",
  "GetObjectVersionForReplication",
  "GetObjectLegalHold",
  "PutObjectLegalHold",
  "GetObjectRetention",
  "PutObjectRetention",
  "BypassGovernanceRetention",
  "AbortMultipartUpload",
  "ListMultipartUploadParts",
  "RestoreObject",
  "ReplicateObject",
  "ReplicateDelete",
  "ReplicateTags",
  "ObjectOwnerOverrideToBucketOwner",
  "InitiateReplication",
  "UpdateObjectEncryption",
]);

const BUCKET_ACTIONS = new Set([
  ...["Bucket", "BucketVersions", "BucketMultipartUploads"].map((noun) => `List${noun}`),
  ...[
    ...["BucketAcl", "BucketCORS", "BucketLogging", "BucketNotification", "BucketAbac"],
    ...["BucketObjectLockConfiguration", "BucketOwnershipControls", "BucketPolicy"],
    ...["BucketPublicAccessBlock", "BucketRequestPayment", "BucketTagging", "BucketVersioning"],
    ...["BucketWebsite", "AccelerateConfiguration", "AnalyticsConfiguration"],
    "BucketQuota", // A Huawei extension.
    ...["EncryptionConfiguration", "IntelligentTieringConfiguration", "InventoryConfiguration"],
    ...["LifecycleConfiguration", "MetricsConfiguration", "ReplicationConfiguration"],
  ].flatMap((noun) => [`Get${noun}`, `Put${noun}`]),
  ...["GetBucketLocation", "GetBucketPolicyStatus", "GetBucketDefaultStorageClass"],
  ...["GetBucketMetadataConfiguration", "GetBucketMetadataTableConfiguration"],
  ...["CreateBucket", "DeleteBucket", "DeleteBucketPolicy", "DeleteBucketWebsite"],
  ...["ListTagsForResource", "TagResource", "UntagResource"],
  ...["CreateSession", "ListenBucketNotification"], // The latter is a MinIO extension.
]);

/** MinIO's own actions. zs3 lacks their operations, or does not ask a bucket policy about them. */
export const MINIO_ACTIONS = [
  ...["ForceDeleteBucket", "HeadBucket", "ListAllMyBuckets", "ListenNotification"],
  ...["PutObjectFanOut", "ResetBucketReplicationState"],
];

export type ActionKind = "object" | "bucket";

/** Returns the resource type that an action applies to, or undefined for an unknown action. */
export function kindOfAction(name: string): ActionKind | undefined {
  const isNamed = (known: string) => known.toLowerCase() === name.toLowerCase();
  if ([...OBJECT_ACTIONS].some(isNamed)) return "object";
  return [...BUCKET_ACTIONS].some(isNamed) ? "bucket" : undefined;
}

export function allActions(): readonly string[] {
  return [...OBJECT_ACTIONS, ...BUCKET_ACTIONS];
}
