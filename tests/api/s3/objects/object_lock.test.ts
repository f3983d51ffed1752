/** Object Lock through the S3 API. tests/contract/object_store/locks.ts tests the locking rules. */

import { assertEquals } from "@std/assert";
import { openTestServer, textOf } from "../../../support/clients/s3_client.ts";

const CONFIGURATION = (rule: string) =>
  `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
const RULE = (retention: string) =>
  CONFIGURATION(`<Rule><DefaultRetention>${retention}</DefaultRetention></Rule>`);
const RETENTION = (mode: string, until: string) =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`;
const UNTIL = "2026-02-01T00:00:00Z";

async function openLocking() {
  const server = await openTestServer();
  const alice = server.as("alice");
  const headers = { "x-amz-bucket-object-lock-enabled": "true" };
  assertEquals((await alice("PUT", "/bkt", { headers })).status, 200);
  return { server, alice };
}

Deno.test("a bucket created with Object Lock has versioning enabled and reports both", async () => {
  const { alice } = await openLocking();
  assertEquals(textOf((await alice("GET", "/bkt?versioning")).text, "Status"), "Enabled");
  const told = async () => (await alice("GET", "/bkt?object-lock")).text;
  assertEquals(textOf(await told(), "ObjectLockEnabled"), "Enabled");
  const body = RULE("<Mode>COMPLIANCE</Mode><Years>1</Years>");
  assertEquals((await alice("PUT", "/bkt?object-lock", { body })).status, 200);
  assertEquals(textOf(await told(), "Years"), "1");
  await alice("PUT", "/plain");
  assertEquals(
    (await alice("GET", "/plain?object-lock")).code,
    "ObjectLockConfigurationNotFoundError",
  );
  assertEquals((await alice("PUT", "/plain?object-lock", { body })).code, "InvalidBucketState");
});

const BAD_CONFIGURATIONS = [
  ["<ObjectLockConfiguration/>", "MalformedXML"],
  [CONFIGURATION("<Rule/>"), "MalformedXML"],
  [RULE("<Mode>STRICT</Mode><Days>1</Days>"), "MalformedXML"],
  [RULE("<Mode>GOVERNANCE</Mode>"), "MalformedXML"],
  [RULE("<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>"), "MalformedXML"],
  [RULE("<Mode>GOVERNANCE</Mode><Days>0</Days>"), "InvalidArgument"],
  [RULE("<Mode>GOVERNANCE</Mode><Years>101</Years>"), "InvalidArgument"],
] as const;

Deno.test("a bad lock configuration changes nothing", async () => {
  const { alice } = await openLocking();
  const before = await alice("GET", "/bkt?object-lock");
  for (const [body, code] of BAD_CONFIGURATIONS) {
    assertEquals((await alice("PUT", "/bkt?object-lock", { body })).code, code, body);
  }
  assertEquals((await alice("GET", "/bkt?object-lock")).text, before.text);
});

Deno.test("retention and legal hold are set, read and refused as S3 does", async () => {
  const { alice } = await openLocking();
  await alice("PUT", "/bkt/key", { body: "x" });
  const retention = "/bkt/key?retention";
  const hold = "/bkt/key?legal-hold";
  for (const target of [retention, hold]) {
    assertEquals((await alice("GET", target)).code, "NoSuchObjectLockConfiguration");
    assertEquals((await alice("PUT", target, { body: "<Nothing/>" })).code, "MalformedXML");
  }
  const bad = [
    [RETENTION("GOVERNANCE", "2025-01-01T00:00:00Z"), "InvalidArgument"],
    [RETENTION("GOVERNANCE", "tomorrow"), "InvalidArgument"],
    [RETENTION("STRICT", UNTIL), "InvalidArgument"],
    ["<Retention><Mode>GOVERNANCE</Mode></Retention>", "MalformedXML"],
  ] as const;
  for (const [body, code] of bad) {
    assertEquals((await alice("PUT", retention, { body })).code, code);
  }
  assertEquals(
    (await alice("PUT", retention, { body: RETENTION("GOVERNANCE", UNTIL) })).status,
    200,
  );
  const on = "<LegalHold><Status>ON</Status></LegalHold>";
  assertEquals((await alice("PUT", hold, { body: on })).status, 200);
  assertEquals(textOf((await alice("GET", retention)).text, "Mode"), "GOVERNANCE");
  assertEquals(textOf((await alice("GET", hold)).text, "Status"), "ON");
  const off = "<LegalHold><Status>OFF</Status></LegalHold>";
  assertEquals((await alice("PUT", hold, { body: off })).status, 200);
  assertEquals(textOf((await alice("GET", hold)).text, "Status"), "OFF");
  await alice("PUT", hold, { body: on });
  const { headers } = await alice("HEAD", "/bkt/key");
  assertEquals(headers.get("x-amz-object-lock-mode"), "GOVERNANCE");
  assertEquals(headers.get("x-amz-object-lock-retain-until-date"), "2026-02-01T00:00:00.000Z");
  assertEquals(headers.get("x-amz-object-lock-legal-hold"), "ON");
});

Deno.test("only the owner and administrators may bypass governance", async () => {
  const { server, alice } = await openLocking();
  const lock = {
    "x-amz-object-lock-mode": "GOVERNANCE",
    "x-amz-object-lock-retain-until-date": UNTIL,
  };
  const bypass = { headers: { "x-amz-bypass-governance-retention": "true" } };
  for (const who of ["alice", "admin"] as const) {
    const { headers } = await alice("PUT", "/bkt/key", { body: "x", headers: lock });
    const target = `/bkt/key?versionId=${headers.get("x-amz-version-id")}`;
    assertEquals((await server.as("writer")("DELETE", target, bypass)).status, 403);
    assertEquals((await server.as(who)("DELETE", target)).status, 403);
    assertEquals((await server.as(who)("DELETE", target, bypass)).status, 204);
  }
});

Deno.test("only the owner and administrators may set or remove legal holds", async () => {
  const { server, alice } = await openLocking();
  const headers = { "x-amz-object-lock-legal-hold": "ON" };
  await alice("PUT", "/bkt/key", { body: "x" });
  const copy = { ...headers, "x-amz-copy-source": "/bkt/key" };
  for (const who of ["writer", "alice", "admin"] as const) {
    const send = server.as(who);
    const body = (status: string) => `<LegalHold><Status>${status}</Status></LegalHold>`;
    const replies = [
      await send("PUT", "/bkt/new", { body: "x", headers }),
      await send("PUT", "/bkt/copy", { headers: copy }),
      await send("POST", "/bkt/upload?uploads", { headers }),
      await send("PUT", "/bkt/key?legal-hold", { body: body("ON") }),
      await send("PUT", "/bkt/key?legal-hold", { body: body("OFF") }),
    ];
    const expected = Array(replies.length).fill(who === "writer" ? 403 : 200);
    assertEquals(replies.map(({ status }) => status), expected, who);
  }
});

Deno.test("incomplete Object Lock headers are rejected", async () => {
  const { alice } = await openLocking();
  const cases = [
    { "x-amz-object-lock-mode": "GOVERNANCE" },
    { "x-amz-object-lock-retain-until-date": UNTIL },
    { "x-amz-object-lock-legal-hold": "MAYBE" },
  ];
  for (const headers of cases) {
    assertEquals((await alice("PUT", "/bkt/key", { body: "x", headers })).code, "InvalidArgument");
  }
  assertEquals((await alice("GET", "/bkt/key")).code, "NoSuchKey");
});
