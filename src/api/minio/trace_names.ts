/** MinIO's names for the operations that it does not name as S3 does. */

const MINIO_NAMES: ReadonlyMap<string, string> = new Map([
  ["CreateBucket", "PutBucket"],
  ["CreateMultipartUpload", "NewMultipartUpload"],
  ["DeleteBucketReplication", "DeleteBucketReplicationConfig"],
  ["DeleteObjects", "DeleteMultipleObjects"],
  ["GetBucketAccelerateConfiguration", "GetBucketAccelerate"],
  ["GetBucketAcl", "GetBucketACL"],
  ["GetBucketLifecycleConfiguration", "GetBucketLifecycle"],
  ["GetBucketNotificationConfiguration", "GetBucketNotification"],
  ["GetBucketReplication", "GetBucketReplicationConfig"],
  ["GetObjectAcl", "GetObjectACL"],
  ["GetObjectLockConfiguration", "GetBucketObjectLockConfig"],
  ["ListenBucketNotification", "ListenNotification"],
  ["ListObjects", "ListObjectsV1"],
  ["ListParts", "ListObjectParts"],
  ["PostObject", "PostPolicyBucket"],
  ["PutBucketAcl", "PutBucketACL"],
  ["PutBucketLifecycleConfiguration", "PutBucketLifecycle"],
  ["PutBucketNotificationConfiguration", "PutBucketNotification"],
  ["PutBucketReplication", "PutBucketReplicationConfig"],
  ["PutObjectAcl", "PutObjectACL"],
  ["PutObjectLockConfiguration", "PutBucketObjectLockConfig"],
  ["RestoreObject", "PostRestoreObject"],
  ["UploadPart", "PutObjectPart"],
  ["UploadPartCopy", "CopyObjectPart"],
]);

/**
 * Returns the name in a trace record, such as `s3.PutObjectPart/s3.UploadPart`. mc applies
 * `--funcname` itself, and treats the name as a path: any element matches exactly, and the last one
 * also matches wildcards.
 */
export function traceName(type: string, operation: string): string {
  const other = MINIO_NAMES.get(operation);
  return `${other === undefined ? "" : `${type}.${other}/`}${type}.${operation}`;
}
