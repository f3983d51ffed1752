/** Describes everything that a server stores, so that two releases can be compared. */

import * as s3 from "@aws-sdk/client-s3";
import { createHash } from "node:crypto";

/** Returns plain JSON: each bucket's settings, versions with their content hashes, and uploads. */
export async function describeServer(client) {
  const buckets = {};
  for (const { Name: Bucket } of (await client.send(new s3.ListBucketsCommand())).Buckets) {
    const send = async (Command, input = {}) => {
      const { $metadata: _, ...output } = await client.send(new Command({ Bucket, ...input }));
      return output;
    };
    const setting = (Command) =>
      send(Command).catch((error) => {
        if (error.$metadata?.httpStatusCode !== 404) throw error;
      });
    const { Versions = [], DeleteMarkers = [] } = await send(s3.ListObjectVersionsCommand);
    const versions = [];
    for (const { Key, VersionId, IsLatest } of Versions) {
      const object = await send(s3.GetObjectCommand, { Key, VersionId });
      const { ETag, LastModified, ContentType, Metadata, ServerSideEncryption } = object;
      versions.push({
        Key,
        VersionId,
        IsLatest,
        ETag,
        LastModified,
        ContentType,
        Metadata,
        ServerSideEncryption,
        legalHold: object.ObjectLockLegalHoldStatus,
        sha256: createHash("sha256").update(await object.Body.transformToByteArray()).digest("hex"),
        tags: (await send(s3.GetObjectTaggingCommand, { Key, VersionId })).TagSet,
      });
    }
    const uploads = [];
    for (const { Key, UploadId } of (await send(s3.ListMultipartUploadsCommand)).Uploads ?? []) {
      const { Parts } = await send(s3.ListPartsCommand, { Key, UploadId });
      uploads.push({
        Key,
        UploadId,
        parts: Parts.map(({ PartNumber, ETag }) => ({ PartNumber, ETag })),
      });
    }
    buckets[Bucket] = {
      versioning: (await send(s3.GetBucketVersioningCommand)).Status,
      policy: (await setting(s3.GetBucketPolicyCommand))?.Policy,
      tags: (await setting(s3.GetBucketTaggingCommand))?.TagSet,
      versions,
      markers: DeleteMarkers.map(({ Key, VersionId, IsLatest }) => ({ Key, VersionId, IsLatest })),
      uploads,
    };
  }
  return JSON.parse(JSON.stringify(buckets));
}

const BUCKET_SETTINGS = {
  lifecycle: s3.GetBucketLifecycleConfigurationCommand,
  cors: s3.GetBucketCorsCommand,
  encryption: s3.GetBucketEncryptionCommand,
  lock: s3.GetObjectLockConfigurationCommand,
  replication: s3.GetBucketReplicationCommand,
};

/** Extends `describeServer` with further bucket settings, and each version's lock and checksum. */
export async function describeWithSettings(client) {
  const buckets = await describeServer(client);
  for (const [Bucket, bucket] of Object.entries(buckets)) {
    for (const [name, Command] of Object.entries(BUCKET_SETTINGS)) {
      try {
        const { $metadata: _, ...setting } = await client.send(new Command({ Bucket }));
        bucket[name] = setting;
      } catch (error) {
        if (error.$metadata?.httpStatusCode !== 404) throw error;
      }
    }
    for (const version of bucket.versions) {
      const input = { Bucket, Key: version.Key, VersionId: version.VersionId };
      const head = await client.send(
        new s3.HeadObjectCommand({ ...input, ChecksumMode: "ENABLED" }),
      );
      version.retention = [head.ObjectLockMode, head.ObjectLockRetainUntilDate];
      version.checksum = head.ChecksumCRC32;
    }
  }
  return JSON.parse(JSON.stringify(buckets));
}
