/** Tests the event queue contract of KeyIndex, for every implementation. */

import { assertEquals } from "@std/assert";
import type { KeyIndex } from "../../src/store/key_index.ts";
import type { QueuedEvent } from "../../src/store/model.ts";
import type { Store } from "../../src/store/store.ts";
import { openMemoryCluster } from "../support/cluster/memory_cluster.ts";
import { openMemoryStore } from "../support/stores/memory_store.ts";
import { openTestDatabase } from "../support/cluster/postgres.ts";
import { openPostgresStores } from "../support/cluster/postgres_store.ts";

type AnyStore = Store<unknown, KeyIndex<unknown>>;

interface Fixture extends AsyncDisposable {
  /** Stores that share the same data. */
  readonly stores: readonly AnyStore[];
}

const FIXTURES: Record<string, () => Promise<Fixture>> = {
  "one server": async () => ({
    stores: [await openMemoryStore() as unknown as AnyStore],
    async [Symbol.asyncDispose]() {},
  }),
  "three nodes": async () => {
    const cluster = await openMemoryCluster(3);
    return {
      stores: cluster.nodes.map(({ store }) => store as unknown as AnyStore),
      [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
    };
  },
};

const url = await openTestDatabase();
if (url !== undefined) {
  FIXTURES["two servers on PostgreSQL"] = async () => {
    const fixture = await openPostgresStores(url, 2);
    return {
      stores: fixture.stores as unknown as readonly AnyStore[],
      [Symbol.asyncDispose]: () => fixture[Symbol.asyncDispose](),
    };
  };
}

const TARGET = "arn:minio:sqs::hook:webhook";
const EVENTS = ["ObjectCreated:*", "ObjectRemoved:*", "ObjectTagging:*", "ObjectAcl:*"];
const META = { headers: {}, user: {}, tags: {}, acl: "private" } as const;

function put(store: AnyStore, key: string, text = key) {
  return store.put({
    bucket: "bkt",
    key,
    body: ReadableStream.from([new TextEncoder().encode(text)]),
    finalize: () => META,
  });
}

async function openBucket(store: AnyStore, isVersioned: boolean): Promise<void> {
  await store.createBucket("bkt", {
    owner: "me",
    acl: "private",
    ...(isVersioned && { versioning: "Enabled" }),
    settings: {
      notification: JSON.stringify([
        { id: "all", target: TARGET, events: EVENTS, prefix: "", suffix: "" },
      ]),
    },
  });
}

async function waiting(store: AnyStore): Promise<readonly QueuedEvent[]> {
  const queues = await store.index.listEventQueues();
  return (await Promise.all(queues.map((queue) => store.index.listEvents(queue, 100)))).flat();
}

function namesOf(events: readonly QueuedEvent[]): string[] {
  return events.map(({ key, text }) => `${key} ${JSON.parse(text).event.name}`);
}

for (const [title, open] of Object.entries(FIXTURES)) {
  Deno.test(`${title}: events stay queued in change order until they are removed`, async () => {
    await using fixture = await open();
    const first = fixture.stores[0];
    const last = fixture.stores.at(-1);
    if (first === undefined || last === undefined) throw new Error("no store");
    await openBucket(first, false);
    const target = { bucket: "bkt", key: "a" };
    await put(first, "a");
    await last.update(target, { tags: { x: "y" } });
    await last.update(target, { acl: "public-read" });
    await first.delete(target);
    await first.delete(target); // the object is already deleted
    const events = await waiting(last);
    assertEquals(namesOf(events), [
      "a ObjectCreated:Put",
      "a ObjectTagging:Put",
      "a ObjectAcl:Put",
      "a ObjectRemoved:Delete",
    ]);
    const sequencers = events.map(({ sequencer }) => sequencer);
    assertEquals([...new Set(sequencers)].sort(), sequencers);
    await last.index.removeEvents(events.slice(0, 2));
    await put(first, "a");
    assertEquals(namesOf(await waiting(first)), [
      "a ObjectAcl:Put",
      "a ObjectRemoved:Delete",
      "a ObjectCreated:Put",
    ]);
    await first.index.removeEvents(await waiting(first));
    assertEquals(await waiting(last), []);
    assertEquals((await last.head(target)).size, 1);
  });

  Deno.test(`${title}: events are listed in pages`, async () => {
    await using fixture = await open();
    const [store] = fixture.stores;
    if (store === undefined) throw new Error("no store");
    await openBucket(store, false);
    for (const key of ["c", "a", "b"]) await put(store, key);
    const [queue] = await store.index.listEventQueues();
    if (queue === undefined) throw new Error("no queue");
    const keys: string[] = [];
    let [event] = await store.index.listEvents(queue, 1);
    while (event !== undefined) {
      keys.push(event.key);
      [event] = await store.index.listEvents(queue, 1, event);
    }
    assertEquals(keys, ["c", "a", "b"]);
  });

  Deno.test(`${title}: events survive later versions and the deletion of their bucket`, async () => {
    await using fixture = await open();
    const [store] = fixture.stores;
    if (store === undefined) throw new Error("no store");
    await openBucket(store, true);
    const one = await put(store, "a", "1");
    const two = await put(store, "a", "2");
    const marker = await store.delete({ bucket: "bkt", key: "a" });
    for (const { versionId } of [marker, two, one]) {
      await store.delete({ bucket: "bkt", key: "a", versionId });
    }
    await store.deleteBucket("bkt");
    assertEquals(namesOf(await waiting(store)), [
      "a ObjectCreated:Put",
      "a ObjectCreated:Put",
      "a ObjectRemoved:DeleteMarkerCreated",
      "a ObjectRemoved:Delete",
      "a ObjectRemoved:Delete",
      "a ObjectRemoved:Delete",
    ]);
    await store.index.removeEvents(await waiting(store));
    assertEquals(await waiting(store), []);
  });

  Deno.test(`${title}: a bucket without notifications has no events`, async () => {
    await using fixture = await open();
    const [store] = fixture.stores;
    if (store === undefined) throw new Error("no store");
    await store.createBucket("bkt", { owner: "me", acl: "private" });
    await put(store, "a");
    assertEquals(await waiting(store), []);
  });
}
