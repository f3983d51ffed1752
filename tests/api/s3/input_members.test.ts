/**
 * Audits the input members of every implemented operation against botocore's service model. A
 * member must be handled, refused, or harmless for a stated reason, so that a protection is never
 * accepted and dropped. scripts/s3_members.py regenerates the list of members.
 */

import { assert, assertEquals } from "@std/assert";
import * as table from "../../../src/api/s3/operations.ts";
import { CHECKSUM_ALGORITHMS } from "../../../src/base/hashes/checksum.ts";
import { createUpload, openBucketServer } from "../../support/clients/uploads.ts";

const NEW_OBJECT = "PutObject CopyObject CreateMultipartUpload";
const READ = "GetObject HeadObject";
const COPY = "CopyObject UploadPartCopy";
const WITH_ACL = `${NEW_OBJECT} CreateBucket PutBucketAcl PutObjectAcl`;
const ANY = "*";
const SSE = "x-amz-server-side-encryption";
const customerKey = (prefix: string) =>
  ["algorithm", "key", "key-md5"].map((name) => `${prefix}-customer-${name}`).join(" ");

/** Operations, and the headers that they apply. The tests of each operation cover the behavior. */
const HANDLED_HEADERS = [
  [ANY, "x-amz-expected-bucket-owner content-md5 x-amz-sdk-checksum-algorithm"],
  [NEW_OBJECT, "cache-control content-disposition content-encoding content-language content-type"],
  [NEW_OBJECT, "expires x-amz-meta- x-amz-storage-class x-amz-tagging"],
  [NEW_OBJECT, "x-amz-website-redirect-location x-amz-object-lock-legal-hold"],
  [NEW_OBJECT, "x-amz-object-lock-mode x-amz-object-lock-retain-until-date"],
  [NEW_OBJECT, `${SSE} ${SSE}-aws-kms-key-id ${SSE}-bucket-key-enabled ${SSE}-context`],
  [`${NEW_OBJECT} ${READ} GetObjectAttributes UploadPart UploadPartCopy`, customerKey(SSE)],
  ["PutObject UploadPart", "content-length"],
  ["PutObject", "x-amz-write-offset-bytes"],
  [
    "PutObject UploadPart CompleteMultipartUpload",
    CHECKSUM_ALGORITHMS.map((name) => `x-amz-checksum-${name.toLowerCase()}`).join(" "),
  ],
  [`${READ} PutObject CopyObject CompleteMultipartUpload`, "if-match if-none-match"],
  [READ, "if-modified-since if-unmodified-since range x-amz-checksum-mode"],
  [WITH_ACL, "x-amz-acl x-amz-grant-full-control x-amz-grant-read x-amz-grant-write"],
  [WITH_ACL, "x-amz-grant-read-acp x-amz-grant-write-acp"],
  [COPY, "x-amz-copy-source x-amz-source-expected-bucket-owner"],
  [COPY, "x-amz-copy-source-if-match x-amz-copy-source-if-none-match"],
  [COPY, "x-amz-copy-source-if-modified-since x-amz-copy-source-if-unmodified-since"],
  [COPY, customerKey("x-amz-copy-source-server-side-encryption")],
  ["CopyObject", "x-amz-metadata-directive x-amz-tagging-directive x-amz-checksum-algorithm"],
  ["UploadPartCopy", "x-amz-copy-source-range"],
  ["RenameObject", "if-match x-amz-rename-source x-amz-rename-source-if-match"],
  ["RenameObject", "x-amz-rename-source-if-none-match x-amz-rename-source-if-modified-since"],
  ["RenameObject", "x-amz-rename-source-if-unmodified-since"],
  ["CreateMultipartUpload", "x-amz-checksum-algorithm x-amz-checksum-type"],
  ["CompleteMultipartUpload", "x-amz-checksum-type x-amz-mp-object-size"],
  ["AbortMultipartUpload", "x-amz-if-match-initiated-time"],
  ["DeleteObject", "if-match x-amz-if-match-last-modified-time x-amz-if-match-size"],
  ["DeleteObject DeleteObjects PutObjectRetention", "x-amz-bypass-governance-retention"],
  ["GetObjectAttributes", "x-amz-max-parts x-amz-object-attributes x-amz-part-number-marker"],
  ["CreateBucket", "x-amz-bucket-object-lock-enabled x-amz-object-ownership"],
  ["PutBucketLifecycleConfiguration", "x-amz-transition-default-minimum-object-size"],
];

/** Operations, a header, and a value that gets 501. */
const REFUSED_HEADERS = [
  [NEW_OBJECT, "x-amz-object-lock-event-hold", "ON"],
  [NEW_OBJECT, "x-amz-object-lock-event-hold-duration-days", "1"],
  [NEW_OBJECT, "x-amz-object-lock-event-hold-duration-years", "1"],
  ["CreateBucket", "x-amz-bucket-namespace", "account-regional"],
];

/** Operations, headers that they ignore, and the reason. */
const HARMLESS_HEADERS = [
  [ANY, "x-amz-request-payer", "It consents to charges, and zs3 charges nobody."],
  [
    "DeleteObject DeleteObjects PutBucketVersioning",
    "x-amz-mfa",
    "It would grant a right that MFA delete withholds, and MFA delete cannot be enabled.",
  ],
  [
    "CompleteMultipartUpload ListParts",
    customerKey(SSE),
    "The key is verified with every part, and these operations return no object data.",
  ],
  [
    "RenameObject",
    "if-none-match if-modified-since if-unmodified-since x-amz-client-token",
    "They protect an existing destination, which a rename replaces only with If-Match.",
  ],
  ["CopyObject", "x-amz-object-annotation-directive", "Objects have no annotations."],
  [
    "ListObjects ListObjectsV2 ListObjectVersions",
    "x-amz-optional-object-attributes",
    "It asks for the restore status, and no object is ever archived.",
  ],
  [
    "PutBucketPolicy",
    "x-amz-confirm-remove-self-bucket-access",
    "It waives a safeguard. The owner can always replace or delete the policy.",
  ],
  [
    "PutObjectLockConfiguration PutBucketReplication",
    "x-amz-bucket-object-lock-token",
    "AWS no longer requires the token to enable object lock on an existing bucket.",
  ],
  [
    "PutBucketNotificationConfiguration",
    "x-amz-skip-destination-validation",
    "It waives a check. Destinations are always checked.",
  ],
];

/** The parser of each document, below src/api/s3. It must name every element that it accepts. */
const PARSERS = {
  AccelerateConfiguration: "buckets/idle_settings.ts",
  AccessControlPolicy: "acl/acl.ts",
  BucketLoggingStatus: "access_log/logging_document.ts",
  CompleteMultipartUpload: "uploads/complete_upload.ts",
  CORSConfiguration: "buckets/cors_rules.ts",
  CreateBucketConfiguration: "buckets/create_bucket.ts ../protocol/headers/tags.ts",
  Delete: "objects/delete_objects.ts",
  LegalHold: "lock/object_lock.ts",
  LifecycleConfiguration: "buckets/lifecycle_rules.ts",
  NotificationConfiguration: "notification/notification_rules.ts",
  ObjectLockConfiguration: "lock/bucket_lock.ts",
  OwnershipControls: "buckets/public_access.ts",
  PublicAccessBlockConfiguration: "buckets/public_access.ts",
  ReplicationConfiguration: "replication/replication_document.ts",
  RequestPaymentConfiguration: "buckets/idle_settings.ts",
  Retention: "lock/object_lock.ts",
  ServerSideEncryptionConfiguration: "buckets/bucket_encryption.ts",
  Tagging: "../protocol/headers/tags.ts",
  VersioningConfiguration: "buckets/bucket_versioning.ts",
  WebsiteConfiguration: "website/website_document.ts",
};

/** An operation, and an element that it refuses together with everything inside it. */
const REFUSED_ELEMENTS = [
  ["CreateBucket", "CreateBucketConfiguration/Bucket"],
  ["CreateBucket", "CreateBucketConfiguration/Location"],
  ["PutBucketLifecycleConfiguration", "LifecycleConfiguration/Rule/Transition"],
  ["PutBucketLifecycleConfiguration", "LifecycleConfiguration/Rule/NoncurrentVersionTransition"],
  ["PutBucketLogging", "BucketLoggingStatus/LoggingEnabled/TargetGrants/Grant"],
  ["PutBucketNotificationConfiguration", "NotificationConfiguration/EventBridgeConfiguration"],
  ...[
    ...["Filter/Tag/Key", "Filter/Tag/Value", "Filter/And/Tag/Key", "Filter/And/Tag/Value"],
    ...["Filter/Not", "Filter/Or", "Filter/And/Not", "Filter/And/Or"],
    ...[
      "Account",
      "AccessControlTranslation",
      "EncryptionConfiguration",
      "Metrics",
      "ReplicationTime",
    ]
      .map((name) => `Destination/${name}`),
  ].map((path) => ["PutBucketReplication", `ReplicationConfiguration/Rule/${path}`]),
  ["PutObjectLockConfiguration", "ObjectLockConfiguration/Rule/DefaultRetention/DefaultEventHold"],
  ["PutObjectRetention", "Retention/EventHold"],
  ["PutObjectRetention", "Retention/EventHoldDuration"],
];

/** Names that a parser need not spell out, and the reason. */
const IMPLICIT_ELEMENTS = {
  "xsi:type": "The attribute repeats whether the grantee has an ID or a URI.",
  ...Object.fromEntries(
    CHECKSUM_ALGORITHMS.map((name) => [`Checksum${name}`, "The parser derives it from its list."]),
  ),
};

const OPERATIONS = new Map(
  [
    ...table.SERVICE_OPERATIONS.map((entry) => ({ ...entry, path: "/" })),
    ...table.BUCKET_OPERATIONS.map((entry) => ({ ...entry, path: "/bucket" })),
    ...[...table.OBJECT_OPERATIONS, ...table.COPIES].map((entry) => ({
      ...entry,
      path: "/bucket/key",
    })),
  ].filter((entry) => entry.implementation).map((entry) => [entry.name, entry]),
);

const MEMBERS = readText("../../fixtures/s3_members.txt").trim().split("\n")
  .map((line) => line.split(" "))
  .filter(([operation]) => OPERATIONS.has(operation))
  .flatMap(([operation, ...members]) => members.map((member) => ({ operation, member })));

function readText(path: string): string {
  return Deno.readTextFileSync(new URL(path, import.meta.url));
}

function isAccountedFor(operation: string, member: string): boolean {
  const name = member.slice(2);
  if (member === "body") return ["PutObject", "UploadPart", "PutBucketPolicy"].includes(operation);
  if (member.startsWith("q:")) {
    const { subResource, implementation } = OPERATIONS.get(operation);
    return name === subResource || implementation.parameters.includes(name);
  }
  if (member.startsWith("h:")) {
    return [...HANDLED_HEADERS, ...REFUSED_HEADERS, ...HARMLESS_HEADERS].some((
      [operations, headers],
    ) =>
      (operations === ANY || operations.split(" ").includes(operation)) &&
      headers.split(" ").includes(name)
    );
  }
  if (REFUSED_ELEMENTS.some(([, path]) => `${name}/`.startsWith(`${path}/`))) return true;
  const elements = name.split("/");
  const source = PARSERS[elements[0]]?.split(" ")
    .map((file) => readText(`../../../src/api/s3/${file}`)).join("") ?? "";
  return elements.every((element) =>
    element in IMPLICIT_ELEMENTS || new RegExp(`"${element}"|^ +${element}:`, "m").test(source)
  );
}

async function openServer() {
  const { send } = await openBucketServer();
  await send("PUT", "/bucket/key", { body: "data" });
  const uploadId = await createUpload(send, "/bucket/key");
  const values = { uploadId, "list-type": "2" };
  const call = (operation: string, headers: Record<string, string>, body?: string) => {
    const { method, path, subResource } = OPERATIONS.get(operation);
    const query = subResource && `?${subResource}=${values[subResource] ?? ""}`;
    const source = COPY.split(" ").includes(operation) && { "x-amz-copy-source": "/bucket/key" };
    return send(method, path + query, { headers: { ...source, ...headers }, body });
  };
  return { call };
}

Deno.test("every input member is handled, refused, or harmless for a stated reason", () => {
  assert(MEMBERS.length > 500, "the fixture does not match the table of operations");
  assertEquals(MEMBERS.filter(({ operation, member }) => !isAccountedFor(operation, member)), []);
  for (const member of ["h:x-amz-new", "h:if-match", "q:new", "x:Tagging/TagSet/New"]) {
    assert(!isAccountedFor("PutObjectTagging", member), member);
  }
});

Deno.test("the members that are listed as refused are refused", async () => {
  const { call } = await openServer();
  for (const [operations, name, value] of REFUSED_HEADERS) {
    for (const operation of operations.split(" ")) {
      const body = operation === "PutObject" ? "other" : undefined;
      assertEquals((await call(operation, { [name]: value }, body)).status, 501, name);
    }
  }
  for (const [operation, path] of REFUSED_ELEMENTS) {
    const elements = path.split("/");
    const required = {
      ObjectLockConfiguration: "<ObjectLockEnabled>Enabled</ObjectLockEnabled>",
      Location: "<Name>a</Name>",
      ...(operation === "CreateBucket" && { Bucket: "<Type>Directory</Type>" }),
      Transition: "<Days>1</Days>",
      NoncurrentVersionTransition: "<NoncurrentDays>1</NoncurrentDays>",
      ...(operation === "PutBucketReplication" &&
        { Rule: "<Status>Enabled</Status>", Destination: "<Bucket>arn:aws:s3:::b</Bucket>" }),
    };
    const body = elements.reduceRight(
      (xml, name) => `<${name}>${required[name] ?? ""}${xml}</${name}>`,
      "",
    );
    const { status, text } = await call(operation, {}, body);
    assert(status === 501 || text.includes(`${elements.at(-1)} is not allowed`), text);
  }
});

Deno.test("every operation enforces the expected bucket owner", async () => {
  const { call } = await openServer();
  const name = "x-amz-expected-bucket-owner";
  for (const { operation } of MEMBERS.filter(({ member }) => member === `h:${name}`)) {
    assertEquals((await call(operation, { [name]: "111122223333" })).status, 403, operation);
  }
});

Deno.test("every operation with Content-MD5 verifies it", async () => {
  const { call } = await openServer();
  const headers = { "content-md5": "AAAAAAAAAAAAAAAAAAAAAA==" };
  for (const { operation } of MEMBERS.filter(({ member }) => member === "h:content-md5")) {
    if (operation === "UploadPart") continue; // It needs a part number: see upload_part.test.ts.
    assertEquals((await call(operation, headers, "<A/>")).code, "BadDigest", operation);
  }
});

Deno.test("no spelling of MfaDelete other than Disabled is accepted", async () => {
  const { call } = await openServer();
  for (const [value, status] of [["Disabled", 200], ["Enabled", 501], ["enabled", 501]]) {
    const body = "<VersioningConfiguration><Status>Enabled</Status>" +
      `<MfaDelete>${value}</MfaDelete></VersioningConfiguration>`;
    assertEquals((await call("PutBucketVersioning", {}, body)).status, status, value);
  }
});

Deno.test("a Requester Pays bucket refuses anonymous requests", async () => {
  const { send, as } = await openBucketServer();
  await send("PUT", "/bucket/key", { body: "data", headers: { "x-amz-acl": "public-read" } });
  for (const [payer, status] of [["Requester", 403], ["BucketOwner", 200]]) {
    const body =
      `<RequestPaymentConfiguration><Payer>${payer}</Payer></RequestPaymentConfiguration>`;
    await send("PUT", "/bucket?requestPayment", { body });
    assertEquals((await as("anonymous")("GET", "/bucket/key")).status, status);
    assertEquals((await send("GET", "/bucket/key")).status, 200);
  }
});
