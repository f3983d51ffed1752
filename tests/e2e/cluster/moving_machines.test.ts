// Tags: soak-only

/** Moves a cluster to new machines while clients without retries write to it and read from it. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { eachLimited } from "../../../src/base/async/concurrency.ts";
import { sleep, systemTimers } from "../../../src/base/async/timers.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { bodyOf } from "../../support/cluster/operated_cluster.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { runProgram } from "../../support/programs/program.ts";
import { environmentNumber } from "../../support/seed.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
/** On peers, this many objects take 19 CPU minutes at 2 GHz. PostgreSQL gets a tenth of them. */
const OBJECTS = environmentNumber("ZS3_TEST_OBJECTS", 20_000);

const FAILURES_MAX = 100;
const Bucket = "bucket";
const OLD = [0, 1, 2];
const NEW = [3, 4, 5];
const bootstrap = (index, port) => index === 0 ? [] : [`--bootstrap=127.0.0.1:${port}`];

for (const [kind, flagsOf] of [["peers", bootstrap], ["PostgreSQL", () => [`--index=${url}`]]]) {
  Deno.test(`three nodes move to three new machines, and no request fails: ${kind}`, {
    ignore: kind === "PostgreSQL" && url === undefined,
  }, async () => {
    await using group = await NodeGroup.start(3, flagsOf, undefined, 6);
    using opened = new DisposableStack();
    const clients = [...OLD, ...NEW].map((index) => opened.use(group.client(index)));
    const put = (index, Key) =>
      clients[index].send(new s3.PutObjectCommand({ Bucket, Key, Body: bodyOf(Key) }));
    const check = async (index, Key) => {
      const { Body } = await clients[index].send(new s3.GetObjectCommand({ Bucket, Key }));
      assertEquals(await Body.transformToString(), bodyOf(Key));
    };
    await clients[0].send(new s3.CreateBucketCommand({ Bucket }));
    const length = kind === "peers" ? OBJECTS : Math.ceil(OBJECTS / 10);
    const keys = Array.from({ length }, (_, number) => `old/${number}`);
    await eachLimited(keys, 16, (key) => put(0, key));

    // Works like a load balancer, which knows all six addresses and polls their health.
    let served = OLD;
    const findOutage = (index) =>
      fetch(`http://127.0.0.1:${group.port + index}/_zs3/health`).then(async (response) => {
        const text = await response.text();
        return response.ok ? undefined : text;
      }).catch(String);
    const balance = async () => {
      const outages = await Promise.all([...OLD, ...NEW].map(findOutage));
      assert(outages.includes(undefined), `no node is healthy: ${outages.join("; ")}`);
      served = [...OLD, ...NEW].filter((index) => outages[index] === undefined);
    };
    let isOver = false;
    const failures = [];
    const repeat = async (step) => {
      for (let turn = 0; !isOver && failures.length < FAILURES_MAX; turn++) {
        await step(turn).catch((error) => failures.push(error));
      }
    };
    const write = async (key, turn) => {
      await put(served[turn % served.length], key);
      keys.push(key);
      await check(served[(turn + 1) % served.length], keys[turn * 7919 % keys.length]);
    };
    const loops = [
      repeat(() => balance().then(() => sleep(systemTimers, 1_000))),
      ...["a", "b"].map((name) => repeat((turn) => write(`${name}/${turn}`, turn))),
    ];
    try {
      await Promise.all(NEW.map((index) => group.start(index)));
      await until(() => served.length === 6, "six healthy nodes");
      await Promise.all(OLD.map(async (index) => {
        const words = ["nodes", "remove", `127.0.0.1:${group.port + index}`];
        const port = `--port=${group.port + 3}`;
        const { stdout, stderr } = await runProgram([...words, port]);
        assertMatch(stdout, /can be switched off\n$/, stdout + stderr);
        await group.stop(index, "SIGKILL");
      }));
    } finally {
      isOver = true;
      await Promise.all(loops);
    }
    assertEquals(failures, []);
    await group.stop(5, "SIGKILL");
    await eachLimited(keys, 16, (key) => check(3, key));
  });
}
