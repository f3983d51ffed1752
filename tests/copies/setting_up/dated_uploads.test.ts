// Tags: slow

/** Tests that the copies date an upload by its arrival, although it keeps the date of its file. */

import { assert, assertEquals } from "@std/assert";
import { openLineWorld } from "../../support/copies/line_world.ts";
import { bothCopies, openPasts, readPast, settleCopies } from "../../support/copies/past_copies.ts";
import { createRemoteBucket, startZs3 } from "../../support/copies/remote_targets.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const NAMES = ["plain", "versioned"];
const DATED = { "x-zs3-file-time": "1563099630" };

Deno.test("an old photo is absent from the past before its upload", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3();
  await createRemoteBucket(target, "copy");
  for (const name of NAMES) await Deno.mkdir(`${temp.path}/${name}`);
  const mirror = `${temp.path}/mirror`;
  const moments: [atMs: number, contents: object][] = [];
  {
    await using server = await startSource({
      dataDir: `${temp.path}/data`,
      buckets: NAMES.map((name) => `${name}:dir=${temp.path}/${name}`),
      flags: [`--replicate=${bothCopies(target, mirror)}`],
    });
    await server.must("PUT", "/versioned?versioning", VERSIONING);
    moments.push([await settleCopies(server), {}]);
    for (const photo of ["first", "other", undefined, "again"]) {
      for (const name of NAMES) {
        await server.must(photo ? "PUT" : "DELETE", `/${name}/photo`, photo, DATED);
      }
      moments.push([await settleCopies(server), photo ? { photo } : {}]);
    }
  }
  for (const name of NAMES) {
    for await (const past of openPasts(target, mirror, name)) {
      const found = await Array.fromAsync(moments, ([atMs]) => readPast(past, "", atMs));
      assertEquals(found, moments.map(([, contents]) => contents), name);
    }
  }
});

Deno.test("S3 shows the time of an upload or a copy, whose file keeps its date", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/photos`;
  Deno.mkdirSync(folder);
  const buckets = [`photos:dir=${folder}`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  const since = { "if-modified-since": new Date(Date.now() - 60_000).toUTCString() };
  await server.must("PUT", "/photos/a", "photo", DATED);
  const copy = { "x-amz-copy-source": "/photos/a", "x-zs3-file-time": "source" };
  await server.must("PUT", "/photos/b", undefined, copy);
  for (const key of ["a", "b"]) await server.must("GET", `/photos/${key}`, undefined, since);
  assert(!(await server.must("GET", "/photos")).text.includes("2019-"));
  await server.close();
  for (const key of ["a", "b"]) {
    assertEquals(+Deno.statSync(`${folder}/${key}`).mtime, 1563099630e3);
  }
});

Deno.test("a restore from the target of one bucket gives a file its date", async () => {
  await using world = await openLineWorld("single-bucket");
  const { path, folder, url, zs3, server: { must } } = world;
  await world.add();
  await must("PUT", "/photos/a", "photo", { ...DATED, "x-amz-meta-camera": "old" });
  await must("PUT", "/photos/undated", "photo");
  await world.settle();
  const assertDates = (restored: string): void => {
    assertEquals(+Deno.statSync(`${restored}/a`).mtime, 1563099630e3, restored);
    assert(Date.now() - Deno.statSync(`${restored}/undated`).mtime < 600_000, restored);
  };
  for (const key of ["a", "undated"]) await must("DELETE", `/photos/${key}`);
  await zs3("restore photos --yes");
  assertDates(folder);
  await world.settle();
  await world.verify();
  await world.stop();
  await zs3(`restore photos --from=${url} --to=${path}/files`);
  assertDates(`${path}/files`);
  await zs3(`replication restore photos --from=${url} --data-dir=${path}/new`);
  assertDates(`${path}/new/photos`);
});

Deno.test("the date of a file gives way to its metadata on a target", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3();
  await createRemoteBucket(target, "copy");
  Deno.mkdirSync(`${temp.path}/photos`);
  const buckets = [`photos:dir=${temp.path}/photos`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  await server.must("PUT", "/photos/a", "photo", { ...DATED, "x-amz-meta-a": "a".repeat(2047) });
  await server.replication(target, "add", "photos", `--to=${target.url}/copy`);
  await untilCopied(server);
  const { code, output } = await server.replication(target, "verify", "photos");
  assertEquals(code, 0, output);
});
