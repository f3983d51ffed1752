import { assertEquals, assertStringIncludes } from "@std/assert";
import { makeUser } from "../../../support/clients/actions.ts";
import {
  encode,
  openTestServer,
  type TestServer,
  texts,
  type Who,
} from "../../../support/clients/s3_client.ts";
import { createUpload, uploadInParts } from "../../../support/clients/uploads.ts";

const ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers";
const RESOURCES = ["/bkt", "/bkt/key"];

async function openWorld(): Promise<TestServer> {
  const server = await openTestServer();
  await server.as("alice")("PUT", "/bkt");
  await server.as("alice")("PUT", "/bkt/key", { body: "x" });
  return server;
}

function policy(...grants: readonly string[]): string {
  return '<AccessControlPolicy xmlns="http://s3.amazonaws.com/doc/2006-03-01/">' +
    "<Owner><ID>ALICEKEY</ID></Owner>" +
    `<AccessControlList>${grants.join("")}</AccessControlList></AccessControlPolicy>`;
}

function grant(grantee: string, permission: string): string {
  return '<Grant><Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="Group">' +
    `${grantee}</Grantee><Permission>${permission}</Permission></Grant>`;
}

const OWNERS = grant("<ID>ALICEKEY</ID><DisplayName>x</DisplayName>", "FULL_CONTROL");
const EVERYONES = grant(`<URI>${ALL_USERS}</URI>`, "READ");

for (const path of RESOURCES) {
  Deno.test(`${path} is private until it is made public-read, and private again`, async () => {
    const server = await openWorld();
    const send = server.as("alice");
    const steps = [
      [{ headers: { "x-amz-acl": "public-read" } }, ["FULL_CONTROL", "READ"]],
      [{ headers: { "x-amz-acl": "private" } }, ["FULL_CONTROL"]],
      [{ body: policy(OWNERS, EVERYONES) }, ["FULL_CONTROL", "READ"]],
      [{ body: policy(OWNERS) }, ["FULL_CONTROL"]],
      [{ headers: { "x-amz-acl": "bucket-owner-full-control" } }, ["FULL_CONTROL"]],
    ] as const;
    for (const [message, permissions] of steps) {
      assertEquals((await send("PUT", `${path}?acl`, message)).status, 200);
      const { text } = await send("GET", `${path}?acl`);
      assertEquals(texts(text, "Permission"), permissions);
      assertEquals(texts(text, "URI"), permissions.length === 1 ? [] : [ALL_USERS]);
      assertStringIncludes(text, 'xsi:type="CanonicalUser"><ID>ALICEKEY</ID>');
      const stranger = await server.as("anonymous")("GET", path);
      assertEquals(stranger.status, permissions.length === 1 ? 403 : 200);
    }
  });

  Deno.test(`the response to GET ${path}?acl can be PUT back`, async () => {
    const send = (await openWorld()).as("alice");
    await send("PUT", `${path}?acl`, { headers: { "x-amz-acl": "public-read" } });
    const { text } = await send("GET", `${path}?acl`);
    assertEquals((await send("PUT", `${path}?acl`, { body: text })).status, 200);
    assertEquals((await send("GET", `${path}?acl`)).text, text);
  });

  const refused: readonly [why: string, message: object, code: string][] = [
    ["nothing", {}, "MissingSecurityHeader"],
    ["both", { headers: { "x-amz-acl": "private" }, body: policy(OWNERS) }, "InvalidRequest"],
    ["two kinds of headers", {
      headers: { "x-amz-acl": "private", "x-amz-grant-read": "id=BOBKEY" },
    }, "InvalidRequest"],
    ["an unknown ACL", { headers: { "x-amz-acl": "x" } }, "InvalidArgument"],
    ["a grant to an unknown key", {
      headers: { "x-amz-grant-read": "id=NOBODY" },
    }, "InvalidArgument"],
    [
      "an XML grant to an unknown key",
      { body: policy(grant("<ID>NOBODY</ID>", "READ")) },
      "InvalidArgument",
    ],
    ["an unknown group", { body: policy(grant("<URI>x</URI>", "READ")) }, "InvalidArgument"],
    ["an unknown permission", { body: policy(grant("<ID>BOBKEY</ID>", "x")) }, "MalformedACLError"],
    [
      "an e-mail address",
      { body: policy(grant("<EmailAddress>bob@example.com</EmailAddress>", "READ")) },
      "MethodNotAllowed",
    ],
    ["two grantees in one", {
      body: policy(grant(`<ID>BOBKEY</ID><URI>${ALL_USERS}</URI>`, "READ")),
    }, "MalformedACLError"],
    ["101 grants", { body: policy(...Array(101).fill(OWNERS)) }, "InvalidRequest"],
    ["no owner", { body: policy(OWNERS).replace(/<Owner>.*<\/Owner>/, "") }, "MalformedACLError"],
    ["another owner", { body: policy(OWNERS).replace("ALICEKEY", "BOBKEY") }, "AccessDenied"],
    ["a grant without permission", {
      body: policy("<Grant><Grantee><ID>ALICEKEY</ID></Grantee></Grant>"),
    }, "MalformedACLError"],
    ["no list", { body: "<AccessControlPolicy/>" }, "MalformedACLError"],
    ["invalid XML", { body: "private" }, "MalformedXML"],
  ];
  for (const [why, message, code] of refused) {
    Deno.test(`PUT ${path}?acl with ${why} is ${code} and changes nothing`, async () => {
      const send = (await openWorld()).as("alice");
      assertEquals((await send("PUT", `${path}?acl`, message)).code, code);
      assertEquals(texts((await send("GET", `${path}?acl`)).text, "Permission"), ["FULL_CONTROL"]);
      assertEquals((await send("GET", "/bkt/key")).text, "x");
    });
  }
}

Deno.test("a grant to an IAM user's access key is rejected, because it would have no effect", async () => {
  const server = await openWorld();
  const { keys } = await makeUser(server, "ann");
  const headers = { "x-amz-grant-read": `id="${keys?.accessKeyId}"` };
  assertEquals((await server.as("alice")("PUT", "/bkt?acl", { headers })).code, "InvalidArgument");
});

Deno.test("ACL requests for a missing bucket or object fail", async () => {
  const send = (await openWorld()).as("alice");
  const headers = { "x-amz-acl": "public-read" };
  for (const method of ["GET", "PUT"]) {
    assertEquals((await send(method, "/bkt/none?acl", { headers })).code, "NoSuchKey");
    assertEquals((await send(method, "/none?acl", { headers })).code, "NoSuchBucket");
  }
  assertEquals((await send("GET", "/bkt/key?acl&versionId=null")).status, 200);
  assertEquals((await send("GET", "/bkt/key?acl&versionId=1")).code, "InvalidArgument");
});

const shown = (xml: string) => {
  const grantees = Array.from(xml.matchAll(/<(?:ID|URI)>([^<]*)<\/(?:ID|URI)><(?:Disp|\/Gr)/g));
  const permissions = texts(xml, "Permission");
  return grantees.slice(-permissions.length).map(([, id], at) => `${permissions[at]} ${id}`);
};

for (const path of RESOURCES) {
  Deno.test(`${path} shows the grants that it was given`, async () => {
    const send = (await openWorld()).as("alice");
    const headers = {
      "x-amz-grant-read": 'id="BOBKEY", id="READERKEY"',
      "x-amz-grant-write-acp": `uri="${ALL_USERS}"`,
    };
    assertEquals((await send("PUT", `${path}?acl`, { headers })).status, 200);
    const { text } = await send("GET", `${path}?acl`);
    assertEquals(shown(text), ["READ BOBKEY", "READ READERKEY", `WRITE_ACP ${ALL_USERS}`]);
    assertEquals((await send("PUT", `${path}?acl`, { body: text })).status, 200);
    assertEquals((await send("GET", `${path}?acl`)).text, text);
  });

  Deno.test(`a grantee with READ_ACP and WRITE_ACP on ${path} may read and write its ACL`, async () => {
    const server = await openWorld();
    const alice = server.as("alice");
    const bob = server.as("bob");
    assertEquals((await bob("GET", `${path}?acl`)).code, "AccessDenied");
    const headers = { "x-amz-grant-read-acp": "id=BOBKEY", "x-amz-grant-write-acp": "id=BOBKEY" };
    await alice("PUT", `${path}?acl`, { headers });
    const { text } = await bob("GET", `${path}?acl`);
    assertEquals(shown(text), ["READ_ACP BOBKEY", "WRITE_ACP BOBKEY"]);
    assertEquals((await bob("GET", path)).code, "AccessDenied");
    assertEquals((await bob("PUT", `${path}?acl`, { body: policy(EVERYONES) })).status, 200);
    assertEquals((await bob("GET", path)).status, 200);
    assertEquals((await bob("GET", `${path}?acl`)).code, "AccessDenied");
    assertEquals((await alice("GET", `${path}?acl`)).status, 200);
  });
}

Deno.test("IDs are hidden from anonymous clients", async () => {
  const server = await openWorld();
  const headers = { "x-amz-grant-read-acp": `id=BOBKEY,uri=${ALL_USERS}` };
  await server.as("alice")("PUT", "/bkt/key?acl", { headers });
  const { status, text } = await server.as("anonymous")("GET", "/bkt/key?acl");
  assertEquals([status, texts(text, "ID"), texts(text, "URI")], [200, ["", ""], [ALL_USERS]]);
});

Deno.test("grants can be set when an object is created", async () => {
  const server = await openWorld();
  const alice = server.as("alice");
  const headers = { "x-amz-grant-read": "id=BOBKEY" };
  const fields = { ...headers, "x-amz-copy-source": "/bkt/key" };
  assertEquals((await alice("PUT", "/bkt/put", { headers, body: "x" })).status, 200);
  assertEquals((await alice("PUT", "/bkt/copy", { headers: fields })).status, 200);
  await uploadInParts(alice, "/bkt/upload", [new TextEncoder().encode("x")], headers);
  for (const path of ["/bkt/put", "/bkt/copy", "/bkt/upload"]) {
    assertEquals((await server.as("bob")("GET", path)).text, "x", path);
    assertEquals((await server.as("anonymous")("GET", path)).status, 403);
  }
  const unknown = { "x-amz-grant-read": "id=NOBODY" };
  for (const [method, path] of [["PUT", "/bkt/new"], ["POST", "/bkt/new?uploads"]] as const) {
    assertEquals((await alice(method, path, { headers: unknown })).code, "InvalidArgument");
  }
  assertEquals((await alice("GET", "/bkt/new")).code, "NoSuchKey");
});

Deno.test("each version has its own ACL", async () => {
  const server = await openWorld();
  const alice = server.as("alice");
  const versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await alice("PUT", "/bkt?versioning", { body: versioning });
  const ids: string[] = [];
  for (const body of ["old", "new"]) {
    const { headers } = await alice("PUT", "/bkt/key", { body });
    ids.push(headers.get("x-amz-version-id") ?? "");
  }
  const [old, newest] = ids;
  const headers = { "x-amz-grant-read": "id=BOBKEY" };
  await alice("PUT", `/bkt/key?acl&versionId=${old}`, { headers });
  const bob = server.as("bob");
  assertEquals((await bob("GET", `/bkt/key?versionId=${old}`)).text, "old");
  assertEquals((await bob("GET", `/bkt/key?versionId=${newest}`)).code, "AccessDenied");
  assertEquals((await bob("GET", "/bkt/key")).code, "AccessDenied");
});

Deno.test("a WRITE grantee can add objects but cannot change the owner's objects", async () => {
  const server = await openWorld();
  const headers = { "x-amz-acl": "public-read-write" };
  await server.as("alice")("PUT", "/bkt?acl", { headers });
  for (const who of ["bob", "anonymous"] as const) {
    const send = server.as(who);
    assertEquals((await send("PUT", `/bkt/${who}`, { body: who })).status, 200);
    assertEquals((await send("PUT", "/bkt/key", { body: who })).code, "AccessDenied");
    assertEquals((await send("DELETE", "/bkt/key")).code, "AccessDenied");
    assertEquals((await server.as("alice")("GET", `/bkt/${who}`)).text, who);
    const list = "<Delete><Object><Key>key</Key></Object></Delete>";
    const { text } = await send("POST", "/bkt?delete", { body: list });
    assertEquals(texts(text, "Code"), ["AccessDenied"]);
    const lock = { "x-amz-tagging": "a=1" };
    assertEquals((await send("PUT", "/bkt/tagged", { body: "x", headers: lock })).status, 403);
  }
  assertEquals((await server.as("alice")("GET", "/bkt/key")).text, "x");
});

Deno.test("a grantee can list the parts of and abort only its own multipart uploads", async () => {
  const server = await openWorld();
  const headers = { "x-amz-acl": "public-read-write" };
  await server.as("alice")("PUT", "/bkt?acl", { headers });
  const target = async (who: Who) =>
    `/bkt/big?uploadId=${encode(await createUpload(server.as(who), "/bkt/big"))}`;
  const bobs = await target("bob");
  const alices = await target("alice");
  const nobodys = await target("anonymous");
  for (const method of ["GET", "DELETE"]) {
    const statuses = async (who: Who) => {
      const replies = [];
      for (const each of [alices, nobodys, bobs]) replies.push(await server.as(who)(method, each));
      return replies.map(({ status }) => status);
    };
    assertEquals(await statuses("anonymous"), [403, 403, 403]);
    assertEquals(await statuses("bob"), [403, 403, method === "GET" ? 200 : 204]);
  }
});
