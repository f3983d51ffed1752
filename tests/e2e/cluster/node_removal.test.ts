/** Tests that `zs3 nodes remove` never lets a node take data with it, in both kinds of cluster. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { bodyOf } from "../../support/cluster/operated_cluster.ts";
import { runProgram } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";
import * as s3 from "@aws-sdk/client-s3";

const url = await openTestDatabase();
const Bucket = "bucket";
const KEYS = Array.from({ length: 40 }, (_, number) => `key-${number}`);
const bootstrap = (index, port) => index === 0 ? [] : [`--bootstrap=127.0.0.1:${port}`];

for (const [kind, flagsOf] of [["peers", bootstrap], ["PostgreSQL", () => [`--index=${url}`]]]) {
  Deno.test(`nodes with the only copies hand them over: ${kind}`, {
    ignore: kind === "PostgreSQL" && url === undefined,
  }, async () => {
    await using group = await NodeGroup.start(5, (...at) => ["--replicas=1", ...flagsOf(...at)]);
    await putAll(group);

    const unknown = await remove(group, 0, 5, "--ignore-unknown");
    assertEquals(unknown.code, 0, unknown.stderr);
    assertMatch(unknown.stdout, /no node has the address or id .*, so nothing was removed/);

    // Two running nodes leave concurrently. One of them receives its own removal request.
    const removals = await Promise.all([remove(group, 0, 3), remove(group, 4, 4)]);
    for (const { code, stdout, stderr } of removals) {
      assertEquals(code, 0, stderr);
      assertMatch(stdout, /Keep it running[^]*can be switched off\n$/);
    }
    assertMatch((await run(group, 3, "status")).stdout, /was removed .* has all its data/);
    for (const index of [3, 4]) await group.stop(index, "SIGKILL");
    await assertReadable(group);

    await group.stop(2, "SIGKILL");
    const held = group.blocks(2).length;
    const fact = `No running node has ${held} of the cluster's 40 blocks, so ${held} objects`;
    const refusal = await remove(group, 0, 2, "--force");
    assertEquals(refusal.code, 1);
    assertMatch(refusal.stderr, RegExp(`${fact}.*--lose-data`));
    assertMatch(
      (await remove(group, 0, 2, "--lose-data")).stdout,
      RegExp(`was removed.*\n! ${fact}`),
    );

    const flags = [
      ...["--distributed", "--discovery=off", "--host=127.0.0.1", `--port=${group.port + 2}`],
      ...[`--data-dir=${group.dataDir(2)}`, ...group.flagsOf(2, group.port)],
    ];
    const again = await runProgram(flags, group.environment);
    assertMatch(again.stderr, /have confirmed that they have all its data/);
    await assertReadable(group);
    await untilStatus(group, /a cluster of 2 nodes\n[^]*nothing needs attention/);
  });
}

Deno.test("an evicted peer stays in the status until its printed remedy removes it", async () => {
  const times = ["--gone-after=2s", "--gossip-interval-ms=500"];
  await using group = await NodeGroup.start(4, (...at) => [...times, ...bootstrap(...at)]);
  await putAll(group);
  // The failure detector logs the departure only of a member that one of its rounds has seen.
  const formedMs = Date.now();
  await until(async () => {
    const { loops } = await group.status(0);
    return Date.parse(loops.find(({ name }) => name === "probing members").lastRun) > formedMs;
  }, "a round of the failure detector");
  await group.stop(3, "SIGKILL");
  const [, remedy] = await untilStatus(group, /was evicted.* run: zs3 (nodes remove .*)/);
  await until(() => group.nodes[0].stderr.includes("was evicted"), "the eviction in the log");
  assertEquals((await runProgram(remedy.split(" "))).code, 0);
  await untilStatus(group, /a cluster of 3 nodes\n[^]*nothing needs attention/);

  for (const index of [1, 2]) await group.stop(index, "SIGKILL");
  assertNotMatch((await run(group, 0, "status")).stdout, /nodes remove/);
  assertMatch((await remove(group, 0, 1, "--force")).stderr, /A removal needs a majority/);
  await group.start(1);
  await assertReadable(group);
});

function run(group, asked, ...words) {
  return runProgram([...words, `--port=${group.port + asked}`]);
}

function remove(group, asked, index, ...flags) {
  return run(group, asked, "nodes", "remove", `127.0.0.1:${group.port + index}`, ...flags);
}

async function untilStatus(group, pattern) {
  let stdout = "";
  await until(
    async () => pattern.test(stdout = (await run(group, 0, "status")).stdout),
    () => stdout,
  );
  return pattern.exec(stdout);
}

async function putAll(group) {
  using client = group.client(0);
  await client.send(new s3.CreateBucketCommand({ Bucket }));
  for (const Key of KEYS) {
    await client.send(new s3.PutObjectCommand({ Bucket, Key, Body: bodyOf(Key) }));
  }
}

async function assertReadable(group) {
  using client = group.client(1);
  for (const Key of KEYS) {
    const { Body } = await client.send(new s3.GetObjectCommand({ Bucket, Key }));
    assertEquals(await Body.transformToString(), bodyOf(Key));
  }
}
