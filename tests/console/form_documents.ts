/** Generates valid documents for the console's forms, with the parts that no form shows. */

import { memberPolicy } from "../../src/api/access/member_users.ts";
import type { SeededRandom } from "../support/seed.ts";

export const BUCKET = "photos";
const ARN = `arn:aws:s3:::${BUCKET}`;
/** Prefixes with the characters that XML escapes or that a parser might trim. */
export const PREFIXES = ["logs/", "a&b/", " <é> ", "two\r\nlines", "a,b"];

const tag = (name, ...content) => `<${name}>${content.join("")}</${name}>`;
const escape = (text) => text.replace(/[&<>\r]/g, (char) => `&#${char.charCodeAt(0)};`);

export function documentsOf(random: SeededRandom) {
  const pick = (...items) => random.pick(items);
  const maybe = (text) => pick(text, "");
  const some = (make) => Array.from({ length: pick(1, 2, 3) }, (_, at) => make(at));
  const prefix = () => tag("Prefix", escape(pick(...PREFIXES)));
  const days = (name) => tag(name, pick(1, 7, 400));
  const term = () =>
    pick(tag("Tag", tag("Key", "k"), tag("Value", "v&amp;")), tag("ObjectSizeLessThan", 99));
  const lifecycleRule = (at) => {
    const narrow = maybe(pick(tag("Filter", term()), tag("Filter", tag("And", prefix(), term()))));
    return tag(
      "Rule",
      tag("ID", `rule ${at}`),
      narrow || pick(prefix(), tag("Filter", prefix()), tag("Filter"), ""),
      tag("Status", pick("Enabled", "Disabled")),
      tag(
        "Expiration",
        pick(
          days("Days") + maybe(tag("ExpiredObjectAllVersions", true)),
          tag("Date", "2030-01-01T00:00:00.000Z"),
          tag("ExpiredObjectDeleteMarker", true),
        ),
      ),
      tag(
        "NoncurrentVersionExpiration",
        days("NoncurrentDays"),
        maybe(days("NewerNoncurrentVersions")),
      ),
      narrow ? "" : maybe(tag("AbortIncompleteMultipartUpload", days("DaysAfterInitiation"))),
      narrow ? "" : maybe(tag("DelMarkerExpiration", days("Days"))),
    );
  };
  const corsRule = (at) =>
    tag(
      "CORSRule",
      maybe(tag("ID", "shared")),
      tag("AllowedMethod", "GET") + maybe(tag("AllowedMethod", "PUT")),
      tag("AllowedOrigin", `https://${at}.example`) + maybe(tag("AllowedOrigin", "*")),
      maybe(tag("AllowedHeader", "x-amz-*")),
      maybe(tag("ExposeHeader", "ETag")),
      maybe(tag("MaxAgeSeconds", 60)),
    );
  const filter = (name, value) => tag("FilterRule", tag("Name", name), tag("Value", value));
  const eventRule = (at) =>
    tag(
      "QueueConfiguration",
      tag("Id", `event ${at}`),
      tag("Queue", "arn:minio:sqs:eu:hook:webhook"),
      tag("Event", `s3:${["ObjectCreated:Put", "ObjectCreated:Copy", "ObjectRemoved:*"][at]}`),
      maybe(
        tag("Filter", tag("S3Key", maybe(filter("prefix", "a&amp;")), filter("suffix", ".jpg"))),
      ),
    );
  const routing = tag(
    "RoutingRule",
    tag("Condition", tag("KeyPrefixEquals", "old/")),
    tag("Redirect", tag("ReplaceKeyPrefixWith", pick("", "new/"))),
  );
  const byDefault = pick(
    tag("SSEAlgorithm", "AES256"),
    tag("SSEAlgorithm", "aws:kms") + maybe(tag("KMSMasterKeyID", "my-key")),
  );
  const statement = (at) => ({
    Sid: `s${at}`,
    Resource: `${ARN}/${at}/*`,
    Action: "s3:GetObject",
    ...pick(
      { Effect: "Deny", Principal: "*" },
      { Effect: "Allow", Principal: { AWS: "arn:aws:iam:::user/ann" } },
      { Effect: "Allow", Principal: "*", Condition: { StringEquals: { "aws:username": "ann" } } },
    ),
  });
  const pairs = (start) => Object.fromEntries(some((at) => [`${start}${at}`, pick(...PREFIXES)]));
  return {
    "versioning": tag(
      "VersioningConfiguration",
      tag("Status", "Enabled"),
      maybe(tag("MfaDelete", "Disabled")),
      maybe(some(() => tag("ExcludedPrefixes", prefix())).join("")),
      maybe(tag("ExcludeFolders", true)),
    ),
    "object-lock": tag(
      "ObjectLockConfiguration",
      tag("ObjectLockEnabled", "Enabled"),
      tag(
        "Rule",
        tag(
          "DefaultRetention",
          tag("Mode", pick("GOVERNANCE", "COMPLIANCE")),
          tag(pick("Days", "Years"), pick(1, 7)),
        ),
      ),
    ),
    "quota": tag(
      "Quota",
      tag("StorageQuota", pick(1, 1234567, 2 ** 40 + 1)),
      maybe(
        tag("WhenFull", "evict") + maybe(pick(tag("UnusedSeconds", 90), tag("DropUnsent", true))),
      ),
    ),
    "encryption": tag(
      "ServerSideEncryptionConfiguration",
      tag(
        "Rule",
        tag("ApplyServerSideEncryptionByDefault", byDefault),
        maybe(tag("BucketKeyEnabled", true)),
        maybe(tag("BlockedEncryptionTypes", tag("EncryptionType", "SSE-C"))),
      ),
    ),
    "website": tag(
      "WebsiteConfiguration",
      pick(
        tag("RedirectAllRequestsTo", tag("HostName", "a.example"), maybe(tag("Protocol", "https"))),
        tag("IndexDocument", tag("Suffix", "index.html")) +
          maybe(tag("ErrorDocument", tag("Key", "404.html"))) + tag("RoutingRules", routing),
      ),
    ),
    "publicAccessBlock": tag(
      "PublicAccessBlockConfiguration",
      ...["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]
        .map((name) => maybe(tag(name, pick(true, false)))),
    ),
    "lifecycle": tag("LifecycleConfiguration", ...some(lifecycleRule)),
    "cors": tag("CORSConfiguration", ...some(corsRule)),
    "notification": tag("NotificationConfiguration", ...some(eventRule)),
    "policy": JSON.stringify(
      { Version: "2012-10-17", Id: "mine", Statement: some(statement) },
      null,
      pick(0, 4),
    ),
    "member": memberPolicy(
      some((at) => ({ bucket: BUCKET, prefix: `${at}*/`, isWritable: pick(true, false) })),
    ),
    "tags": pairs("name"),
    "metadata": {
      "content-type": "image/jpeg",
      "x-amz-object-lock-legal-hold": "ON",
      "cache-control": "no-cache",
      ...pairs("x-amz-meta-name"),
    },
  };
}
