/**
 * Tests that a node which loses its disk rejoins as a new node, and that its old identity is
 * evicted. A node that loses only its block disk stays a member.
 */

import { assert, assertEquals } from "@std/assert";
import {
  assertBytes,
  at,
  BUCKET,
  createBucket,
  put,
  readBytes,
} from "../contract/object_store/support.ts";
import { patternBytes } from "../support/bytes.ts";
import { all, clusterTest, eventually, type TestCluster } from "./cluster_test.ts";

const MiB = 1024 * 1024;
const OBJECTS = 20;

function body(index: number): Uint8Array<ArrayBuffer> {
  return patternBytes(index % 4 === 0 ? 100 : index % 4 === 1 ? 2 * MiB + 7 : 30_000, index + 1);
}

async function id(cluster: TestCluster, number: number): Promise<string> {
  return (await Deno.readTextFile(`${cluster.real.dataDir(number)}/.node_id`)).trim();
}

clusterTest(
  "a node that lost its disk rejoins and gets its share, and its old identity is evicted",
  { flags: ["--gone-after=3s"] },
  async (cluster) => {
    await createBucket(cluster.store(1), BUCKET);
    const indices = Array.from({ length: OBJECTS }, (_, index) => index);
    await all(indices.map((index) => put(cluster.store(1 + index % 3), `${index}`, body(index))));
    const former = await id(cluster, 2);
    await cluster.whole();
    await cluster.real.kill(2);
    await Deno.remove(cluster.real.dataDir(2), { recursive: true });
    // This write is acknowledged while only two nodes are running.
    await put(cluster.store(1), "meanwhile", body(1));
    await cluster.start(2, { flags: [cluster.bootstrap(1, 3)] });
    assert(await id(cluster, 2) !== former);
    await cluster.whole();
    const { members } = await cluster.status(1);
    const states = members.filter(({ member }) => member.startsWith(former));
    assertEquals(states.map(({ state }) => state), ["gone"]);
    await eventually("each node has every block", async () => {
      assertEquals(await cluster.blocks(2), await cluster.blocks(1));
      assertEquals(await cluster.blocks(3), await cluster.blocks(1));
    });
    // The new node and one other must now serve all objects.
    await cluster.real.kill(1);
    for (const index of indices) {
      assertBytes(await readBytes(cluster.store(2), at(`${index}`)), body(index));
    }
    assertBytes(await readBytes(cluster.store(2), at("meanwhile")), body(1));
  },
);

clusterTest(
  "the data of a permanently lost node is re-replicated on the remaining nodes",
  { nodes: 4, flags: ["--gone-after=3s"] },
  async (cluster) => {
    await createBucket(cluster.store(1), BUCKET);
    const indices = Array.from({ length: OBJECTS }, (_, index) => index);
    await all(indices.map((index) => put(cluster.store(1 + index % 4), `${index}`, body(index))));
    await cluster.whole();
    await cluster.real.kill(4);
    await cluster.whole([1, 2, 3]);
    assertEquals(await cluster.blocks(2), await cluster.blocks(1));
    assertEquals(await cluster.blocks(3), await cluster.blocks(1));
    await cluster.real.kill(3);
    for (const index of indices) {
      assertBytes(await readBytes(cluster.store(1), at(`${index}`)), body(index));
    }
  },
);

clusterTest("spares hold the blocks of a dead disk until it is replaced", {
  nodes: 4,
  isUnstarted: true,
}, async (cluster) => {
  const disk = `${cluster.real.dataDir(4)}-disk`;
  await Deno.mkdir(disk);
  await cluster.start(4, { flags: [`--block-dirs=${disk}`] });
  const others = [1, 2, 3];
  await all(others.map((number) => cluster.start(number, { flags: [cluster.bootstrap(4)] })));
  await cluster.whole();
  await createBucket(cluster.store(1), BUCKET);
  for (let key = 1; key <= OBJECTS; key++) {
    await put(cluster.store(1), `${key}`, patternBytes(5_000, key));
  }
  await cluster.whole();
  const countOnOthers = async () =>
    (await all(others.map((number) => cluster.blocks(number)))).flat().length;
  const share = await countOnOthers();
  assert(share < 3 * OBJECTS);

  await Deno.rename(disk, `${disk}-dead`);
  await eventually(
    "the others have every copy",
    async () => assertEquals(await countOnOthers(), 3 * OBJECTS),
  );
  await cluster.whole();

  await Deno.mkdir(disk);
  await Deno.writeTextFile(`${disk}/.disk_id`, "");
  await eventually("the blocks move home", async () => assertEquals(await countOnOthers(), share));
  await cluster.whole();
});
