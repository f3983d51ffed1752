/** Settings read back as they were sent, because Terraform compares them until they do. */

import { assertEquals } from "@std/assert";
import { encryptionHeaders } from "../../../src/api/protocol/headers/encryption_headers.ts";
import {
  parseReplicationXml,
  replicationDocument,
} from "../../../src/api/s3/replication/replication_document.ts";
import { TestUser } from "../../support/clients/actions.ts";
import { KEY_PAIRS, openTestServer, textOf, texts } from "../../support/clients/s3_client.ts";

const SSE = "x-amz-server-side-encryption";
const KEY_ID = `${SSE}-aws-kms-key-id`;
const BUCKET_KEY = `${SSE}-bucket-key-enabled`;
const HOLD = "x-amz-object-lock-legal-hold";
const ARN = "arn:aws:kms:us-east-1:000000000000:";

const encryptionXml = (rule) =>
  `<ServerSideEncryptionConfiguration><Rule>${rule}</Rule></ServerSideEncryptionConfiguration>`;
const byDefault = (algorithm, id) =>
  `<ApplyServerSideEncryptionByDefault><SSEAlgorithm>${algorithm}</SSEAlgorithm>` +
  `${id ? `<KMSMasterKeyID>${id}</KMSMasterKeyID>` : ""}</ApplyServerSideEncryptionByDefault>`;
const bucketKey = (isEnabled) => `<BucketKeyEnabled>${isEnabled}</BucketKeyEnabled>`;
const blocked = (type) =>
  `<BlockedEncryptionTypes><EncryptionType>${type}</EncryptionType></BlockedEncryptionTypes>`;
const contentsOf = (xml, name) =>
  Array.from(xml.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, "g")), ([, content]) => content);
const retainUntil = (ms) => ({
  "x-amz-object-lock-mode": "COMPLIANCE",
  "x-amz-object-lock-retain-until-date": new Date(ms).toISOString(),
});

/** Opens a server with the buckets `plain` and `locked`, and a master key. */
async function open() {
  const server = await openTestServer();
  const send = server.as("alice");
  const must = async (method, target, message) => {
    const reply = await send(method, target, message);
    assertEquals(reply.code, undefined, reply.text);
    return reply;
  };
  await must("PUT", "/plain");
  await must("PUT", "/locked", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const first = await must("PUT", "/plain/first", { body: "x", headers: { [SSE]: "aws:kms" } });
  /** Starts a multipart upload with one part, and returns the function that completes it. */
  const upload = async (path, headers) => {
    const { text } = await must("POST", `${path}?uploads`, { headers });
    const target = `${path}?uploadId=${textOf(text, "UploadId")}`;
    const part = await must("PUT", `${target}&partNumber=1`, { body: "x" });
    const etag = part.headers.get("etag");
    const body = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>" +
      `<ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    return () => must("POST", target, { body });
  };
  /** Writes an object in each way, and returns the values that HeadObject has for one header. */
  const readBack = async (bucket, headers, name) => {
    await must("PUT", `/${bucket}/put`, { body: "x", headers });
    const copying = { ...headers, "x-amz-copy-source": "plain/first" };
    await must("PUT", `/${bucket}/copy`, { headers: copying });
    await (await upload(`/${bucket}/parts`, headers))();
    const heads = ["put", "copy", "parts"].map((key) => must("HEAD", `/${bucket}/${key}`));
    return [...new Set((await Promise.all(heads)).map(({ headers }) => headers.get(name)))];
  };
  return { server, send, must, upload, readBack, keyName: first.headers.get(KEY_ID) };
}

Deno.test("AWS's own key for S3 is the server's default key", async () => {
  const { must, readBack, keyName } = await open();
  for (const id of ["alias/aws/s3", `${ARN}alias/aws/s3`]) {
    await must("PUT", "/plain?encryption", { body: encryptionXml(byDefault("aws:kms", id)) });
    assertEquals(await readBack("plain", {}, KEY_ID), [id.startsWith(ARN) ? id : keyName]);
    assertEquals((await must("GET", "/plain/put")).text, "x");
  }
  const headers = { [SSE]: "aws:kms", [KEY_ID]: "alias/aws/s3" };
  assertEquals(await readBack("locked", headers, KEY_ID), [keyName]);
});

Deno.test("default encryption reads back as sent", async () => {
  const { must, keyName } = await open();
  const ids = [keyName, `alias/${keyName}`, `${ARN}key/${keyName}`, "alias/aws/s3"];
  const rules = [
    byDefault("AES256") + bucketKey(true),
    byDefault("AES256") + bucketKey(false) + blocked("NONE"),
    bucketKey(true) + blocked("SSE-C"),
    ...ids.map((id) => byDefault("aws:kms", id) + bucketKey(false)),
  ];
  for (const rule of rules) {
    await must("PUT", "/plain?encryption", { body: encryptionXml(rule) });
    assertEquals(contentsOf((await must("GET", "/plain?encryption")).text, "Rule"), [rule]);
  }
});

Deno.test("a stored default without the sent form keeps its answer, and works", async () => {
  const { server, must } = await open();
  const encryption = '{"standard":{"kind":"aws:kms","keyName":"aws/s3"},"blocksCustomerKeys":true}';
  await server.store.updateBucket("plain", { settings: { encryption } });
  assertEquals(contentsOf((await must("GET", "/plain?encryption")).text, "Rule"), [
    byDefault("aws:kms", "aws/s3") + bucketKey(false) + blocked("SSE-C"),
  ]);
  assertEquals((await must("PUT", "/plain/key", { body: "x" })).headers.get(SSE), "aws:kms");
});

Deno.test("an object's key ARN and bucket key read back as sent", async () => {
  const { send, readBack, keyName } = await open();
  const kms = (id) => ({ [SSE]: "aws:kms", [KEY_ID]: id });
  const keyArn = `${ARN}key/${keyName}`;
  assertEquals(await readBack("plain", kms(keyArn), KEY_ID), [keyArn]);
  assertEquals(await readBack("plain", kms(`alias/${keyName}`), KEY_ID), [keyName]);
  const unknown = await send("PUT", "/plain/key", { body: "x", headers: kms(`${ARN}key/other`) });
  assertEquals(unknown.code, "KMS.NotFoundException");
  const aes = { [SSE]: "AES256" };
  assertEquals(await readBack("plain", { ...aes, [BUCKET_KEY]: "true" }, BUCKET_KEY), ["true"]);
  assertEquals(await readBack("plain", aes, BUCKET_KEY), [null]);
  // After `zs3 rekey`, the ARN names a key that the object no longer has.
  assertEquals(encryptionHeaders({ kind: "aws:kms", keyId: "new", keyArn })[KEY_ID], "new");
});

Deno.test("an object under a default key that was given as an ARN reports that ARN", async () => {
  const { must, readBack, keyName } = await open();
  const keyArn = `${ARN}key/${keyName}`;
  for (const [id, reported] of [[keyArn, keyArn], [`alias/${keyName}`, keyName]]) {
    await must("PUT", "/plain?encryption", { body: encryptionXml(byDefault("aws:kms", id)) });
    assertEquals(await readBack("plain", {}, KEY_ID), [reported]);
    assertEquals((await must("GET", "/plain/parts")).text, "x");
  }
});

Deno.test("mc gets no bucket key for an SSE-S3 object, which it would call SSE-KMS", async () => {
  const { must } = await open();
  const mc = { "user-agent": "MinIO (linux; amd64) minio-go/v7.0.90 mc/RELEASE.2025-08-13" };
  for (const [kind, shown] of [["AES256", null], ["aws:kms", "true"]]) {
    await must("PUT", "/plain/key", { body: "x", headers: { [SSE]: kind, [BUCKET_KEY]: "true" } });
    const { headers } = await must("HEAD", "/plain/key", { headers: mc });
    assertEquals([headers.get(SSE), headers.get(BUCKET_KEY)], [kind, shown]);
  }
});

Deno.test("a blank origin reads back as sent, and allows no page", async () => {
  const { server, send, must } = await open();
  const body = (origins) =>
    `<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>${origins}</CORSRule>` +
    "</CORSConfiguration>";
  await must("PUT", "/plain?cors", { body: body("<AllowedOrigin></AllowedOrigin>") });
  const { text } = await must("GET", "/plain?cors");
  assertEquals(text.match(/<AllowedOrigin(?:\/>|><\/AllowedOrigin>)/g)?.length, 1, text);
  for (const origin of ["https://app.example", "null", ""]) {
    const { headers } = await must("GET", "/plain/first", { headers: { origin } });
    assertEquals(headers.get("access-control-allow-origin"), null);
  }
  const headers = { origin: "https://app.example", "access-control-request-method": "GET" };
  assertEquals((await server.as("anonymous")("OPTIONS", "/plain/first", { headers })).status, 403);
  assertEquals((await send("PUT", "/plain?cors", { body: body("") })).code, "MalformedXML");
});

Deno.test("MfaDelete reads back as sent, and is never enabled", async () => {
  const { send, must } = await open();
  const body = (mfa) =>
    `<VersioningConfiguration><Status>Enabled</Status>${mfa}</VersioningConfiguration>`;
  const read = async () => texts((await must("GET", "/plain?versioning")).text, "MfaDelete");
  await must("PUT", "/plain?versioning", { body: body("") });
  assertEquals(await read(), []);
  await must("PUT", "/plain?versioning", { body: body("<MfaDelete>Disabled</MfaDelete>") });
  const enabling = { body: body("<MfaDelete>Enabled</MfaDelete>") };
  assertEquals((await send("PUT", "/plain?versioning", enabling)).code, "NotImplemented");
  assertEquals(await read(), ["Disabled"]);
  await must("PUT", "/plain?versioning", { body: body("") });
  assertEquals(await read(), ["Disabled"]);
});

Deno.test("a legal hold of OFF reads back where the bucket has Object Lock", async () => {
  const { server, must, readBack } = await open();
  assertEquals(await readBack("plain", { [HOLD]: "OFF" }, HOLD), [null]);
  assertEquals(await readBack("locked", {}, HOLD), [null]);
  assertEquals(await readBack("locked", { [HOLD]: "OFF" }, HOLD), ["OFF"]);
  assertEquals(textOf((await must("GET", "/locked/put?legal-hold")).text, "Status"), "OFF");
  // Replication would release the hold of a copy if the lock had a released hold.
  assertEquals((await server.store.head({ bucket: "locked", key: "put" })).meta.lock, undefined);

  const body = "<LegalHold><Status>ON</Status></LegalHold>";
  await must("PUT", "/locked/put?legal-hold", { body });
  assertEquals((await must("HEAD", "/locked/put")).headers.get(HOLD), "ON");
});

Deno.test("a multipart upload with an impossible lock is refused at the start", async () => {
  const { server: { clock }, send, must } = await open();
  const cases = [
    ["plain", { [HOLD]: "ON" }, "InvalidRequest"],
    ["plain", retainUntil(clock.nowMs + 60_000), "InvalidRequest"],
    ["locked", retainUntil(clock.nowMs - 1000), "InvalidArgument"],
  ];
  for (const [bucket, headers, code] of cases) {
    assertEquals((await send("POST", `/${bucket}/key?uploads`, { headers })).code, code);
    assertEquals(texts((await must("GET", `/${bucket}?uploads`)).text, "UploadId"), []);
  }
});

Deno.test("a retention date that passes during a multipart upload does not fail it", async () => {
  const { server: { clock }, must, upload } = await open();
  const lock = retainUntil(clock.nowMs + 60_000);
  const complete = await upload("/locked/key", lock);
  clock.nowMs += 120_000;
  await complete();
  const { headers } = await must("HEAD", "/locked/key");
  for (const name in lock) assertEquals(headers.get(name), lock[name]);
});

Deno.test("replication rules read back in their order and form, except for mc", () => {
  const on = (name) => `<${name}><Status>Enabled</Status></${name}>`;
  const to = (more) => `<Destination><Bucket>arn:aws:s3:::copy</Bucket>${more}</Destination>`;
  const sent = [
    "<ID>high</ID><Priority>2</Priority><Status>Enabled</Status>" +
    `<Filter><Prefix>a/</Prefix></Filter>${on("DeleteMarkerReplication")}` +
    `<SourceSelectionCriteria>${on("ReplicaModifications")}${on("SseKmsEncryptedObjects")}` +
    `</SourceSelectionCriteria>${on("ExistingObjectReplication")}` +
    to("<StorageClass>STANDARD</StorageClass>"),
    `<ID>legacy</ID><Status>Enabled</Status><Prefix>b/</Prefix>${to("")}`,
  ];
  const xml = sent.map((rule) => `<Rule>${rule}</Rule>`).join("");
  const rules = parseReplicationXml(
    new TextEncoder().encode(`<ReplicationConfiguration>${xml}</ReplicationConfiguration>`),
  );
  const targets = [{ id: "id", url: "http://127.0.0.1/copy", rules }];
  assertEquals(contentsOf(replicationDocument(targets, true), "Rule"), sent);
  assertEquals(contentsOf(replicationDocument(targets, false), "Filter"), [
    "<Prefix>b/</Prefix>",
    "<Prefix>a/</Prefix>",
  ]);
});

Deno.test("a replication rule copies deletions only if it asks for them, also without a Filter", () => {
  const parse = (members) =>
    parseReplicationXml(new TextEncoder().encode(
      `<ReplicationConfiguration><Rule><Status>Enabled</Status>${members}<Destination>` +
        "<Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>",
    ))[0];
  const on = "<DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>";
  const forms = ["", "<Prefix>a/</Prefix>", "<Filter/>", on];
  assertEquals(forms.map((it) => parse(it).copiesDeletions), [false, false, false, true]);
});

Deno.test("a role's description and session duration change as Terraform changes them", async () => {
  const admin = new TestUser(await openTestServer(), KEY_PAIRS.admin);
  const Statement = [{ Effect: "Allow", Action: "sts:AssumeRole", Principal: { AWS: "*" } }];
  const role = { RoleName: "job" };
  await admin.do("CreateRole", { ...role, AssumeRolePolicyDocument: { Statement } });
  for (const expected of [["Nightly"], []]) {
    const parameters = { ...role, Description: expected[0] ?? "" };
    const answer = await admin.do("UpdateRoleDescription", parameters);
    assertEquals(texts(answer, "Description"), expected);
    assertEquals(texts(await admin.do("GetRole", role), "Description"), expected);
  }
  assertEquals((await admin.act("UpdateRoleDescription", role)).code, "ValidationError");
  const updated = await admin.do("UpdateRole", { ...role, MaxSessionDuration: "7200" });
  assertEquals(texts(updated, "UpdateRoleResult"), [""]);
});
