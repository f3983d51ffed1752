// Tags: slow

/** Tests restores to a time before an old folder became a bucket. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { stallCopies } from "../../support/copies/stall_copies.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { takeAtFlag } from "../../support/take_time.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

Deno.test("a restore to the time before a folder was first served", async (t) => {
  await using temp = await TempDir.make();
  const root = temp.path;
  const folder = `${root}/folder`;
  const mirror = `${root}/mirror`;
  Deno.mkdirSync(folder);
  Deno.writeTextFileSync(`${folder}/old`, "good");
  Deno.utimeSync(`${folder}/old`, 1e9, 1e9);
  await using target = await startZs3({ buckets: ["copy"] });
  const remote = `${target.url}/copy`;
  const options = { dataDir: `${root}/data` };
  const restore = async (code: number, ...words: string[]): Promise<string> => {
    const run = await runInProcess(["restore", ...words], {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals(run.code, code, run.output);
    return run.output;
  };
  {
    await using server = await startSource({ ...options, buckets: ["other"] });
    const { output } = await server.replication(target, "add", "--all", `--to=${remote}`);
    assertMatch(output, /a restore needs the following.*the master key/s);
    await server.settle();
  }
  const beforeMs = Date.now() + 1;
  await until(() => Date.now() > beforeMs);
  await using server = await startSource({ ...options, buckets: [`photos:dir=${folder}`] });
  await server.replication(target, "add", "--all", `--to=${mirror}`);
  const settle = () => untilCopied(server);
  await settle();
  await server.must("PUT", "/photos/old", "garbage");
  await server.must("PUT", "/photos/new", "new");
  await settle();

  for (
    const [name, from, at] of [
      ["mirror", mirror, "yesterday"],
      ["off-site copy", remote, new Date(beforeMs).toISOString()],
    ]
  ) {
    await t.step(`--all from the ${name} gives the old files, and those known as new`, async () => {
      const dataDir = `${root}/all from the ${name}`;
      const words = ["--all", "--detached", "--yes", `--data-dir=${dataDir}`];
      const isReached = from === remote;
      await restore(isReached ? 0 : 1, ...words, `--from=${from}`, `--at=${at}`);
      assertEquals(Deno.readTextFileSync(`${dataDir}/photos/old`), "good");
      assertEquals(existsSync(`${dataDir}/photos/new`), isReached);
    });

    await t.step(`--to from the ${name} does not call a new file expired`, async () => {
      const to = `${root}/files from the ${name}`;
      const words = ["photos", "--yes", `--to=${to}`, `--from=${from}`, "--at=yesterday"];
      const output = await restore(1, ...words);
      assertEquals([Deno.readTextFileSync(`${to}/old`), existsSync(`${to}/new`)], ["good", false]);
      assertMatch(output, /photos\/new: .*the copy began after that time/);
      assertNotMatch(output, /no longer kept/);
    });
  }
});

Deno.test("an old file that changes before its folder's first copy is not taken for new", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  const folder = `${temp.path}/folder`;
  const copies = { mirror: `${temp.path}/mirror`, offsite: `${target.url}/copy` };
  const dataDir = `${temp.path}/data`;
  Deno.mkdirSync(folder);
  Deno.writeTextFileSync(`${folder}/old`, "good");
  {
    await using server = await startSource({ dataDir, buckets: ["other"] });
    for (const to of Object.values(copies)) {
      await server.replication(target, "add", "--all", `--to=${to}`);
    }
    await untilCopied(server);
  }
  const at = await takeAtFlag();
  {
    using stall = stallCopies();
    await using server = await startSource({ dataDir, buckets: [`photos:dir=${folder}`] });
    Deno.writeTextFileSync(`${folder}/old`, "garbage");
    stall[Symbol.dispose]();
    await untilCopied(server);
  }
  for (const [name, from] of Object.entries(copies)) {
    const to = `${temp.path}/from ${name}`;
    const words = ["--all", "--detached", "--yes", `--data-dir=${to}`, `--from=${from}`, at];
    const { code, output } = await runInProcess(["restore", ...words], {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals([code, existsSync(`${to}/photos/old`)], [1, false], output);
    assertMatch(output, /^photos: .* 1 file .* repeat the restore without --at$/m);
  }
});
