// Tags: soak

/** Degrades clusters in several ways, and follows the advice of their status. */

import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { DEFAULT_KEY_PAIR } from "../../../src/api/auth/keyring.ts";
import { splitInShell } from "../../support/advice.ts";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  TestUser,
} from "../../support/clients/actions.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { StockedGroup } from "../../support/cluster/stocked_group.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { ChildOutput, killChild } from "../../support/programs/child.ts";
import { runProgram, spawnProgram } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const urls = [await openTestDatabase(), await openTestDatabase()];
const ignore = urls.includes(undefined);
const HEALTHY = /^$/;
/** Registers a test only in the soak tier, because it starts too many nodes for CI. */
const soakTest = IS_EXHAUSTIVE ? Deno.test : () => {};

soakTest("peers replace one lost node, and then lose two", async ({ step }) => {
  await using group = await StockedGroup.create();
  for (const index of [0, 1, 2]) await group.start(index);
  await group.put(5);

  await step("a waiting replacement and the members list each other", async () => {
    await group.stop(2, "SIGKILL");
    const ready = group.launch(3);
    const [, remedy] = await group.untilProblem(3, /run: zs3 (nodes remove .*--port=\d+)/);
    const listUnreachable = async () =>
      (await group.status(3)).nodes.flatMap((node) => node.isReachable ? [] : node.address);
    await until(async () => `${await listUnreachable()}` === group.address(2), "the two members");
    const { stdout } = await group.run(1, "status");
    assertMatch(stdout, RegExp(`of 3 nodes[^]*${group.address(3)} +\\w+ +waits to join`));
    assertEquals((await runProgram(splitInShell(remedy))).code, 0);
    await ready;
    await group.untilProblem(0, HEALTHY);
    assertEquals((await group.status(0)).waitingNodes, []);
  });

  await step("the survivor of two new disks advises an import that works", async () => {
    for (const index of [1, 3]) await group.stop(index, "SIGKILL");
    await group.untilProblem(0, /without a majority.*zs3 import --from/);
    await group.stop(0);
    for (const index of [1, 3]) await Deno.remove(group.dataDir(index), { recursive: true });
    for (const index of [0, 1, 3]) group.launch(index);
    for (const index of [1, 3]) await group.untilProblem(index, /were replaced by new nodes/);
    const { input, 1: remedy, 2: dataDir } = await group.untilProblem(
      0,
      /were replaced .* `zs3 (import .*? --data-dir=(.*?'))`\. /,
    );
    assertNotMatch(input, /nodes remove/);
    for (const index of [0, 1, 3]) await group.stop(index);
    assertMatch((await runProgram(splitInShell(remedy))).stdout, /imported 5 objects/);
    group.dataDir = () => splitInShell(dataDir)[0];
    await group.start(0);
    await group.assertReadable(0);
  });
});

soakTest("a disk that left --block-dirs without a drain is listed again", async () => {
  const indexes = [0, 1, 2];
  let listed = ["a", "b"];
  const diskOf = (index, name) => `${group.dataDir(index)}-${name}`;
  await using group = await StockedGroup.create(
    undefined,
    (index) => [`--block-dirs=${listed.map((name) => diskOf(index, name))}`],
  );
  const restart = async (from, to) => {
    for (const index of indexes) await group.stop(index);
    for (const index of indexes) await Deno.rename(diskOf(index, from), diskOf(index, to));
    await Promise.all(indexes.map((index) => group.start(index)));
  };
  for (const index of indexes) {
    for (const name of listed) await Deno.mkdir(diskOf(index, name));
    await group.start(index);
  }
  await group.put(30);
  listed = ["a"];
  await restart("b", "unmounted");
  await group.untilProblem(0, /cannot be found.*left --block-dirs, mount it, list it there again/);
  await assertRejects(() => group.assertReadable(0));
  listed = ["a", "b"];
  await restart("unmounted", "b");
  await group.assertReadable(0);
  assertNotMatch(`${(await group.status(0)).problems}`, /cannot be found/);
});

Deno.test(
  "PostgreSQL: a node with a new secret waits, and locks no user out",
  { ignore },
  async () => {
    await using group = await StockedGroup.create(urls[0]);
    for (const index of [0, 1]) await group.start(index);
    const servers = group.nodes.map(endpointOf);
    const admin = administrator(servers[0], DEFAULT_KEY_PAIR);
    const { keys } = await makeUserAs(admin, servers[0], "ann", allow("s3:*"));
    const statusAt = async (index) =>
      (await new TestUser(servers[index], keys).s3("GET", "/")).status;

    await group.stop(1);
    const { ZS3_CLUSTER_SECRET: ZS3_PREVIOUS_SECRET } = group.environment;
    group.environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID(), ZS3_PREVIOUS_SECRET };
    const ready = group.launch(1);
    await group.untilProblem(1, /its secret differs .* restart all nodes with the new one/);
    assertEquals([await statusAt(1), await statusAt(0)], [503, 200]);
    const { input } = await group.untilProblem(0, RegExp(`${group.address(1)} .* another secret`));
    assertNotMatch(input, /ZS3_PREVIOUS_SECRET|nodes remove/);

    await group.stop(0);
    await Promise.all([group.start(0), ready]);
    assertEquals([await statusAt(0), await statusAt(1)], [200, 200]);
  },
);

Deno.test(
  "PostgreSQL: status names a node that was switched off during its drain",
  { ignore },
  async () => {
    await using group = await StockedGroup.create(urls[1], () => ["--replicas=1"]);
    for (const index of [0, 1]) await group.start(index);
    await group.put(30);
    const command = spawnProgram(["nodes", "remove", group.address(1), `--port=${group.port}`]);
    const output = new ChildOutput(command, /is handing its data over/);
    await output.ready;
    killChild(command);
    await Promise.all([group.stop(1, "SIGKILL"), command.status, output.ended]);
    await group.untilProblem(0, RegExp(`cannot be found.*its drain ended: ${group.address(1)}`));
    await assertRejects(() => group.start(1), Error, "they have all its data");
    await group.assertReadable(0);
    await group.untilProblem(0, HEALTHY);
  },
);
