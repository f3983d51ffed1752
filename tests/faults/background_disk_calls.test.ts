// Tags: soak-only, own-process
// Waits for real jobs. Instead, CI runs stall_loop, which checks the requests.

/** Tests that startup, jobs and commands leave every extra disk to a worker, as requests do. */

import { assert, assertEquals } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { ADMIN, clientOf } from "../support/copies/whole_server.ts";
import { watchDirectCalls } from "../support/disks/direct_calls.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const ignore = !await mayMount();
// The test's own calls must not be recorded.
const { utimeSync, writeTextFileSync } = Deno;
const TMPFS = ["-t", "tmpfs", "zs3-test"];
const LARGE = "large".repeat(60_000);
const COMMAND = { "x-zs3-command": "1" };
const CREDENTIALS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const LIFECYCLE = `<LifecycleConfiguration><Rule><Status>Enabled</Status>
  <Filter><Prefix>expiring/</Prefix></Filter><Expiration><Days>1</Days></Expiration>
  <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>
  </Rule></LifecycleConfiguration>`;

Deno.test("no background work makes a synchronous call to an extra disk", { ignore }, async () => {
  using _copies = letCopiesRun();
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const roots = { served: `${path}/folder`, mounted: `${path}/data/mounted` };
  const [cache, mirror, added] = ["data/cache", "mirror", "added"].map((it) => `${path}/${it}`);
  const mounts = new Map<string, Mount>();
  for (const root of [...Object.values(roots), cache, mirror, added]) {
    await Deno.mkdir(root, { recursive: true });
    mounts.set(root, stack.use(await Mount.at(root, TMPFS)));
  }
  const direct = stack.use(watchDirectCalls([...mounts.keys()]));
  const config = parseConfig([
    ...["--host=127.0.0.1", "--port=0", "--console-port=off", "--threads=1", "--log-level=error"],
    ...[`--data-dir=${path}/data`, "--lifecycle-day=1s", "--disk-alert=100"],
    ...[`--buckets=served:dir=${roots.served},mounted`, `--replicate=*=${mirror}`],
  ], CREDENTIALS);
  let server = await startServer(config, { usesMirrorWorkers: true });
  stack.defer(() => server.close());
  let client = clientOf(server.url);
  const zs3 = async (line: string) => {
    const words = [...line.split(" "), `--port=${new URL(server.url).port}`];
    const { code, output } = await runInProcess(words, CREDENTIALS);
    assertEquals(code, 0, `${line}: ${output}`);
  };
  const read = (file: string) => Deno.readTextFile(file).catch(() => "absent");
  const untilFile = (file: string, text: string) =>
    until(async () => await read(file) === text, file);
  const forEachBucket = (work: (bucket: string, root: string) => Promise<void>) =>
    Promise.all(Object.entries(roots).map(([bucket, root]) => work(bucket, root)));

  // The watcher, the mirror and lifecycle rules.
  await client.must("PUT", "/mounted?versioning", VERSIONING);
  await forEachBucket(async (bucket, root) => {
    await client.must("PUT", `/${bucket}?lifecycle`, LIFECYCLE);
    for (const key of ["expiring/a", "a/large", "a/damaged"]) {
      await client.must("PUT", `/${bucket}/${key}`, LARGE);
    }
    const encrypted = { "x-amz-server-side-encryption": "AES256" };
    await client.must("PUT", `/${bucket}/encrypted`, LARGE, encrypted);
    await Deno.mkdir(`${root}/manual/empty`, { recursive: true });
    await Deno.writeTextFile(`${root}/manual/file`, "manual");
    // If a link's target is deleted and restored quickly, a versioned mirror can retain a version
    // of the link that `verify` calls extra.
    await Deno.writeTextFile(`${root}/manual/target`, "target");
    await Deno.symlink("target", `${root}/manual/link`);
    if (bucket === "mounted") await client.must("GET", "/mounted");
    await untilFile(`${mirror}/${bucket}/manual/file`, "manual");
    await untilFile(`${root}/expiring/a`, "absent");
    await client.must("DELETE", `/${bucket}?lifecycle`);
  });
  await client.settle();
  const at = `--at=${new Date().toISOString()}`;

  // The scrub, and the repair from the mirror.
  const damaged = `${roots.mounted}/a/damaged`;
  const { mtime } = await Deno.stat(damaged);
  writeTextFileSync(damaged, LARGE.toUpperCase());
  utimeSync(damaged, mtime, mtime);
  const isScrubIdle = async () => (await client.status()).scrub.running === null;
  await until(isScrubIdle, "the end of an earlier scrub");
  await client.must("POST", "/_zs3/scrub", undefined, COMMAND);
  await untilFile(damaged, LARGE);
  await until(isScrubIdle, "the end of the scrub");

  // Restores.
  await forEachBucket(async (bucket) => {
    await client.must("PUT", `/${bucket}/a/large`, "replaced");
    await client.must("PUT", `/${bucket}/a/later`, "later");
    await client.must("DELETE", `/${bucket}/manual/file`);
  });
  await client.settle();
  await forEachBucket(async (bucket, root) => {
    await zs3(`restore ${bucket}/a/large --list`);
    await zs3(`restore ${bucket}/a ${at} --to=${path}/${bucket}-restored`);
    for (const folder of ["a", "manual"]) {
      await zs3(`restore ${bucket}/${folder} ${at} --delete --yes`);
    }
    await untilFile(`${root}/a/large`, LARGE);
  });
  await client.settle();
  await zs3("replication verify --all --read");

  // A cache, and a second mirror.
  await zs3("cache create cache --size=1M --force");
  for (const key of "abcde") await client.must("PUT", `/cache/${key}`, LARGE);
  // The eviction skips an object whose copy is under way, even the oldest one.
  const readCached = () => Promise.all(Array.from("abcde", (key) => read(`${cache}/${key}`)));
  await until(async () => (await readCached()).includes("absent"), "an eviction");
  await zs3("cache clear cache");
  await zs3(`replication add served --to=${added}`);
  await untilFile(`${added}/served/a/large`, LARGE);
  assert((await client.send("DELETE", "/cache")).status >= 400);

  // A restart with new disks, and their refill.
  await client.settle();
  await server.close();
  for (const root of Object.values(roots)) {
    await mounts.get(root)[Symbol.asyncDispose]();
    await mounts.get(root).again();
  }
  server = await startServer(config, { usesMirrorWorkers: true });
  client = clientOf(server.url);
  await client.status();
  await forEachBucket(async (bucket, root) => {
    await zs3(`restore ${bucket} --yes`);
    await untilFile(`${root}/a/large`, LARGE);
  });
  await client.must("GET", "/_zs3/metrics");
  await server.close();
  assertEquals([...direct.stacks], []);
  // A stray call would have been noticed, whether it goes through `Deno` or through node:fs.
  diskFiles.stat(mirror);
  diskFiles.space(roots.served);
  assertEquals(direct.stacks.size, 2);
});
