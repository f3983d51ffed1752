/** Tests block transfers between nodes: quorums, slow nodes, verification and deduplication. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { freeBytes } from "../../../src/base/bytes.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { placeOfBlock } from "../../../src/cluster/blocks/placement/placement.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import { Bench, contactOf, indexOf, keyOf } from "../peers/bench.ts";
import { BLOCK_HEDGE_MS } from "../../../src/cluster/blocks/exchange/block_search.ts";
import { BLOCK_LAG_MS } from "../../../src/cluster/blocks/exchange/block_pushes.ts";

const BYTES = new Uint8Array(10_000).fill(7);
const HASH = blake3Hex(BYTES);

async function failure(work: Promise<unknown>): Promise<string> {
  const error = await work.then(() => undefined, (error) => error);
  return error instanceof S3Error ? error.code : String(error);
}

Deno.test("blocks: one dead node and a busy one don't fail a store", async () => {
  const bench = new Bench(3);
  bench.kill(1);
  bench.node(0).peers.suspect(keyOf(2));
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assert(bench.node(0).blocks.has(HASH) && bench.node(2).blocks.has(HASH));
});

Deno.test("blocks: one hung node and a busy one don't stall a store", async () => {
  const bench = new Bench(3);
  bench.hang(1);
  bench.node(0).peers.suspect(keyOf(2));
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assert(bench.node(2).blocks.has(HASH));
  assert(bench.loop.nowMs <= 2 * BLOCK_LAG_MS + 100, `took ${bench.loop.nowMs} ms`);
});

Deno.test("blocks: a hung node delays one store briefly, and the next not at all", async () => {
  const bench = new Bench(3);
  bench.hang(1);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assert(bench.loop.nowMs >= BLOCK_LAG_MS && bench.loop.nowMs < BLOCK_LAG_MS + 100);
  const before = bench.loop.nowMs;
  const other = new Uint8Array(500).fill(1);
  await bench.drive(bench.node(0).exchange.store(blake3Hex(other), other));
  assert(bench.loop.nowMs - before < 100, `took ${bench.loop.nowMs - before} ms`);
});

Deno.test("blocks: a store fails immediately when too few nodes are reachable", async () => {
  const bench = new Bench(3);
  bench.kill(1);
  bench.kill(2);
  const code = await bench.drive(failure(bench.node(0).exchange.store(HASH, BYTES)));
  assertEquals(code, "ServiceUnavailable");
  assert(bench.loop.nowMs < 100, `took ${bench.loop.nowMs} ms`);
});

Deno.test("blocks: a block that a node already has is leased there and not sent again", async () => {
  const bench = new Bench(3);
  for (const index of [0, 1]) await bench.drive(bench.node(index).blocks.write(HASH, BYTES));
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assertEquals(bench.received(1, "block.put").length, 0);
  assertEquals(bench.received(2, "block.put").length, 1);
  assert(bench.node(1).leases.isLeased(HASH) && bench.node(2).leases.isLeased(HASH));
});

Deno.test("blocks: a block that is new to the sending holder is sent without an offer", async () => {
  const bench = new Bench(3);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  for (const index of [1, 2]) {
    assertEquals(bench.received(index, "block.offer").length, 0);
    assertEquals(bench.received(index, "block.put").length, 1);
  }
});

Deno.test("blocks: a corrupt replica does not count as stored", async () => {
  const bench = new Bench(3);
  for (const index of [0, 1]) await bench.drive(bench.node(index).blocks.write(HASH, BYTES));
  bench.node(1).content.damageBlock(HASH);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assertEquals(bench.received(1, "block.put").length, 1);
  assertEquals(await bench.drive(bench.node(1).blocks.read(HASH)), BYTES);
});

Deno.test("blocks: a corrupt local block is fetched again and repaired", async () => {
  const bench = new Bench(3);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  bench.node(0).content.damageBlock(HASH);
  const fetching = bench.node(0).exchange.fetch({ hash: HASH, size: BYTES.length });
  assertEquals(await bench.drive(fetching), BYTES);
  await bench.loop.run(bench.loop.nowMs + 100);
  assertEquals(await bench.drive(bench.node(0).blocks.read(HASH)), BYTES);
});

Deno.test("blocks: a corrupt block from a peer is rejected, and the next peer is asked", async () => {
  const bench = new Bench(3);
  for (const index of [1, 2]) await bench.drive(bench.node(index).blocks.write(HASH, BYTES));
  let lies = 0;
  bench.intercept(({ message }) =>
    message.kind === "block.get" && lies++ === 0 ? { data: {}, body: BYTES.slice(1) } : undefined
  );
  const fetching = bench.node(0).exchange.fetch({ hash: HASH, size: BYTES.length });
  assertEquals(await bench.drive(fetching), BYTES);
  assertEquals(lies, 2);
  assertEquals(bench.node(0).counters.all()["blocks_refused"], 1);
});

Deno.test("blocks: a hung holder delays a read only by the hedging delay", async () => {
  const bench = new Bench(3);
  for (const index of [1, 2]) await bench.drive(bench.node(index).blocks.write(HASH, BYTES));
  const start = bench.loop.nowMs;
  let hung: number | undefined;
  bench.intercept(({ to, message }) => {
    if (message.kind !== "block.get") return undefined;
    hung ??= to;
    return to === hung ? new Promise(() => {}) : undefined;
  });
  const fetching = bench.node(0).exchange.fetch({ hash: HASH, size: BYTES.length });
  assertEquals(await bench.drive(fetching), BYTES);
  assert(bench.loop.nowMs - start <= BLOCK_HEDGE_MS + 100, `${bench.loop.nowMs - start} ms`);
});

Deno.test("blocks: a span comes from a holder, also from one that sends the whole block", async () => {
  const bench = new Bench(2);
  const bytes = Uint8Array.from({ length: 200 }, (_, index) => index);
  const hash = blake3Hex(bytes);
  const fetch = () => bench.drive(bench.node(0).exchange.fetchSpan(hash, { start: 5, end: 9 }));
  assertEquals(await fetch(), undefined);
  const { blocks } = bench.node(1);
  await bench.drive(blocks.write(hash, bytes));
  assertEquals(await fetch(), bytes.slice(5, 9));
  blocks.readSpan = (_hash, { start, end }) => Promise.resolve(bytes.slice(start, end));
  assertEquals(await fetch(), bytes.slice(5, 9));
  assertEquals(bench.node(1).counters.all()["blocks_sent"], 1);
});

Deno.test("blocks: concurrent reads of one block share a fetch", async () => {
  const bench = new Bench(2);
  await bench.drive(bench.node(1).blocks.write(HASH, BYTES));
  const { exchange } = bench.node(0);
  const block = { hash: HASH, size: BYTES.length };
  const all = await bench.drive(Promise.all([1, 2, 3].map(() => exchange.fetch(block))));
  assertEquals(all, [BYTES, BYTES, BYTES]);
  assertEquals(bench.received(1, "block.get").length, 1);
});

Deno.test("blocks: a reader may free a block whose fetch it has shared", async () => {
  const bench = new Bench(2);
  await bench.drive(bench.node(1).blocks.write(HASH, BYTES));
  const { exchange, blocks } = bench.node(0);
  const read = async () => {
    const bytes = await exchange.fetch({ hash: HASH });
    const copy = new Uint8Array(bytes);
    freeBytes(bytes);
    return copy;
  };
  assertEquals(await bench.drive(Promise.all([read(), read(), read()])), [BYTES, BYTES, BYTES]);
  await bench.loop.run(bench.loop.nowMs + 100);
  assertEquals(await bench.drive(read()), BYTES);
  assertEquals(await bench.drive(blocks.read(HASH)), BYTES);
});

Deno.test("blocks: reading or repairing a block that no node has fails as unavailable", async () => {
  const bench = new Bench(3);
  const block = { hash: HASH, size: BYTES.length };
  const { exchange } = bench.node(0);
  assertEquals(await bench.drive(failure(exchange.fetch(block))), "ServiceUnavailable");
  assertEquals(await bench.drive(failure(exchange.copyTo(keyOf(0), HASH))), "ServiceUnavailable");
});

Deno.test("blocks: a hung node does not delay a lease renewal", async () => {
  const bench = new Bench(3);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  bench.hang(1);
  const before = bench.loop.nowMs;
  assertEquals(await bench.drive(bench.node(0).exchange.renew([HASH])), []);
  assert(bench.loop.nowMs - before < 100, `took ${bench.loop.nowMs - before} ms`);
});

Deno.test("blocks: renewal reports under-replicated blocks and leases the rest", async () => {
  const lost = blake3Hex(new Uint8Array([1]));
  const bench = new Bench(3);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assertEquals(await bench.drive(bench.node(0).exchange.renew([HASH, lost])), [lost]);
  bench.kill(1);
  assertEquals(await bench.drive(bench.node(0).exchange.renew([HASH])), []);
  bench.kill(2);
  assertEquals(await bench.drive(bench.node(0).exchange.renew([HASH])), [HASH]);
});

Deno.test("blocks: a block with a wrong hash or an invalid size is refused", async () => {
  const bench = new Bench(2);
  const { exchange } = bench.node(0);
  const put = (body: Uint8Array<ArrayBuffer> | undefined, hash: string = HASH) =>
    exchange.local.answerPut({ data: { hash }, ...(body && { body }) });
  await assertRejects(() => put(BYTES.slice(1)), Error, "its hash");
  await assertRejects(() => put(undefined), PeerFault);
  await assertRejects(() => put(new Uint8Array()), PeerFault);
  await assertRejects(() => put(new Uint8Array(LIMITS.blockBytesMax + 1)), PeerFault);
  await assertRejects(() => put(BYTES, "../../etc/passwd"), PeerFault, "hash");
  assertEquals(bench.node(0).blocks.stats().blocks, 0);
});

Deno.test("blocks: only the closest of sixteen nodes receive a block", async () => {
  const bench = new Bench(16);
  await bench.drive(bench.node(5).exchange.store(HASH, BYTES));
  const holders = bench.node(5).placement.holders(placeOfBlock(HASH));
  const holding = bench.nodes.filter(({ blocks }) => blocks.has(HASH)).map(({ member }) => member);
  assertEquals(holding.sort(), [...holders].sort());
  assertEquals(holding.length, 3);
  for (const node of bench.nodes) {
    const fetching = node.exchange.fetch({ hash: HASH, size: BYTES.length });
    assertEquals(await bench.drive(fetching), BYTES);
  }
});

Deno.test("blocks: a read asks the holders, then the DHT's providers, and only then the rest", async () => {
  const holders = new Bench(8).node(0).placement.holders(placeOfBlock(HASH)).map(indexOf);
  const others = [0, 1, 2, 3, 4, 5, 6, 7].filter((index) => !holders.includes(index));
  const [reader, unannounced, , stale, current] = others;
  const findProviders = (_, enough, isWanted) =>
    Promise.resolve([stale, current].map(contactOf).filter(isWanted).slice(0, enough));
  for (const [source, last] of [[current, []], [unannounced, [unannounced]]]) {
    const bench = new Bench(8, { dht: { findProviders } });
    await bench.drive(bench.node(source).blocks.write(HASH, BYTES));
    assertEquals(await bench.drive(bench.node(reader).exchange.fetch({ hash: HASH })), BYTES);
    assertEquals(bench.sent.map(({ to }) => to), [...holders, stale, current, ...last]);
  }
});

const denied = () => Promise.reject(new Deno.errors.PermissionDenied("Permission denied"));

Deno.test("blocks: an unreadable local replica is fetched from a peer", async () => {
  const bench = new Bench(3);
  const { exchange, blocks } = bench.node(0);
  await bench.drive(exchange.store(HASH, BYTES));
  blocks.read = blocks.verify = denied;
  assertEquals(await bench.drive(exchange.fetch({ hash: HASH })), BYTES);
  assertEquals(await bench.drive(exchange.local.answerOffer({ hash: HASH })), { isHeld: false });
});

Deno.test("blocks: a failed local disk is logged, and does not fail a store with a quorum", async () => {
  const bench = new Bench(3);
  bench.node(0).blocks.write = denied;
  const faults = [];
  bench.onFault = (error) => faults.push(error.name);
  await bench.drive(bench.node(0).exchange.store(HASH, BYTES));
  assert(bench.node(1).blocks.has(HASH) && bench.node(2).blocks.has(HASH));
  assertEquals(faults, ["PermissionDenied"]);
});
