/** Compares the announced consequences of an action with what the server then does. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { Quotas } from "../../../src/jobs/quotas/quotas.ts";
import { allow, makeUser } from "../../support/clients/actions.ts";
import { openTestServer, texts } from "../../support/clients/s3_client.ts";
import { runJob } from "../../support/stores/run_job.ts";
import { TempDir } from "../../support/temp_dir.ts";

const DAY_MS = 86_400_000;

async function openBucket() {
  const server = await openTestServer();
  const send = server.as("admin");
  await send("PUT", "/docs");
  const ask = async (planned, who = "admin") => {
    const body = JSON.stringify({ bucket: "docs", ...planned });
    const message = { body, headers: { "x-zs3-command": "1" } };
    const { status, text } = await server.as(who)("POST", "/_zs3/consequences", message);
    return { status, ...JSON.parse(text) };
  };
  const put = (key) => send("PUT", `/docs/${key}`, { body: "12345" });
  return { server, send, ask, put };
}

Deno.test("a lifecycle rule announces the objects that its first run deletes", async () => {
  const { server, send, ask, put } = await openBucket();
  for (const key of ["logs/a", "logs/b", "other"]) await put(key);
  server.clock.nowMs += 40 * DAY_MS;
  await put("logs/new");
  const rules = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Prefix>logs/</Prefix>" +
    "<Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>";
  const { effects } = await ask({ action: "expire", rules });
  assertStringIncludes(effects[0], "2 objects (10 bytes) will be deleted");
  await send("PUT", "/docs?lifecycle", { body: rules });
  await runJob(server.lifecycle, server.store);
  assertEquals(texts((await send("GET", "/docs")).text, "Key"), ["logs/new", "other"]);
});

Deno.test("an approval of eviction lapses when more files would be deleted", async () => {
  const { send, ask, put } = await openBucket();
  const evict = ({ approval }) =>
    send("PUT", "/docs?quota", {
      body: "<Quota><StorageQuota>8</StorageQuota><WhenFull>evict</WhenFull></Quota>",
      headers: { "x-zs3-approval": approval },
    });
  await put("a");
  const early = await ask({ action: "evict", bytes: 8 });
  await put("b");
  assertEquals((await evict(early)).status, 412);
  assertStringIncludes((await send("GET", "/docs?quota")).text, "<StorageQuota>0<");
  assertEquals((await evict(await ask({ action: "evict", bytes: 8 }))).status, 200);
});

Deno.test("eviction does not announce the deletion of locked files", async () => {
  const { send, ask } = await openBucket();
  await send("PUT", "/held", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  const headers = { "x-amz-object-lock-legal-hold": "ON" };
  for (const key of "ab") {
    assertEquals((await send("PUT", `/held/${key}`, { body: "12345", headers })).status, 200);
  }
  const announce = async () =>
    (await ask({ bucket: "held", action: "evict", bytes: 1 })).effects[0];
  assertStringIncludes(await announce(), "No file is deleted now, because Object Lock");
  await send("PUT", "/held/c", { body: "12345" });
  assertStringIncludes(await announce(), "About 1 of 3 files will be deleted now");
});

Deno.test("eviction announces what it deletes around locked versions", async (t) => {
  const held = { "x-amz-object-lock-legal-hold": "ON" };
  const cases = [
    ["small files make room for a large locked one", 100, "About 5 of 6 files", 1, [
      ["large", 100, held],
      ...[..."abcde"].map((key) => [key, 2]),
    ]],
    ["a locked version protects the newer ones", 1, "About 1 of 4 files", 3, [
      ["a", 5],
      ["a", 5, held],
      ["a", 5],
      ["a", 5],
    ]],
  ];
  for (const [name, bytes, announced, remaining, files] of cases) {
    await t.step(name, async () => {
      const { server, send, ask } = await openBucket();
      await send("PUT", "/held", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
      for (const [key, size, headers] of files) {
        await send("PUT", `/held/${key}`, { body: "x".repeat(size), headers });
      }
      const { effects } = await ask({ bucket: "held", action: "evict", bytes });
      const body = `<Quota><StorageQuota>${bytes}</StorageQuota><WhenFull>evict</WhenFull></Quota>`;
      await send("PUT", "/held?quota", { body });
      await using temp = await TempDir.make();
      const { store } = server;
      const clock = { now: () => server.clock.nowMs };
      const options = { store, clock, folder: temp.path, timers: systemTimers, log: silentLog };
      await using quotas = new Quotas(options);
      await runJob(quotas, store);
      await quotas.maintainCaches({ signal: new AbortController().signal });
      assertEquals(texts((await send("GET", "/held?versions")).text, "Key").length, remaining);
      assertStringIncludes(effects[0], announced);
    });
  }
});

Deno.test("a user learns nothing about a bucket that the user may not change", async () => {
  const { ask } = await openBucket();
  for (const action of ["deleteBucket", "accept", "evict", "expire", "delete"]) {
    assertEquals((await ask({ action }, "alice")).status, 403, action);
  }
});

Deno.test("a bucket without versioning is not half deleted for lack of a permission", async () => {
  const { server, put } = await openBucket();
  for (const key of "ab") await put(key);
  const denial = { ...allow("s3:DeleteObjectVersion", "arn:aws:s3:::docs/b"), Effect: "Deny" };
  const hal = await makeUser(server, "hal", allow("s3:*"), denial);
  assertEquals((await hal.s3("DELETE", "/docs/b?versionId=null")).status, 403);
  const body = JSON.stringify({ bucket: "docs", action: "deleteBucket" });
  const { status, text } = await hal.s3("POST", "/_zs3/consequences", body, {
    "x-zs3-command": "1",
  });
  assertEquals(status, 403);
  assertStringIncludes(text, "s3:DeleteObjectVersion for docs/b");
});

Deno.test("writes to a busy bucket do not prevent eviction or a lower limit", async () => {
  const { send, ask, put } = await openBucket();
  const evictAfter = async (bytes, keys) => {
    const { approval } = await ask({ action: "evict", bytes });
    for (const key of keys) assertEquals((await put(key)).status, 200);
    const body = `<Quota><StorageQuota>${bytes}</StorageQuota><WhenFull>evict</WhenFull></Quota>`;
    return (await send("PUT", "/docs?quota", { body, headers: { "x-zs3-approval": approval } }))
      .status;
  };
  for (const key of "abcde") await put(key);
  assertEquals(await evictAfter(6, "fghijk"), 412);
  assertEquals(await evictAfter(6, "l"), 200);
  const roomy = "<Quota><StorageQuota>9000</StorageQuota><WhenFull>evict</WhenFull></Quota>";
  await send("PUT", "/docs?quota", { body: roomy });
  assertEquals(await evictAfter(70, "mnopqrstuvwxyz"), 200);
  assertStringIncludes((await send("GET", "/docs?quota")).text, "<StorageQuota>70<");
});

for (
  const [name, setting] of Object.entries({
    "suspended versioning": "<Status>Suspended</Status>",
    "an exclusion":
      "<Status>Enabled</Status><ExcludedPrefixes><Prefix>dir/</Prefix></ExcludedPrefixes>",
  })
) {
  Deno.test(`the announced versions are those that a write destroys under ${name}`, async () => {
    const { send, ask, put } = await openBucket();
    const configure = (xml) =>
      send("PUT", "/docs?versioning", {
        body: `<VersioningConfiguration>${xml}</VersioningConfiguration>`,
      });
    const count = async (keys, who = "admin") =>
      (await ask({ action: "overwrite", keys }, who)).lostVersions;
    for (const key of ["dir/current", "dir/hidden"]) await put(key);
    await configure("<Status>Enabled</Status>");
    for (const key of ["dir/hidden", "dir/new"]) await put(key);
    assertEquals([await count(["dir/"]), await count(["dir/"], "alice")], [undefined, 0]);
    await configure(setting);
    assertEquals(await count(["dir/", "dir/hidden"]), 1);
    assertEquals(await count(["dir/current", "dir/hid", "dir/new"]), 0);
    assertEquals(await count(["dir/", "dir/hidden"], "alice"), 0);
    await put("dir/hidden");
    const { text } = await send("GET", "/docs?versions&prefix=dir/hidden");
    assertEquals([texts(text, "Key").length, await count(["dir/"])], [2, 0]);
  });
}

Deno.test("a folder's lost versions are announced to a user who may delete only *.jpg", async () => {
  const { server, send, ask, put } = await openBucket();
  const keys = ["dir/a.jpg", "dir/b.txt"];
  for (const status of ["Enabled", "Suspended"]) {
    for (const key of keys) await put(key);
    const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
    await send("PUT", "/docs?versioning", { body });
  }
  const Condition = { StringLike: { "s3:prefix": "dir/*" } };
  const Statement = [
    { Action: "s3:ListBucket", Resource: "arn:aws:s3:::docs", Condition },
    { Action: "s3:DeleteObject", Resource: "arn:aws:s3:::docs/*.jpg" },
  ].map((it) => ({ Effect: "Allow", Principal: { AWS: "*" }, ...it }));
  await send("PUT", "/docs?policy", { body: JSON.stringify({ Version: "2012-10-17", Statement }) });
  const count = async (who) =>
    (await ask({ action: "overwrite", keys: ["dir/"] }, who)).lostVersions;
  assertEquals([await count("alice"), await count("admin")], [1, 2]);
  for (const key of keys) await server.as("alice")("DELETE", `/docs/${key}`);
  assertEquals(await count("admin"), 1);
});
