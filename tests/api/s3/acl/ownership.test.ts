import { assertEquals } from "@std/assert";
import {
  openTestServer,
  type TestServer,
  texts,
  type Who,
} from "../../../support/clients/s3_client.ts";
import { uploadInParts } from "../../../support/clients/uploads.ts";

// https://docs.aws.amazon.com/AmazonS3/latest/userguide/about-object-ownership.html
const OWNERSHIP = "x-amz-object-ownership";
const OPEN = { "x-amz-acl": "public-read-write" };
const GIVEN = { "x-amz-acl": "bucket-owner-full-control" };

/** Starts a server with a bucket that Alice owns and all users may write to. */
async function openWorld(ownership?: string): Promise<TestServer> {
  const server = await openTestServer();
  const headers = { ...OPEN, ...(ownership !== undefined && { [OWNERSHIP]: ownership }) };
  assertEquals((await server.as("alice")("PUT", "/bkt", { headers })).status, 200);
  return server;
}

const controls = (ownership: string) => ({
  body: `<OwnershipControls><Rule><ObjectOwnership>${ownership}</ObjectOwnership></Rule>` +
    "</OwnershipControls>",
});

async function readers(server: TestServer, path: string): Promise<readonly Who[]> {
  const found: Who[] = [];
  for (const who of ["writer", "alice", "bob"] as const) {
    if ((await server.as(who)("GET", path)).status === 200) found.push(who);
  }
  return found;
}

const OWNERS: readonly [ownership: string | undefined, plain: string, given: string][] = [
  [undefined, "ALICEKEY", "ALICEKEY"],
  ["ObjectWriter", "BOBKEY", "BOBKEY"],
  ["BucketOwnerPreferred", "BOBKEY", "ALICEKEY"],
];

for (const [ownership, plain, given] of OWNERS) {
  Deno.test(`with ${ownership ?? "no"} controls a writer's object is ${plain}'s`, async () => {
    const server = await openWorld(ownership);
    const alice = server.as("alice");
    const bob = server.as("bob");
    const body = new TextEncoder().encode("x");
    await bob("PUT", "/bkt/put", { body });
    await bob("PUT", "/bkt/given", { body, headers: GIVEN });
    await uploadInParts(bob, "/bkt/upload", [body]);
    const isAlices = plain === "ALICEKEY";
    const owned = isAlices ? ["writer", "alice"] : ["writer", "bob"];
    assertEquals(await readers(server, "/bkt/put"), owned);
    assertEquals(await readers(server, "/bkt/upload"), owned);
    assertEquals((await readers(server, "/bkt/given")).includes("alice"), true);
    const ownersOf = async (target: string) => texts((await alice("GET", target)).text, "ID");
    assertEquals(await ownersOf("/bkt"), [given, plain, plain]);
    assertEquals(await ownersOf("/bkt?versions"), [given, plain, plain]);
    assertEquals((await server.as("admin")("GET", "/bkt/put?acl")).text.includes(plain), true);
    // An object's owner may overwrite it, and the bucket owner may delete any object.
    assertEquals((await bob("PUT", "/bkt/put", { body })).status, isAlices ? 403 : 200);
    assertEquals((await alice("DELETE", "/bkt/put")).status, 204);
    assertEquals((await alice("GET", "/bkt/put")).code, "NoSuchKey");
  });
}

Deno.test("a bucket policy grants no access to objects that their writers own", async () => {
  const server = await openWorld("ObjectWriter");
  const Effect = "Allow";
  const Principal = "*";
  const Action = "s3:GetObject";
  const Statement = [{ Effect, Principal, Action, Resource: "arn:aws:s3:::bkt/*" }];
  await server.as("alice")("PUT", "/bkt?policy", { body: JSON.stringify({ Statement }) });
  for (const who of ["alice", "bob"] as const) {
    await server.as(who)("PUT", `/bkt/${who}`, { body: who });
  }
  assertEquals((await server.as("anonymous")("GET", "/bkt/alice")).text, "alice");
  assertEquals((await server.as("anonymous")("GET", "/bkt/bob")).code, "AccessDenied");
  assertEquals((await server.as("alice")("GET", "/bkt/bob")).code, "AccessDenied");
});

Deno.test("ACLs can be disabled only if the bucket ACL is private", async () => {
  const alice = (await openWorld()).as("alice");
  const enforced = controls("BucketOwnerEnforced");
  const refusal = "InvalidBucketAclWithObjectOwnership";
  assertEquals((await alice("PUT", "/bkt?ownershipControls", enforced)).code, refusal);
  assertEquals((await alice("GET", "/bkt?ownershipControls")).status, 404);
  const headers = { ...OPEN, [OWNERSHIP]: "BucketOwnerEnforced" };
  assertEquals((await alice("PUT", "/new", { headers })).code, refusal);
  assertEquals((await alice("PUT", "/new", { headers: { [OWNERSHIP]: "x" } })).status, 400);
  assertEquals((await alice("HEAD", "/new")).status, 404);
  await alice("PUT", "/bkt?acl", { headers: { "x-amz-acl": "private" } });
  assertEquals((await alice("PUT", "/bkt?ownershipControls", enforced)).status, 200);
});

Deno.test("a bucket with ACLs disabled accepts only owner-only ACLs", async () => {
  const server = await openWorld("ObjectWriter");
  const alice = server.as("alice");
  const bob = server.as("bob");
  await bob("PUT", "/bkt/key", { body: "x", headers: { "x-amz-acl": "public-read" } });
  await alice("PUT", "/bkt?acl", { headers: { "x-amz-acl": "private" } });
  await alice("PUT", "/bkt?ownershipControls", controls("BucketOwnerEnforced"));
  assertEquals(await readers(server, "/bkt/key"), ["writer", "alice"]);
  const { text } = await alice("GET", "/bkt/key?acl");
  assertEquals([texts(text, "Permission"), texts(text, "URI")], [["FULL_CONTROL"], []]);
  const table = [
    [{ "x-amz-acl": "public-read" }, 400],
    [{ "x-amz-acl": "authenticated-read" }, 400],
    [{ "x-amz-grant-read": "id=BOBKEY" }, 400],
    [{ "x-amz-acl": "private" }, 200],
    [GIVEN, 200],
    [{ "x-amz-grant-full-control": "id=ALICEKEY" }, 200],
  ] as const;
  const copy = { "x-amz-copy-source": "/bkt/key" };
  for (const [headers, status] of table) {
    const code = status === 200 ? undefined : "AccessControlListNotSupported";
    const replies = [
      await alice("PUT", "/bkt?acl", { headers }),
      await alice("PUT", "/bkt/key?acl", { headers }),
      await alice("PUT", "/bkt/new", { headers, body: "new" }),
      await alice("PUT", "/bkt/copy", { headers: { ...headers, ...copy } }),
      await alice("POST", "/bkt/new?uploads", { headers }),
    ];
    const expected = replies.map(() => [status, code]);
    assertEquals(replies.map((reply) => [reply.status, reply.code]), expected, String(headers));
  }
  assertEquals((await alice("PUT", "/bkt?acl", { body: text })).status, 200);
});
