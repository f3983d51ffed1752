// Tags: slow

/** Tests what keeps the copy of a whole server safe from mistakes, other servers and readers. */

import { readdirSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { listExpired } from "../../../src/copies/replication/format/server_state.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { administrator, allow, endpointOf, makeUserAs } from "../../support/clients/actions.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, remoteCredentials } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { texts } from "../../support/clients/s3_client.ts";
import { readAnswers } from "../../support/releases/same_answers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function openWorld() {
  const stack = new AsyncDisposableStack();
  const target = stack.use(await startProviderMock());
  const temp = stack.use(await TempDir.make());
  await createRemoteBucket(target, "backup");
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = target;
  const direct = clientOf(target.direct.url, { accessKeyId, secretAccessKey });
  const url = `${target.url}/backup`;
  return {
    target,
    direct,
    url,
    path: temp.path,
    to: `--to=${url}`,
    declared: `--replicate=*=${url.replace("//", `//${accessKeyId}:${secretAccessKey}@`)}`,
    start: async (name: string, options = {}) =>
      stack.use(await startSource({ dataDir: `${temp.path}/${name}`, ...options })),
    restore: (name: string, words: string[] = [], environment = {}) =>
      restoreAll(
        target,
        [`--from=${url}`, `--data-dir=${temp.path}/${name}`, ...words],
        environment,
      ),
    listKeys: async (prefix = "") =>
      texts((await direct.must("GET", `/backup?list-type=2&prefix=${prefix}`)).text, "Key"),
    writes: () => target.requests.filter(({ method }) => method !== "GET" && method !== "HEAD"),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

function iamOf(server: { url: string }) {
  const endpoint = endpointOf(server);
  const admin = administrator(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  return { admin, addUser: (name: string) => makeUserAs(admin, endpoint, name, allow("s3:*")) };
}

Deno.test("a bucket and a user that were deleted by mistake are restored with --at", async () => {
  await using world = await openWorld();
  const source = await world.start("source", { buckets: ["docs", "reused"] });
  const { admin, addUser } = iamOf(source);
  const { keys } = await addUser("alice");
  await source.must("PUT", "/docs?versioning", VERSIONING);
  const ids = [];
  for (const text of ["one", "two"]) {
    ids.unshift((await source.must("PUT", "/docs/a", text)).headers.get("x-amz-version-id"));
  }
  await source.must("PUT", "/reused/old", "old");
  await source.replication(world.target, "add", "--all", world.to);
  await source.settle();
  const expected = await readAnswers(source.url, ADMIN);
  const before = new Date().toISOString();

  for (const id of ids) {
    await source.must("DELETE", `/docs/a?versionId=${id}`);
    await source.settle();
  }
  for (const path of ["/docs", "/reused/old", "/reused"]) await source.must("DELETE", path);
  await source.must("PUT", "/reused");
  await admin.do("DeleteAccessKey", { UserName: "alice", AccessKeyId: keys.accessKeyId });
  await source.settle();

  assertMatch((await world.restore("now", ["--detached"])).output, /: no problems/);
  const now = await world.start("now");
  assertEquals(await readAnswers(now.url, ADMIN), await readAnswers(source.url, ADMIN));
  assertEquals((await now.status()).serverTargets, undefined);

  // The later bucket is the only thing that such a restore must leave out.
  const report = /^reused: a later bucket has this name too.*: 1 problem/ms;
  const flags = [`--at=${before}`, "--detached"];
  assertMatch((await world.restore("then", flags)).output, report);
  assertEquals(await readAnswers((await world.start("then")).url, ADMIN), expected);

  await source.close();
  assertMatch((await world.restore("source", flags)).output, report);
  const undone = await world.start("source");
  assertEquals(await readAnswers(undone.url, ADMIN), expected);
  await undone.settle();
});

Deno.test("--at leaves out the delete markers that were added since then", async () => {
  await using world = await openWorld();
  const source = await world.start("source", { buckets: ["docs", "suspended"] });
  await source.must("PUT", "/docs?versioning", VERSIONING);
  await source.must("PUT", "/suspended?versioning", VERSIONING.replace("Enabled", "Suspended"));
  for (const path of ["/docs/a", "/docs/earlier", "/suspended/a"]) {
    await source.must("PUT", path, path);
  }
  await source.must("DELETE", "/docs/earlier");
  await source.replication(world.target, "add", "--all", world.to);
  await source.settle();
  const expected = await readAnswers(source.url, ADMIN);
  const before = new Date().toISOString();
  for (const path of ["/docs/a", "/suspended/a"]) await source.must("DELETE", path);
  await source.settle();

  assertMatch(
    (await world.restore("then", [`--at=${before}`, "--detached"])).output,
    /: no problems/,
  );
  assertEquals(await readAnswers((await world.start("then")).url, ADMIN), expected);
});

Deno.test("only one server writes to a target", async ({ step }) => {
  using _copies = letCopiesRun();
  await using world = await openWorld();
  const { target } = world;
  const first = await world.start("first", { buckets: ["docs"] });
  await first.must("PUT", "/docs/a", "first");
  await first.replication(target, "add", "--all", world.to);
  await first.settle();
  await first.close();
  target.requests.length = 0;

  await step("an empty server is refused, by the command and in the configuration", async () => {
    const empty = await world.start("empty", { buckets: ["docs"], flags: [world.declared] });
    await empty.must("PUT", "/docs/a", "other");
    await empty.untilDown();
    assertMatch((await empty.status()).problems.join(), /holds the copy of another server/);
    const add = () => empty.replication(target, "add", "--all", world.to);
    await assertRejects(add, Error, "holds the copy of another server");
    await empty.close();
    assertEquals(world.writes(), []);
  });

  await step("another server is refused inside the prefix too", async () => {
    const other = await world.start("other", { buckets: ["docs"] });
    for (const [what, path] of [["docs", "/docs"], ["docs", ""], ["--all", "/docs/deeper"]]) {
      const add = () => other.replication(target, "add", what, world.to + path);
      await assertRejects(add, Error, `${world.url} holds the copy of another server`);
    }
    await other.close();
    assertEquals(world.writes(), []);
  });

  await step("a failed search for an enclosing copy does not admit a target", async () => {
    const other = await world.start("other");
    target.faults.add(async (request, next) =>
      request.key === ".zs3/owner" ? errorReply(500, "InternalError") : await next(request)
    );
    const add = () => other.replication(target, "add", "docs", `${world.to}/docs`);
    await assertRejects(add, Error, "The target cannot be used");
    target.faults.clear();
    await other.close();
    assertEquals(world.writes(), []);
  });

  await step(
    "the ordinary copies of one bucket are restored without the server's credentials",
    async () => {
      await using temp = await TempDir.make();
      const words = ["replication", "restore", "docs", `--data-dir=${temp.path}`];
      const restore = (url: string) =>
        runInProcess([...words, `--from=${url}`], remoteCredentials(target));
      await assertRejects(() => restore(world.url), Error, "administrator");
      assertMatch((await restore(`${world.url}/docs`)).output, /imported 1 object/);
    },
  );

  await step("a restored server takes over, and the original stops", async () => {
    assertEquals((await world.restore("second")).code, 0);
    const second = await world.start("second");
    await second.settle();
    await second.close();
    const original = await world.start("first");
    await original.must("PUT", "/docs/a", "again");
    await original.untilDown();
    assertEquals((await world.direct.must("GET", "/backup/docs/a")).text, "first");
    await original.replication(target, "add", "--all", world.to, "--take-over");
    await original.settle();
    assertEquals((await world.direct.must("GET", "/backup/docs/a")).text, "again");
  });
});

for (const scope of ["docs", "--all"]) {
  Deno.test(`${scope}: the copies keep the metadata that is lost with the catalog`, async () => {
    using _copies = letCopiesRun();
    await using world = await openWorld();
    // A target without tags receives the object again whenever they change.
    if (scope === "docs") world.target.quirks.add("noTagging");
    const root = scope === "docs" ? "/backup" : "/backup/docs";
    const flags = scope === "docs" ? [] : ["--take-over"];
    const sse = { "x-amz-server-side-encryption": "AES256" };
    const meta = { "content-type": "text/x-note", "x-amz-meta-mtime": "1", "x-amz-tagging": "a=b" };
    const first = await world.start("source", { buckets: ["docs"] });
    const keys = ["plain", "parts", "secret", "resized", "rotten", "rotten-secret"];
    for (const key of keys.filter((it) => it !== "parts")) {
      await first.must("PUT", `/docs/${key}`, key, { ...meta, ...(/secret/.test(key) && sse) });
    }
    const created = await first.must("POST", "/docs/parts?uploads", undefined, meta);
    const upload = `/docs/parts?uploadId=${texts(created.text, "UploadId")[0]}`;
    const etag = (await first.must("PUT", `${upload}&partNumber=1`, "parts")).headers.get("etag");
    const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
    await first.must("POST", upload, `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
    const copyAll = async (server: typeof first) => {
      const { code, output } = await server.replication(
        world.target,
        "add",
        scope,
        world.to,
        ...flags,
      );
      assertEquals(code, 0, output);
      let report;
      await until(async () => {
        [report] =
          JSON.parse((await server.must("GET", "/_zs3/replication?bucket=docs")).text).targets;
        return report?.state === "current";
      }, () => JSON.stringify(report));
      return report.failures.map(({ key }) => key).sort();
    };
    const readCopy = async (key: string) => {
      const { text, headers } = await world.direct.must("GET", `${root}/${key}`);
      const tags = await world.direct.must("GET", `${root}/${key}?tagging`);
      const names = ["content-type", "x-amz-meta-mtime", "x-amz-meta-zs3-saved"];
      return [text, ...names.map((name) => headers.get(name)), texts(tags.text, "Value")].join();
    };
    assertEquals(await copyAll(first), []);
    const expected = await Promise.all(keys.map(readCopy));
    await first.close();

    await Deno.remove(`${world.path}/source/.index`, { recursive: true });
    for (const key of ["rotten", "rotten-secret"]) {
      await flipByte(`${world.path}/source/docs/${key}`, 1);
    }
    await Deno.writeTextFile(`${world.path}/source/docs/resized`, "an older file");
    await Deno.utime(`${world.path}/source/docs/resized`, 1e9, 1e9);
    const source = await world.start("source");
    assertEquals(await copyAll(source), ["resized", "rotten", "rotten-secret"]);
    assertEquals(await Promise.all(keys.map(readCopy)), expected);
    if (scope === "--all") {
      await world.restore("restored", ["--detached"]);
      const restored = await world.start("restored");
      assertEquals((await restored.must("GET", "/docs/rotten")).text, "rotten");
      assertEquals((await restored.must("GET", "/docs/rotten-secret")).text, "rotten-secret");
      assertEquals((await restored.must("GET", "/docs/resized")).text, "resized");
      const { headers } = await restored.must("GET", "/docs/plain");
      assertEquals([headers.get("x-amz-meta-mtime"), headers.get("x-amz-tagging-count")], [
        "1",
        "1",
      ]);
    }

    const awaitCopy = (key: string, pattern: RegExp) =>
      until(async () => pattern.test(await readCopy(key)), `${key} to match ${pattern}`);
    const tagging = "<Tagging><TagSet><Tag><Key>c</Key><Value>new</Value></Tag></TagSet></Tagging>";
    await source.must("PUT", "/docs/plain?tagging", tagging);
    await awaitCopy("plain", /^plain,text\/x-note,1,.*new/);
    await source.must("DELETE", "/docs/plain?tagging");
    await awaitCopy("plain", /^plain,text\/x-note,1,sum=\w+,$/);
    await source.must("PUT", "/docs/parts", "parts", { "content-type": "binary/octet-stream" });
    await awaitCopy("parts", /^parts,binary\/octet-stream,,sum=\w+,$/);
    const { output } = await source.replication(world.target, "verify", scope);
    assertMatch(
      output,
      /^newer: resized:.*\nnewer: rotten:.*\n\w+: rotten-secret:.*\n.*: 3 problems/,
    );
  });
}

Deno.test("nothing is copied to a target that does not return the owner's token", async () => {
  using _copies = letCopiesRun();
  await using world = await openWorld();
  world.target.faults.add(async (request, next) =>
    request.key === ".zs3/owner" && request.method === "GET"
      ? errorReply(404, "NoSuchKey")
      : await next(request)
  );
  const source = await world.start("source", { buckets: ["docs"], flags: [world.declared] });
  await source.must("PUT", "/docs/a", "a");
  await source.untilDown();
  assertMatch((await source.status()).problems.join(), /did not return .zs3.owner/);
  assertEquals(await world.listKeys("docs/"), []);
  world.target.faults.clear();
  await until(async () => (await world.listKeys("docs/")).length === 1, "the copy");
});

Deno.test("secrets reach the target only encrypted, under the present credentials", async () => {
  await using world = await openWorld();
  const source = await world.start("source", { flags: [world.declared] });
  const { keys } = await iamOf(source).addUser("alice");
  await source.settle();
  await source.close();
  const client = world.direct;
  for (const key of await world.listKeys(".zs3/state/")) {
    const text = gunzipSync((await client.must("GET", `/backup/${key}`)).bytes).toString();
    assertEquals(Object.keys(JSON.parse(text)), ["format", "keys", "nonce", "tag", "data"]);
    assert(![keys.accessKeyId, keys.secretKey, "alice"].some((word) => text.includes(word)));
  }
  const rotated = { ZS3_SECRET_KEY: "the-next-secret" };
  await assertRejects(() => world.restore("wrong", [], rotated), Error, "another administrator");

  const earlier = `--acl=admin:earlier:${ADMIN.secretAccessKey}`;
  const options = { secretAccessKey: rotated.ZS3_SECRET_KEY, flags: [world.declared, earlier] };
  await (await world.start("source", options)).settle();
  assertMatch((await world.restore("next", ["--detached"], rotated)).output, /: no problems/);
  const next = await world.start("next", { secretAccessKey: rotated.ZS3_SECRET_KEY });
  await clientOf(next.url, { ...keys, secretAccessKey: keys.secretKey }).must("GET", "/");
});

Deno.test("caches and excluded buckets are named, and a new bucket is never reported as copied", async () => {
  await using world = await openWorld();
  const buckets = ["docs", "scratch", "cache:size=1M:evict", "kept:size=1M:evict"];
  const source = await world.start("source", { buckets });
  const run = (...words: string[]) => source.replication(world.target, ...words);
  for (const name of ["docs", "scratch", "cache", "kept"]) {
    await source.must("PUT", `/${name}/a`, "a");
  }
  assertEquals((await source.status()).bucketsWithoutTarget, undefined);
  const added = await run("add", "--all", world.to, "--exclude=scratch", "--include=kept");
  assertStringIncludes(added.output, "not copied: cache, scratch");
  await source.settle();
  const status = await run("status");
  assertStringIncludes(status.output, "buckets without a replication target: cache, scratch");
  assertEquals(status.code, 0);
  await assertRejects(() => run("remove", "docs"), Error, "--exclude");
  await source.must("DELETE", "/docs?replication");
  assertEquals((await source.send("GET", "/docs?replication")).status, 404);

  await source.must("PUT", "/later");
  await source.must("PUT", "/later/a", "a");
  await until(async () => (await world.listKeys("later/")).length > 0, "the job to find it");
  await source.settle();
  const copies = (await world.listKeys()).filter((key) => !key.startsWith(".zs3"));
  assertEquals(copies, ["docs/a", "kept/a", "later/a"]);
  const restored = await world.restore("restored", ["--detached"]);
  assertMatch(restored.output, /scratch: only its settings are restored[^]*: no problems/);

  await run("remove", "--all");
  assertStringIncludes((await run("status")).output, "there is no replication target");
});

Deno.test("damage under the reserved prefix fails a restore, and verify repairs it", async () => {
  await using world = await openWorld();
  const source = await world.start("source", { buckets: ["docs"] });
  const run = (...words: string[]) => source.replication(world.target, ...words);
  await source.must("PUT", "/docs?versioning", VERSIONING);
  for (const path of ["/docs/a", "/docs/a", "/docs/b", "/docs/b"]) {
    await source.must("PUT", path, path);
  }
  await run("add", "--all", world.to);
  await source.settle();
  const [flipped, lost] = (await world.listKeys(".zs3/")).filter((key) =>
    key.includes("/versions/")
  );
  await world.direct.must("PUT", `/backup/${flipped}`, "/docs/x");
  await world.direct.must("DELETE", `/backup/${lost}`);

  const failed = await world.restore("failed");
  assertMatch(failed.output, /replication stays off[^]*2 failed/);
  assertEquals((await (await world.start("failed")).status()).serverTargets, undefined);
  const state = (await world.listKeys(".zs3/state/")).at(-1);
  await world.direct.must("PUT", `/backup/${state}`, "damaged");
  assertMatch((await run("verify", "--all", "--read")).output, /3 failed/);
  await until(async () => (await run("verify", "--all", "--read")).code === 0, "the repair");
  assertMatch((await world.restore("repaired", ["--detached"])).output, /: no problems/);
});

Deno.test("a restart sends no request for an idle bucket", async () => {
  using _copies = letCopiesRun();
  await using world = await openWorld();
  const buckets = Array.from({ length: 40 }, (_, number) => `bucket-${number}`);
  const source = await world.start("source", { buckets, flags: [world.declared] });
  await source.settle();
  const isMark = (key: string) => key.endsWith("/complete");
  await until(async () => (await world.listKeys()).filter(isMark).length === 40, "all buckets");
  await source.settle();
  // An expiry follows each comparison in the background, and a restart would resume it.
  const folder = `${world.path}/source/.zs3/replication`;
  const countExpired = () =>
    readdirSync(folder).filter((name) => /^bucket-.*\.json$/.test(name)).filter((name) => {
      const { past, comparedMs } = JSON.parse(Deno.readTextFileSync(`${folder}/${name}`));
      return comparedMs > 0 && past.expiredMs >= comparedMs;
    }).length;
  await until(() => countExpired() === 40, "the stored end of all expiries");
  await source.close();
  world.target.requests.length = 0;
  await (await world.start("source", { flags: [world.declared] })).settle();
  assert(
    world.target.requests.length < 15,
    JSON.stringify(world.target.requests.map(({ key, query }) => key || query)),
  );
});

Deno.test("the options of --all are refused where they have no effect", () => {
  const cases = [
    ["add photos --all", "usage"],
    ["add photos --exclude=a --to=https://example.com/b", "--exclude is a flag of"],
    ["remove --all --detached", "--detached"],
    ["verify --all --take-over", "--take-over is a flag of"],
    ["add --all --exclude=A_B --to=https://example.com/b", "needs bucket names"],
    ["add --all --prefix=a --to=https://example.com/b", "not of replication add --all"],
    ["restore --all --from=https://example.com/b", "usage"],
  ];
  const environment = { ZS3_REMOTE_ACCESS_KEY: "a", ZS3_REMOTE_SECRET_KEY: "b" };
  for (const [words, message] of cases) {
    assertThrows(
      () => parseConfig(["replication", ...words.split(" ")], environment),
      Error,
      message,
    );
  }
});

Deno.test("the last 100 states and the last one of each day are kept", () => {
  const hours = Array.from({ length: 148 }, (_, hour) => ({ number: hour, savedMs: hour * 3.6e6 }));
  const expired = new Set(listExpired(hours).map(({ number }) => number));
  const kept = hours.map(({ number }) => number).filter((number) => !expired.has(number));
  assertEquals([kept.slice(0, 3), kept.length], [[23, 47, 48], 102]);
});
