/**
 * Targeted simulations for situations that random faults rarely produce. Most of them exercise a
 * rule in src/cluster/peers/rules.ts.
 */

import { SeededRandom } from "../support/seed.ts";
import { allVersions } from "../../src/store/all_versions.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { clusterNodes, type ClusterNodesOptions } from "./cluster_nodes.ts";
import { type Content, Contents } from "./contents.ts";
import { ConnectionLost } from "./node_connection.ts";
import { GuaranteeViolation } from "./history.ts";
import { metaOf, putContent, readContent } from "./object_steps.ts";
import { addressOf, SimCluster } from "./sim_cluster.ts";

const NODES = ["n1", "n2", "n3"];
const BUCKET = "main";
const TARGET = { bucket: BUCKET, key: "key" };
/**
 * The grace period. It exceeds the timeout of calls to a partitioned node, which lease renewal
 * waits for.
 */
const GRACE_MS = 20_000;
const MINUTE_MS = 60_000;
const MiB = 1024 * 1024;

/**
 * Checks that a value returned by a read survives the immediate loss of the only node that had it.
 */
export function readThenLose(seed: number, broken: ClusterNodesOptions = {}): Promise<void> {
  return play(seed, broken, [10], async ({ cluster, contents, ask }) => {
    await ask("n1", (store) => putContent(store, TARGET, contents.make()));
    // The node is partitioned after the prepare phase, so only it has the write, which is not a
    // quorum.
    const kept = contents.make();
    cluster.network.onCall = (from, kind) => {
      if (from === addressOf("n1") && kind === "record.write") cutOff(cluster, "n1");
    };
    const isRefused = await ask("n1", (store) => putContent(store, TARGET, kept))
      .then(() => false, () => true);
    if (!isRefused) throw new GuaranteeViolation("a write on one node was acknowledged");
    cluster.network.onCall = () => {};
    cluster.network.healAll();
    const { id } = await ask("n1", (store) => readContent(store, TARGET, contents));
    if (id !== kept.id) {
      throw new GuaranteeViolation("this proves nothing: the write didn't stay on n1");
    }
    cluster.crash("n1", "silent");
    for (const node of ["n2", "n3"]) {
      const later = await ask(node, (store) => readContent(store, TARGET, contents));
      if (later.id !== id) {
        throw new GuaranteeViolation(`${node} reads ${later.id} after ${id} was read`);
      }
    }
  });
}

/** Deletes the same versions through all nodes concurrently, while each message takes `delayMs`. */
export function deleteThroughAllNodes(seed: number, delayMs: number): Promise<void> {
  return play(seed, {}, [10], async ({ cluster, contents, ask }) => {
    await ask("n1", (store) => store.updateBucket(BUCKET, { versioning: "Enabled" }));
    const versions = [];
    for (let count = 0; count < 6; count++) {
      versions.unshift(await ask("n1", (store) => putContent(store, TARGET, contents.make())));
    }
    for (const node of NODES) cluster.network.setExtraDelay(addressOf(node), delayMs / 2);
    await Promise.all(NODES.map(async (node) => {
      for (const { versionId } of versions) {
        await ask(node, (store) => store.delete({ ...TARGET, versionId }));
      }
    }));
    const left = await ask("n1", (store) => Array.fromAsync(allVersions(store, BUCKET)));
    if (left.length > 0) throw new GuaranteeViolation("a deleted version remains");
  });
}

/** Uploads a body that takes longer than the garbage collection grace period. */
export function uploadSlowly(seed: number, broken: ClusterNodesOptions = {}): Promise<void> {
  return play(seed, broken, [8 * MiB], async ({ cluster, contents, ask }) => {
    const content = contents.make();
    const body = slowBody(cluster, content);
    const request = {
      ...TARGET,
      body,
      sizeHint: content.bytes.length,
      finalize: () => metaOf(content),
    };
    await ask("n1", (store) => store.put(request));
    await cluster.loop.sleep(3 * GRACE_MS);
    for (const node of NODES) await ask(node, (store) => readContent(store, TARGET, contents));
  });
}

/**
 * Checks that a partitioned node keeps a block that looks like garbage locally but is referenced
 * again elsewhere.
 */
export function referAgainElsewhere(seed: number, broken: ClusterNodesOptions = {}): Promise<void> {
  return play(seed, broken, [20 * 1024], async ({ cluster, contents, ask }) => {
    const content = contents.make();
    await ask("n1", (store) => putContent(store, TARGET, content));
    await cluster.loop.sleep(2 * GRACE_MS);
    await ask("n1", (store) => store.delete(TARGET));
    await cluster.loop.sleep(500);
    cutOff(cluster, "n3");
    await ask("n1", (store) => putContent(store, TARGET, contents.copyOf(content)));
    await cluster.loop.sleep(4 * GRACE_MS);
    const { length } = cluster.disk("n3").blocks.list("", 10);
    if (length === 0) throw new GuaranteeViolation("n3 collected a block that n1 and n2 refer to");
  });
}

/**
 * Checks that each node can overwrite the others' writes although their clocks are minutes apart.
 */
export function writeWithSkewedClocks(
  seed: number,
  broken: ClusterNodesOptions = {},
): Promise<void> {
  return play(seed, broken, [10], async ({ cluster, contents, ask }) => {
    cluster.stepClock("n1", 5 * MINUTE_MS);
    cluster.stepClock("n3", -5 * MINUTE_MS);
    for (const node of NODES) {
      const written = contents.make();
      await ask(node, (store) => putContent(store, TARGET, written));
      const { id } = await ask("n1", (store) => readContent(store, TARGET, contents));
      if (id !== written.id) throw new GuaranteeViolation(`the write through ${node} is lost`);
    }
  });
}

interface Stage {
  readonly cluster: SimCluster;
  readonly contents: Contents;
  readonly ask: <T>(node: string, work: (store: ObjectStore) => Promise<T>) => Promise<T>;
}

async function play(
  seed: number,
  broken: ClusterNodesOptions,
  sizes: readonly number[],
  act: (stage: Stage) => Promise<void>,
): Promise<void> {
  const openNode = clusterNodes({ ...broken, times: { gcGraceMs: GRACE_MS } });
  const cluster = new SimCluster({ seed, openNode, syncMsMax: 8 });
  const contents = new Contents({ sizes, variants: 1 }, new SeededRandom(seed));
  const ask: Stage["ask"] = async (node, work) => {
    const door = cluster.door(node);
    if (door === undefined) throw new ConnectionLost(`${node} is down`);
    return await door.request(work);
  };
  const live = async () => {
    for (const name of NODES) {
      cluster.add(name);
      cluster.start(name);
    }
    const late = () => new GuaranteeViolation("the nodes don't become ready");
    await cluster.until(() => NODES.every((name) => cluster.isReady(name)), MINUTE_MS, late);
    await ask("n1", (store) => store.createBucket(BUCKET, { owner: "sim", acl: "private" }));
    await act({ cluster, contents, ask });
  };
  await cluster.loop.drive(Promise.race([live(), cluster.failed]), 10 * MINUTE_MS);
}

function cutOff(cluster: SimCluster, name: string): void {
  const others = NODES.filter((other) => other !== name).map(addressOf);
  cluster.network.partition([[addressOf(name)], others]);
}

async function* slowBody(cluster: SimCluster, { bytes }: Content) {
  for (let start = 0; start < bytes.length; start += MiB) {
    yield bytes.subarray(start, start + MiB);
    await cluster.loop.sleep(GRACE_MS / 4);
  }
}
