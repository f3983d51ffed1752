/** Tests that the workload's checks accept correct stores and detect faulty ones. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { ClusterNode } from "../../../src/cluster/peers/cluster_node.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { MemoryContent } from "../disk/memory_content.ts";
import type {
  KeyAddress,
  ListPage,
  ObjectInfo,
  ObjectStore,
} from "../../../src/store/object_store.ts";
import { SIM_TIMES } from "../cluster_nodes.ts";
import { ConnectionLost, type NodeConnection } from "../node_connection.ts";
import { EventLoop } from "../event_loop.ts";
import { GuaranteeViolation } from "../history.ts";
import { assertAlike } from "../convergence.ts";
import { randomFor } from "../sim_random.ts";
import { VirtualTimers } from "../virtual_time.ts";
import { USUAL_WORKLOAD, Workload } from "../workload.ts";
import { plain } from "../../contract/object_store/support.ts";
import type { SeededRandom } from "../../support/seed.ts";

const NODES = ["n1", "n2", "n3"];

interface Fakes {
  readonly loop: EventLoop;
  readonly timers: VirtualTimers;
  readonly random: SeededRandom;
  /** Returns a new, correct store. */
  newStore(): ObjectStore;
}

/** Builds the store that each node serves. */
type Faking = (fakes: Fakes) => (node: string) => ObjectStore;

interface Run {
  readonly workload: Workload;
  readonly doors: readonly NodeConnection[];
  readonly loop: EventLoop;
}

/** Throws when a test requests more stores than there are nodes. */
function noStoreLeft(): never {
  throw new Error("no store is left");
}

/** Opens the store of a single-node cluster. */
async function openLoneNode(
  number: number,
  timers: VirtualTimers,
  random: SeededRandom,
): Promise<ObjectStore> {
  const unreachable = () => Promise.reject(new PeerError("unreachable", "there is nobody else"));
  const node = await ClusterNode.open({
    ...SIM_TIMES,
    self: { id: String(number).padStart(40, "0"), address: "127.0.0.1:1" },
    content: MemoryContent.make({ timers, random, syncDelayMs: () => 0 }),
    transport: { identify: unreachable, call: unreachable },
    timers,
    random,
    bootstrap: [],
    terms: { replicas: 1, writeQuorum: 1, readQuorum: 1 },
    onFault: (what, cause) => {
      throw new Error(what, { cause });
    },
  });
  await node.ready;
  return node.store;
}

async function runClients(seed: number, faking: Faking, lossOneIn = 0): Promise<Run> {
  const loop = new EventLoop();
  const timers = new VirtualTimers(loop);
  const random = randomFor(seed, "fakes");
  const opening = NODES.map((_, number) => openLoneNode(number, timers, random));
  const stores = await loop.drive(Promise.all(opening));
  const newStore = () => stores.pop() ?? noStoreLeft();
  const storeOf = faking({ loop, timers, random, newStore });
  const doors = NODES.map((node) => doorTo(node, storeOf(node), loop, random, lossOneIn));
  const workload = new Workload({
    ...USUAL_WORKLOAD,
    bodySizes: [0, 100, 5000],
    seed,
    doors: () => doors,
    timers,
  });
  await loop.drive((async () => {
    await workload.prepare();
    await workload.run();
  })());
  return { workload, doors, loop };
}

/** Returns a connection that delays and drops requests and responses. */
function doorTo(
  node: string,
  store: ObjectStore,
  loop: EventLoop,
  random: SeededRandom,
  lossOneIn: number,
): NodeConnection {
  const isLost = () => lossOneIn > 0 && random.oneIn(lossOneIn);
  return {
    node,
    request: async (ask) => {
      await loop.sleep(random.below(20));
      if (isLost()) throw new ConnectionLost("the request was lost");
      if (isLost()) await loop.sleep(random.below(30_000));
      const value = await ask(store);
      await loop.sleep(random.below(20));
      if (isLost()) throw new ConnectionLost("the answer was lost");
      return value;
    },
  };
}

/** Serves one correct store from all nodes, with the overrides that `change` returns. */
function shared(change: (store: ObjectStore, fakes: Fakes) => Partial<ObjectStore>): Faking {
  return (fakes) => {
    const store = fakes.newStore();
    const changed = { ...bound(store), ...change(store, fakes) };
    return () => changed;
  };
}

/** Returns the store's methods as bound properties, so that some can be overridden. */
function bound(store: ObjectStore): ObjectStore {
  return {
    findOutage: (of) => store.findOutage(of),
    listBuckets: () => store.listBuckets(),
    findBucket: (bucket) => store.findBucket(bucket),
    knownPolicy: (bucket) => store.knownPolicy(bucket),
    knownSettings: (bucket) => store.knownSettings(bucket),
    createBucket: (bucket, init) => store.createBucket(bucket, init),
    updateBucket: (bucket, patch) => store.updateBucket(bucket, patch),
    deleteBucket: (bucket) => store.deleteBucket(bucket),
    head: (target) => store.head(target),
    open: (target) => store.open(target),
    findParts: (target) => store.findParts(target),
    put: (request) => store.put(request),
    delete: (target, condition) => store.delete(target, condition),
    copy: (request) => store.copy(request),
    update: (target, patch) => store.update(target, patch),
    list: (bucket, query) => store.list(bucket, query),
    listVersions: (bucket, query) => store.listVersions(bucket, query),
    createUpload: (init) => store.createUpload(init),
    findUpload: (target) => store.findUpload(target),
    putPart: (request) => store.putPart(request),
    listParts: (target, after, limit) => store.listParts(target, after, limit),
    completeUpload: (request) => store.completeUpload(request),
    abortUpload: (target) => store.abortUpload(target),
    listUploads: (bucket, query) => store.listUploads(bucket, query),
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

/** Faulty stores, each of which occasionally violates one guarantee. */
const BROKEN: Record<string, Faking> = {
  "every node has its own objects": ({ newStore }) => {
    const stores = new Map(NODES.map((node) => [node, newStore()]));
    return (node) => stores.get(node) ?? newStore();
  },
  "an acknowledged write is lost": shared((store, { random }) => ({
    put: async (request) => {
      const info = await store.put(request);
      if (random.oneIn(8)) await store.delete(request);
      return info;
    },
  })),
  "a deletion is acknowledged and forgotten": shared((store, { random }) => ({
    delete: async (target) => {
      if (!random.oneIn(4)) await store.delete(target);
      return { versionId: undefined, isMarker: false };
    },
  })),
  "a HEAD returns a stale version": shared((store, { random }) => {
    const last = new Map<string, ObjectInfo>();
    return {
      head: async (target: KeyAddress) => {
        const old = last.get(`${target.bucket}/${target.key}`);
        if (old !== undefined && random.oneIn(3)) return old;
        const info = await store.head(target);
        last.set(`${target.bucket}/${target.key}`, info);
        return info;
      },
    };
  }),
  "a list leaves out an object": shared((store, { random }) => ({
    list: async (bucket, query): Promise<ListPage> => {
      const page = await store.list(bucket, query);
      const left = random.oneIn(4) ? page.entries.slice(1) : page.entries;
      return { ...page, entries: left };
    },
  })),
  "bytes and metadata are of two versions": shared((store) => {
    let first: Uint8Array<ArrayBuffer> | undefined;
    return {
      open: async (target) => {
        const object = await store.open(target);
        const body = object.body();
        if (!(body instanceof Uint8Array)) return object;
        first ??= body;
        return { info: object.info, body: () => first ?? body, [Symbol.dispose]: () => {} };
      },
    };
  }),
  "a tag is lost": shared((store, { random }) => ({
    update: async (target, patch) =>
      random.oneIn(3) ? await store.head(target) : await store.update(target, patch),
  })),
  "a concurrent write is acknowledged before it is visible": shared((store, { loop }) => ({
    put: async (request) => {
      const chunks = await Array.fromAsync(request.body);
      loop.after(200, () => void store.put({ ...request, body: stream(chunks) }).catch(() => {}));
      return await fakeInfo(store, request, chunks);
    },
  })),
  "an upload is forgotten": shared((store, { random }) => ({
    putPart: (request) =>
      random.oneIn(3) ? Promise.reject(new S3Error("NoSuchUpload")) : store.putPart(request),
  })),
  "a non-empty bucket is deleted": shared((store) => ({
    deleteBucket: async (bucket) => {
      await store.delete({ bucket, key: "key" });
      await store.deleteBucket(bucket);
    },
  })),
  "a node throws an internal error": shared(() => ({
    head: () => Promise.reject(new TypeError("a bug")),
  })),
};

async function* stream(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

/** Returns the result that a put would have, without storing the object. */
async function fakeInfo(
  store: ObjectStore,
  request: Parameters<ObjectStore["put"]>[0],
  chunks: readonly Uint8Array[],
): Promise<ObjectInfo> {
  const aside = { ...request, key: "aside", body: stream(chunks) };
  const info = await store.put(aside);
  await store.delete(aside);
  return { ...plain(info), key: request.key };
}

Deno.test("a correct store passes on reliable and lossy networks", async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const { workload, doors, loop } = await runClients(seed, shared(() => ({})), seed % 2 * 12);
    workload.check();
    const { tally } = workload;
    assert(tally.ok > 100 && tally.refused > 5, `${tally.ok} ok, ${tally.refused} refused`);
    assertEquals(tally.lost > 0, seed % 2 === 1);
    if (tally.lost === 0) {
      await loop.drive(workload.readAll());
      await loop.drive(assertAlike(doors, workload.contents));
      workload.check();
    }
  }
});

Deno.test("a store that violates a guarantee is detected", async (t) => {
  for (const [name, faking] of Object.entries(BROKEN)) {
    await t.step(name, async () => {
      const error = await assertRejects(async () => {
        for (let seed = 1; seed <= 3; seed++) (await runClients(seed, faking)).workload.check();
      });
      assert(
        error instanceof
          (name === "a node throws an internal error" ? TypeError : GuaranteeViolation),
        `${error}`,
      );
    });
  }
});

Deno.test("the same seed gives the same run", async () => {
  const run = async () => {
    const { workload, loop } = await runClients(3, shared(() => ({})), 10);
    return [loop.nowMs, loop.events, { ...workload.tally }];
  };
  assertEquals(await run(), await run());
});
