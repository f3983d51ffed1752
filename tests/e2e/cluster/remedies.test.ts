// Tags: soak-only

/** Follows the advice of clusters literally. remedies.md lists the other tests that do so. */

import { assertMatch, assertRejects } from "@std/assert";
import { globSync } from "node:fs";
import { splitInShell } from "../../support/advice.ts";
import { emptyDatabase, openTestDatabase, sql } from "../../support/cluster/postgres.ts";
import { StockedGroup } from "../../support/cluster/stocked_group.ts";
import { runProgram } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
/** A command ends its line, so that it can be copied. */
const REMOVAL = /: (zs3 nodes remove .*)/;

Deno.test("a peer has another secret and other quorums", async () => {
  await using cluster = await openCluster(3);
  await cluster.kill(2);
  cluster.launch(2, "--cluster-secret=another-long-secret", "--replicas=2");
  for (const index of [0, 2]) await cluster.untilProblem(index, /the same ZS3_CLUSTER_SECRET/);
  await cluster.kill(2);
  await assertRejects(() => cluster.launch(2, "--replicas=2"), Error, "replicas is 3 on this node");
  await cluster.launch(2, "--replicas=3");
  await cluster.untilHealthy();
});

Deno.test("a peer is lost while the quorums change", async () => {
  await using cluster = await openCluster(3);
  const startBoth = (...flags) => [0, 1].map((index) => cluster.launch(index, ...flags));
  await cluster.kill(0, 1, 2);
  startBoth("--replicas=2");
  await cluster.untilProblem(0, /restore the earlier values and remove that node first/);
  await cluster.kill(0, 1);
  await Promise.all(startBoth());
  await cluster.follow(0, REMOVAL);
  await cluster.untilProblem(0, /each object is on 2 of 3 nodes/);
  await cluster.kill(0, 1);
  await Promise.all(startBoth("--replicas=2"));
  await cluster.untilHealthy();
});

Deno.test("two of three peers are lost, and the third restarts", async () => {
  await using cluster = await openCluster(3);
  await cluster.kill(0, 1, 2);
  cluster.launch(0);
  const [, command] = await cluster.untilProblem(0, /stop all nodes.*: (zs3 import .*)/);
  await cluster.kill(0);
  await cluster.runCommand(command);
  await cluster.launch(0, splitInShell(command).at(-1));
  await cluster.untilProblem(0, /Start \d+ more node/);
  for (const index of [3, 4]) await cluster.launch(index);
  await cluster.untilHealthy();
});

Deno.test("a peer is lost while another one joins", async () => {
  await using cluster = await openCluster(3);
  await cluster.kill(2);
  const joining = cluster.launch(3);
  await cluster.follow(3, REMOVAL);
  await joining;
  await cluster.untilHealthy();
});

Deno.test("one peer loses its id, and another its records", async () => {
  await using cluster = await openCluster(3);
  await cluster.kill(0, 1, 2);
  const idFile = `${cluster.dataDir(0)}/.node_id`;
  const damaged = cluster.dataDir(2);
  await Deno.rename(idFile, `${cluster.temp.path}/id`);
  for (const file of globSync(`${damaged}/.index/cluster.db*`)) {
    await Deno.writeTextFile(file, "damage".repeat(1000));
  }
  cluster.launch(0);
  await cluster.untilProblem(0, /Put that node's \.node_id file back/);
  await cluster.kill(0);
  await Deno.rename(`${cluster.temp.path}/id`, idFile);
  await assertRejects(() => cluster.launch(2), Error, `move ${damaged} away and start again`);
  await Deno.rename(damaged, `${damaged}-away`);
  await Promise.all([0, 1, 2].map((index) => cluster.launch(index)));
  await cluster.follow(0, /: (zs3 nodes confirm .*)/);
  await cluster.untilHealthy();
});

Deno.test("a lone peer names a node that never starts", async () => {
  await using cluster = await openCluster(1, ["--replicas=1"]);
  await cluster.kill(0);
  cluster.launch(0, `--bootstrap=${cluster.address(1)}`);
  await cluster.untilProblem(0, /remove their addresses from --bootstrap/);
  await cluster.kill(0);
  await cluster.launch(0);
  await cluster.untilHealthy();
});

for (const kind of ["peers", "PostgreSQL"]) {
  const test = (name: string, nodes: number, flags, run) =>
    Deno.test(`${kind}: ${name}`, { ignore: kind === "PostgreSQL" && !url }, async () => {
      const index = kind === "peers" ? undefined : url;
      if (index !== undefined) await emptyDatabase(index);
      await using cluster = await openCluster(nodes, flags, index);
      await run(cluster);
    });

  test("two of five nodes are lost together", 5, [], async (cluster) => {
    await cluster.kill(3, 4);
    for (const index of [3, 4]) {
      const removal = RegExp(`: (zs3 nodes remove ${cluster.address(index)} .*)`);
      await cluster.follow(0, removal);
    }
    await cluster.untilHealthy();
  });

  test("a node is lost with the only copies", 3, ["--replicas=1"], async (cluster) => {
    await cluster.kill(2);
    await cluster.follow(0, /give those up with: (.*)/);
    await cluster.untilProblem(0, /upload those objects again/);
    await cluster.uploadAgain();
    await cluster.untilHealthy();
  });

  test("a node is lost while another one drains", 5, [], async (cluster) => {
    await cluster.kill(4);
    const draining = cluster.runCommand(
      `zs3 nodes remove ${cluster.address(3)} --port=${cluster.port}`,
    );
    await Promise.all([
      draining,
      cluster.untilProblem(0, /Keep it running/)
        .then(() => cluster.follow(0, REMOVAL)),
    ]);
    await cluster.untilProblem(3, /Switch it off/);
    await cluster.kill(3);
    await assertRejects(() => cluster.launch(3), Error, "use an empty --data-dir");
    await cluster.launch(3, `--data-dir=${cluster.dataDir(3)}-empty`);
    await cluster.untilHealthy();
  });

  test("a node has damaged blocks when another must stop", 3, [], async (cluster) => {
    for (const file of globSync(`${cluster.dataDir(1)}/.cas/*/*.blob`)) {
      await Deno.writeFile(file, new Uint8Array(5000));
    }
    const check = () =>
      runProgram(["nodes", "safe-to-stop", cluster.address(2), `--port=${cluster.port}`]);
    assertMatch((await check()).stdout, /Run zs3 scrub on that node, and wait for the repair/);
    await cluster.runCommand(`zs3 scrub --port=${cluster.port + 1}`);
    await until(async () => (await check()).code === 0, "the repair");
    await cluster.untilHealthy();
  });
}

Deno.test(
  "PostgreSQL: a node starts before its tables are restored",
  { ignore: !url },
  async () => {
    await emptyDatabase(url);
    await using cluster = await openCluster(1, ["--replicas=1"], url);
    await cluster.kill(0);
    await sql(url, "ALTER SCHEMA public RENAME TO dumped; CREATE SCHEMA public");
    await assertRejects(() => cluster.launch(0), Error, "restore its dump first");
    await sql(url, "DROP SCHEMA public; ALTER SCHEMA dumped RENAME TO public");
    await cluster.launch(0);
    await cluster.untilHealthy();
  },
);

/** Starts the nodes, and stores some objects. */
async function openCluster(
  count: number,
  flags: string[] = [],
  database?: string,
): Promise<StockedGroup> {
  await using opened = new AsyncDisposableStack();
  const cluster = opened.use(await StockedGroup.create(database, () => flags));
  for (let index = 0; index < count; index++) await cluster.launch(index);
  await cluster.put(30);
  if (count > 1) await cluster.untilHealthy();
  opened.move();
  return cluster;
}
