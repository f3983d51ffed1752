/**
 * Tests that `zs3 status` reports missing copies after a node is removed from a PostgreSQL cluster.
 */

import * as s3 from "@aws-sdk/client-s3";
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const url = await openTestDatabase();
const secondUrl = await openTestDatabase();
const OBJECTS = 20;

Deno.test("status reports missing copies after nodes remove, until they are made", {
  ignore: url === undefined,
}, async () => {
  expectFaults(/(NotADirectory|NotFound): .*\.cas/);
  const options = {
    flags: ["--distributed", "--discovery=off", `--index=${url}`, "--replicas=2"],
    environment: { ZS3_CLUSTER_SECRET: crypto.randomUUID() },
  };
  await using kept = await Program.start(options);
  await using lost = await Program.start(options);
  using client = new AwsClient(kept);
  await client.send(new s3.CreateBucketCommand({ Bucket: "bucket" }));
  for (let number = 0; number < OBJECTS; number++) {
    const Key = `${number}`;
    await client.send(new s3.PutObjectCommand({ Bucket: "bucket", Key, Body: Key.padEnd(5000) }));
  }
  await lost.stop("SIGKILL");
  // A file in place of each block directory keeps the new node from storing copies for now. The
  // files precede the node, because the other one starts to send it copies as soon as it joins.
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/.cas`);
  const obstacles = Array.from(
    { length: 256 },
    (_, byte) => `${temp.path}/.cas/${byte.toString(16).padStart(2, "0")}`,
  );
  for (const path of obstacles) await Deno.writeTextFile(path, "");
  await using added = await Program.start({ ...options, dataDir: temp.path });

  // The new node has no blocks, so it can only know of the missing copies from the other node.
  const run = (...words) => runProgram([...words, `--port=${new URL(added.url).port}`]);
  const removal = await run("nodes", "remove", new URL(lost.url).host, "--force");
  assertEquals(removal.code, 0, removal.stderr);
  let status;
  await until(async () => {
    status = await run("status");
    assertNotMatch(status.stdout, /nothing needs attention/);
    return !status.stdout.includes("still counting");
  }, "the count of missing copies");
  assertEquals(status.code, 1);
  assertMatch(status.stdout, new RegExp(`${new URL(added.url).host} .* ${OBJECTS} copies to make`));
  assertMatch(status.stdout, new RegExp(`! the nodes lack ${OBJECTS} copies`));

  for (const path of obstacles) await Deno.remove(path);
  await until(async () => (status = await run("status")).code === 0, () => status.stdout);
  const { jobs } = JSON.parse((await run("status", "--json")).stdout);
  for (const name of ["block scan", "block repair"]) {
    assertMatch(jobs.find((job) => job.name === name).lastRun, /^20/);
  }
  assertMatch(status.stdout, /this server does not count the objects/);
  await kept.stop("SIGKILL");
  // The node's last heartbeat is still fresh, which is no evidence that it is running.
  status = await run("status");
  assertEquals(status.code, 1);
  assertMatch(status.stdout, new RegExp(`${new URL(kept.url).host} +\\w+ +unreachable for`));
  using survivor = new AwsClient(added);
  for (let number = 0; number < OBJECTS; number++) {
    const Key = `${number}`;
    const { Body } = await survivor.send(new s3.GetObjectCommand({ Bucket: "bucket", Key }));
    assertEquals(await Body.transformToString(), Key.padEnd(5000));
  }
});

Deno.test("status reports a copy that a write has just missed", {
  ignore: url === undefined,
}, async () => {
  expectFaults(/(NotADirectory|NotFound): .*\.cas/);
  const options = {
    flags: ["--distributed", "--discovery=off", `--index=${secondUrl}`],
    environment: { ZS3_CLUSTER_SECRET: crypto.randomUUID() },
  };
  await using writer = await Program.start(options);
  await using _second = await Program.start(options);
  await using third = await Program.start(options);
  const readProblems = async () =>
    (await (await fetch(`${writer.url}/_zs3/status`)).json()).problems.join("\n");
  using client = new AwsClient(writer);
  await client.send(new s3.CreateBucketCommand({ Bucket: "bucket" }));
  await until(async () => await readProblems() === "", "a healthy cluster");
  const blocks = `${third.dataDir}/.cas`;
  await Deno.rename(blocks, `${blocks}.away`);
  await Deno.writeTextFile(blocks, "");
  await client.send(new s3.PutObjectCommand({ Bucket: "bucket", Key: "a", Body: "".padEnd(5000) }));
  assertMatch(await readProblems(), /the nodes lack 1 copy/);
  await Deno.remove(blocks);
  await Deno.rename(`${blocks}.away`, blocks);
  await until(async () => await readProblems() === "", "the repair");
  assertEquals([...Deno.readDirSync(blocks)].length, 1);
  const port = `--port=${new URL(writer.url).port}`;
  const { stderr } = await runProgram(["nodes", "remove", new URL(third.url).host, port]);
  assertMatch(stderr, /2 running nodes would remain, but --replicas is 3/);
});
