/** Tests that nodes with the same secret on one network discover each other. */

import { assertEquals } from "@std/assert";
import { cpSync } from "node:fs";
import { BUCKET, createBucket, put, readText } from "../contract/object_store/support.ts";
import { runProgram } from "../support/programs/program.ts";
import { all, clusterTest, CREDENTIALS, eventually, type TestCluster } from "./cluster_test.ts";

const LAN = { flags: ["--discovery=lan", "--expect-nodes=3"] };
const ALONE = ["--discovery=lan", "--expect-nodes=1"];

clusterTest(
  "three nodes that start concurrently form one cluster, although each creates a bucket",
  { isUnstarted: true },
  async (cluster) => {
    await all(cluster.numbers.map(async (number) => {
      await cluster.start(number, { flags: [...LAN.flags, `--buckets=${BUCKET}`] });
      await put(cluster.store(number), `${number}`, "hello");
    }));
    await cluster.whole([1, 2, 3]);
    assertEquals(await readText(cluster.store(3), "1"), "hello");
  },
);

clusterTest(
  "a blank node gives up its cluster when the network connects it to a used one",
  { nodes: 2, isUnstarted: true },
  async (cluster) => {
    const first = cluster.real.node(1);
    const second = cluster.real.node(2);
    await cluster.network.cut(first, second);
    await all([
      cluster.start(1, { flags: ALONE }),
      cluster.start(2, { flags: [...ALONE, `--buckets=${BUCKET},other`] }),
    ]);
    await createBucket(cluster.store(1), BUCKET);
    await cluster.store(1).updateBucket(BUCKET, { versioning: "Enabled" });
    await put(cluster.store(1), "a", "hello");
    await cluster.network.heal(first, second);
    await cluster.whole();
    await eventually("the node has created its buckets again", async () => {
      const names = (await cluster.store(2).listBuckets()).map(({ name }) => name);
      assertEquals(names, [BUCKET, "other"]);
    });
    assertEquals((await cluster.store(2).findBucket(BUCKET)).versioning, "Enabled");
    assertEquals(await readText(cluster.store(2), "a"), "hello");
  },
);

clusterTest(
  "copied directories find each other on new machines, and need one confirmation",
  { nodes: 6, isUnstarted: true },
  async (cluster) => {
    const { real } = cluster;
    await all([1, 2, 3].map((number) => cluster.start(number, LAN)));
    await cluster.whole();
    await createBucket(cluster.store(1), BUCKET);
    await put(cluster.store(1), "a", "hello");
    for (const number of [1, 2, 3]) await real.shutDown(number);
    for (const from of [1, 2, 3]) {
      cpSync(real.dataDir(from), real.dataDir(from + 3), { recursive: true });
    }
    // The originals run again, so the copies are a trial until they are confirmed.
    await all(cluster.numbers.map((number) => cluster.start(number, LAN)));
    await put(cluster.store(4), "a", "moved");
    assertEquals(await readText(cluster.store(1), "a"), "hello");
    assertEquals(await listUnconfirmed(cluster), [4, 5, 6]);
    for (const number of [1, 2, 3]) await real.shutDown(number);
    const { address, namespace } = real.node(5);
    const words = ["nodes", "confirm", `--host=${address}`, `--region=${CREDENTIALS.region}`];
    const { code, stderr } = await runProgram(words, {}, ["ip", "netns", "exec", namespace]);
    assertEquals(code, 0, stderr);
    assertEquals(await listUnconfirmed(cluster), []);
    await cluster.whole();
    assertEquals(await readText(cluster.store(6), "a"), "moved");
  },
);

clusterTest(
  "a peer stays a member when its address changes",
  { flags: [...ALONE, "--host=0.0.0.0"] },
  async (cluster) => {
    await cluster.whole();
    const host = cluster.real.node(3);
    const address = "10.77.0.103";
    await cluster.network.changeAddress(host, address);
    await eventually("the others call the new address", async () => {
      for (const number of [1, 2]) {
        const { nodes } = await cluster.status(number);
        assertEquals(nodes.filter((node) => node.address.startsWith(address)).length, 1);
        assertEquals((await cluster.status(number)).problemDetails, []);
      }
    });
    await cluster.real.kill(2);
    await createBucket(cluster.store(1), BUCKET);
    await put(cluster.store(1), "a", "hello");
  },
);

async function listUnconfirmed(cluster: TestCluster): Promise<number[]> {
  const numbers = [];
  for (const number of cluster.real.running) {
    const { problemDetails } = await cluster.status(number);
    if (problemDetails.some(({ kind }) => kind === "cluster-unconfirmed")) numbers.push(number);
  }
  return numbers;
}
