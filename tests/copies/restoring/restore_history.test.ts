// Tags: slow

/** Tests the listing and the content of earlier states, and the commands that use them. */

import { Buffer } from "node:buffer";
import { existsSync, globSync } from "node:fs";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { parsePastTime } from "../../../src/server/config/past_time.ts";
import { eachLimited } from "../../../src/base/async/concurrency.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { pastPrefixOf } from "../../../src/copies/replication/past/key_past.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket, startZs3 } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

Deno.test("the history of a server's objects", async (t) => {
  await using temp = await TempDir.make();
  const disk = `${temp.path}/disk`;
  const mirror = `${temp.path}/mirror`;
  Deno.mkdirSync(`${disk}/docs`, { recursive: true });
  Deno.writeTextFileSync(`${disk}/docs/old`, "ancient");
  Deno.utimeSync(`${disk}/docs/old`, 1e9, 1e9);
  Deno.writeTextFileSync(`${disk}/older`, "from the first copy");
  Deno.utimeSync(`${disk}/older`, 5e8, 5e8);
  await using target = await startZs3({ buckets: ["copy", "single"] });
  const buckets = ["bkt", "ver", `disk:dir=${disk}`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  const { must } = server;
  await must("PUT", "/ver?versioning", VERSIONING);
  await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
  await server.replication(target, "add", "--all", `--to=${mirror}`);
  const settle = async () => {
    await untilCopied(server);
    const nowMs = Date.now();
    await until(() => Date.now() > nowMs);
    return `--at=${new Date(nowMs).toISOString()}`;
  };
  const change: typeof must = (...request) => must(...request).finally(settle);
  const restore = async (...words: string[]) => {
    const { code, output } = await runInProcess(
      ["restore", ...words, `--port=${new URL(server.url).port}`],
      { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey },
    );
    assertEquals(code, 0, output);
    return output;
  };
  const parse = (text: string) => text.split("\n").filter(Boolean).map((it) => JSON.parse(it));
  const list = async (path: string, depth: string, bucket = "bkt", atMs?: number) => {
    const body = JSON.stringify({ bucket, path, depth, atMs });
    const events = parse(
      (await must("POST", "/_zs3/restore/list", body, { "x-zs3-command": "1" })).text,
    );
    assertEquals(events.pop(), { kind: "listed" });
    return events;
  };
  const readOldest = async (key: string, more = "", bucket = "bkt") => {
    const id = encodeURIComponent((await list(key, "file", bucket))[0].states.at(-1).stateId);
    return server.send(
      "GET",
      `/_zs3/restore/content?bucket=${bucket}&key=${key}&stateId=${id}${more}`,
    );
  };
  const damageSaved = (size: number) =>
    flipByte(
      globSync(`${mirror}/.past/*/*/versions/*`).find((it) => Deno.statSync(it).size === size),
      3,
    );
  await settle();

  for (const bucket of ["bkt", "ver"]) {
    await t.step(`${bucket}: each state is listed once, with a time that restores it`, async () => {
      for (const text of ["1", "22"]) await change("PUT", `/${bucket}/a`, text);
      await change("DELETE", `/${bucket}/a`);
      const states = parse(await restore(`${bucket}/a`, "--list", "--json"));
      assertEquals(states.map(({ size }) => size), [1, 2, null]);
      for (const [index, text] of ["1", "22"].entries()) {
        await restore(`${bucket}/a`, `--at=${states[index].at}`, "--yes");
        assertEquals((await change("GET", `/${bucket}/a`)).text, text);
      }
    });
  }

  await t.step("a real path names a deleted file that is older than the copy", async () => {
    await change("DELETE", "/disk/docs/old");
    Deno.symlinkSync(disk, `${temp.path}/link`);
    const listed = await restore(`${temp.path}/link/docs/old`, "--list");
    const [, at, written, until] = /^(\S+) +7 bytes, written (\S+), current until (\S+)$/m.exec(
      listed,
    );
    assert(Date.parse(until) - Date.parse(written) > 86_400_000, listed);
    const output = await restore(`${disk}/docs/old`, `--at=${at}`, "--yes");
    const [, ...times] = /--at means (\S+) in local time, which is (\S+)/.exec(output);
    for (const time of times) assertEquals(parsePastTime(time, Date.now()), Date.parse(at));
    assertEquals(Deno.readTextFileSync(`${disk}/docs/old`), "ancient");
    await assertRejects(() => restore(`${disk}2/old`, "--list"), Error, "does not serve");
    await assertRejects(() => restore("disk/none", "--list"), Error, "check the name");
    const [first, ...later] = parse(await restore(disk, "--list", "--json"));
    assertEquals([first.added, later.reduce((sum, it) => sum + it.deleted, 0)], [2, 1]);
  });

  await t.step("--delete is previewed, and can be undone", async () => {
    const before = await settle();
    const path = `${disk}/docs/new.locked`;
    await must("PUT", "/disk/docs/new.locked", "garbage");
    const after = await settle();
    const preview = await restore("disk", before, "--delete", "--dry-run");
    assertStringIncludes(preview, "remove disk/docs/new.locked");
    await restore("disk", before, "--yes");
    assert(existsSync(path));
    assertStringIncludes(await restore("disk", before, "--delete", "--yes"), "1 removed");
    await settle();
    assertEquals([existsSync(path), existsSync(`${disk}/docs/old`)], [false, true]);
    await restore("disk", after, "--yes");
    assertEquals((await must("GET", "/disk/docs/new.locked")).text, "garbage");
  });

  await t.step("--delete frees a name that a later folder has taken", async () => {
    await must("PUT", "/disk/swap/name", "file");
    const before = await settle();
    await change("DELETE", "/disk/swap/name");
    await change("PUT", "/disk/swap/name/inner", "later");
    assertStringIncludes(await restore("disk/swap", before, "--delete", "--yes"), "no problems");
    await settle();
    assertEquals(Deno.readTextFileSync(`${disk}/swap/name`), "file");
  });

  await t.step("content is decrypted, inert, and taken from an intact copy", async () => {
    const page = "<script>alert(1)</script>";
    await must("PUT", "/bkt/secret", "plain", { "x-amz-server-side-encryption": "AES256" });
    await change("PUT", "/bkt/page", page, { "content-type": "text/html" });
    for (const key of ["page", "secret"]) await change("PUT", `/bkt/${key}`, "new");
    assertEquals((await readOldest("secret")).text, "plain");
    await damageSaved(page.length);
    const { text, headers } = await readOldest("page", "&response-content-type=text%2Fhtml");
    assertEquals([text, headers.get("content-type")], [page, "application/octet-stream"]);
    assertEquals(headers.get("content-security-policy"), "sandbox allow-downloads");
  });

  await t.step("opening a folder does not read its large subfolders", async () => {
    const long = `top/${"ü".repeat(60)}`;
    const keys = Array.from({ length: 140 }, (_, n) => `top/big/${n}`).concat("top/z/1", long);
    for (const body of ["1", "2"]) {
      await eachLimited(keys, 16, (key) => must("PUT", `/bkt/${key}`, body));
      await settle();
    }
    await change("DELETE", `/bkt/${long}`);
    const start = (await target.requests()).length;
    const found = (await list("top/", "level")).map(({ key, states }) => [key, states?.length]);
    assertEquals(found, [[long, 3], ["top/big/", undefined], ["top/z/", undefined]]);
    const requests = (await target.requests()).length - start;
    assert(requests > 0 && requests < 50, `${requests} requests`);
  });

  await t.step("a subfolder is listed only at the times at which it had a file", async () => {
    const times = [];
    const each = async (method: string, folder: string, body?: string) => {
      for (let n = 0; n < 10; n++) await must(method, `/bkt/years/${folder}/deep/${n}`, body);
      times.push(Date.parse((await settle()).slice("--at=".length)));
    };
    await each("PUT", "old", "1");
    await each("PUT", "new", "1");
    await each("DELETE", "old");
    await each("PUT", "new", "2");
    const found = await Array.fromAsync([1, ...times, undefined], async (atMs) => {
      return (await list("years/", "level", "bkt", atMs)).flatMap((it) => it.key ?? []).sort()
        .join();
    });
    const old = "years/old/";
    const both = "years/new/,years/old/";
    const last = "years/new/";
    assertEquals(found, ["", old, both, last, last, both]);
  });

  await t.step("damaged content is never delivered whole", async () => {
    await server.replication(target, "remove", "--all", `--to=${target.url}/copy`);
    const { status, text } = await readOldest("page");
    assertEquals(status, 400);
    assertStringIncludes(text, "corrupt");
    const size = LIMITS.pastPreviewBytesMax + 2 ** 21;
    await change("PUT", "/bkt/film", new Uint8Array(size));
    await change("DELETE", "/bkt/film");
    assertEquals((await readOldest("film")).bytes.length, size);
    await damageSaved(size);
    await assertRejects(() => readOldest("film"));
  });

  await t.step("a copy without a past shows deleted files, and its outage is named", async () => {
    await server.replication(target, "remove", "--all");
    await server.replication(target, "add", "disk", `--to=${target.url}/single`);
    await settle();
    await change("DELETE", "/disk/docs/old");
    assertEquals((await list("docs/", "level", "disk")).at(-1).key, "docs/old");
    assertEquals((await readOldest("docs/old", "", "disk")).text, "ancient");
    await target[Symbol.asyncDispose]();
    const kinds = (await list("docs/", "level", "disk")).map(({ kind }) => kind);
    assertEquals(kinds, ["remark", "history"]);
  });
});

Deno.test("opening a folder on S3 costs the same next to 100,000 changed files", async () => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  await using server = await startSource({ dataDir: temp.path, buckets: ["bkt"] });
  for (const key of ["a", "big/0", "small/a"]) await server.must("PUT", `/bkt/${key}`, "1");
  await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
  await untilCopied(server);
  const atMs = Date.now();
  const open = async (path: string) => {
    const start = target.requests.length;
    const body = JSON.stringify({ bucket: "bkt", path, depth: "level", atMs });
    const { text } = await server.must("POST", "/_zs3/restore/list", body, {
      "x-zs3-command": "1",
    });
    const keys = text.trim().split("\n").flatMap((line) => JSON.parse(line).key ?? []);
    return { keys: keys.sort(), requests: target.requests.length - start };
  };
  // The mock only lists these records, because storing them would take minutes.
  const names = Array.from({ length: 100_000 }, (_, n) => `${pastPrefixOf(`big/${n}`)}.0`).sort();
  let listed = 0;
  target.faults.add((request, next) => {
    const { prefix = "", "max-keys": limit, ...query } = request.query;
    // The expiry runs in the background, and asks for whole pages.
    if (!prefix.includes("/past/") || limit === undefined) return next(request);
    const after = query["continuation-token"] ?? query["start-after"] ?? "";
    const rest = names.map((it) => prefix.replace(/past\/.*/, it))
      .filter((it) => it.startsWith(prefix) && it > after);
    const page = rest.slice(0, Number(limit));
    listed += page.length;
    const body = Buffer.from(
      `<ListBucketResult><IsTruncated>${rest.length > page.length}</IsTruncated>` +
        `<NextContinuationToken>${page.at(-1)}</NextContinuationToken>` +
        page.map((it) => `<Contents><Key>${it}</Key><Size>1</Size></Contents>`).join("") +
        "</ListBucketResult>",
    );
    return Promise.resolve({ status: 200, headers: {}, body });
  });
  assertEquals((await open("")).keys, ["a", "big/", "small/"]);
  assertEquals([(await open("small/")).keys, listed], [["small/a"], 64]);
  // A measurement is repeated if requests of the background jobs have inflated it.
  let requests;
  for (const path of ["", "small/"]) {
    await until(async () => ({ requests } = await open(path)).requests <= 25, () => `${requests}`);
  }
});

Deno.test("only a part of a large deleted folder is read to learn whether it existed", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["bkt"] });
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
  for (const method of ["PUT", "DELETE"]) {
    await Promise.all(Array.from({ length: 70 }, (_, n) => server.must(method, `/bkt/big/${n}`)));
    await untilCopied(server);
  }
  const body = JSON.stringify({ bucket: "bkt", path: "", depth: "level", atMs: Date.now() });
  const { text } = await server.must("POST", "/_zs3/restore/list", body, { "x-zs3-command": "1" });
  assertStringIncludes(text, "big/ may have been empty at that time");
});
