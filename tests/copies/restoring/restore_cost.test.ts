// Tags: slow, own-process

/** Counts what a restore to a time costs at two sizes of a served folder. */

import { assertEquals, assertMatch } from "@std/assert";
import { FileScan } from "../../../src/copies/replication/sync/file_scan.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { bothCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket, remoteCredentials } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";

/** The files that a restore lists to find out whether the selection is large. */
const SAMPLED = 201;

/** Counts the calls that look at the files below a path. Searches rest in the meantime. */
async function countStats(path: string, work: () => Promise<void>): Promise<number> {
  const { lstatSync, statSync } = Deno;
  const { runIfDue } = FileScan.prototype;
  let calls = 0;
  const counting = (stat) => (file) => (calls += Number(`${file}`.startsWith(path)), stat(file));
  Object.assign(Deno, { lstatSync: counting(lstatSync), statSync: counting(statSync) });
  FileScan.prototype.runIfDue = () => Promise.resolve();
  await work().finally(() => {
    Object.assign(Deno, { lstatSync, statSync });
    FileScan.prototype.runIfDue = runIfDue;
  });
  return calls;
}

async function assertReadsOnlyChanges(idle: number): Promise<void> {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target, "copy");
  const folder = `${temp.path}/folder`;
  const mirror = `${temp.path}/mirror`;
  for (const name of ["idle", "work"]) Deno.mkdirSync(`${folder}/${name}`, { recursive: true });
  const work = (name: string) => `${folder}/work/${name}`;
  const names = ["edited", "removed", "opened"];
  for (const name of names) Deno.writeTextFileSync(work(name), name, { mode: 0o644 });
  for (let at = 0; at < SAMPLED + idle; at++) {
    Deno.writeTextFileSync(`${folder}/idle/${at < SAMPLED ? "a" : "b"}${at}`, "");
  }
  await using source = await startSource({
    dataDir: `${temp.path}/data`,
    buckets: [`own:dir=${folder}`],
    flags: [`--replicate=${bothCopies(target, mirror)}`],
  });
  const settle = async () => {
    await source.must("GET", "/own?prefix=work/");
    await until(async () => {
      const { replication = [] } = await source.status();
      return replication.filter(({ isWatched }) => isWatched).length === 2;
    }, "two current and watched copies");
  };
  const restore = async (...flags: string[]): Promise<string> => {
    const port = `--port=${new URL(source.url).port}`;
    const { code, output } = await runInProcess(["restore", "own", "--delete", port, ...flags], {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals(code, 0, output);
    return output;
  };
  await settle();
  const atMs = Date.now();
  await until(() => Date.now() > atMs + 50, "a later time for the files");
  Deno.writeTextFileSync(work("edited"), "garbage");
  Deno.removeSync(work("removed"));
  Deno.chmodSync(work("opened"), 0o666);
  Deno.symlinkSync("nowhere", work("link"));
  // An object that is written only once has no record in the copies.
  await source.must("PUT", `/own/work/new`, "garbage");
  const at = `--at=${new Date(atMs).toISOString()}`;
  const totals = new RegExp(`1 added, 2 replaced, 2 removed, ${SAMPLED + idle} unchanged`);
  const unchanged = `${folder}/idle/b`;
  // The upkeep that follows a first copy must have finished too, which the status does not show.
  for (const from of [mirror, `${target.url}/copy`]) {
    await until(async () => {
      await settle();
      let output = "";
      target.requests.length = 0;
      const plan = async () => void (output = await restore(at, "--dry-run", `--from=${from}`));
      return await countStats(unchanged, plan) === 0 && totals.test(output) &&
        !target.requests.some(({ query }) => query.prefix === "own/");
    }, `a plan that neither examines the files nor lists ${from}`);
  }
  const run = async () => assertMatch(await restore(at, "--yes"), totals);
  assertEquals(await countStats(unchanged, run), 0);
  assertEquals(names.map((name) => Deno.readTextFileSync(work(name))), names);
  assertEquals(Deno.statSync(work("opened")).mode & 0o777, 0o644);
  assertEquals([...Deno.readDirSync(work(""))].length, names.length);
}

for (const idle of [10, 200]) {
  Deno.test(`a restore to a time looks at none of ${idle} unchanged files`, () =>
    assertReadsOnlyChanges(idle));
}

Deno.test("a restore to a time undoes an overwrite that keeps the size and the time", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const flags = [`--replicate=*=${temp.path}/mirror`];
  const fileOf = (name: string) => `${dataDir}/own/${name}`;
  Deno.mkdirSync(fileOf(""), { recursive: true });
  for (let at = 0; at < SAMPLED; at++) Deno.writeTextFileSync(fileOf(`a${at}`), "");
  for (const name of ["idle", "watched", "stopped"]) Deno.writeTextFileSync(fileOf(name), name);
  const restore = async (source, atMs: number, flag: string): Promise<string> => {
    const isWatched = async () => (await source.status()).replication?.[0]?.isWatched;
    await until(isWatched, "a current and watched copy");
    const words = [`--at=${new Date(atMs).toISOString()}`, `--port=${new URL(source.url).port}`];
    const { code, output } = await runInProcess(["restore", "own", flag, ...words], {
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals(code, 0, output);
    return output;
  };
  let atMs = 0;
  {
    await using source = await startSource({ dataDir, flags });
    await until(async () => (await source.status()).replication?.[0]?.isWatched, "the first copy");
    await until(async () => {
      const plan = async () => void await restore(source, atMs = Date.now(), "--dry-run");
      return await countStats(fileOf("idle"), plan) === 0;
    }, "a plan that relies on the watcher");
    // Two reads put the intact bytes into the server's cache, which must not hide the file's.
    for (let n = 0; n < 2; n++) await source.must("GET", "/own/watched");
    flipByte(fileOf("watched"), 0);
    await until(async () => {
      await restore(source, atMs, "--yes");
      return Deno.readTextFileSync(fileOf("watched")) === "watched";
    }, "a restore that follows the watcher's report");
  }
  flipByte(fileOf("stopped"), 0);
  await using source = await startSource({ dataDir, flags });
  await restore(source, atMs, "--yes");
  assertEquals(Deno.readTextFileSync(fileOf("stopped")), "stopped");
});
