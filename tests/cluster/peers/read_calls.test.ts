/** Tests the batching of record reads. */

import { assertEquals, assertRejects } from "@std/assert";
import { ReadCalls, RECORD_NAMES_MAX } from "../../../src/cluster/peers/consensus/read_calls.ts";
import { memberKey } from "../../../src/cluster/members/member.ts";
import {
  type Message,
  PeerError,
  PeerFault,
  type Reply,
} from "../../../src/cluster/transport/transport.ts";
import type { Json } from "../../../src/base/json.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { nextTurn } from "../../../src/base/async/concurrency.ts";

const MEMBER = memberKey("a".repeat(40), 1);

/** Fake peers that echo each name when the test releases the call. */
class SlowPeers {
  readonly calls: { readonly names: readonly Json[]; readonly answer: (reply?: Reply) => void }[] =
    [];

  call(_: string, { data }: Message): Promise<Reply> {
    const names = data["names"] as readonly Json[];
    const { promise, resolve } = Promise.withResolvers<Reply>();
    this.calls.push({ names, answer: (reply = { data: { records: names } }) => resolve(reply) });
    return promise;
  }
}

Deno.test("reads that arrive during a call are batched into the next and get their own responses", async () => {
  const peers = new SlowPeers();
  const timers = { ...systemTimers, after: () => () => {} };
  const reads = new ReadCalls(peers, timers);
  const first = reads.read(MEMBER, ["a"]);
  await nextTurn();
  const rest = [reads.read(MEMBER, ["b", "c"]), reads.read(MEMBER, []), reads.read(MEMBER, ["d"])];
  assertEquals(peers.calls.map(({ names }) => names), [["a"]]);
  peers.calls[0]?.answer();
  assertEquals(await first, ["a"]);
  while (peers.calls.length < 2) await nextTurn();
  peers.calls[1]?.answer();
  assertEquals(await Promise.all(rest), [["b", "c"], [], ["d"]]);
  assertEquals(peers.calls[1]?.names, ["b", "c", "d"]);
});

Deno.test("the reads of one turn share a call", async () => {
  const peers = new SlowPeers();
  const reads = new ReadCalls(peers, systemTimers);
  const first = reads.read(MEMBER, ["a"]);
  await Promise.resolve();
  const second = reads.read(MEMBER, ["b"]);
  await nextTurn();
  assertEquals(peers.calls.map(({ names }) => names), [["a", "b"]]);
  peers.calls[0]?.answer();
  assertEquals([await first, await second], [["a"], ["b"]]);
});

Deno.test("reads do not wait for a slow call, and batches respect the size limit", async () => {
  const peers = new SlowPeers();
  const reads = new ReadCalls(peers, systemTimers);
  const slow = reads.read(MEMBER, ["slow"]);
  await nextTurn();
  const half = Array.from({ length: RECORD_NAMES_MAX / 2 + 1 }, (_, index) => index);
  const both = [reads.read(MEMBER, half), reads.read(MEMBER, half)];
  while (peers.calls.length < 3) await new Promise((resolve) => setTimeout(resolve, 1));
  for (const { answer } of peers.calls.slice(1)) answer();
  assertEquals(await Promise.all(both), [half, half]);
  peers.calls[0]?.answer();
  assertEquals(await slow, ["slow"]);
});

Deno.test("a failed call fails only the reads in its batch", async () => {
  const peers = new SlowPeers();
  const timers = { ...systemTimers, after: () => () => {} };
  const reads = new ReadCalls(peers, timers);
  const first = reads.read(MEMBER, ["a"]);
  await nextTurn();
  const second = reads.read(MEMBER, ["b"]);
  peers.calls[0]?.answer({ data: { records: [] } });
  await assertRejects(() => first, PeerFault);
  while (peers.calls.length < 2) await nextTurn();
  peers.calls[1]?.answer();
  assertEquals(await second, ["b"]);
  const failing = new ReadCalls(
    { call: () => Promise.reject(new PeerError("timeout", "late")) },
    timers,
  );
  await assertRejects(() => failing.read(MEMBER, ["a"]), PeerError);
});
