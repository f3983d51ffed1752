// Tags: slow

/** Tests what a mirror and a copy of the whole server keep of the past. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { copyRange } from "../../../src/copies/remote/copy_within.ts";
import { HistoryFolder } from "../../../src/copies/replication/format/history_folder.ts";
import { findBytes, putBytes } from "../../../src/copies/replication/format/reserved_objects.ts";
import { attributesAt, foldersAt } from "../../../src/copies/replication/past/bucket_past.ts";
import { bothCopies, openPasts, readPast, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import {
  createRemoteBucket,
  findTarget,
  openRemote,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { startSource } from "../../support/copies/whole_server.ts";

async function openWorld(options = "") {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const [dataDir, mirror, folder] = ["data", "mirror", "folder"].map((name) => `${path}/${name}`);
  const flags = [`--replicate=${bothCopies(target, mirror, options)}`];
  const start = (bucket = "photos", ...more) =>
    startSource({ dataDir, buckets: [bucket], flags: [...flags, ...more] });
  return { target, mirror, folder, start, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("files that a program ruins return with their times, modes and folders", async () => {
  await using world = await openWorld();
  const { target, mirror, folder } = world;
  await Deno.mkdir(`${folder}/2023/empty`, { recursive: true });
  await Deno.chmod(`${folder}/2023`, 0o755);
  await Deno.chmod(`${folder}/2023/empty`, 0o750);
  const others = Array.from({ length: 20 }, (_, index) => `other ${index}`);
  for (const name of ["2023/a", "2023/b", ...others]) {
    await Deno.writeTextFile(`${folder}/${name}`, name.padEnd(70_000), { mode: 0o600 });
    await Deno.utime(`${folder}/${name}`, 1e9, 1e9);
  }
  let goodMs, badMs;
  {
    await using source = await world.start(`photos:dir=${folder}`);
    goodMs = await settleCopies(source);
    target.requests.length = 0;
    for (const name of ["2023/a", ...others]) Deno.writeTextFileSync(`${folder}/${name}`, "bad");
    await Deno.remove(`${folder}/2023/b`);
    await Deno.remove(`${folder}/2023/empty`);
    await source.send("HEAD", "/photos/2023/b");
    await until(
      () => target.requests.some((it) => it.method === "PUT" && /folders$/.test(it.key)),
      "the record of the folders",
    );
    badMs = await settleCopies(source, ({ past }) => past.objects === 22);
    const saves = target.requests.filter((it) => it.method === "PUT" && /versions\//.test(it.key));
    assertEquals(saves.map(({ headers }) => "x-amz-copy-source" in headers), Array(21).fill(true));
    const { output } = await source.replication(target, "status");
    assertMatch(
      output,
      /mirror keeps the past for 30 ?d.*reaches back to 2.*22 earlier objects of 1\.5/,
    );
  }
  const served = [];
  for await (const past of openPasts(target, mirror, "photos")) {
    served.push(past.record.servedFolder?.path);
    target.requests.length = 0;
    assertEquals(await readPast(past, "2023/", goodMs), { "2023/a": "2023/a", "2023/b": "2023/b" });
    // The folder takes 21 requests, and one for each other key would double that.
    assert(target.requests.length < 25, `${target.requests.length} requests`);
    assertEquals(await readPast(past, "2023/", badMs), { "2023/a": "bad" });
    assertEquals(await readPast(past, "2023/", Infinity), { "2023/a": "bad", "2023/b": "2023/b" });
    for (const [key, atMs] of [["2023/a", goodMs], ["2023/b", Infinity], ["other 1", goodMs]]) {
      const { info } = await (await past.openKey(key)).at(atMs);
      const { mode, mtimeMs } = attributesAt(past.record.folders, info, atMs);
      assertEquals([mode, mtimeMs], [0o600, 1e12]);
    }
    const empty = [{ prefix: "2023/empty/", mode: 0o750, isEmpty: true }];
    const folders = [goodMs, badMs, Infinity].map((atMs) =>
      foldersAt(past.record.folders, "2023/", atMs)
    );
    assertEquals(folders, [empty, [], empty]);
  }
  assertEquals(served, [folder, undefined]);

  await Deno.writeTextFile(`${mirror}/photos/2023/a`, "changed in the mirror");
  await Deno.remove(`${mirror}/photos/other 1`);
  const kinds = [];
  for await (const past of openPasts(target, mirror, "photos")) {
    for (const key of ["2023/a", "other 1"]) {
      const { at } = await past.openKey(key);
      kinds.push(await at(Infinity).then(() => "present", () => "failed"));
    }
    assertEquals(await readPast(past, "2023/a", goodMs), { "2023/a": "2023/a" });
  }
  assertEquals(kinds, ["failed", "failed", "present", "present"]);
});

Deno.test("a full target raises a problem, and keeps the old state", async () => {
  await using world = await openWorld();
  const { target, mirror } = world;
  let goodMs;
  {
    await using source = await world.start();
    await source.must("PUT", "/photos/a", "good");
    goodMs = await settleCopies(source);
    target.faults.add((request, next) =>
      request.method === "PUT" && request.key.includes("/versions/")
        ? Promise.resolve(errorReply(400, "XMinioAdminBucketQuotaExceeded"))
        : next(request)
    );
    await source.must("PUT", "/photos/a", "bad");
    await until(
      async () => JSON.stringify(await source.status()).includes('"target-full"'),
      "the problem",
    );
    using remote = openRemote(target, "copy");
    assertEquals(String(await findBytes(remote, "photos/a")), "good");
    target.faults.clear();
    await settleCopies(source);
  }
  for await (const past of openPasts(target, mirror, "photos")) {
    assertEquals(await readPast(past, "", goodMs), { a: "good" });
    assertEquals(await readPast(past, "", Infinity), { a: "bad" });
  }
});

Deno.test("a mirror keeps the objects of a deleted bucket", async () => {
  await using world = await openWorld();
  let goodMs;
  {
    await using source = await world.start();
    await source.must("PUT", "/photos/a", "good");
    goodMs = await settleCopies(source);
    await source.must("DELETE", "/photos/a");
    await source.must("DELETE", "/photos");
    await until(() => !existsSync(`${world.mirror}/photos`), "the deletion");
  }
  for await (const past of openPasts(world.target, world.mirror, "photos")) {
    assertEquals(await readPast(past, "", goodMs), { a: "good" });
  }
});

Deno.test("--keep changes an existing target, and is refused where it cannot work", async () => {
  await using world = await openWorld();
  await using source = await startSource({ dataDir: world.folder, buckets: ["photos"] });
  const run = (...words) =>
    source.replication(world.target, ...words).then(({ output }) => output, String);
  const to = `--to=${world.target.url}/copy`;
  assertMatch(await run("add", "photos", to, "--keep=7d"), /Only a mirror or a copy of the whole/);
  assertMatch(await run("add", "--all", to, "--keep=soon"), /--keep must be a duration.*or off/);
  await run("add", "--all", to, "--keep=off");
  assertMatch(await run("status"), /keeps no history of replaced or deleted files/);
  await run("add", "--all", to, "--keep=7d");
  await run("add", "--all", to);
  await run("remove", "--all");
  await run("add", "--all", to);
  assertMatch(await run("status"), /keeps the past for 7 ?d/);
});

Deno.test("a moved file has only its old name in the past, also after --delete-extra", async () => {
  await using world = await openWorld();
  const { target, mirror, folder } = world;
  await Deno.mkdir(folder);
  await Deno.writeTextFile(`${folder}/a`, "good");
  let beforeMs, afterMs;
  {
    await using source = await world.start(`photos:dir=${folder}`);
    beforeMs = await settleCopies(source);
    await Deno.rename(`${folder}/a`, `${folder}/b`);
    for (const key of ["a", "b"]) await source.send("HEAD", `/photos/${key}`);
    afterMs = await settleCopies(source);
    const { output } = await source.replication(target, "verify", "--all", "--delete-extra");
    assertEquals(output.match(/deleted: a /g)?.length, 1, output);
  }
  for await (const past of openPasts(target, mirror, "photos")) {
    assertEquals(await readPast(past, "", beforeMs), { a: "good" });
    assertEquals(await readPast(past, "", afterMs), { b: "good" });
  }
});

Deno.test("verify --read and drills find damage in the past", async () => {
  await using world = await openWorld();
  const { target } = world;
  {
    await using source = await world.start();
    for (const text of ["old", "new"]) {
      await source.must("PUT", "/photos/a", text);
      await settleCopies(source);
    }
    const verify = () => source.replication(target, "verify", "--all", "--read");
    assertMatch((await verify()).output, /read 2 earlier states back intact\n.*no problems/);
    const isSaved = (name) => name.includes("/versions/");
    const file = readdirSync(`${world.mirror}/.past`, { recursive: true }).find(isSaved);
    await Deno.writeTextFile(`${world.mirror}/.past/${file}`, "bad");
    using remote = openRemote(target, "copy");
    const { key } = target.requests.find((it) => it.method === "PUT" && isSaved(it.key));
    await putBytes(remote, key, randomBytes(3));
    const { output } = await verify();
    assertEquals(output.match(/different: a .*its content before 2/g)?.length, 2, output);
  }
  target.requests.length = 0;
  await using source = await world.start("photos", "--drill-interval=1s");
  const reads = () =>
    target.requests.filter((it) => it.method === "GET" && /versions\//.test(it.key));
  await until(() => reads().length >= 2, "two drills");
  // These requests do not show whether the mirror's drill has stored a result.
  let targets;
  await until(async () => {
    ({ serverTargets: targets } = await source.status());
    return targets.filter((it) => /its content before/.test(it.problems)).length === 2;
  }, () => `a problem with both copies: ${JSON.stringify(targets)}`);
});

Deno.test("verify --read covers deleted buckets, and rejects the records of other buckets", async () => {
  await using world = await openWorld();
  await using source = await world.start();
  await source.must("PUT", "/other");
  for (const method of ["PUT", "DELETE"]) {
    for (const bucket of ["photos", "other"]) await source.must(method, `/${bucket}/a`);
    await settleCopies(source);
  }
  await source.must("DELETE", "/photos");
  await settleCopies(source);
  const verify = async () =>
    (await source.replication(world.target, "verify", "--all", "--read")).output;
  assertMatch(await verify(), /read 4 earlier states back intact\n.*no problems/);

  const files = readdirSync(`${world.mirror}/.past`, { recursive: true }).filter((name) =>
    name.includes("/past/")
  );
  await Deno.copyFile(...files.sort().map((name) => `${world.mirror}/.past/${name}`));
  using remote = openRemote(world.target, "copy");
  const keys = await Array.fromAsync(remote.list(".zs3/buckets/"), ({ key }) => key);
  for (const folder of ["/past/", "/keys/"]) {
    const [from, to] = keys.filter((key) => key.includes(folder));
    await putBytes(remote, to, await findBytes(remote, from));
  }
  const output = await verify();
  assertEquals(output.match(/of the deleted bucket photos .* is damaged/g)?.length, 2, output);
  const [, , bucket, origin] = keys.at(-1).split("/");
  assertEquals(await new HistoryFolder(remote, bucket, origin).find("a"), "damaged");
});

Deno.test("the target copies a version that becomes noncurrent, unless the result differs", async () => {
  await using world = await openWorld();
  const { target } = world;
  await using source = await world.start();
  const versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await source.must("PUT", "/photos?versioning", versioning);
  for (
    const [key, kibibytes, uploads] of [["small", 1, 0], ["ranges", 5000, 0], ["wrong", 5000, 2]]
  ) {
    await source.must("PUT", `/photos/${key}`, randomBytes(kibibytes << 10));
    await settleCopies(source);
    target.requests.length = 0;
    if (key === "wrong") {
      target.faults.add((request, next) =>
        next(
          "x-amz-copy-source-range" in request.headers
            ? {
              ...request,
              headers: { ...request.headers, "x-amz-copy-source-range": `bytes=1-${4 << 20}` },
            }
            : request,
        )
      );
    }
    await source.must("PUT", `/photos/${key}`, "new");
    await settleCopies(source);
    const saves = target.requests.filter((it) => it.method === "PUT" && /versions\//.test(it.key));
    assertEquals(saves.filter(({ headers }) => !("x-amz-copy-source" in headers)).length, uploads);
  }
  assertMatch(
    (await source.replication(target, "verify", "--all", "--read")).output,
    /no problems/,
  );
});

Deno.test("a real server copies a small range, and its ETag proves the content", async () => {
  await using target = await (findTarget("MinIO") ?? startZs3)();
  await createRemoteBucket(target, "copy");
  using remote = openRemote(target, "copy");
  const key = "a";
  const bytes = randomBytes(1000);
  await putBytes(remote, key, bytes);
  const object = await remote.head(key);
  const range = bytes.subarray(10, 500);
  const copy = (start) => copyRange({ remote, key }, object, remote.locate("b"), start, range);
  assertEquals([await copy(11), await copy(10)], [false, true]);
  assert(range.equals(await findBytes(remote, "b")));
});

Deno.test("extending a bucket's mirror to the whole server does not shorten its past", async () => {
  await using world = await openWorld();
  await using source = await startSource({ dataDir: world.folder, buckets: ["photos"] });
  const run = (...words) => source.replication(world.target, ...words);
  await run("add", "photos", `--to=${world.mirror}`, "--keep=90d");
  await run("remove", "photos");
  await run("add", "photos", `--to=${world.mirror}`);
  await run("add", "--all", `--to=${world.mirror}`);
  assertMatch((await run("status")).output, /keeps the past for 90 ?d/);
});
