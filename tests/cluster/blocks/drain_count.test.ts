/** Tests the count of blocks that decides when a removed node may be switched off. */

import { assertEquals } from "@std/assert";
import { BUCKET, createBucket, PLAIN_META, put } from "../../contract/object_store/support.ts";
import { changedStore, openMemoryStore } from "../../support/stores/memory_store.ts";
import { Drain } from "../../../src/cluster/blocks/node/drain.ts";

const HASH = "a".repeat(64);
const MEMBERS = ["a", "b", "c"];

/** Returns a drain of one block, which the named members have in their index and on disk. */
async function drainOnce(indexed: string[], stored = indexed, unreadable: string[] = [], store?) {
  const placement = { epoch: 1, homes: () => MEMBERS, rank: () => MEMBERS };
  const drain = new Drain({
    placement,
    references: { find: (hashes) => new Set(hashes), catchUp() {} },
    blocks: { list: (after) => after ? [] : [HASH], listUnreadableDisks: () => unreadable },
    exchange: {
      missingOn: (member, hashes, mode) =>
        Promise.resolve((mode === "peek" ? indexed : stored).includes(member) ? [] : hashes),
      refusalOn() {},
    },
    peers: { ask() {}, describe: String },
    timers: { elapsed: () => 0, after: (_, callback) => (queueMicrotask(callback), () => {}) },
    signal: new AbortController().signal,
  });
  drain.store = store;
  await drain.round();
  return { drain, placement, left: drain.findProgress().blocksLeft };
}

Deno.test("a drain ends only when every copy is on another node's disk", async () => {
  assertEquals((await drainOnce(MEMBERS)).left, 0);
  assertEquals((await drainOnce(MEMBERS, ["a", "b"])).left, 1);
  const { drain, left } = await drainOnce(["a", "b"]);
  assertEquals([left, await drain.countNeeded([HASH])], [1, 1]);
});

Deno.test("an unreadable disk or a new placement makes the count unknown", async () => {
  assertEquals((await drainOnce(MEMBERS, MEMBERS, ["/disk"])).left, null);
  const { drain, placement } = await drainOnce(MEMBERS);
  placement.epoch++;
  assertEquals(drain.findProgress().blocksLeft, null);
});

Deno.test("a drain does not end while an object needs a master key of only this node", async () => {
  const masterKeys = { all: [{ name: "last", bytes: new Uint8Array(32) }] };
  const meta = { ...PLAIN_META, encryption: { kind: "s3", keyId: "last" } };
  const objects = await openMemoryStore();
  const store = changedStore(objects, { masterKeys });
  await createBucket(objects, BUCKET);
  assertEquals((await drainOnce(MEMBERS, MEMBERS, [], store)).left, 0);
  await put(objects, "a", "x", { meta });
  assertEquals((await drainOnce(MEMBERS, MEMBERS, [], store)).left, null);
});
