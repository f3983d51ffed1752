/**
 * Tests `zs3 replication` and `zs3 import --from=URL` against real zs3, MinIO and Garage servers.
 */

import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { checksumOf } from "../../src/base/hashes/checksum.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";
import { openOfflineNode } from "../../src/server/deployments/peer_data_dir.ts";
import { lineLog } from "../../src/server/log/log.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { allVersions } from "../../src/store/all_versions.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { openLocalBucket } from "../support/stores/local_bucket.ts";
import type { OtherServer } from "../support/services/other_servers.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import {
  createRemoteBucket,
  findTarget,
  openRemote,
  remoteCredentials,
  startZs3,
} from "../support/copies/remote_targets.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const MiB = 1024 * 1024;
const bytesOf = (text: string) => new TextEncoder().encode(text);

const openStore = (dataDir: string) =>
  openFileStore({ dataDir, durability: "relaxed", onFault() {} });

/** Describes every version, newest first within each key. */
async function dump(store: ObjectStore, bucket: string) {
  const all = [];
  for await (const versions of allVersions(store, bucket)) {
    for (const version of versions) {
      if (version.kind === "marker") {
        all.push({ key: version.marker.key, hash: "marker" });
        continue;
      }
      using object = await store.open(version.object);
      const { key, etag, modifiedMs, partCount, meta } = object.info;
      const { headers, user, tags, checksum } = meta;
      const hash = md5(await new Response(object.body()).bytes());
      const isEncrypted = meta.encryption !== undefined;
      all.push({
        key,
        hash,
        etag,
        modifiedMs,
        partCount,
        headers,
        user,
        tags,
        checksum,
        isEncrypted,
      });
    }
  }
  return all;
}

/** Writes the objects of a source server into its data directory, and returns their description. */
async function fillSource(dataDir: string, isFull: boolean) {
  await using local = await openLocalBucket({}, dataDir);
  const checksumFor = (text: string) =>
    ({
      algorithm: "CRC32",
      value: checksumOf("CRC32", bytesOf(text)),
      type: "FULL_OBJECT",
    }) as const;
  const tags = isFull ? { kind: "photo" } : {};
  await local.put("a/small é+", "small", {
    user: { by: "ann" },
    tags,
    checksum: checksumFor("small"),
  });
  await local.put("empty", "", { checksum: checksumFor("") });
  await local.putParts("parts", [patternBytes(5 * MiB), patternBytes(9)], "CRC32");
  if (isFull) {
    await local.put("secret", "classified", { checksum: checksumFor("classified") }, {
      kind: "AES256",
    });
  }
  return await dump(local.store, local.bucket);
}

async function testLifeOfCopy(target: OtherServer, isFull: boolean) {
  await using temp = await TempDir.make();
  // The testing mode starts only on a data directory that it has created.
  await (await startZs3({ dataDir: `${temp.path}/lost` })).close();
  const expected = await fillSource(`${temp.path}/lost`, isFull);
  await createRemoteBucket(target, "offsite");
  const url = `${target.url}/offsite/home`;
  const credentials = remoteCredentials(target);
  using remote = openRemote(target, "offsite/home");
  {
    await using source = await startZs3({ dataDir: `${temp.path}/lost` });
    using photos = openRemote(source, "photos");
    const run = (...words: string[]) =>
      runInProcess(["replication", ...words, `--port=${new URL(source.url).port}`], {
        ...credentials,
        ZS3_ACCESS_KEY: source.accessKey,
        ZS3_SECRET_KEY: source.secretKey,
      });
    const added = await run("add", "photos", `--to=${url}`, "--deletions", "--bandwidth=500M");
    assertEquals(added.output.includes("does not support tags"), !isFull, added.output);
    assertMatch(added.output, /expired and evicted objects stay on the target/);
    const { output: list } = await run("list");
    assertMatch(list, new RegExp(`photos +${url} +\\(all\\) +copied +524 MB/s`));
    assert(!(await run("list", "--json")).output.includes(target.secretKey));

    await photos.call("later", { method: "PUT", body: bytesOf("later") });
    await until(async () => await remote.head("later") !== undefined, "the copy");
    await photos.call("later", { method: "DELETE" });
    await until(async () => await remote.head("later") === undefined, "the deletion");
    await until(async () => (await run("status")).code === 0, "a healthy status");
    assertEquals(await run("verify", "photos"), {
      code: 0,
      output: `compared the recorded hashes and metadata of ${expected.length} keys ` +
        `with ${url}: no problems ` +
        `(${expected.length} verified, 0 not verified, 0 left out, 0 failed)`,
    });

    await remote.call("empty", { method: "DELETE" });
    const { code, output } = await run("verify", "photos", `--to=${url}`);
    assertEquals(code, 1);
    assertMatch(output, /^missing: empty: .*\n.*: 1 problem \(.* 1 failed\)$/);
    await run("add", "photos", `--to=${url}`);
    assertMatch((await run("list")).output, /\) +copied +524 MB/);
    await until(async () => (await run("verify", "photos")).code === 0, "the repair");
    assertMatch((await run("remove", "photos")).output, /^removed /);
    assertEquals((await run("list")).output, "there is no replication target");
  }
  const restore = [
    "replication",
    "restore",
    "photos",
    `--from=${url}`,
    `--data-dir=${temp.path}/new`,
  ];
  const mistyped = restore.with(3, `--from=${url}/typo`);
  await assertRejects(() => runInProcess(mistyped, credentials), Error, "no objects to restore");
  assertMatch(
    (await runInProcess(restore, credentials)).output,
    /^imported \d objects .*: no problems /m,
  );
  assertMatch((await runInProcess(restore, credentials)).output, /^imported 0 .* already present/m);
  await using restored = await openStore(`${temp.path}/new`);
  assertEquals(await dump(restored, "photos"), expected);
}

async function testImport(server: OtherServer, isFull: boolean) {
  await using temp = await TempDir.make();
  await createRemoteBucket(server, "moving", isFull);
  using remote = openRemote(server, "moving");
  const set = (resource: string, body: string) =>
    remote.client.call({ method: "PUT", bucket: "moving", query: { [resource]: "" }, body });
  const rule = "<ID>old</ID><Status>Enabled</Status><Filter><Prefix>tmp/</Prefix></Filter>" +
    "<Expiration><Days>9</Days></Expiration>";
  await set("lifecycle", `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`);
  const statement = { Effect: "Allow", Principal: "*", Action: "s3:GetObject" };
  const Statement = [{ ...statement, Resource: "arn:aws:s3:::moving/*" }];
  if (isFull) await set("policy", JSON.stringify({ Version: "2012-10-17", Statement }));
  for (const text of ["one", "two"]) {
    await remote.call("doc", { method: "PUT", body: bytesOf(text) });
  }
  await remote.call("doc", { method: "DELETE" });
  const headers = isFull ? { "x-amz-object-lock-legal-hold": "ON" } : {};
  await remote.call("doc", { method: "PUT", headers, body: "three" });

  const words = ["import", `--from=${server.url}`, `--data-dir=${temp.path}`];
  const { code, output } = await runInProcess(words, remoteCredentials(server));
  assertEquals(code, 0, output);
  assertMatch(
    (await runInProcess(words, remoteCredentials(server))).output,
    /^imported 0 objects/m,
  );
  await using store = await openStore(temp.path);
  assertEquals((await store.listBuckets()).map(({ name }) => name), ["moving", "offsite"]);
  const history = isFull ? ["three", "marker", "two", "one"] : ["three"];
  assertEquals(
    (await dump(store, "moving")).map(({ hash }) => hash),
    history.map((text) => text === "marker" ? text : md5(bytesOf(text))),
  );
  const { versioning, policy, settings } = await store.findBucket("moving") ?? {};
  assertMatch(settings?.lifecycle ?? "", /tmp\//);
  assertEquals([versioning === "Enabled", !!policy, !!settings?.lock], [isFull, isFull, isFull]);
  const { meta } = await store.head({ bucket: "moving", key: "doc" });
  assertEquals(meta.lock?.isHeld, isFull || undefined);
}

for (const name of ["zs3", "MinIO", "Garage"] as const) {
  const start = findTarget(name);
  if (start === undefined) continue;
  Deno.test(`commands with ${name}`, async ({ step }) => {
    await using server = await start();
    const isFull = name !== "Garage";
    await step("add, verify, lose the source and restore", () => testLifeOfCopy(server, isFull));
    await step("import with versions and settings", () => testImport(server, isFull));
  });
}

Deno.test("a restore survives faults, resumes, and keeps newer objects", async () => {
  await using target = await startZs3({ buckets: ["copy"] });
  await using temp = await TempDir.make();
  using remote = openRemote(target, "copy");
  const large = patternBytes(MiB);
  for (const key of ["cut", "denied", "edited"]) {
    await remote.call(key, { method: "PUT", body: large });
  }
  {
    await using local = await openLocalBucket({ tags: { own: "tag" } }, temp.path);
    await local.put("edited", "newer");
  }
  const inject = target.inject.bind(target);
  await inject({
    operation: "GetObject",
    keyPrefix: "cut",
    times: 2,
    fault: { kind: "cut", afterBytes: 100_000 },
  });
  await inject({ operation: "GetObject", keyPrefix: "denied", times: 1, fault: "AccessDenied" });
  await inject({ operation: "HeadObject", times: 1, fault: "SlowDown" });
  const words = ["replication", "restore", "photos", `--from=${target.url}/copy`];
  const restore = () =>
    runInProcess([...words, `--data-dir=${temp.path}`], remoteCredentials(target));
  const first = await restore();
  assertEquals(first.code, 1);
  assertMatch(first.output, /photos\/denied: .*AccessDenied/);
  assertMatch(first.output, /photos\/edited: not verified: kept/);
  const second = await restore();
  assertEquals(second.code, 0);
  assertMatch(second.output, /imported 1 object /);
  await using store = await openStore(temp.path);
  const hashes = (await dump(store, "photos")).map(({ hash }) => hash);
  assertEquals(hashes, [md5(large), md5(large), md5(bytesOf("newer"))]);
  assertEquals((await store.findBucket("photos"))?.tags, { own: "tag" });

  const wrong = { ...remoteCredentials(target), ZS3_REMOTE_SECRET_KEY: "wrong-secret" };
  const refused = runInProcess([...words, `--data-dir=${temp.path}/unused`], wrong);
  await assertRejects(() => refused, Error, "SignatureDoesNotMatch");
  assertThrows(() => Deno.statSync(`${temp.path}/unused`), Deno.errors.NotFound);
});

Deno.test("a restore into a cluster node encrypts with the cluster's key", async () => {
  await using target = await startZs3({ buckets: ["copy"] });
  await using temp = await TempDir.make();
  using remote = openRemote(target, "copy");
  const headers = { "x-amz-server-side-encryption": "AES256" };
  await remote.call("secret", { method: "PUT", headers, body: bytesOf("classified") });
  const keys = { ZS3_ENCRYPTION_KEYS: `key:${patternBytes(32).toBase64()}` };
  const node = ["--distributed", `--data-dir=${temp.path}`];
  const words = ["replication", "restore", "photos", `--from=${target.url}/copy`, ...node];
  const { code, output } = await runInProcess(words, { ...remoteCredentials(target), ...keys });
  assertEquals(code, 0, output);
  await using opened = await openOfflineNode(parseConfig(node, keys), lineLog("off", () => {}));
  const [restored] = await dump(opened.store, "photos");
  assertEquals([restored?.hash, restored?.isEncrypted], [md5(bytesOf("classified")), true]);
});

Deno.test("an import trusts the system's CA store", async () => {
  await using source = await Program.start({
    isTls: true,
    flags: ["--buckets=one", "--threads=1"],
  });
  await using temp = await TempDir.make();
  const { code, stdout, stderr } = await runProgram(
    ["import", `--from=${source.url}`, `--data-dir=${temp.path}`],
    {
      SSL_CERT_FILE: source.authorityFile ?? "",
      ZS3_REMOTE_ACCESS_KEY: "minioadmin",
      ZS3_REMOTE_SECRET_KEY: "minioadmin",
    },
  );
  assertEquals(code, 0, stderr);
  assertMatch(stdout, /into 1 bucket/);
});

Deno.test("wrong usage is refused without quoting a secret", () => {
  const credentials = { ZS3_REMOTE_ACCESS_KEY: "access", ZS3_REMOTE_SECRET_KEY: "hunter22" };
  const cases: [string, string, Record<string, string>?][] = [
    ["replication add photos", "needs --to=https://"],
    ["replication add --all --to=mirror", "a directory that starts with / or ./"],
    ["replication add photos --to=https://key:hunter22@backup.test/b", "without credentials"],
    ["replication add photos --to=https://backup.test/b", "ZS3_REMOTE_ACCESS_KEY", {}],
    ["replication restore photos --from=backup.test/b", "needs --from=https://"],
    ["replication add photos --to=/mnt/copy --deletions=false", "always copies deletions"],
    [
      "replication restore photos --from=https://backup.test/b --prefix=a",
      "--prefix is a flag of replication add BUCKET, not of replication restore BUCKET",
    ],
    ["replication verify", "usage: zs3 replication"],
    ["import --from=https://key:hunter22@backup.test", "without credentials"],
    ["backup --to=https://backup.test/b", "zs3 replication"],
    ["--deletions", "--deletions is a flag of replication, not of serve"],
  ];
  for (const [line, expected, environment = credentials] of cases) {
    const { message } = assertThrows(() => parseConfig(line.split(" "), environment), UsageError);
    assert(message.includes(expected) && !message.includes("hunter22"), `${line}: ${message}`);
  }
});
