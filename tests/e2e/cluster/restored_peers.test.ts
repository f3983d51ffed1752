/** Restores real peers from backups and from plain copies while their cluster runs. */

import { assert, assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const BODY = "x".repeat(10_000);

function flagsOf(_index: number, port: number): string[] {
  return ["--buckets=data", `--bootstrap=127.0.0.1:${port}`];
}

async function zs3(words: readonly string[], environment = {}): Promise<void> {
  const { code, stdout, stderr } = await runProgram(words, environment);
  assertEquals(code, 0, stdout + stderr);
}

Deno.test("restored peers harm neither the running cluster nor its target", async (t) => {
  using _copies = letCopiesRun();
  await using target = await Program.start({ flags: ["--buckets=copy"] });
  await using live = await NodeGroup.start(3, flagsOf);
  await using trial = Object.assign(new NodeGroup(), {
    flagsOf,
    environment: live.environment,
    port: findFreePorts(3),
    temp: await TempDir.make(),
  });
  using client = new ObjectClient(live.nodes[0], { maxAttempts: 10 });
  using copies = new ObjectClient(target);
  const untilCopied = (key) => until(async () => await copies.get("copy", key) === BODY, key);
  const isUnconfirmed = async (group, index) =>
    (await group.status(index)).problemDetails.some(({ kind }) => kind === "cluster-unconfirmed");
  await zs3(["replication", "add", "data", `--to=${target.url}/copy`, `--port=${live.port}`], {
    ZS3_REMOTE_ACCESS_KEY: "minioadmin",
    ZS3_REMOTE_SECRET_KEY: "minioadmin",
  });
  for (const key of ["deleted", "kept"]) await client.put("data", key, BODY);
  await untilCopied("kept");
  const snapshot = `${live.temp.path}/snapshot`;
  await live.stop(2);
  for (const to of [snapshot, trial.dataDir(2)]) cpSync(live.dataDir(2), to, { recursive: true });
  await live.start(2);
  for (const index of [0, 1]) {
    await zs3(["backup", `--data-dir=${live.dataDir(index)}`, `--to=${trial.dataDir(index)}`]);
  }
  await client.delete("data", "deleted");

  await t.step("a rolled-back node says so and rejoins", async () => {
    await live.stop(2);
    await Deno.remove(live.dataDir(2), { recursive: true });
    await Deno.rename(snapshot, live.dataDir(2));
    await live.start(2);
    await until(() => /data directory was rolled back/.test(live.nodes[2].stderr), "the notice");
    using restored = new ObjectClient(live.nodes[2], { maxAttempts: 10 });
    assertEquals(await restored.list("data"), ["kept"]);
    assert(!await isUnconfirmed(live, 2));
  });

  await t.step("a trial stays apart, and leaves the target alone", async () => {
    await Promise.all(live.indexes.map((index) => trial.start(index)));
    using tester = new ObjectClient(trial.nodes[0], { maxAttempts: 10 });
    assertEquals(await tester.get("data", "deleted"), BODY);
    assertEquals(await tester.delete("data", "kept"), "ok");
    assertEquals(await tester.put("data", "trial", BODY), "ok");
    for (const index of live.indexes) assert(await isUnconfirmed(trial, index));
    await client.put("data", "later", BODY);
    await untilCopied("later");
    assertEquals(await client.list("data"), ["kept", "later"]);
    assertEquals(await copies.get("copy", "trial"), "NoSuchKey");
  });

  await t.step("a confirmed clone takes over the target", async () => {
    for (const index of live.indexes) await live.stop(index, "SIGKILL");
    for (const index of live.indexes) await trial.stop(index);
    // A clone that relies on LAN discovery must be confirmed before it can join.
    const first = trial.start(0);
    const isWaiting = () =>
      trial.status(0).then(({ members }) => members !== undefined, () => false);
    await until(isWaiting, "the first node");
    await zs3(["nodes", "confirm", `--port=${trial.port}`]);
    await Promise.all([first, trial.start(1), trial.start(2)]);
    await untilCopied("trial");
    await until(async () => !await isUnconfirmed(trial, 2), "the confirmation spreads");
  });
});
