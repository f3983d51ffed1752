/** Tests that a cache keeps its order of eviction when a cluster of 0.3.0 is upgraded. */

import { assertEquals } from "@std/assert";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program } from "../../support/programs/program.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const released = await findRelease("0.3.0");
/** Three of these fit, and a fourth evicts one. */
const BODY = "x".repeat(300_000);

/** Waits for the next second, because release 0.3.0 records reads in whole seconds. */
async function nextSecond() {
  const second = Math.floor(Date.now() / 1000);
  await until(() => Math.floor(Date.now() / 1000) > second, "the next second");
}

Deno.test("the reads that 0.3.0 has saved protect an object after the upgrade", {
  ignore: released === undefined,
}, async () => {
  await using temp = await TempDir.make();
  const port = findFreePorts(1);
  const environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID() };
  const start = (main?: string) =>
    Program.start({
      main,
      environment,
      dataDir: temp.path,
      flags: [
        ...["--distributed", "--discovery=off", "--buckets=cache:size=1M:evict"],
        `--port=${port}`,
      ],
    });
  await using oldNode = await start(released);
  using old = new ObjectClient(oldNode, { maxAttempts: 8 });
  const read = async (client, key) => {
    await nextSecond();
    assertEquals((await client.get("cache", key)).length, BODY.length);
  };

  assertEquals(await old.put("cache", "first", "x"), "ok"); // The old node now tracks reads.
  await old.delete("cache", "first");
  for (const key of "acd") assertEquals(await old.put("cache", key, BODY), "ok");
  await read(old, "d");
  await read(old, "a");
  await oldNode.stop();
  await using upgradedNode = await start();
  using upgraded = new ObjectClient(upgradedNode, { maxAttempts: 8 });
  assertEquals(await upgraded.put("cache", "e", BODY), "ok");
  assertEquals(await upgraded.list("cache"), ["a", "d", "e"]);
});
