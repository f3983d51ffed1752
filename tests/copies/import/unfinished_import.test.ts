// Tags: slow

/** Tests that no deployment takes the data of an interrupted import or restore for complete. */

import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { listProblems } from "../../support/cluster/operated_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram, spawnProgram } from "../../support/programs/program.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";

const url = await openTestDatabase();
const PEER = ["--distributed", "--discovery=off"];

async function openImport(command: string, flags: string[]) {
  const opened = new AsyncDisposableStack();
  const dataDir = `${opened.use(await TempDir.make()).path}/data`;
  const source = opened.use(await startZs3({ buckets: ["bkt"] }));
  let runs = 0;
  const client = clientOf(source.url, {
    accessKeyId: source.accessKey,
    secretAccessKey: source.secretKey,
  });
  await client.must("PUT", "/bkt/key", "content");
  const line = `${command} --from=${source.url}/bkt`;
  const words = [...line.split(" "), `--data-dir=${dataDir}`, ...flags];
  const environment = {
    ...remoteCredentials(source),
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  };
  return {
    line,
    dataDir,
    environment,
    start: (...more: string[]) => startSource({ dataDir, flags: [...flags, ...more] }),
    async interrupt(): Promise<void> {
      await client.must("PUT", `/bkt/key-${++runs}`, "more");
      const fault = { kind: "delay", ms: 60_000 };
      await source.inject({ operation: "GetObject", keyPrefix: `key-${runs}`, times: 1, fault });
      const child = spawnProgram(words, environment);
      await until(
        async () => (await source.requests()).filter((it) => it.fault).length === runs,
        "the transfer",
      );
      child.kill("SIGKILL");
      await child.output();
    },
    finish: async () => assertEquals((await runInProcess(words, environment)).code, 0),
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

Deno.test("a peer starts only after its interrupted import has been finished", async () => {
  await using job = await openImport("import", PEER);
  await job.interrupt();
  await assertRejects(() => job.start(), Error, `\`zs3 ${job.line}\` has not finished`);
  await job.finish();
  await using node = await job.start();
  assertEquals((await node.must("GET", "/bkt/key")).text, "content");
});

Deno.test("a server starts after its interrupted restore has been accepted once", async () => {
  await using job = await openImport("replication restore bkt", []);
  await job.interrupt();
  await assertRejects(() => job.start(), Error, "--accept-incomplete-import");
  const backup = `${job.dataDir}-backup`;
  const { stderr } = await runProgram(["backup", `--data-dir=${job.dataDir}`, `--to=${backup}`]);
  assertStringIncludes(stderr, "the backup is incomplete");
  await assertRejects(() => startSource({ dataDir: backup }), Error, "has not finished");
  const restore = ["restore", "--all", "--detached", `--from=${backup}`, `--data-dir=${backup}2`];
  assertStringIncludes((await runProgram(restore, job.environment)).stderr, "has not finished");
  const accepted = await runProgram([...restore, "--accept-incomplete-import"], job.environment);
  assertEquals(accepted.code, 0, accepted.stdout + accepted.stderr);
  await (await job.start("--accept-incomplete-import")).close();
  await using server = await job.start();
  assertEquals((await server.send("GET", "/bkt/key-1")).status, 404);
});

Deno.test("PostgreSQL nodes serve no import before its end", { ignore: !url }, async () => {
  await using job = await openImport("import", [...PEER, `--index=${url}`]);
  await using first = await job.start();
  await job.interrupt();
  await until(async () => (await listProblems(first)).includes("import-unfinished"), "the report");
  assertEquals((await fetch(`${first.url}/bkt/key`, { method: "HEAD" })).status, 503);
  await first.close();
  const flags = [...PEER, `--index=${url}`, "--threads=2"];
  await using node = await Program.start({ ...job, flags });
  const client = clientOf(node.url);
  // Each request has its own connection, so that some of them reach the worker.
  const statusOf = async (path) =>
    (await fetch(node.url + path, { method: "HEAD", headers: { connection: "close" } })).status;
  for (const path of [...Array(20).fill("/bkt/key"), "/bkt", "/_zs3/health"]) {
    assertEquals(await statusOf(path), 503, path);
  }
  assertEquals(await statusOf("/minio/health/live"), 200);
  const words = ["nodes", "confirm", `--port=${new URL(node.url).port}`];
  const confirm = async (...flags) =>
    (await runProgram([...words, ...flags], job.environment)).stdout;
  assertStringIncludes(await confirm(), "nothing was accepted");
  assertStringIncludes((await client.status()).problems.join(), `zs3 ${job.line} has not finished`);
  const backup = ["backup", ...PEER, `--index=${url}`, `--to=${job.dataDir}-backup`];
  assertStringIncludes((await runProgram(backup, job.environment)).stderr, "has not finished");
  await job.finish();
  await until(async () => (await listProblems(node)).length === 0, "a clean status");
  assertEquals((await client.must("GET", "/bkt/key")).text, "content");
  // A cluster that has objects keeps serving during another import.
  await job.interrupt();
  assertEquals((await client.must("GET", "/bkt/key")).text, "content");
  assertStringIncludes(await confirm("--force"), job.line);
});
