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
  GetBucketEncryption: "GetEncryptionConfiguration",
  PutBucketEncryption: "PutEncryptionConfiguration",
  DeleteBucketEncryption: "PutEncryptionConfiguration",
  ...Object.fromEntries(
    ["Analytics", "IntelligentTiering", "Inventory", "Metrics"].flatMap((noun) => [
      [`GetBucket${noun}Configuration`, `Get${noun}Configuration`],
      [`PutBucket${noun}Configuration`, `Put${noun}Configuration`],
      [`DeleteBucket${noun}Configuration`, `Put${noun}Configuration`],
    ]),
  ),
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

/**
 * MinIO's own actions. zs3 lacks their operations, or does not ask a bucket policy about them.
 * MinIO's DeleteBucketCors is left out on purpose: zs3 has that operation and requires
 * PutBucketCORS for it, so a Deny of MinIO's name would deny nothing.
 */
export const MINIO_ACTIONS = [
  ...["ForceDeleteBucket", "HeadBucket", "ListAllMyBuckets", "ListenNotification"],
  ...["PutObjectFanOut", "ResetBucketReplicationState", "GetBucketQOS", "PutBucketQOS"],
];

/** The actions of AWS for features that zs3 lacks. They are valid, and never apply here. */
const OTHER_AWS_ACTIONS = `
  AllowVendedLogDeliveryForResource AssociateAccessGrantsIdentityCenter CreateAccessGrant
  CreateAccessGrantsInstance CreateAccessGrantsLocation CreateAccessPoint
  CreateAccessPointForObjectLambda CreateBucketMetadataTableConfiguration CreateJob
  CreateMultiRegionAccessPoint CreateStorageLensGroup DeleteAccessGrant DeleteAccessGrantsInstance
  DeleteAccessGrantsInstanceResourcePolicy DeleteAccessGrantsLocation DeleteAccessPoint
  DeleteAccessPointForObjectLambda DeleteAccessPointPolicy DeleteAccessPointPolicyForObjectLambda
  DeleteBucketMetadataTableConfiguration DeleteJobTagging DeleteMultiRegionAccessPoint
  DeleteObjectAnnotation DeleteObjectVersionAnnotation DeleteStorageLensConfiguration
  DeleteStorageLensConfigurationTagging DeleteStorageLensGroup DescribeJob
  DescribeMultiRegionAccessPointOperation DissociateAccessGrantsIdentityCenter GetAccessGrant
  GetAccessGrantsInstance GetAccessGrantsInstanceForPrefix GetAccessGrantsInstanceResourcePolicy
  GetAccessGrantsLocation GetAccessPoint GetAccessPointConfigurationForObjectLambda
  GetAccessPointForObjectLambda GetAccessPointPolicy GetAccessPointPolicyForObjectLambda
  GetAccessPointPolicyStatus GetAccessPointPolicyStatusForObjectLambda GetAccountPublicAccessBlock
  GetDataAccess GetJobTagging GetMultiRegionAccessPoint GetMultiRegionAccessPointPolicy
  GetMultiRegionAccessPointPolicyStatus GetMultiRegionAccessPointRoutes GetObjectAnnotation
  GetObjectVersionAnnotation GetObjectVersionAnnotationForReplication GetStorageLensConfiguration
  GetStorageLensConfigurationTagging GetStorageLensDashboard GetStorageLensGroup ListAccessGrants
  ListAccessGrantsInstances ListAccessGrantsLocations ListAccessPoints
  ListAccessPointsForObjectLambda ListCallerAccessGrants ListJobs ListMultiRegionAccessPoints
  ListObjectAnnotations ListObjectVersionAnnotations ListStorageLensConfigurations
  ListStorageLensGroups PauseReplication PutAccessGrantsInstanceResourcePolicy
  PutAccessPointConfigurationForObjectLambda PutAccessPointPolicy
  PutAccessPointPolicyForObjectLambda PutAccessPointPublicAccessBlock PutAccountPublicAccessBlock
  PutJobTagging PutMultiRegionAccessPointPolicy PutObjectAnnotation PutObjectVersionAnnotation
  PutStorageLensConfiguration PutStorageLensConfigurationTagging ReplicateObjectAnnotation
  SubmitMultiRegionAccessPointRoutes UpdateAccessGrantsLocation
  UpdateBucketMetadataAnnotationTableConfiguration UpdateBucketMetadataInventoryTableConfiguration
  UpdateBucketMetadataJournalTableConfiguration UpdateJobPriority UpdateJobStatus
  UpdateStorageLensGroup
`.trim().split(/\s+/);

/** Every valid action, in lowercase. Each check of a policy's actions uses this list. */
export const KNOWN_ACTIONS: readonly string[] = [
  ...allActions(),
  ...MINIO_ACTIONS,
  ...OTHER_AWS_ACTIONS,
].map((name) => name.toLowerCase());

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
