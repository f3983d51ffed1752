// Tags: slow, own-process

/** Tests calls between two nodes over HTTP, and the errors of failed calls. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import {
  type Message,
  PeerError,
  type PeerErrorReason,
  PeerFault,
} from "../../../src/cluster/transport/transport.ts";
import { patternBytes } from "../../support/bytes.ts";
import { makeCertificate } from "../../support/services/certificate.ts";
import { LONG_TIMEOUT_MS, PeerNode, TestTimers } from "../../support/cluster/peer_node.ts";
import { PEER_BODY_BYTES_MAX, PEER_JSON_BYTES_MAX } from "../../../src/cluster/transport/frame.ts";
import { PEER_READ_WHOLE_BYTES_MAX } from "../../../src/cluster/transport/receive.ts";
import { PEER_SESSION_MS_MAX } from "../../../src/cluster/transport/link/session_table.ts";
import { PEER_CALLS_IN_FLIGHT_MAX } from "../../../src/cluster/transport/http_transport.ts";

const PING: Message = { kind: "test.ping", data: { count: 1 } };

async function assertPeerError(
  reason: PeerErrorReason,
  run: () => Promise<unknown>,
): Promise<PeerError> {
  const error = await assertRejects(run, PeerError);
  assertEquals(error.reason, reason, String(error));
  return error;
}

Deno.test("a handshake reveals the peer's identity and the caller's observed address", async () => {
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b" });
  assertEquals(await a.transport.identify(b.address, LONG_TIMEOUT_MS), b.contact);
  assertEquals(a.transport.observedAddress, a.address);
  assertEquals(b.endpoint.sessionCount, 0);
});

const BODIES: readonly { readonly name: string; readonly message: Message }[] = [
  { name: "nothing", message: { kind: "test.none", data: {} } },
  {
    name: "nested data",
    message: { kind: "test.data", data: { a: [1, null, { "": "\ud800é\0" }] } },
  },
  { name: "a byte", message: { kind: "test.byte", data: {}, body: patternBytes(1) } },
  { name: "64 KiB", message: { kind: "test.read", data: {}, body: patternBytes(65_536) } },
  {
    name: "the largest body",
    message: { kind: "test.body", data: { a: 1 }, body: patternBytes(PEER_BODY_BYTES_MAX) },
  },
  {
    name: "the largest message",
    message: {
      kind: "test.both",
      // The rest of the JSON, `{"kind":"test.both","data":{"text":""}}`, takes 39 bytes.
      data: { text: "x".repeat(PEER_JSON_BYTES_MAX - 39) },
      body: patternBytes(PEER_BODY_BYTES_MAX),
    },
  },
];

for (const isTls of [false, true]) {
  Deno.test(`requests and responses arrive unchanged over ${isTls ? "https" : "http"}`, async (test) => {
    const tls = isTls ? { tls: makeCertificate() } : {};
    await using a = new PeerNode({ name: "a", ...tls });
    await using b = new PeerNode({ name: "b", ...tls });
    for (const { name, message } of BODIES) {
      await test.step(name, async () => {
        const { kind, data, body } = message;
        const isLong = (body?.length ?? 0) >= PEER_READ_WHOLE_BYTES_MAX;
        const content = {
          data,
          ...(body && { body }),
          ...(body && isLong && isTls && { bodyHash: blake3Hex(body) }),
        };
        assertEquals(await a.transport.call(b.contact, message, LONG_TIMEOUT_MS), content);
        assertEquals(b.received.splice(0), [{ from: a.contact, message: { kind, ...content } }]);
      });
    }
  });
}

Deno.test("over TLS, the caller's body hash is used, and a wrong one is refused", async () => {
  const tls = makeCertificate();
  await using a = new PeerNode({ name: "a", tls });
  await using b = new PeerNode({ name: "b", tls });
  const body = patternBytes(100_000);
  const call = (bodyHash: string) =>
    a.transport.call(b.contact, { kind: "test.hash", data: {}, body, bodyHash }, LONG_TIMEOUT_MS);
  assertEquals((await call(blake3Hex(body))).bodyHash, blake3Hex(body));
  await assertPeerError("unreachable", () => call("0".repeat(64)));
  assertEquals(b.received.length, 1);
});

Deno.test("an empty body arrives as undefined", async () => {
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b" });
  const message = { kind: "test.empty", data: {}, body: new Uint8Array() };
  assertEquals(await a.transport.call(b.contact, message, LONG_TIMEOUT_MS), { data: {} });
});

Deno.test("200 concurrent calls share one session and get their own responses", async () => {
  let hellos = 0;
  const checkCaller = () => Promise.resolve(void hellos++);
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b", checkCaller });
  const calls = Array.from({ length: 200 }, async (_, count) => {
    const message = { kind: "test.count", data: { count }, body: patternBytes(count) };
    const { data, body } = await a.transport.call(b.contact, message, LONG_TIMEOUT_MS);
    assertEquals([data.count, body?.length ?? 0], [count, count]);
  });
  await Promise.all(calls);
  assertEquals([hellos, b.endpoint.sessionCount, b.received.length], [1, 1, 200]);
});

Deno.test("calls in flight to a peer are limited, and the queued ones all complete", async () => {
  const max = PEER_CALLS_IN_FLIGHT_MAX;
  const full = Promise.withResolvers<void>();
  const gate = Promise.withResolvers<void>();
  await using a = new PeerNode({ name: "a" });
  await using b: PeerNode = new PeerNode({
    name: "b",
    handler: async () => {
      if (b.received.length === max) full.resolve();
      await gate.promise;
      return { data: {} };
    },
  });
  const calls = Array.from(
    { length: max * 2 },
    () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS),
  );
  await full.promise;
  // These round trips give any other call that was sent the time to arrive.
  for (let times = 0; times < 3; times++) await a.transport.identify(b.address, LONG_TIMEOUT_MS);
  assertEquals(b.received.length, max);
  gate.resolve();
  await Promise.all(calls);
  assertEquals(b.received.length, max * 2);
});

Deno.test("two nodes can call each other from within a handler", async () => {
  await using a = new PeerNode({ name: "a" });
  await using b: PeerNode = new PeerNode({
    name: "b",
    handler: async (from, { data }) => {
      return await b.transport.call(from, { kind: "test.back", data }, LONG_TIMEOUT_MS);
    },
  });
  assertEquals(await a.transport.call(b.contact, PING, LONG_TIMEOUT_MS), { data: PING.data });
  assertEquals(a.received, [{ from: b.contact, message: { ...PING, kind: "test.back" } }]);
});

Deno.test("a node is called at the address that it advertises", async () => {
  await using a = new PeerNode({ name: "a", advertise: "a.example:9000" });
  await using b = new PeerNode({ name: "b" });
  await a.transport.call(b.contact, PING, LONG_TIMEOUT_MS);
  assertEquals(b.received[0]?.from, { id: a.self.id, address: "a.example:9000" });
  assertEquals(a.transport.observedAddress, "a.example:9000");
});

Deno.test("a refusal and a handler failure are distinguished, and internals are not disclosed", async () => {
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({
    name: "b",
    handler: (_from, { kind }) => {
      if (kind === "test.refuse") throw new PeerFault("noRoom", "the disk is full");
      if (kind === "test.huge") {
        return Promise.resolve({ data: {}, body: new Uint8Array(PEER_BODY_BYTES_MAX + 1) });
      }
      return Promise.reject(new Error("secret path /etc/shadow"));
    },
  });
  const call = (kind: string) => () =>
    a.transport.call(b.contact, { kind, data: {} }, LONG_TIMEOUT_MS);
  const refused = await assertPeerError("refused", call("test.refuse"));
  assertEquals(refused.code, "noRoom");
  assert(refused.message.includes("the disk is full"));
  const failed = await assertPeerError("failed", call("test.fail"));
  assert(!failed.message.includes("shadow"));
  assertEquals(b.faults.map(String), ["Error: secret path /etc/shadow"]);
  const huge = await assertPeerError("refused", call("test.huge"));
  assertEquals(huge.code, "tooLarge");
});

const TOO_LARGE: readonly { readonly name: string; readonly message: Message }[] = [
  {
    name: "body",
    message: { kind: "test", data: {}, body: new Uint8Array(PEER_BODY_BYTES_MAX + 1) },
  },
  { name: "JSON", message: { kind: "test", data: { x: "x".repeat(PEER_JSON_BYTES_MAX) } } },
];

for (const { name, message } of TOO_LARGE) {
  Deno.test(`a message with too large a ${name} isn't sent`, async () => {
    await using a = new PeerNode({ name: "a" });
    await using b = new PeerNode({ name: "b" });
    const error = await assertPeerError(
      "refused",
      () => a.transport.call(b.contact, message, LONG_TIMEOUT_MS),
    );
    assertEquals([error.code, b.received.length], ["tooLarge", 0]);
  });
}

Deno.test("an address without a listener is unreachable", async () => {
  await using a = new PeerNode({ name: "a" });
  const gone = new PeerNode({ name: "b" });
  const { contact } = gone;
  await gone[Symbol.asyncDispose]();
  await assertPeerError("unreachable", () => a.transport.call(contact, PING, LONG_TIMEOUT_MS));
  await assertPeerError(
    "unreachable",
    () => a.transport.identify(contact.address, LONG_TIMEOUT_MS),
  );
});

for (
  const address of [
    "",
    "127.0.0.1",
    "x@127.0.0.1:1",
    "127.0.0.1:1/x",
    "127.0.0.1:1?",
    "a b:1",
    "[::1:1",
  ]
) {
  Deno.test(`the address "${address}" is never fetched`, async () => {
    await using a = new PeerNode({ name: "a" });
    const error = await assertPeerError(
      "unreachable",
      () => a.transport.identify(address, LONG_TIMEOUT_MS),
    );
    assert(error.message.endsWith("is not a valid address"), error.message);
  });
}

Deno.test("a handler that never returns causes a timeout", async () => {
  const never = Promise.withResolvers<never>();
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b", handler: () => never.promise });
  await a.transport.identify(b.address, LONG_TIMEOUT_MS);
  await assertPeerError("timeout", () => a.transport.call(b.contact, PING, 50));
  assertEquals(b.received.length, 1);
  never.reject(new PeerFault("late", ""));
});

for (const what of ["identify", "call"] as const) {
  Deno.test(`a peer that accepts connections but never responds causes a timeout for ${what}`, async () => {
    await using a = new PeerNode({ name: "a" });
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const address = `127.0.0.1:${listener.addr.port}`;
    await assertPeerError(
      "timeout",
      () =>
        what === "identify"
          ? a.transport.identify(address, 50)
          : a.transport.call({ id: "b".repeat(40), address }, PING, 50),
    );
  });
}

Deno.test("one caller's timeout does not abort a shared handshake", async () => {
  const gate = Promise.withResolvers<void>();
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b", checkCaller: () => gate.promise });
  const patient = a.transport.call(b.contact, PING, LONG_TIMEOUT_MS);
  await assertPeerError("timeout", () => a.transport.call(b.contact, PING, 20));
  gate.resolve();
  assertEquals(await patient, { data: PING.data });
  assertEquals(b.received.length, 1);
});

Deno.test("a call is not delivered to a different node at the address", async () => {
  await using a = new PeerNode({ name: "a" });
  await using b = new PeerNode({ name: "b" });
  const wrong = { id: "c".repeat(40), address: b.address };
  await assertPeerError("otherNode", () => a.transport.call(wrong, PING, LONG_TIMEOUT_MS));
  assertEquals(b.received, []);
});

Deno.test("a node that replaces another is detected during a session", async () => {
  await using a = new PeerNode({ name: "a" });
  const b = new PeerNode({ name: "b" });
  const { contact, port } = b;
  await a.transport.call(contact, PING, LONG_TIMEOUT_MS);
  await b[Symbol.asyncDispose]();
  await using c = new PeerNode({ name: "c", port });
  await assertPeerError("otherNode", () => a.transport.call(contact, PING, LONG_TIMEOUT_MS));
  assertEquals(c.received, []);
});

Deno.test("a restarted peer receives the call once, in a new session", async () => {
  await using a = new PeerNode({ name: "a" });
  const before = new PeerNode({ name: "b" });
  const { contact, port } = before;
  await a.transport.call(contact, PING, LONG_TIMEOUT_MS);
  await before[Symbol.asyncDispose]();
  // This call uses up the closed connection, which may still be in the pool. The session stays.
  await assertPeerError("unreachable", () => a.transport.call(contact, PING, LONG_TIMEOUT_MS));
  await using after = new PeerNode({ name: "b", port });
  // The "unknownSession" response arrives while a body of this size is still being sent.
  const large = { ...PING, body: patternBytes(PEER_BODY_BYTES_MAX) };
  await Promise.all(Array.from({ length: 20 }, async () => {
    assertEquals((await a.transport.call(contact, large, LONG_TIMEOUT_MS)).data, PING.data);
  }));
  assertEquals(after.received.length, 20);
});

Deno.test("a session is renewed before it expires, or when the receiver reports it expired", async () => {
  let hellos = 0;
  const timers = { a: new TestTimers(), b: new TestTimers() };
  const checkCaller = () => Promise.resolve(void hellos++);
  await using a = new PeerNode({ name: "a", timers: timers.a });
  await using b = new PeerNode({ name: "b", timers: timers.b, checkCaller });
  const call = () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS);
  await call();
  await call();
  assertEquals(hellos, 1);
  timers.a.skip(PEER_SESSION_MS_MAX);
  await call();
  assertEquals(hellos, 2);
  timers.b.skip(PEER_SESSION_MS_MAX + 1);
  await call();
  assertEquals([hellos, b.received.length], [3, 4]);
});

Deno.test("clock skew of several hours has no effect", async () => {
  const timers = new TestTimers();
  timers.skip(7 * 3_600_000);
  await using a = new PeerNode({ name: "a", timers });
  await using b = new PeerNode({ name: "b" });
  assertEquals(await a.transport.call(b.contact, PING, LONG_TIMEOUT_MS), { data: PING.data });
  assertEquals(await b.transport.call(a.contact, PING, LONG_TIMEOUT_MS), { data: PING.data });
});

for (const [ours, theirs] of [["wrong", undefined], [undefined, "wrong"]] as const) {
  Deno.test(`authentication fails from the ${ours ?? "right"} secret to the ${theirs ?? "right"} secret`, async () => {
    await using a = new PeerNode({ name: "a", ...(ours && { secret: ours }) });
    await using b = new PeerNode({ name: "b", ...(theirs && { secret: theirs }) });
    await assertPeerError("stranger", () => a.transport.identify(b.address, LONG_TIMEOUT_MS));
    await assertPeerError("stranger", () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS));
    assertEquals([b.received.length, b.endpoint.sessionCount], [0, 0]);
  });
}

Deno.test("an address that answers 503 is unreachable, and no secret is blamed", async () => {
  await using a = new PeerNode({ name: "a" });
  await using busy = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(null, { status: 503 }),
  );
  const address = `127.0.0.1:${busy.addr.port}`;
  const error = await assertPeerError(
    "unreachable",
    () => a.transport.identify(address, LONG_TIMEOUT_MS),
  );
  assertEquals(error.message, `${address} is not ready, and answers with status 503`);
});

Deno.test("a second process with the same node id is refused with the reason", async () => {
  await using first = new PeerNode({ name: "a", advertise: "10.0.0.7:9000" });
  await using copy = new PeerNode({ name: "a" });
  const error = await assertPeerError(
    "refused",
    () => copy.transport.identify(first.address, LONG_TIMEOUT_MS),
  );
  assertEquals(error.code, "duplicateId");
  assert(error.message.includes(first.address) && error.message.includes("10.0.0.7:9000"));
});

Deno.test("a node can call itself", async () => {
  await using a = new PeerNode({ name: "a" });
  assertEquals(await a.transport.identify(a.address, LONG_TIMEOUT_MS), a.contact);
});

Deno.test("a caller with different settings is refused, and the difference is named", async () => {
  await using a = new PeerNode({ name: "a", config: { replicas: 2, quorum: 2 } });
  await using b = new PeerNode({ name: "b", config: { replicas: 3, quorum: 2 } });
  const error = await assertPeerError(
    "refused",
    () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS),
  );
  assertEquals(error.code, "config");
  assert(error.message.endsWith("replicas is 3 on this node and 2 on yours"), error.message);
  assertEquals(b.received, []);
});

Deno.test("checkCaller receives the caller's description and can refuse it", async () => {
  const callers: unknown[] = [];
  await using a = new PeerNode({ name: "a", config: { replicas: 3 } });
  await using b = new PeerNode({
    name: "b",
    config: { replicas: 3 },
    checkCaller: (caller) => {
      callers.push(caller);
      return Promise.reject(new PeerFault("duplicateId", "it lives at 10.0.0.7:9000"));
    },
  });
  const error = await assertPeerError(
    "refused",
    () => a.transport.identify(b.address, LONG_TIMEOUT_MS),
  );
  assertEquals(error.code, "duplicateId");
  const { contact, self: { bootId } } = a;
  assertEquals(callers, [{
    contact,
    bootId,
    config: { replicas: 3 },
  }]);
});

Deno.test("disposal aborts the calls in flight and rejects later ones immediately", async () => {
  const never = Promise.withResolvers<never>();
  const delivered = Promise.withResolvers<void>();
  const a = new PeerNode({ name: "a" });
  await using b = new PeerNode({
    name: "b",
    handler: () => {
      delivered.resolve();
      return never.promise;
    },
  });
  const ended = assertPeerError(
    "unreachable",
    () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS),
  );
  await delivered.promise;
  await a[Symbol.asyncDispose]();
  await ended;
  await assertPeerError("unreachable", () => a.transport.call(b.contact, PING, LONG_TIMEOUT_MS));
  never.reject(new PeerFault("late", ""));
});

Deno.test("an internal error of the endpoint is reported locally and hidden from the caller", async () => {
  await using b = new PeerNode({ name: "b" });
  const request = new Request(`http://${b.address}/_zs3/peer`, { method: "POST" });
  Object.defineProperty(request, "headers", {
    get: () => {
      throw new Error("broken");
    },
  });
  const remote = { transport: "tcp", hostname: "127.0.0.1", port: 1 } as const;
  const response = await b.endpoint.handle(request, remote);
  assertEquals([response.status, await response.text()], [500, ""]);
  assertEquals(b.faults.map(String), ["Error: broken"]);
});
