/** Bucket quotas: rejecting writes and evicting objects. */

import { assert, assertEquals } from "@std/assert";
import { sleep, systemTimers } from "../../../../src/base/async/timers.ts";
import { silentLog } from "../../../../src/base/log.ts";
import { Quotas, type QuotasOptions } from "../../../../src/jobs/quotas/quotas.ts";
import type { FileStore } from "../../../../src/standalone/file_store.ts";
import {
  openTestServer,
  type TestServer,
  textOf,
  texts,
} from "../../../support/clients/s3_client.ts";
import { TempDir } from "../../../support/temp_dir.ts";

interface Limited extends AsyncDisposable {
  readonly server: TestServer;
  readonly quotas: Quotas;
  readonly options: QuotasOptions;
}

async function open(bytes: number, whenFull: string): Promise<Limited> {
  const temp = await TempDir.make();
  const server = await openTestServer();
  const store = server.store as FileStore;
  const clock = { now: () => server.clock.nowMs };
  const folder = `${temp.path}/reads`;
  const options = { store, clock, timers: systemTimers, log: silentLog, folder };
  const quotas = new Quotas(options);
  store.quotas = quotas;
  await server.as("admin")("PUT", "/bkt");
  await limit(server, bytes, whenFull);
  return {
    server,
    quotas,
    options,
    async [Symbol.asyncDispose]() {
      await quotas[Symbol.asyncDispose]();
      await temp[Symbol.asyncDispose]();
    },
  };
}

async function limit(server: TestServer, bytes: number, whenFull: string): Promise<void> {
  const body =
    `<Quota><StorageQuota>${bytes}</StorageQuota><WhenFull>${whenFull}</WhenFull></Quota>`;
  assertEquals((await server.as("admin")("PUT", "/bkt?quota", { body })).status, 200);
}

async function keys(server: TestServer): Promise<string[]> {
  return texts((await server.as("admin")("GET", "/bkt?list-type=2")).text, "Key");
}

const TEN = "0123456789";

Deno.test("a full bucket refuses writes until something is deleted", async () => {
  await using limited = await open(30, "refuse");
  const { server } = limited;
  const send = server.as("admin");
  const codes = [];
  for (const key of ["a", "b", "c", "d"]) {
    codes.push((await send("PUT", `/bkt/${key}`, { body: TEN })).code);
  }
  assertEquals(codes, [undefined, undefined, undefined, "XMinioAdminBucketQuotaExceeded"]);
  assertEquals(
    (await send("PUT", "/bkt/d", { headers: { "x-amz-copy-source": "/bkt/a" } })).status,
    400,
  );
  assertEquals(await keys(server), ["a", "b", "c"]);
  const onItself = { "x-amz-copy-source": "/bkt/a", "x-amz-metadata-directive": "REPLACE" };
  assertEquals((await send("PUT", "/bkt/a", { headers: onItself })).status, 200);
  assertEquals((await send("PUT", "/bkt/e", { body: "" })).status, 200);
  await send("DELETE", "/bkt/a");
  const uploadId = textOf((await send("POST", "/bkt/d?uploads")).text, "UploadId");
  const part = `/bkt/d?uploadId=${uploadId}&partNumber=`;
  assertEquals((await send("PUT", `${part}1`, { body: TEN })).status, 200);
  assertEquals((await send("PUT", `${part}2`, { body: TEN })).status, 400);
  assertEquals((await send("PUT", "/bkt/f", { body: TEN })).status, 400);
  await limit(server, 0, "refuse");
  assertEquals((await send("PUT", "/bkt/f", { body: TEN })).status, 200);
});

Deno.test("noncurrent versions count against the quota", async () => {
  await using limited = await open(30, "refuse");
  const send = limited.server.as("admin");
  const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await send("PUT", "/bkt?versioning", { body });
  const statuses = [];
  for (let i = 0; i < 4; i++) statuses.push((await send("PUT", "/bkt/a", { body: TEN })).status);
  assertEquals(statuses, [200, 200, 200, 400]);
});

Deno.test("the least recently read objects are evicted first", async () => {
  await using limited = await open(50, "evict");
  const { server, quotas } = limited;
  const send = server.as("admin");
  for (const key of ["a", "b", "c", "d", "e"]) {
    server.clock.nowMs += 1000;
    assertEquals((await send("PUT", `/bkt/${key}`, { body: TEN })).status, 200);
  }
  server.clock.nowMs += 1000;
  assertEquals((await send("GET", "/bkt/a")).text, TEN);
  assertEquals((await send("PUT", "/bkt/f", { body: TEN })).status, 200);
  assertEquals(await keys(server), ["a", "d", "e", "f"]);
  assertEquals([...quotas.evicted], [["bkt", 2]]);
  const large = await send("PUT", "/bkt/g", { body: TEN.repeat(6) });
  assertEquals(large.code, "XMinioAdminBucketQuotaExceeded");
  assertEquals(await keys(server), ["a", "d", "e", "f"]);
});

Deno.test("read times survive a restart", async () => {
  await using limited = await open(30, "evict");
  const { server, quotas } = limited;
  const send = server.as("admin");
  for (const key of ["a", "b", "c"]) {
    server.clock.nowMs += 1000;
    await send("PUT", `/bkt/${key}`, { body: TEN });
  }
  server.clock.nowMs += 1000;
  await send("GET", "/bkt/a");
  await quotas[Symbol.asyncDispose]();
  const store = server.store as FileStore;
  await using restarted = new Quotas(limited.options);
  store.quotas = restarted;
  await send("PUT", "/bkt/d", { body: TEN });
  assertEquals(await keys(server), ["a", "d"]);
});

Deno.test("locked objects are not evicted, so the bucket can fill up", async () => {
  await using limited = await open(30, "evict");
  const { server } = limited;
  const send = server.as("admin");
  await send("PUT", "/bkt?versioning", {
    body: "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
  });
  const rule = "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>";
  const enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>";
  const lock = `<ObjectLockConfiguration>${enabled}<Rule>${rule}</Rule></ObjectLockConfiguration>`;
  assertEquals((await send("PUT", "/bkt?object-lock", { body: lock })).status, 200);
  const statuses = [];
  for (const key of ["a", "b", "c", "d", "e"]) {
    statuses.push((await send("PUT", `/bkt/${key}`, { body: TEN })).status);
  }
  assertEquals(statuses, [200, 200, 200, 400, 400]);
  assertEquals(await keys(server), ["a", "b", "c"]);
});

Deno.test("concurrent writes to an evicting bucket all succeed and never exceed the quota", async () => {
  await using limited = await open(1000, "evict");
  const { server } = limited;
  const send = server.as("admin");
  for (let round = 0; round < 5; round++) {
    server.clock.nowMs += 60_000;
    const writes = Array.from(
      { length: 40 },
      (_, index) => send("PUT", `/bkt/${round}-${index}`, { body: TEN }),
    );
    assertEquals(new Set((await Promise.all(writes)).map(({ status }) => status)), new Set([200]));
    const found = await keys(server);
    assert(found.length <= 100, `${found.length} objects of 10 bytes`);
    // This round's objects are the newest, so none is evicted.
    assertEquals(found.filter((key) => key.startsWith(`${round}-`)).length, 40);
  }
});

Deno.test("uploads that fail evict nothing", async () => {
  await using limited = await open(100, "evict");
  const { server, options: { store } } = limited;
  const send = server.as("admin");
  for (const key of ["a", "b", "c"]) await send("PUT", `/bkt/${key}`, { body: TEN });
  // Slows the usage scan, because a bucket with a slow scan is rescanned rarely.
  const list = store.listVersions.bind(store);
  store.listVersions = async (...query) => {
    await sleep(systemTimers, 60);
    return await list(...query);
  };
  const wrong = { body: TEN.repeat(9), headers: { "content-md5": "1B2M2Y8AsgTpgAmY7PhCfg==" } };
  for (let time = 0; time < 5; time++) {
    assertEquals((await send("PUT", "/bkt/d", wrong)).code, "BadDigest");
  }
  assertEquals(await keys(server), ["a", "b", "c"]);
});

Deno.test("a copy doesn't evict its source", async () => {
  await using limited = await open(30, "evict");
  const { server } = limited;
  const send = server.as("admin");
  for (const key of ["a", "b", "c"]) {
    server.clock.nowMs += 1000;
    await send("PUT", `/bkt/${key}`, { body: TEN });
  }
  server.clock.nowMs += 1000;
  const headers = { "x-amz-copy-source": "/bkt/a" };
  assertEquals((await send("PUT", "/bkt/d", { headers })).status, 200);
  assertEquals(await keys(server), ["a", "d"]);
});

Deno.test("a multipart upload completed during a usage scan is counted", async () => {
  await using limited = await open(30, "refuse");
  const { server, options: { store } } = limited;
  const send = server.as("admin");
  const uploadId = textOf((await send("POST", "/bkt/a?uploads")).text, "UploadId");
  const upload = `/bkt/a?uploadId=${uploadId}`;
  const { headers } = await send("PUT", `${upload}&partNumber=1`, { body: TEN.repeat(3) });
  const part = `<Part><PartNumber>1</PartNumber><ETag>${headers.get("etag")}</ETag></Part>`;
  const body = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
  const listUploads = store.listUploads;
  const listVersions = store.listVersions;
  const completing =
    <Query extends unknown[], Page>(list: (...query: Query) => Promise<Page>) =>
    async (...query: Query) => {
      const page = await list.apply(store, query);
      Object.assign(store, { listUploads, listVersions });
      assertEquals((await send("POST", upload, { body })).status, 200);
      return page;
    };
  Object.assign(store, {
    listUploads: completing(listUploads),
    listVersions: completing(listVersions),
  });
  assertEquals((await send("PUT", "/bkt/b", { body: TEN })).status, 400);
  assertEquals((await send("PUT", "/bkt/b", { body: TEN })).status, 400);
});

Deno.test("a bucket's owner can read its quota but not remove it", async () => {
  const { as } = await openTestServer();
  const admin = as("admin");
  const alice = as("alice");
  await alice("PUT", "/hers");
  const limitTo = (bytes: number) => ({
    body: `<Quota><StorageQuota>${bytes}</StorageQuota></Quota>`,
  });
  assertEquals((await admin("PUT", "/hers?quota", limitTo(5))).status, 200);
  const statement = {
    Effect: "Allow",
    Principal: "*",
    Action: "s3:PutBucketQuota",
    Resource: "arn:aws:s3:::hers",
  };
  const body = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  assertEquals((await alice("PUT", "/hers?policy", { body })).status, 204);
  for (const who of ["alice", "bob"] as const) {
    assertEquals((await as(who)("PUT", "/hers?quota", limitTo(0))).code, "AccessDenied", who);
  }
  assertEquals(textOf((await alice("GET", "/hers?quota")).text, "StorageQuota"), "5");
});

const MALFORMED = [
  "<Quota/>",
  "<Quota><StorageQuota>-1</StorageQuota></Quota>",
  "<Quota><StorageQuota>1</StorageQuota><WhenFull>x</WhenFull></Quota>",
  "<Quota><StorageQuota>1</StorageQuota><UnusedSeconds>5</UnusedSeconds></Quota>",
  "<Quota><StorageQuota>1</StorageQuota><WhenFull>evict</WhenFull><UnusedSeconds>0</UnusedSeconds></Quota>",
];

Deno.test("a quota is read back as set, and a malformed one changes nothing", async () => {
  await using limited = await open(50, "evict");
  const send = limited.server.as("admin");
  for (const body of MALFORMED) {
    assertEquals((await send("PUT", "/bkt?quota", { body })).code, "MalformedXML", body);
  }
  const { text } = await send("GET", "/bkt?quota");
  assertEquals([textOf(text, "StorageQuota"), textOf(text, "WhenFull")], ["50", "evict"]);
  const [body = ""] = MALFORMED;
  assertEquals((await limited.server.as("writer")("PUT", "/bkt?quota", { body })).status, 403);
});

Deno.test("`mc quota` sets, shows and clears the quota, and invalid input changes nothing", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  await send("PUT", "/bkt");
  const ask = (word: string, bucket = "bkt") =>
    `/minio/admin/v3/${word}-bucket-quota?bucket=${bucket}`;
  const put = async (body: string) => (await send("PUT", ask("set"), { body })).code;
  const read = async () => JSON.parse((await send("GET", ask("get"))).text);
  assertEquals(await read(), { quota: 0, size: 0 });
  assertEquals(await put('{"quota":5000,"size":5000,"quotatype":"hard"}'), undefined);
  assertEquals(await read(), { quota: 5000, size: 5000, quotatype: "hard" });
  const { text } = await send("GET", "/bkt?quota");
  assertEquals([textOf(text, "StorageQuota"), textOf(text, "WhenFull")], ["5000", "refuse"]);
  for (const body of ["", "null", "[", '{"quota":-1}', '{"quota":"5"}', '{"quota":1,"rate":5}']) {
    assertEquals(await put(body), "InvalidArgument", body);
  }
  for (const who of ["bob", "anonymous"] as const) {
    assertEquals((await server.as(who)("GET", ask("get"))).status, 403);
    assertEquals((await server.as(who)("PUT", ask("set"), { body: '{"quota":1}' })).status, 403);
  }
  assertEquals((await send("GET", ask("get", "none"))).code, "NoSuchBucket");
  assertEquals((await send("GET", ask("get", "..%2Fx"))).code, "InvalidBucketName");
  assertEquals((await read()).size, 5000);
  assertEquals(await put('{"quota":0}'), undefined);
  assertEquals(await read(), { quota: 0, size: 0 });
});

Deno.test("`mc quota set` changes only the size of an evicting quota", async () => {
  const send = (await openTestServer()).as("admin");
  await send("PUT", "/bkt");
  const mode = "<WhenFull>evict</WhenFull><UnusedSeconds>60</UnusedSeconds>";
  await send("PUT", "/bkt?quota", { body: `<Quota><StorageQuota>9</StorageQuota>${mode}</Quota>` });
  const body = '{"quota":5000,"size":5000,"quotatype":"hard"}';
  await send("PUT", "/minio/admin/v3/set-bucket-quota?bucket=bkt", { body });
  const { text } = await send("GET", "/bkt?quota");
  const values = ["StorageQuota", "WhenFull", "UnusedSeconds"].map((name) => textOf(text, name));
  assertEquals(values, ["5000", "evict", "60"]);
});

Deno.test("the space that this server frees returns without a count", async () => {
  await using limited = await open(30, "refuse");
  const { server, options: { store } } = limited;
  const send = server.as("admin");
  const upload = async (...bodies: string[]) => {
    const uploadId = textOf((await send("POST", "/bkt/parts?uploads")).text, "UploadId");
    const path = `/bkt/parts?uploadId=${uploadId}`;
    const etags = [];
    for (const [at, body] of bodies.entries()) {
      const { status, headers } = await send("PUT", `${path}&partNumber=${at + 1}`, { body });
      assertEquals(status, 200);
      etags.push(headers.get("etag"));
    }
    return { path, etags };
  };
  const assertRoom = async (bytes: number) => {
    assertEquals((await send("PUT", "/bkt/probe", { body: "x".repeat(bytes + 1) })).status, 400);
    assertEquals((await send("PUT", "/bkt/probe", { body: "x".repeat(bytes) })).status, 200);
    await send("DELETE", "/bkt/probe");
  };
  const { headers: first } = await send("PUT", "/bkt/a", { body: TEN });
  store.listVersions = () => Promise.reject(new Error("the bucket was counted"));

  server.clock.nowMs += 5000;
  await send("DELETE", (await upload(TEN, TEN)).path);
  await assertRoom(20);

  const { path, etags: [etag] } = await upload(TEN, TEN);
  const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
  await send("POST", path, { body: `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>` });
  await assertRoom(10);

  await send("PUT", "/bkt/b?renameObject", { headers: { "x-amz-rename-source": "/bkt/parts" } });
  await assertRoom(10);
  const replacing = { "x-amz-rename-source": "/bkt/b", "if-match": first.get("etag") ?? "" };
  await send("PUT", "/bkt/a?renameObject", { headers: replacing });
  assertEquals(await keys(server), ["a"]);
  await assertRoom(20);

  const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await send("PUT", "/bkt?versioning", { body });
  await send("PUT", "/bkt/c?renameObject", { headers: { "x-amz-rename-source": "/bkt/a" } });
  assertEquals(await keys(server), ["c"]);
  await assertRoom(20);
});

Deno.test("a quota is a problem while it refuses writes, but not after one oversized upload", async () => {
  await using limited = await open(100, "refuse");
  const { server, quotas } = limited;
  const send = server.as("admin");
  const put = async (key: string, size: number) =>
    (await send("PUT", `/bkt/${key}`, { body: "x".repeat(size) })).status;
  const problems = () => quotas.listProblems().map(({ kind, subject }) => `${kind} ${subject}`);
  assertEquals([await put("a", 60), await put("b", 200), await put("b", 50)], [200, 400, 400]);
  assertEquals(problems(), []);
  assertEquals([await put("b", 30), await put("c", 20)], [200, 400]);
  assertEquals(problems(), ["quota-full bkt"]);
  assertEquals([await put("small", 1), problems()], [200, ["quota-full bkt"]]);
  await send("DELETE", "/bkt/b");
  assertEquals(problems(), []);

  assertEquals(await put("c", 20), 200);
  for (let count = 0; count < 4; count++) assertEquals(await put("d", 200), 400);
  assertEquals(problems(), ["quota-full bkt"]);
  await limit(server, 1000, "refuse");
  assertEquals(problems(), []);
});

Deno.test("DropUnsent is stored and shown, and needs a quota that evicts", async () => {
  await using limited = await open(100, "evict");
  const send = limited.server.as("admin");
  const put = (rest: string) =>
    send("PUT", "/bkt?quota", { body: `<Quota><StorageQuota>50</StorageQuota>${rest}</Quota>` });
  const evict = "<WhenFull>evict</WhenFull>";
  const drop = "<DropUnsent>true</DropUnsent>";
  const unknown = `${evict}<DropUnsent>yes</DropUnsent>`;
  for (const rest of [drop, `${evict}<UnusedSeconds>9</UnusedSeconds>${drop}`, unknown]) {
    assertEquals((await put(rest)).code, "MalformedXML", rest);
  }
  const read = async () => texts((await send("GET", "/bkt?quota")).text, "DropUnsent");
  assertEquals(await read(), []);
  assertEquals([(await put(evict + drop)).status, await read()], [200, ["true"]]);
  assertEquals([(await put(evict)).status, await read()], [200, []]);
});
