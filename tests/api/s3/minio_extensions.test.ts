/** Every header and query parameter that minio-go adds to S3 either works or is refused. */

import { assertEquals } from "@std/assert";
import { openTestServer, texts } from "../../support/clients/s3_client.ts";
import { openBucketServer } from "../../support/clients/uploads.ts";

const REFUSED: readonly (readonly [method: string, target: string, header?: string])[] = [
  ["DELETE", "/bucket/k", "x-minio-force-delete"],
  ["DELETE", "/bucket/k", "x-minio-source-deletemarker"],
  ["PUT", "/other", "x-minio-force-create"],
  ["GET", "/bucket/a.zip/k", "x-minio-extract"],
  ["GET", "/bucket?list-type=2&prefix=a.zip/", "x-minio-extract"],
  ["HEAD", "/bucket/k", "x-minio-source-proxy-request"],
  ["HEAD", "/bucket/k", "x-minio-check-replication-ready"],
  ["PUT", "/bucket/k", "x-minio-source-mtime"],
  ["PUT", "/bucket/k", "x-minio-source-etag"],
  ["PUT", "/bucket/k", "x-minio-source-replication-request"],
  ["PUT", "/bucket/k", "x-minio-source-replication-check"],
  ["PUT", "/bucket/k?tagging", "x-minio-source-replication-tagging-timestamp"],
  ["POST", "/bucket/k?uploads", "x-minio-meta-color"],
  ["GET", "/bucket?minio-inventory&id=a"],
  ["PUT", "/bucket?minio-inventory&id=a"],
  ["GET", "/bucket?qos"],
  ["PUT", "/bucket?qos"],
  ["GET", "/bucket?qos-metrics&node=a"],
  ["PUT", "/bucket?replication-reset-cancel"],
  ["GET", "/bucket/k?lambdaArn=a"],
  ["POST", "/bucket/k?select&select-type=2"],
];

Deno.test("an extension that is not implemented is refused and changes nothing", async () => {
  const { send } = await openBucketServer();
  await send("PUT", "/bucket/k", { body: "old" });
  for (const [method, target, header] of REFUSED) {
    const { status } = await send(method, target, { headers: header ? { [header]: "true" } : {} });
    assertEquals(status, 501, `${method} ${target} ${header}`);
  }
  const replica = { headers: { "x-amz-replication-status": "REPLICA" }, body: "new" };
  assertEquals((await send("PUT", "/bucket/k", replica)).status, 501);
  assertEquals((await send("PUT", "/bucket/k?versionId=abc")).status, 400);
  assertEquals((await send("GET", "/bucket/k")).text, "old");
  assertEquals((await send("HEAD", "/other")).status, 404);
});

Deno.test("a form with MinIO's fan-out list is refused", async () => {
  const server = await openBucketServer();
  await server.send("PUT", "/bucket?acl", { headers: { "x-amz-acl": "public-read-write" } });
  const post = async (fields: Record<string, string>) => {
    const body = new FormData();
    for (const [name, value] of Object.entries(fields)) body.set(name, value);
    body.set("file", new Blob(["x"]));
    const form = new Response(body);
    const headers = { "content-type": form.headers.get("content-type") ?? "" };
    return await server.as("anonymous")("POST", "/bucket", { headers, body: await form.bytes() });
  };
  assertEquals((await post({ key: "a" })).status, 204);
  assertEquals((await post({ key: "b", "x-minio-fanout-list": '{"key":"c"}' })).status, 501);
});

Deno.test("a forced DeleteBucket removes only an empty bucket", async () => {
  const { send } = await openBucketServer();
  const headers = { "x-minio-force-delete": "true" };
  await send("PUT", "/bucket/k", { body: "x" });
  assertEquals((await send("DELETE", "/bucket", { headers })).code, "BucketNotEmpty");
  await send("DELETE", "/bucket/k");
  assertEquals((await send("DELETE", "/bucket", { headers })).status, 204);
});

Deno.test("listings and reads show metadata and tags only to callers who may read them", async () => {
  const { send, as } = await openBucketServer();
  const headers = { "x-amz-meta-note": "<a>", "x-amz-meta-a!b": "c", "x-amz-tagging": "t=a%2Bb" };
  for (const key of ["closed", "open", "untold"]) {
    await send("PUT", `/bucket/${key}`, { headers, body: "x" });
  }
  const allow = (action: string, ...paths: string[]) => ({
    Effect: "Allow",
    Principal: "*",
    Action: `s3:${action}`,
    Resource: paths.map((path) => `arn:aws:s3:::bucket${path}`),
  });
  const Statement = [
    allow("ListBucket*", ""),
    allow("GetObject", "/open", "/untold"),
    allow("GetObjectTagging", "/open"),
  ];
  await send("PUT", "/bucket?policy", { body: JSON.stringify({ Statement }) });
  for (const kind of ["list-type=2", "versions"]) {
    const { text } = await as("anonymous")("GET", `/bucket?${kind}&metadata=true`);
    assertEquals(texts(text, "Key"), ["closed", "open", "untold"]);
    assertEquals(texts(text, "X-Amz-Meta-Note"), ["<a>", "<a>"]);
    assertEquals(texts(text, "UserTags"), ["t=a%2Bb"]);
    assertEquals(text.includes("!"), false, "the name is not valid in XML");
    assertEquals((await send("GET", `/bucket?${kind}`)).text.includes("<User"), false);
  }
  const tagsOf = async (key: string) => {
    const message = { headers: { "x-amz-tagging-directive": "ACCESS" } };
    return (await as("anonymous")("HEAD", `/bucket/${key}`, message)).headers.get("x-amz-tagging");
  };
  assertEquals([await tagsOf("open"), await tagsOf("untold")], ["t=a%2Bb", null]);
});

Deno.test("an invalid versioning exclusion is refused", async () => {
  const { send } = await openBucketServer();
  const put = (status: string, rest: string) =>
    send("PUT", "/bucket?versioning", {
      body: `<VersioningConfiguration><Status>${status}</Status>${rest}</VersioningConfiguration>`,
    });
  const prefix = (text: string) => `<ExcludedPrefixes><Prefix>${text}</Prefix></ExcludedPrefixes>`;
  assertEquals((await put("Suspended", prefix("a"))).code, "MalformedXML");
  for (const rest of [prefix(""), prefix("a").repeat(11), "<ExcludeFolders>y</ExcludeFolders>"]) {
    assertEquals((await put("Enabled", rest)).code, "MalformedXML");
  }
  assertEquals(texts((await send("GET", "/bucket?versioning")).text, "Status"), []);
});

Deno.test("recreating an imported bucket is BucketAlreadyOwnedByYou, as in MinIO", async () => {
  const server = await openTestServer();
  const settings = { fromMinio: "{}" };
  await server.store.createBucket("imported", { owner: undefined, acl: "private", settings });
  for (const who of ["admin", "alice"] as const) {
    const reply = await server.as(who)("PUT", "/imported");
    assertEquals([reply.status, reply.code], [409, "BucketAlreadyOwnedByYou"]);
  }
  assertEquals((await server.as("reader")("PUT", "/imported")).code, "AccessDenied");
});
