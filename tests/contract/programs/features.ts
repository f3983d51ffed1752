/** Draws the features of a random program's bucket, and configures the bucket. */

import { SeededRandom } from "../../support/seed.ts";

export type Engine = "standalone" | "peers" | "postgres";

export interface Features {
  /** The bucket's name, which contains the seed. */
  readonly bucket: string;
  /** With "changing", the program enables and suspends versioning as it goes. */
  readonly versioning: "off" | "enabled" | "changing";
  /** With "default", every new version gets GOVERNANCE retention. */
  readonly locks: "off" | "requested" | "default";
  readonly encryption: "off" | "requested" | "default";
  /** Whether the bucket has lifecycle rules. They become due at the end of the program. */
  readonly hasLifecycle: boolean;
  readonly hasQuota: boolean;
  readonly hasEvents: boolean;
  /** Whether the caller is a user whose permissions come from a bucket policy. */
  readonly hasPolicy: boolean;
  /** The bucket's directory. "disk" is a served folder on another file system. */
  readonly place: "data" | "folder" | "disk";
  readonly copy: "off" | "bucket" | "mirror";
}

export const QUOTA_BYTES = 400_000;
/** The keys whose writes and whose deletions the policy denies. */
export const UNWRITABLE_KEY = "e/x";
export const UNDELETABLE_KEY = "a/b";
/** The prefix of the lifecycle rule that expires current versions. */
export const EXPIRING_PREFIX = "d/";

export const LIFECYCLE = "<LifecycleConfiguration>" +
  `<Rule><ID>current</ID><Status>Enabled</Status><Filter><Prefix>${EXPIRING_PREFIX}</Prefix>` +
  "</Filter><Expiration><Days>3000</Days></Expiration></Rule>" +
  "<Rule><ID>rest</ID><Status>Enabled</Status><Filter></Filter><NoncurrentVersionExpiration>" +
  "<NoncurrentDays>3000</NoncurrentDays></NoncurrentVersionExpiration>" +
  "<AbortIncompleteMultipartUpload><DaysAfterInitiation>3000</DaysAfterInitiation>" +
  "</AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>";

/** Expires the current objects below one prefix, and keeps one noncurrent version elsewhere. */
export const DUE_LIFECYCLE = "<LifecycleConfiguration>" +
  `<Rule><Status>Enabled</Status><Filter><Prefix>${EXPIRING_PREFIX}</Prefix></Filter>` +
  "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule>" +
  ["a", "e/"].map((prefix) =>
    `<Rule><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter>` +
    "<NoncurrentVersionExpiration><NewerNoncurrentVersions>1</NewerNoncurrentVersions>" +
    "</NoncurrentVersionExpiration></Rule>"
  ).join("") + "</LifecycleConfiguration>";

/** Draws the features of a seed. A cluster has no served folders and no mirrors. */
export function drawFeatures(seed: number, engine: Engine): Features {
  const isCluster = engine !== "standalone";
  const random = new SeededRandom(~seed);
  const versioning = random.pick(["off", "enabled", "enabled", "changing"] as const);
  const locks = random.pick(["off", "off", "requested", "default"] as const);
  const place = random.pick(["data", "data", "folder", "disk"] as const);
  const copy = random.pick(["off", "off", "off", "off", "bucket", "mirror"] as const);
  return {
    bucket: `seed-${seed}`,
    versioning,
    locks: versioning === "enabled" ? locks : "off",
    encryption: random.pick(["off", "off", "requested", "default"] as const),
    hasLifecycle: random.oneIn(3),
    hasQuota: random.oneIn(4),
    hasEvents: random.oneIn(4),
    hasPolicy: random.oneIn(4),
    place: isCluster ? "data" : place,
    copy: isCluster && copy === "mirror" ? "bucket" : copy,
  };
}

/** Returns the bucket's settings as subresources and bodies, in the order in which to PUT them. */
export function settingsOf(features: Features): [subresource: string, body: string][] {
  const retention = features.locks === "default"
    ? "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
    : "";
  const settings = {
    versioning: features.versioning === "enabled" && versioningXml("Enabled"),
    "object-lock": features.locks !== "off" &&
      "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
        `${retention}</ObjectLockConfiguration>`,
    encryption: features.encryption === "default" &&
      "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
        "<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>" +
        "</ServerSideEncryptionConfiguration>",
    lifecycle: features.hasLifecycle && LIFECYCLE,
    quota: features.hasQuota && `<Quota><StorageQuota>${QUOTA_BYTES}</StorageQuota></Quota>`,
    notification: features.hasEvents &&
      "<NotificationConfiguration><QueueConfiguration><Queue>arn:minio:sqs::hook:webhook</Queue>" +
        "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>" +
        "</QueueConfiguration></NotificationConfiguration>",
    policy: features.hasPolicy && policyOf(features.bucket),
  };
  return Object.entries(settings).flatMap(([name, body]) => body ? [[name, body]] : []);
}

export function versioningXml(status: string): string {
  return `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
}

function policyOf(bucket: string): string {
  const arn = `arn:aws:s3:::${bucket}`;
  const statements = [
    { Effect: "Allow", Action: "s3:*", Resource: [arn, `${arn}/*`] },
    { Effect: "Deny", Action: "s3:PutObject", Resource: `${arn}/${UNWRITABLE_KEY}` },
    {
      Effect: "Deny",
      Action: ["s3:DeleteObject", "s3:DeleteObjectVersion"],
      Resource: `${arn}/${UNDELETABLE_KEY}`,
    },
  ];
  const Statement = statements.map((statement) => ({ ...statement, Principal: "*" }));
  return JSON.stringify({ Version: "2012-10-17", Statement });
}
