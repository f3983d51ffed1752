/** In a cluster of 30 nodes, the DHT finds a block that none of its expected holders has. */

import { assert, assertEquals } from "@std/assert";
import { Layout } from "../../src/cluster/blocks/placement/layout.ts";
import { memberKey } from "../../src/cluster/members/member.ts";
import { SeededRandom } from "../support/seed.ts";
import { clusterNodes, SIM_TERMS, storageOf } from "./cluster_nodes.ts";
import { Contents } from "./contents.ts";
import { putContent, readContent } from "./object_steps.ts";
import { addressOf, SimCluster } from "./sim_cluster.ts";
import { DHT_LOOKUP_CONCURRENCY } from "../../src/cluster/dht/kademlia.ts";

const NAMES = Array.from({ length: 30 }, (_, index) => `n${index + 1}`);
const TARGET = { bucket: "main", key: "key" };
const GOSSIP_MS = 30_000;

Deno.test("simulator: 30 nodes find a misplaced block without a broadcast", async () => {
  const open = clusterNodes({ times: { gossipIntervalMs: GOSSIP_MS, gcGraceMs: 600_000 } });
  // The block stays misplaced, because no node accepts it from another.
  let isRepairBlocked = false;
  const openNode = async (parts, fail) => {
    const { blocks } = parts.content;
    const write = blocks.write.bind(blocks);
    blocks.write = (...args) => isRepairBlocked ? Promise.resolve() : write(...args);
    return await open(parts, fail);
  };
  const cluster = new SimCluster({ seed: 1, openNode, syncMsMax: 1 });
  const contents = new Contents({ sizes: [20_000], variants: 1 }, new SeededRandom(1));
  const ask = (name, work) => cluster.door(name).request(work);

  const live = async () => {
    for (const name of NAMES) {
      cluster.add(name);
      cluster.start(name);
    }
    const late = () => new Error(`the nodes do not become ready:\n${cluster.describe()}`);
    await cluster.until(() => NAMES.every((name) => cluster.isReady(name)), 600_000, late);
    await ask("n1", (store) => store.createBucket(TARGET.bucket, { owner: "sim", acl: "private" }));
    const content = contents.make();
    await ask("n1", (store) => putContent(store, TARGET, content));

    // Move the only copy to the node that ranks last for the block, and let its scan announce it.
    const [hash] = NAMES.flatMap((name) => cluster.disk(name).blocks.list("", 1));
    const nodes = NAMES.map((name) => {
      const id = cluster.idOf(name);
      return { name, member: memberKey(id, 1), ...storageOf(id) };
    });
    const ranked = new Layout(nodes, SIM_TERMS.replicas).rank(hash)
      .map((member) => nodes.find((node) => node.member === member).name);
    const holders = ranked.slice(0, SIM_TERMS.replicas);
    await cluster.disk(ranked.at(-1)).blocks.write(hash, content.bytes);
    isRepairBlocked = true;
    for (const name of holders) await cluster.disk(name).blocks.remove(hash);
    await cluster.loop.sleep(2 * GOSSIP_MS + 5_000);
    assertEquals(NAMES.filter((name) => cluster.disk(name).blocks.has(hash)), ranked.slice(-1));

    let lookupCalls = 0;
    for (const reader of ranked.slice(holders.length, -1)) {
      const sent = [];
      cluster.network.onCall = (from, kind) => from === addressOf(reader) && sent.push(kind);
      const { id } = await ask(reader, (store) => readContent(store, TARGET, contents));
      assertEquals(id, content.id);
      assertEquals(sent.filter((kind) => kind === "block.get").length, holders.length + 1, reader);
      const lookups = sent.filter((kind) => kind === "dht.findProviders").length;
      assert(
        lookups <= 2 * DHT_LOOKUP_CONCURRENCY,
        `${reader} sent ${lookups} lookup messages`,
      );
      lookupCalls += lookups;
    }
    assert(lookupCalls > 0, "every reader had the provider record itself");
  };
  await cluster.loop.drive(Promise.race([live(), cluster.failed]), 3_600_000);
});
