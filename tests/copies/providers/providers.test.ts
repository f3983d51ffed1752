// Tags: slow, soak, own-process

/** Copies awkward objects to the provider mock, and restores them without any recorded state. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { once } from "node:events";
import http from "node:http";
import { gzipSync } from "node:zlib";
import { checksumOf } from "../../../src/base/hashes/checksum.ts";
import { MiB } from "../../../src/base/limits.ts";
import type { Capability } from "../../../src/copies/remote/capabilities.ts";
import { copyObject, deleteCopy } from "../../../src/copies/remote/copy_object.ts";
import { readListPage } from "../../../src/copies/remote/list_page.ts";
import { findProxyEnv } from "../../../src/copies/remote/proxy_variables.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { findTargetParts } from "../../../src/copies/remote/target_url.ts";
import { SiteClients } from "../../../src/copies/replication/bucket/site_clients.ts";
import { TargetStore } from "../../../src/copies/replication/targets/target_store.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { allObjects, allVersions } from "../../../src/store/all_versions.ts";
import type { ObjectStore } from "../../../src/store/object_store.ts";
import { targetsOf } from "../../../src/store/rules/replication_targets.ts";
import { patternBytes } from "../../support/bytes.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { compareBucket } from "../../support/copies/inspect_copies.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { type ProviderMock, startProviderMock } from "../../support/copies/provider_mock.ts";
import { PROVIDERS, QUIRK_NAMES, type QuirkName } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  openRemote,
  remoteCredentials,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

type Local = Awaited<ReturnType<typeof openLocalBucket>>;

const GZIP = gzipSync("compressed ".repeat(100));
const KEYS = [
  ...["a.txt", "/a.txt", "a//b", "a/./b", ".", "tab\t\x01\\", "l".repeat(300), "a b+c%20"],
  ...["\u00e9", "e\u0301", "parent", "parent/child", "dir/child", "dir", "folder/"],
  ...[".zs3-keys", ".zs3-keys/%2Fa.txt"],
];

/** The capabilities that `check` must find missing with each switch. */
const MISSING: Partial<Record<QuirkName, Capability[]>> = {
  refusesConditions: ["hasConditions"],
  ignoresConditions: ["hasConditions"],
  alwaysDecompressesGzip: ["hasExactGzip"],
  thousandParts: ["hasManyParts"],
  refusesTagHeader: ["hasTags"],
  noTagging: ["hasTags"],
  refusesChecksums: ["hasChecksums"],
  refusesRedirectHeader: ["hasRedirects"],
  defaultCacheControl: ["hasExactHeaders"],
  ownExpires: ["hasExactHeaders"],
  replacesUnderscores: ["hasExactNames"],
  opaqueEtags: ["hasMd5Etags"],
  ignoresEncodingType: ["hasControlKeys"],
  dropsLeadingSlash: ["hasSlashKeys"],
  hidesNestedKeys: ["hasNestedKeys"],
  restrictsKeys: ["hasSlashKeys", "hasControlKeys", "hasLongKeys"],
  normalizesUnicode: ["hasUnicodeKeys"],
};

const SINGLE = QUIRK_NAMES.filter((name) => name !== "archived")
  .filter((name) => IS_EXHAUSTIVE || name === "opaqueEtags");
const CASES = [
  ...Object.entries(PROVIDERS),
  ...SINGLE.map((name) => [`the switch ${name}`, [name]]),
] as [string, QuirkName[]][];

for (const [title, quirks] of CASES) {
  Deno.test(`a copy can be restored from ${title}`, async () => {
    await using mock = await startMock(quirks);
    await using local = await openLocalBucket();
    const { store, bucket } = local;
    {
      using checked = openRemote(mock, "offsite");
      const missing = Object.entries(await checked.check()).flatMap(([name, has]) =>
        has ? [] : name
      );
      const expected = [
        "hasLock",
        "isLockDenied",
        ...quirks.flatMap((name) => MISSING[name] ?? []),
      ];
      assertEquals(new Set(missing), new Set(expected));
      assertEquals(await listNames(mock), []);
    }
    // Like a target of release 0.3.0 or from the configuration, this one has nothing recorded.
    using remote = openRemote(mock, "offsite");
    const copy = (key: string, client = remote) => copyObject(store, { bucket, key }, client);
    const hasParts = quirks.some((name) =>
      (IS_EXHAUSTIVE ? /Part|Etags/ : /equalParts/).test(name)
    );
    for (const key of await fill(local, hasParts)) {
      assertEquals((await copy(key)).outcome, "copied");
    }
    await local.put("a.txt", "overwritten");
    await local.put("/a.txt", "overwritten too");
    await store.update({ bucket, key: "tagged" }, { tags: { changed: "a+b c", empty: "" } });
    await store.update({ bucket, key: "untagged" }, { tags: {} });
    for (const key of ["a.txt", "/a.txt", "tagged", "untagged"]) await copy(key);
    await store.delete({ bucket, key: "a//b" });
    assertEquals(await deleteCopy(store, { bucket, key: "a//b" }, remote), "deleted");

    using reader = openRemote(mock, "offsite");
    const query = { prefix: "", depth: "hash" };
    const batches = await Array.fromAsync(compareBucket(store, bucket, reader, query));
    assertEquals(batches.flatMap(({ differences }) => differences), []);
    if (!quirks.includes("opaqueEtags")) assertEquals(batches.flatMap((b) => b.unverified), []);
    for await (const { key } of allObjects(store, bucket, query)) {
      assertEquals((await copy(key, reader)).outcome, "unchanged", key);
    }
    await assertRestores(mock, local);
  });
}

Deno.test("only the keys that the target cannot hold are escaped", async () => {
  await using mock = await startMock(PROVIDERS.MinIO);
  await using local = await openLocalBucket();
  using remote = openRemote(mock, "offsite");
  const copy = (key: string) => copyObject(local.store, { bucket: local.bucket, key }, remote);
  for (const key of ["/a", "a", "a/b", "c/d", "c", "e\x01"]) {
    await local.put(key, key);
    await copy(key);
  }
  const escaped = ["%2fa", "a%2fb", "c"].map((name) => `.zs3-keys/${name}`);
  assertEquals(await listNames(mock), [...escaped, "a", "c/d", "e\x01"]);
  const racing = Array.from({ length: 8 }, (_, index) => [`r${index}`, `r${index}/x`]).flat();
  for (const key of racing) await local.put(key, key);
  await Promise.all(racing.map(copy));
  await assertRestores(mock, local);
});

Deno.test("copies that were made without the fallbacks are sent again only if needed", async () => {
  await using mock = await startMock([]);
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  await local.put("gzip", GZIP, { headers: { "content-encoding": "gzip" } });
  for (const key of ["plain", "a", "a/b"]) await local.put(key, key);
  const copyAll = async () => {
    using remote = openRemote(mock, "offsite");
    const outcomes = [];
    for (const key of ["plain", "gzip", "a", "a/b"]) {
      outcomes.push((await copyObject(store, { bucket, key }, remote)).outcome);
    }
    return outcomes;
  };
  await copyAll();
  for (const name of [...PROVIDERS.Google, "hidesNestedKeys"] as const) mock.quirks.add(name);
  assertEquals(await copyAll(), ["unchanged", "unchanged", "unchanged", "copied"]);
  mock.quirks.delete("ownExpires");
  await assertRestores(mock, local);
  await store.delete({ bucket, key: "a/b" });
  using remote = openRemote(mock, "offsite");
  await deleteCopy(store, { bucket, key: "a/b" }, remote);
  assertEquals(await listNames(mock), ["a", "gzip", "plain"]);
});

Deno.test("a target that alters objects fails the round trip", async () => {
  await using mock = await startMock([]);
  using remote = openRemote(mock, "offsite");
  const call = remote.client.call.bind(remote.client);
  remote.client.call = async (request) => {
    const response = await call(request);
    return response.text === "zs3 probe" ? { ...response, text: "overwritten" } : response;
  };
  await assertRejects(() => remote.check(), RemoteError, "returned other bytes");
  assertEquals(await listNames(mock), []);
});

Deno.test("add names the fallbacks, and records the capabilities and the token", async () => {
  await using mock = await startMock([...PROVIDERS["Backblaze B2"], "temporaryCredentials"]);
  await using temp = await TempDir.make();
  {
    await using source = await startZs3({ buckets: ["photos"], dataDir: temp.path });
    const environment = {
      ZS3_ACCESS_KEY: source.accessKey,
      ZS3_SECRET_KEY: source.secretKey,
      ...remoteCredentials(mock),
    };
    const run = (...words: string[]) =>
      runInProcess(["replication", ...words, `--port=${new URL(source.url).port}`], environment);
    const { output } = await run("add", "photos", `--to=${mock.url}/offsite`);
    for (const line of [/support tags/, /conditional/, /Cache-Control/, /escaped/, /temporary/]) {
      assertMatch(output, line);
    }
    mock.requests.length = 0;
    using client = openRemote(source, "photos");
    await client.call("/k", { method: "PUT", headers: { "x-amz-tagging": "a=b" }, body: "x" });
    await until(async () => (await listNames(mock)).includes(".zs3-keys/%2fk"), "the copy");
    assert(!mock.requests.some(({ key }) => key.includes(".zs3-probe")));
  }
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const [target] = targetsOf((await store.findBucket("photos"))?.settings);
  assertEquals(target?.capabilities?.hasTags, false);
  assert(!JSON.stringify(target).includes(`${mock.sessionToken}`));
});

Deno.test("a target without recorded capabilities is probed once for each process", async () => {
  await using mock = await startMock(["defaultCacheControl"]);
  await using local = await openLocalBucket();
  const cipher = {
    encrypt: (text) => Promise.resolve(text),
    decrypt: (text) => Promise.resolve({ text, isOutdated: false }),
  };
  const targets = new TargetStore(local.store, cipher);
  const { accessKey: accessKeyId, secretKey } = mock;
  await targets.add(local.bucket, {
    url: `${mock.url}/offsite`,
    accessKeyId,
    secretKey,
    rules: [],
  });
  const [target] = await targets.list(local.bucket);
  const clients = new SiteClients(target.url, cipher);
  for (let round = 0; round < 2; round++) {
    using remote = await clients.open(target);
    assertEquals(await remote.can("hasExactHeaders"), false);
  }
  assertEquals(mock.requests.filter(({ method }) => method === "PUT").length, 1);
});

Deno.test("an import follows each bucket to its region", async () => {
  await using mock = await startMock(["otherRegion"]);
  await createRemoteBucket(mock.direct, "us-near");
  for (const bucket of ["offsite", "us-near"]) {
    using remote = openRemote(mock.direct, bucket);
    await remote.call("k", { method: "PUT", body: bucket });
  }
  await using temp = await TempDir.make();
  const words = ["import", `--from=${mock.url}`, `--data-dir=${temp.path}`];
  assertMatch((await runInProcess(words, remoteCredentials(mock))).output, /^imported 2 objects/m);
});

Deno.test("a versioned target restores an escaped key, and not one that was deleted", async () => {
  await using mock = await startMock(PROVIDERS["Backblaze B2"]);
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  using remote = openRemote(mock, "offsite");
  const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await remote.client.call({ method: "PUT", bucket: "offsite", query: { versioning: "" }, body });
  await remote.check();
  const query = { versions: "" };
  const { text } = await remote.client.call({ method: "GET", bucket: "offsite", query });
  assert(!text.includes("<Key>"), text);
  for (const [index, key] of ["z//z", "a", "z//z", "/gone"].entries()) {
    await local.put(key, `write ${index}`);
    await copyObject(store, { bucket, key }, remote);
  }
  await store.delete({ bucket, key: "/gone" });
  await deleteCopy(store, { bucket, key: "/gone" }, remote);
  await assertRestores(mock, local, /\/\/gone: not verified: a delete marker[^]* 1 not verified/);

  mock.quirks.add("ownVersionListing");
  await using temp = await TempDir.make();
  const words = ["restore", bucket, `--from=${mock.url}/offsite`, `--data-dir=${temp.path}`];
  const { output } = await runInProcess(["replication", ...words], remoteCredentials(mock));
  assertMatch(output, /noncurrent versions are not copied[^]*^imported 2 objects .* 1 left out/m);
});

Deno.test("the versions of a deleted key are restored under that key, not its escaped name", async () => {
  await using mock = await startMock(PROVIDERS.MinIO);
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  using remote = openRemote(mock, "offsite");
  const body = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await remote.client.call({ method: "PUT", bucket: "offsite", query: { versioning: "" }, body });
  const write = async (key: string, text: string) => {
    await local.put(key, text);
    using fresh = openRemote(mock, "offsite");
    await copyObject(store, { bucket, key }, fresh);
  };
  for (const key of ["!//gone", "!//gone", ".zs3-keys/%2fx", "a", "a/b"]) await write(key, "old");
  for (const key of ["!//gone", "a/b", "a"]) {
    await store.delete({ bucket, key });
    using fresh = openRemote(mock, "offsite");
    await deleteCopy(store, { bucket, key }, fresh);
  }
  // Without any version of `a`, this key needs no escaped name, so its versions have two names.
  const query = { versions: "", prefix: "a" };
  const { text } = await remote.client.call({ method: "GET", bucket: "offsite", query });
  for (const [, versionId] of text.matchAll(/<VersionId>(.*?)</g)) {
    await remote.client.call({
      method: "DELETE",
      bucket: "offsite",
      key: "a",
      query: { versionId },
    });
  }
  await write("a/b", "new");
  assert((await listNames(mock)).includes("a/b"));

  await using temp = await TempDir.make();
  const words = ["restore", bucket, `--from=${mock.url}/offsite`, `--data-dir=${temp.path}`];
  const { code, output } = await runInProcess(["replication", ...words], remoteCredentials(mock));
  assertEquals(code, 0, output);
  await using restored = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const found = await Array.fromAsync(
    (await Array.fromAsync(allVersions(restored, bucket))).flat(),
    async (entry) => {
      if (entry.kind === "marker") return `${entry.marker.key} deleted`;
      using object = await restored.open(entry.object);
      return `${entry.object.key} ${await new Response(object.body()).text()}`;
    },
  );
  assertEquals(found, [
    ...["!//gone deleted", "!//gone old", "!//gone old", ".zs3-keys/%2fx old"],
    ...["a/b new", "a/b deleted", "a/b old"],
  ]);
});

Deno.test("a provider's virtual-hosted URL names the same target as its path-style URL", () => {
  const account = "0".repeat(32);
  for (
    const host of [
      "s3.amazonaws.com",
      "s3.dualstack.eu-west-1.amazonaws.com",
      "s3.us-west-004.backblazeb2.com",
      `${account}.eu.r2.cloudflarestorage.com`,
      "storage.googleapis.com",
      "fra1.digitaloceanspaces.com",
      "oss-cn-shanghai.aliyuncs.com",
    ]
  ) {
    const parts = { origin: `https://${host}`, bucket: "my.s3", prefix: "a b/" };
    assertEquals(findTargetParts(`https://${host}/my.s3/a%20b`), parts);
    assertEquals(findTargetParts(`https://my.s3.${host}/a%20b`), parts);
    assertEquals(findTargetParts(`https://my.s3.${host}`), { ...parts, prefix: "" });
  }
  assertEquals(findTargetParts("https://backup.s3.example.test/backup")?.prefix, "");
});

Deno.test("the proxy variables apply to every server but this machine", async () => {
  await using mock = await startMock([]);
  const hosts: string[] = [];
  const proxy = http.createServer((request, response) => {
    const { host, pathname, search } = new URL(request.url);
    hosts.push(`${request.headers["proxy-authorization"]} ${host}`);
    const options = { method: request.method, headers: request.headers, agent: false };
    request.pipe(http.request(mock.url + pathname + search, options, (reply) => {
      reply.pipe(response.writeHead(reply.statusCode, reply.headers));
    }));
  }).on("connect", (request, socket) => {
    hosts.push(`CONNECT ${request.url}`);
    socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  using cleanup = new DisposableStack();
  for (const name of ["http_proxy", "https_proxy", "no_proxy"]) {
    const old = Deno.env.get(name);
    cleanup.defer(() => old === undefined ? Deno.env.delete(name) : Deno.env.set(name, old));
    Deno.env.set(
      name,
      name === "no_proxy" ? "other.test" : `me:hush@127.0.0.1:${proxy.address().port}`,
    );
  }
  const ping = async (url: string) => {
    using remote = openRemote({ ...mock, url }, "offsite");
    await remote.ping();
  };
  try {
    await ping(mock.url);
    await ping("http://s3.example.test");
    const { message } = await assertRejects(() => ping("https://s3.example.test"), RemoteError);
    assert(!message.includes("hush"), message);
    assertEquals(hosts, [
      `Basic ${btoa("me:hush")} s3.example.test`,
      "CONNECT s3.example.test:443",
    ]);
    assertEquals(findProxyEnv(new URL("https://other.test"))?.no_proxy, "other.test");
    Deno.env.set("http_proxy", "socks5://me:hush@127.0.0.1:1");
    await assertRejects(() => ping("http://s3.example.test"), RemoteError, "HTTP_PROXY must have");
  } finally {
    await once(proxy.close(), "close");
  }
});

async function startMock(quirks: readonly QuirkName[]): Promise<ProviderMock> {
  const mock = await startProviderMock(quirks);
  await createRemoteBucket(mock.direct, "offsite");
  return mock;
}

/** Returns the names of the objects behind the mock, including those of probes. */
async function listNames({ direct }: ProviderMock): Promise<string[]> {
  using remote = openRemote(direct, "offsite");
  const { entries } = await readListPage(remote.client, { bucket: "offsite", prefix: "" });
  return entries.map(({ name }) => name);
}

/** Writes the awkward objects, and returns their keys. */
async function fill(local: Local, hasParts: boolean): Promise<string[]> {
  for (const key of KEYS) await local.put(key, key);
  const typed = (headers: object) => ({ headers: { "content-type": "text/plain", ...headers } });
  const value = checksumOf("SHA256", GZIP);
  const others = [
    await local.put("empty", ""),
    await local.put("gzip", GZIP, {
      ...typed({ "content-encoding": "gzip" }),
      checksum: { algorithm: "SHA256", value, type: "FULL_OBJECT" },
    }),
    await local.put("cached", "x", typed({ "cache-control": "private, max-age=0" })),
    await local.put("redirect", "x", typed({ "x-amz-website-redirect-location": "/a?b=c" })),
    await local.put("tagged", "x", { tags: { a: "b" }, user: { note: "kept" } }),
    await local.put("named", "x", { user: { "user_id": "a b&c", "user-id": "other" } }),
    await local.put("untagged", "x", { tags: { a: "b" } }),
  ];
  if (hasParts) {
    const parts = [patternBytes(5 * MiB), patternBytes(5 * MiB + 1)];
    others.push(await local.putParts("uneven", parts, "SHA256"));
  }
  return [...KEYS, ...others.map(({ key }) => key)];
}

/** Restores into a new directory with read requests only, and compares every object. */
async function assertRestores(
  mock: ProviderMock,
  { store, bucket }: Local,
  verdict = /no problems/,
): Promise<void> {
  await using temp = await TempDir.make();
  mock.requests.length = 0;
  const from = `--from=${mock.url}/offsite`;
  const words = ["replication", "restore", bucket, from, `--data-dir=${temp.path}`];
  const { code, output } = await runInProcess(
    [...words, "--durability=relaxed"],
    remoteCredentials(mock),
  );
  assertEquals(code, 0, output);
  assertMatch(output, verdict);
  assertEquals(mock.requests.filter(({ method }) => !["GET", "HEAD"].includes(method)), []);
  await using restored = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const expected = await describe(store, bucket);
  const found = await describe(restored, bucket);
  assertEquals(found.map(({ key }) => key), expected.map(({ key }) => key));
  for (const [index, object] of expected.entries()) {
    // A target may add a checksum to an object that has none.
    assertEquals({ ...found[index], ...(!object.checksum && { checksum: undefined }) }, object);
  }
}

function describe(store: ObjectStore, bucket: string) {
  return Array.fromAsync(allObjects(store, bucket, { prefix: "" }), async ({ key }) => {
    using object = await store.open({ bucket, key });
    const { etag, meta: { headers, user, tags, checksum } } = object.info;
    const content = checksumOf("SHA256", await new Response(object.body()).bytes());
    const meta = [{ "content-type": "binary/octet-stream", ...headers }, { ...user }, { ...tags }];
    return { key, etag, content, meta, checksum };
  });
}
