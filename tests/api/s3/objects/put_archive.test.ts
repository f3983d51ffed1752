// Tags: slow

/** Archive uploads: either all entries become objects or, for an invalid archive, none does. */

import { assert, assertEquals } from "@std/assert";
import { packTar, type TarHeader } from "modern-tar";
import { gzipSync } from "node:zlib";
import { LIMITS } from "../../../../src/base/limits.ts";
import { md5, patternBytes } from "../../../support/bytes.ts";
import type { Who } from "../../../support/clients/s3_client.ts";
import { BUCKET, openBucketServer } from "../../../support/clients/uploads.ts";

const EXTRACT = { "x-amz-meta-snowball-auto-extract": "true" };

type Entry = Partial<TarHeader> & { readonly name: string; readonly text?: string };

function pack(...entries: readonly Entry[]): Promise<Uint8Array<ArrayBuffer>> {
  return packTar(entries.map(({ text = "", ...header }) => {
    const data = new TextEncoder().encode(text);
    return { header: { type: "file", ...header, size: data.length }, data };
  }));
}

function gzip(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return new Uint8Array(gzipSync(bytes));
}

async function openArchives() {
  const server = await openBucketServer();
  const put = (
    body: Uint8Array<ArrayBuffer>,
    headers: Readonly<Record<string, string>> = {},
    who: Who = "admin",
  ) =>
    server.as(who)("PUT", `/${BUCKET}/upload.tar`, { body, headers: { ...EXTRACT, ...headers } });
  const keys = async () => {
    const query = { prefix: "", delimiter: "", after: { kind: "start" } as const, limit: 1000 };
    const { entries } = await server.store.list(BUCKET, query);
    return entries.map((entry) => entry.kind === "object" ? entry.object.key : entry.prefix);
  };
  const textOf = async (key: string) => (await server.send("GET", `/${BUCKET}/${key}`)).text;
  return { ...server, put, keys, textOf };
}

Deno.test("an archive's entries become objects, and the archive itself is not stored", async () => {
  const { put, keys, send, textOf } = await openArchives();
  const large = "0123456789".repeat(20_000);
  const archive = await pack(
    { name: "a.html", text: "<p>" },
    { name: "dir/", type: "directory" },
    { name: `dir/${"long".repeat(40)}`, text: "x" },
    { name: "large", text: large },
  );
  for (const body of [archive, gzip(archive)]) {
    const reply = await put(body, { "x-amz-meta-from": "me", "x-amz-tagging": "a=1" });
    assertEquals([reply.status, reply.headers.get("etag")], [200, `"${md5(body)}"`]);
    assertEquals(await keys(), ["a.html", "dir/", `dir/${"long".repeat(40)}`, "large"]);
    assertEquals([await textOf("a.html"), await textOf("large")], ["<p>", large]);
    const { headers } = await send("HEAD", `/${BUCKET}/a.html`);
    assertEquals(headers.get("content-type"), "text/html");
    assertEquals([headers.get("x-amz-meta-from"), headers.get("x-amz-tagging-count")], ["me", "1"]);
    assert(![...headers.keys()].some((name) => name.includes("snowball")));
    for (const key of await keys()) await send("DELETE", `/${BUCKET}/${key}`);
  }
});

Deno.test("keys can be given a prefix, and directories can be skipped", async () => {
  const { put, keys } = await openArchives();
  const archive = await pack(
    { name: "./", type: "directory" },
    { name: "./dir", type: "directory" },
    { name: "./dir/a", text: "a" },
    { name: "/b", text: "b" },
  );
  const option = (name: string, value: string) => ({
    [`x-amz-meta-minio-snowball-${name}`]: value,
  });
  await put(archive, { ...option("prefix", "/in"), ...option("ignore-dirs", "TRUE") });
  assertEquals(await keys(), ["in/b", "in/dir/a"]);
  await put(archive, option("prefix", "on/"));
  assertEquals(await keys(), ["in/b", "in/dir/a", "on/b", "on/dir/", "on/dir/a"]);
});

Deno.test("links and devices are skipped, and the later of two duplicate entries wins", async () => {
  const { put, keys, textOf } = await openArchives();
  const archive = await pack(
    { name: "link", type: "symlink", linkname: "/etc/passwd" },
    { name: "hard", type: "link", linkname: "a" },
    { name: "device", type: "block-device" },
    { name: "pipe", type: "fifo" },
    { name: "a", text: "old" },
    { name: "a", text: "new" },
  );
  assertEquals((await put(archive)).status, 200);
  assertEquals([await keys(), await textOf("a")], [["a"], "new"]);
});

Deno.test("an entry can have its own metadata, in MinIO's format", async () => {
  const { put, send } = await openArchives();
  const pax = {
    "minio.metadata.X-Amz-Meta-From": "größe",
    "minio.metadata.Content-Type": "text/x-own",
    "minio.versionId": "1",
  };
  await put(await pack({ name: "a", text: "a", pax }), { "x-amz-meta-from": "all" });
  const { headers } = await send("HEAD", `/${BUCKET}/a`);
  assertEquals(headers.get("content-type"), "text/x-own");
  assertEquals(headers.get("x-amz-meta-from"), "=?UTF-8?Q?gr=C3=B6=C3=9Fe?=");
});

Deno.test("each entry is authorized by its key, ACL and tags", async () => {
  const { put, keys, store } = await openArchives();
  const allow = { Effect: "Allow", Principal: { AWS: "BOBKEY" }, Action: "s3:PutObject" };
  const policy = { Statement: [{ ...allow, Resource: `arn:aws:s3:::${BUCKET}/*` }] };
  await store.updateBucket(BUCKET, { policy: JSON.stringify(policy) });
  const texts = { "x-amz-acl": "public-read", "x-amz-tagging": "a=b" };
  for (const [name, value] of Object.entries(texts)) {
    const pax = { [`minio.metadata.${name}`]: value };
    const reply = await put(await pack({ name: "a", text: "a", pax }), {}, "bob");
    assertEquals([reply.status, await keys()], [403, []]);
  }
  assertEquals((await put(await pack({ name: "a", text: "a" }), {}, "bob")).status, 200);
});

Deno.test("an invalid archive changes nothing, even if some entries are valid", async () => {
  const { put, keys, textOf, send } = await openArchives();
  await send("PUT", `/${BUCKET}/a`, { body: "old" });
  const good = { name: "a", text: "new" };
  const whole = await pack(good, { name: "b", text: "b".repeat(5000) });
  const table: readonly (readonly [string, Uint8Array<ArrayBuffer>, string])[] = [
    ["no archive", patternBytes(2000), "InvalidRequest"],
    ["a truncated archive", whole.slice(0, 4000), "InvalidRequest"],
    ["a truncated gzip stream", gzip(whole).slice(0, 80), "InvalidRequest"],
    [
      "a leading path traversal",
      await pack(good, { name: "../../b", text: "b" }),
      "InvalidArgument",
    ],
    [
      "a path traversal inside a name",
      await pack(good, { name: "x/../../b", text: "b" }),
      "InvalidArgument",
    ],
    ["a long name", await pack(good, { name: "n".repeat(1025), text: "b" }), "KeyTooLongError"],
    [
      "metadata that is invalid in a header",
      await pack(good, { name: "b", pax: { "minio.metadata.x-amz-meta-a b": "v" } }),
      "InvalidArgument",
    ],
  ];
  for (const [name, body, code] of table) {
    const reply = await put(body);
    assertEquals([reply.status, reply.code], [400, code], name);
  }
  const hash = { "x-amz-content-sha256": "0".repeat(64) };
  assertEquals((await put(whole, hash)).code, "XAmzContentSHA256Mismatch");
  assertEquals((await put(whole, { "if-none-match": "*" })).code, "NotImplemented");
  assertEquals((await put(whole, {}, "reader")).code, "AccessDenied");
  assertEquals((await put(whole, {}, "bob")).code, "AccessDenied");
  assertEquals([await keys(), await textOf("a")], [["a"], "old"]);
});

Deno.test("each entry is encrypted as the upload requests", async () => {
  const { put, send } = await openArchives();
  const name = "x-amz-server-side-encryption";
  const archive = await pack({ name: "a", text: "a" }, { name: "b", text: "b".repeat(100_000) });
  assertEquals((await put(archive, { [name]: "AES256" })).status, 200);
  for (const [key, size] of [["a", 1], ["b", 100_000]] as const) {
    const { bytes, headers } = await send("GET", `/${BUCKET}/${key}`);
    assertEquals([bytes.length, headers.get(name)], [size, "AES256"]);
  }
});

Deno.test("invalid entries can be skipped, but other archive errors cannot", async () => {
  const { put, keys } = await openArchives();
  const skipping = { "x-amz-meta-minio-snowball-ignore-errors": "true" };
  const archive = await pack({ name: "../up", text: "u" }, { name: "a", text: "a" });
  assertEquals((await put(archive.slice(0, 1500), skipping)).code, "InvalidRequest");
  const appended = { "x-amz-write-offset-bytes": "1" };
  assertEquals((await put(archive, { ...skipping, ...appended })).code, "NotImplemented");
  assertEquals(await keys(), []);
  assertEquals((await put(archive, skipping)).status, 200);
  assertEquals(await keys(), ["a"]);
});

Deno.test("skipped entries count against the entry limit", async () => {
  const { put, keys } = await openArchives();
  const link = await pack({ name: "a", type: "symlink", linkname: "b" });
  const file = await pack({ name: "a" });
  const header = 512;
  const links = new Uint8Array((LIMITS.archiveEntriesMax + 1) * header);
  for (let at = 0; at < links.length; at += header) links.set(link.subarray(0, header), at);
  const reply = await put(gzip(new Uint8Array(await new Blob([links, file]).arrayBuffer())));
  assertEquals([reply.status, reply.code], [400, "InvalidRequest"]);
  assertEquals(await keys(), []);
});

Deno.test("an entry's own encryption is applied, and policies see its own headers", async () => {
  const { put, send, store, textOf } = await openArchives();
  const entry = (name, value) =>
    pack({ name: "a", text: "a", pax: { [`minio.metadata.${name}`]: value } });
  assertEquals((await put(await entry("X-Amz-Server-Side-Encryption", "AES256"))).status, 200);
  const { headers } = await send("HEAD", `/${BUCKET}/a`);
  assertEquals([headers.get("x-amz-server-side-encryption"), await textOf("a")], ["AES256", "a"]);

  const denied = { "x-amz-storage-class": "STANDARD_IA", "x-amz-website-redirect-location": "/b" };
  for (const [name, value] of Object.entries(denied)) {
    const Statement = {
      Effect: "Deny",
      Principal: "*",
      Action: "s3:PutObject",
      Resource: `arn:aws:s3:::${BUCKET}/*`,
      Condition: { StringEquals: { [`s3:${name}`]: value } },
    };
    await store.updateBucket(BUCKET, { policy: JSON.stringify({ Statement: [Statement] }) });
    assertEquals((await put(await entry(name, value))).status, 403, name);
    assertEquals((await put(await entry("x-amz-meta-a", value))).status, 200, name);
  }
});
