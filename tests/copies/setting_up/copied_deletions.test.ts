// Tags: slow

/** Tests which deletions reach the S3 target of a single bucket, through the commands. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

async function openWorld(bucket: string) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startZs3({ buckets: ["copy"] }));
  const remote = stack.use(openRemote(target, "copy"));
  const source = stack.use(await startSource({ dataDir: `${path}/data`, buckets: [bucket] }));
  const run = async (...words: string[]) => {
    const { code, output } = await source.replication(target, ...words);
    assertEquals(code, 0, output);
    return output;
  };
  return {
    path,
    source,
    run,
    add: (...flags: string[]) => run("add", "files", `--to=${target.url}/copy`, ...flags),
    async listCopies() {
      await untilCopied(source);
      return await Array.fromAsync(remote.list(""), ({ key }) => key);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("an evicted object stays on the target, whatever verify is asked to do", async () => {
  await using world = await openWorld("files:size=1M:evict");
  const { source, run } = world;
  assertMatch(await world.add("--deletions"), /expired and evicted objects stay on the target/);
  await run("add", "files", `--to=${world.path}/mirror`, "--keep=off");
  for (const key of "abc") {
    await source.must("PUT", `/files/${key}`, key.repeat(400_000));
    await untilCopied(source);
  }
  await source.must("DELETE", "/files/c");
  assertEquals(await world.listCopies(), ["a", "b"]);
  assertEquals(Array.from(Deno.readDirSync(`${world.path}/mirror/files`), (it) => it.name), ["b"]);

  assertNotMatch(await run("verify", "files", "--read"), /extra/);
  const pruned = await run("verify", "files", "--delete-extra", "--yes");
  assertMatch(pruned, /^nothing was deleted at http.* the last copy of an expired or evicted/m);
  assertEquals(await world.listCopies(), ["a", "b"]);

  await run("remove", "files", `--to=${world.path}/mirror`);
  const port = `--port=${new URL(source.url).port}`;
  const { output } = await runInProcess(["restore", "files", "--dry-run", port], {
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  });
  assertMatch(output, /^add files\/a\n.*also returns the files that have expired, were evicted/m);
});

Deno.test("a wider rule with deletions spares the copies of a narrower one", async () => {
  await using world = await openWorld("files");
  const { source } = world;
  await world.add("--prefix=2026/tax/");
  await world.add("--prefix=2026/", "--deletions");
  await world.add("--prefix=20", "--deletions");
  const keys = ["2025/note", "2026/note", "2026/tax/return"];
  for (const isRewritten of [false, true]) {
    // mc reads the whole document and writes it back, whenever it changes one rule.
    const { text } = await source.must("GET", "/files?replication");
    if (isRewritten) await source.must("PUT", "/files?replication", text);
    for (const key of keys) await source.must("PUT", `/files/${key}`, key);
    assertEquals(await world.listCopies(), keys);
    for (const key of keys) await source.must("DELETE", `/files/${key}`);
    assertEquals(await world.listCopies(), ["2026/tax/return"]);
  }
  assertNotMatch(await world.run("list"), /overridden/);
});

Deno.test("a wider rule with deletions names the prefix of a disabled rule", async () => {
  await using world = await openWorld("files");
  const { source } = world;
  await world.add("--prefix=2026/tax/");
  assertNotMatch(await world.add("--prefix=2026/t", "--deletions"), /overrides/);
  const { text } = await source.must("GET", "/files?replication");
  await source.must("PUT", "/files?replication", text.replaceAll(">Enabled<", ">Disabled<"));
  assertMatch(
    await world.add("--prefix=2026/", "--deletions"),
    /starts with 2026\/tax\/ will then permanently delete its copy/,
  );
  assertNotMatch(await world.add("--prefix=2026/", "--deletions"), /overrides/);
});
