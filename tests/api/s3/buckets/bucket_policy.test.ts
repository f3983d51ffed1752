import { assertEquals } from "@std/assert";
import { publicPolicy } from "../../../../src/store/rules/public_policy.ts";
import { openTestServer, textOf, texts } from "../../../support/clients/s3_client.ts";

Deno.test("the policy of a public bucket can be read and permanently deleted", async () => {
  const server = await openTestServer();
  const alice = server.as("alice");
  const stranger = server.as("anonymous");
  await alice("PUT", "/bkt");
  await alice("PUT", "/bkt/key", { body: "x" });
  await server.store.updateBucket("bkt", { policy: publicPolicy("bkt") });
  assertEquals((await stranger("GET", "/bkt/key")).status, 200);
  const policy = await alice("GET", "/bkt?policy");
  assertEquals(policy.headers.get("content-type"), "application/json");
  const [listing, reading] = JSON.parse(policy.text).Statement;
  assertEquals([listing.Effect, listing.Resource], ["Allow", ["arn:aws:s3:::bkt"]]);
  assertEquals([reading.Effect, reading.Resource], ["Allow", ["arn:aws:s3:::bkt/*"]]);
  assertEquals(textOf((await alice("GET", "/bkt?policyStatus")).text, "IsPublic"), "true");

  assertEquals((await stranger("DELETE", "/bkt?policy")).status, 403);
  assertEquals((await stranger("GET", "/bkt/key")).status, 200);
  assertEquals((await alice("DELETE", "/bkt?policy")).status, 204);
  for (const target of ["/bkt", "/bkt/key"]) {
    assertEquals((await stranger("GET", target)).status, 403);
  }
  for (const query of ["policy", "policyStatus"]) {
    assertEquals((await alice("GET", `/bkt?${query}`)).code, "NoSuchBucketPolicy");
  }
});

Deno.test("an unparsable policy grants nothing", async () => {
  const server = await openTestServer();
  await server.as("alice")("PUT", "/bkt");
  for (const policy of [publicPolicy("other"), '{"Statement":[]}', ""]) {
    await server.store.updateBucket("bkt", { policy });
    assertEquals((await server.as("anonymous")("GET", "/bkt")).status, 403);
    const { text } = await server.as("alice")("GET", "/bkt?policyStatus");
    assertEquals(textOf(text, "IsPublic"), "false");
  }
});

const BKT = "arn:aws:s3:::bkt";

function policyOf(...statements: readonly object[]): string {
  return JSON.stringify({ Version: "2012-10-17", Statement: statements });
}

async function openWorld() {
  const server = await openTestServer();
  const alice = server.as("alice");
  await alice("PUT", "/bkt");
  for (const key of ["in/a", "in/b", "out"]) await alice("PUT", `/bkt/${key}`, { body: key });
  const put = async (...statements: readonly object[]) => {
    const reply = await alice("PUT", "/bkt?policy", { body: policyOf(...statements) });
    assertEquals([reply.status, reply.text], [204, ""]);
  };
  return { server, alice, bob: server.as("bob"), stranger: server.as("anonymous"), put };
}

Deno.test("a policy can limit an access key to one prefix", async () => {
  const { bob, stranger, put } = await openWorld();
  await put({
    Effect: "Allow",
    Principal: { AWS: "arn:aws:iam:::user/BOBKEY" },
    Action: ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
    Resource: `${BKT}/in/*`,
  }, {
    Effect: "Allow",
    Principal: { AWS: "BOBKEY" },
    Action: "s3:ListBucket",
    Resource: BKT,
    Condition: { StringLike: { "s3:prefix": "in/*" } },
  });
  const copy = { headers: { "x-amz-copy-source": "bkt/out" } };
  const table = [
    ["GET", "/bkt/in/a", {}, 200],
    ["GET", "/bkt/out", {}, 403],
    ["GET", "/bkt/in/none", {}, 404], // The caller may list this prefix.
    ["GET", "/bkt?list-type=2&prefix=in/", {}, 200],
    ["GET", "/bkt?list-type=2", {}, 403],
    ["PUT", "/bkt/in/c", { body: "x" }, 200],
    ["PUT", "/bkt/in/c", { body: "x", headers: { "x-amz-acl": "public-read" } }, 403],
    ["PUT", "/bkt/out", { body: "x" }, 403],
    ["PUT", "/bkt/in/d", copy, 403],
    ["DELETE", "/bkt/in/c", {}, 204],
    ["GET", "/bkt?policy", {}, 403],
  ] as const;
  for (const [method, target, message, status] of table) {
    assertEquals((await bob(method, target, message)).status, status, `${method} ${target}`);
    if (status === 200) assertEquals((await stranger(method, target, message)).status, 403);
  }
});

Deno.test("each key of DeleteObjects is authorized separately", async () => {
  const { server, alice, bob, put } = await openWorld();
  const statement = { Principal: "*", Action: "s3:DeleteObject" };
  await put(
    { ...statement, Effect: "Allow", Resource: `${BKT}/in/*` },
    { ...statement, Effect: "Deny", Resource: `${BKT}/in/b` },
  );
  const objects = ["in/a", "in/b", "out"].map((key) => `<Object><Key>${key}</Key></Object>`);
  const body = `<Delete>${objects.join("")}</Delete>`;
  const reply = await bob("POST", "/bkt?delete", { body });
  assertEquals(texts(reply.text, "Key"), ["in/a", "in/b", "out"]);
  assertEquals(texts(reply.text, "Code"), ["AccessDenied", "AccessDenied"]);
  assertEquals(texts((await alice("GET", "/bkt")).text, "Key"), ["in/b", "out"]);
  // A Deny also applies to administrators.
  assertEquals((await server.as("admin")("DELETE", "/bkt/in/b")).status, 403);
});

Deno.test("a Deny of all actions blocks everyone, but the owner can delete the policy", async () => {
  const { server, alice, stranger, put } = await openWorld();
  await put({ Effect: "Deny", Principal: "*", Action: "s3:*", Resource: [BKT, `${BKT}/*`] });
  for (const who of ["admin", "writer", "reader", "alice"] as const) {
    assertEquals((await server.as(who)("GET", "/bkt/out")).status, 403, who);
  }
  assertEquals((await server.as("reader")("GET", "/bkt?policy")).status, 403);
  assertEquals((await stranger("DELETE", "/bkt?policy")).status, 403);
  assertEquals((await alice("GET", "/bkt?policy")).status, 200);
  assertEquals((await alice("DELETE", "/bkt?policy")).status, 204);
  assertEquals((await alice("GET", "/bkt/out")).text, "out");
});

Deno.test("conditions are evaluated against the request and the object", async () => {
  const { alice, stranger, put } = await openWorld();
  const read = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${BKT}/*` };
  const cases = [
    [{ IpAddress: { "aws:SourceIp": "10.0.0.0/24" } }, 200],
    [{ IpAddress: { "aws:SourceIp": "10.0.1.0/24" } }, 403],
    [{ Bool: { "aws:SecureTransport": "true" } }, 403],
    [{ StringLike: { "aws:Referer": "https://site.example/*" } }, 200],
    [{ StringEquals: { "s3:ExistingObjectTag/for": "all" } }, 403],
  ] as const;
  const headers = { referer: "https://site.example/page" };
  for (const [Condition, status] of cases) {
    await put({ ...read, Condition });
    assertEquals((await stranger("GET", "/bkt/out", { headers })).status, status);
  }
  const body = "<Tagging><TagSet><Tag><Key>for</Key><Value>all</Value></Tag></TagSet></Tagging>";
  assertEquals((await alice("PUT", "/bkt/out?tagging", { body })).status, 200);
  assertEquals((await stranger("GET", "/bkt/out")).status, 200);
});

Deno.test("a bucket policy cannot let other users change the policy", async () => {
  const { bob, stranger, put } = await openWorld();
  await put({ Effect: "Allow", Principal: "*", Action: "s3:*", Resource: [BKT, `${BKT}/*`] });
  assertEquals((await stranger("GET", "/bkt/out")).status, 200);
  const body = policyOf({ Effect: "Allow", Principal: "*", Action: "s3:*", Resource: BKT });
  for (const send of [bob, stranger]) {
    assertEquals((await send("PUT", "/bkt?policy", { body })).status, 403);
    assertEquals((await send("DELETE", "/bkt?policy")).status, 403);
  }
});

Deno.test("a client's claims about its connection are ignored", async () => {
  const { server, put } = await openWorld();
  const Condition = { Bool: { "aws:SecureTransport": "false" } };
  await put({ Effect: "Deny", Principal: "*", Action: "s3:*", Resource: `${BKT}/*`, Condition });
  const headers = server.headers("alice", "GET", "/bkt/out");
  const reply = await server.fetch(new Request("https://localhost:9000/bkt/out", { headers }));
  assertEquals(reply.status, 403);
  await reply.body?.cancel();
});

Deno.test("an invalid policy changes nothing", async () => {
  const { alice, stranger, put } = await openWorld();
  await put({ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${BKT}/*` });
  for (const body of ["", "{", "{}", policyOf({ Effect: "Allow" })]) {
    const reply = await alice("PUT", "/bkt?policy", { body });
    assertEquals([reply.status, reply.code], [400, "MalformedPolicy"]);
  }
  assertEquals((await stranger("GET", "/bkt/out")).status, 200);
});

const PUBLIC = { Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `${BKT}/*` };

function blocking(...flags: readonly string[]) {
  const elements = flags.map((flag) => `<${flag}>true</${flag}>`).join("");
  return { body: `<PublicAccessBlockConfiguration>${elements}</PublicAccessBlockConfiguration>` };
}

Deno.test("Block Public Access applies to existing and new grants", async () => {
  const { alice, stranger, put } = await openWorld();
  const acl = { headers: { "x-amz-acl": "public-read" } };
  const block = "/bkt?publicAccessBlock";
  assertEquals((await alice("GET", block)).code, "NoSuchPublicAccessBlockConfiguration");
  assertEquals((await alice("PUT", "/bkt/in/a?acl", acl)).status, 200);
  await put(PUBLIC);
  const readings = async () => {
    const replies = [await stranger("GET", "/bkt/out"), await stranger("GET", "/bkt/in/a")];
    return replies.map(({ status }) => status);
  };
  assertEquals(await readings(), [200, 200]);
  assertEquals((await alice("PUT", block, blocking("RestrictPublicBuckets"))).status, 200);
  assertEquals(await readings(), [403, 403]);
  await alice("DELETE", "/bkt?policy");
  assertEquals(await readings(), [403, 200]);
  await alice("PUT", block, blocking("IgnorePublicAcls"));
  assertEquals(await readings(), [403, 403]);
  await alice("PUT", block, blocking("BlockPublicAcls", "BlockPublicPolicy"));
  assertEquals(texts((await alice("GET", block)).text, "BlockPublicAcls"), ["true"]);
  assertEquals(texts((await alice("GET", block)).text, "IgnorePublicAcls"), ["false"]);
  const refused = [
    await alice("PUT", "/bkt?policy", { body: policyOf(PUBLIC) }),
    await alice("PUT", "/bkt?acl", acl),
    await alice("PUT", "/bkt/new", { ...acl, body: "x" }),
  ];
  assertEquals(refused.map(({ code }) => code), Array(3).fill("AccessDenied"));
  assertEquals((await alice("PUT", block, { body: "<PublicAccessBlock/>" })).code, "MalformedXML");
  assertEquals((await alice("DELETE", block)).status, 204);
  assertEquals((await alice("PUT", "/bkt/new", { ...acl, body: "x" })).status, 200);
});

Deno.test("a bucket with ACLs disabled rejects new ACLs and ignores existing ones", async () => {
  const { alice, stranger } = await openWorld();
  const acl = { headers: { "x-amz-acl": "public-read" } };
  const target = "/bkt?ownershipControls";
  const owned = (rule: string) => ({
    body:
      `<OwnershipControls><Rule><ObjectOwnership>${rule}</ObjectOwnership></Rule></OwnershipControls>`,
  });
  assertEquals((await alice("GET", target)).code, "OwnershipControlsNotFoundError");
  await alice("PUT", "/bkt/out?acl", acl);
  assertEquals((await stranger("GET", "/bkt/out")).status, 200);
  assertEquals((await alice("PUT", target, owned("BucketOwnerEnforced"))).status, 200);
  assertEquals(textOf((await alice("GET", target)).text, "ObjectOwnership"), "BucketOwnerEnforced");
  assertEquals((await stranger("GET", "/bkt/out")).status, 403);
  assertEquals((await alice("PUT", "/bkt/out?acl", acl)).code, "AccessControlListNotSupported");
  assertEquals((await alice("PUT", target, owned("Nobody"))).code, "MalformedXML");
  assertEquals((await alice("DELETE", target)).status, 204);
  assertEquals((await stranger("GET", "/bkt/out")).status, 200);
});

Deno.test("a caller who is denied listing cannot tell that a key is missing", async () => {
  const { server, alice, put } = await openWorld();
  const Effect = "Deny";
  const Principal = { AWS: ["READERKEY", "ALICEKEY"] };
  await put({ Effect, Principal, Action: "s3:ListBucket", Resource: BKT });
  for (const who of ["reader", "alice"] as const) {
    assertEquals((await server.as(who)("GET", "/bkt/out")).text, "out");
    assertEquals((await server.as(who)("GET", "/bkt/none")).code, "AccessDenied");
    assertEquals((await server.as(who)("HEAD", "/bkt/none")).status, 403);
  }
  assertEquals((await server.as("writer")("GET", "/bkt/none")).code, "NoSuchKey");
  await alice("DELETE", "/bkt?policy");
  assertEquals((await server.as("reader")("GET", "/bkt/none")).code, "NoSuchKey");
});

Deno.test("a caller learns that a key is missing only below a prefix that it may list", async () => {
  const { stranger, put } = await openWorld();
  const Effect = "Allow";
  const Principal = "*";
  const Condition = { StringLike: { "s3:prefix": "in/*" } };
  await put(
    { Effect, Principal, Action: "s3:GetObject", Resource: `${BKT}/*` },
    { Effect, Principal, Action: "s3:ListBucket", Resource: BKT, Condition },
  );
  assertEquals((await stranger("HEAD", "/bkt/in/none")).status, 404);
  assertEquals((await stranger("HEAD", "/bkt/none")).status, 403);
  assertEquals((await stranger("GET", "/bkt/none?prefix=in/")).status, 403);
});

Deno.test("a policy in MinIO's spelling is enforced, and stored in AWS's spelling", async () => {
  const { alice, stranger } = await openWorld();
  await alice("PUT", "/bkt/open", { body: "x" });
  await alice("PUT", "/bkt/secret", { body: "x" });
  const action = "s3:GetObject";
  const allowed = { effect: "Allow", principal: { aws: "*" }, action, resource: `${BKT}/*` };
  const denied = { ...allowed, effect: "Deny", resource: "arn:aws:s3:::*/secret", Condition: null };
  const body = JSON.stringify({ ID: "a", version: "2012-10-17", statement: [allowed, denied] });
  assertEquals((await alice("PUT", "/bkt?policy", { body })).status, 204);
  const read = async (key) => (await stranger("GET", `/bkt/${key}`)).status;
  assertEquals([await read("open"), await read("secret")], [200, 403]);
  const stored = JSON.parse((await alice("GET", "/bkt?policy")).text);
  assertEquals(Object.keys(stored), ["Id", "Version", "Statement"]);
  assertEquals(stored.Statement[0].Principal, { AWS: "*" });

  const ineffective = [
    policyOf(),
    policyOf({ ...allowed, principal: { AWS: ["123456789012", "?*"] } }),
    policyOf({ ...allowed, resource: `${BKT}/\${unknown}*` }),
  ];
  for (const body of ineffective) {
    assertEquals((await alice("PUT", "/bkt?policy", { body })).status, 204, body);
    assertEquals(await read("open"), 403, body);
  }
});
