/** Tests when calls are sealed, and that the network cannot make two new nodes use clear text. */

import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { CALL_PATH, HELLO_PATH } from "../../../src/cluster/transport/address.ts";
import { sign } from "../../../src/cluster/transport/signature.ts";
import { type Message, PeerError } from "../../../src/cluster/transport/transport.ts";
import { LONG_TIMEOUT_MS, PeerNode, testKey } from "../../support/cluster/peer_node.ts";
import { send, TamperingProxy } from "../../support/cluster/tampering_proxy.ts";

const SECRET = "a private word";
const PING: Message = { kind: "test.ping", data: { text: SECRET } };
const body = new TextEncoder().encode(SECRET.repeat(10_000));
const BLOCK: Message = { kind: "test.block", data: {}, body, bodyHash: blake3Hex(body) };

/** Two nodes, of which a calls b through a proxy. The test's `state` changes what b answers. */
function openPair() {
  const stack = new AsyncDisposableStack();
  const b = stack.use(new PeerNode({ name: "b" }));
  const state = { isOld: false, isForged: false, isSilenced: false, flipsAt: undefined };
  const proxy = stack.use(
    new TamperingProxy(b.address, {
      request: (request) => {
        if (request.path !== CALL_PATH || state.flipsAt === undefined) return request;
        const byte = request.body.at(state.flipsAt) ^ 1;
        return { ...request, body: request.body.with(state.flipsAt, byte) };
      },
      answer: (answer, request) => {
        if (state.isSilenced) return { status: 503, signature: null, body: "" };
        if (request.path !== HELLO_PATH || !(state.isOld || state.isForged)) return answer;
        const welcome = JSON.parse(new TextDecoder().decode(answer.body));
        const older = { ...welcome, protocols: { oldest: 3, newest: 4 } };
        const body = new TextEncoder().encode(JSON.stringify(older));
        if (state.isForged) return { ...answer, body };
        const context = request.signature.split(" ").slice(-1);
        return { ...answer, body, signature: sign(testKey(), "welcome", context, [], body).text };
      },
    }),
  );
  const a = stack.use(new PeerNode({ name: "a" }));
  const to = { id: b.self.id, address: proxy.address };
  return Object.assign(stack, {
    a,
    b,
    proxy,
    state,
    call: (message = PING) => a.transport.call(to, message, LONG_TIMEOUT_MS),
    /** Returns how many requests and responses have shown the secret since the last count. */
    countLeaks: () =>
      [...proxy.requests.splice(0), ...proxy.answers.splice(0)]
        .filter(({ body }) => new TextDecoder().decode(body).includes(SECRET)).length,
  });
}

Deno.test("calls, blocks and their replies are sealed", async () => {
  await using pair = openPair();
  assertEquals(await pair.call(), { data: PING.data });
  assertEquals((await pair.call(BLOCK)).body, body);
  assertEquals([pair.countLeaks(), pair.a.transport.sendsClearText(pair.b.self.id)], [0, false]);
});

for (const [part, at] of [["JSON", 5], ["body", 70_000], ["tag", -1]] as const) {
  Deno.test(`a block is not delivered if its sealed ${part} is altered`, async () => {
    await using pair = openPair();
    pair.state.flipsAt = at;
    await assertRejects(() => pair.call(BLOCK), PeerError, "broken");
    assertEquals(pair.b.received, []);
  });
}

Deno.test("equal calls, and equal replies to a replayed call, are sealed with different keys", async () => {
  await using pair = openPair();
  await pair.call();
  await pair.call();
  const [, first, second] = pair.proxy.requests;
  assertNotEquals(first.body.subarray(0, 16), second.body.subarray(0, 16));
  const one = await send(pair.b.address, first);
  const two = await send(pair.b.address, first);
  assertNotEquals(one.body.subarray(0, 16), two.body.subarray(0, 16));
});

Deno.test("a welcome that is altered to offer no sealing gets no call", async () => {
  await using pair = openPair();
  pair.state.isForged = true;
  await assertRejects(() => pair.call(), PeerError, "altered in transit");
  assertEquals(pair.proxy.requests.map(({ path }) => path), [HELLO_PATH]);
});

Deno.test("a failure makes no call fall back to clear text", async () => {
  await using pair = openPair();
  await pair.call();
  pair.state.isSilenced = true;
  for (let times = 0; times < 3; times++) await assertRejects(() => pair.call(), PeerError);
  assertEquals(pair.countLeaks(), 0);
});

Deno.test("an old node gets clear text only until it sends a sealed call", async () => {
  await using pair = openPair();
  const { a, b, state } = pair;
  state.isOld = true;
  await pair.call();
  assertEquals([pair.countLeaks(), a.transport.sendsClearText(b.self.id)], [2, true]);
  state.isOld = false;
  await b.transport.call(a.contact, PING, LONG_TIMEOUT_MS);
  assert(!a.transport.sendsClearText(b.self.id));
  await pair.call();
  assertEquals(pair.countLeaks(), 0);
});

Deno.test("hiding a node's upgrade ends the clear text with the first failed call", async () => {
  await using pair = openPair();
  pair.state.isOld = true;
  await pair.call();
  Object.assign(pair.state, { isOld: false, isSilenced: true });
  await assertRejects(() => pair.call(), PeerError);
  pair.countLeaks();
  await assertRejects(() => pair.call(), PeerError);
  pair.state.isSilenced = false;
  await pair.call();
  assertEquals([pair.countLeaks(), pair.a.transport.sendsClearText(pair.b.self.id)], [0, false]);
});
