/**
 * Tests that unauthenticated, malformed, oversized and stalled requests to the peer port do not
 * affect a node.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { encodeFrame, FRAME_BYTES_MAX } from "../../src/cluster/transport/frame.ts";
import { PEER_HELLO_BYTES_MAX, PROTOCOLS } from "../../src/cluster/transport/hello.ts";
import { CALL_PATH, HELLO_PATH } from "../../src/cluster/transport/address.ts";
import { SEALED_FRAME_BYTES_MAX } from "../../src/cluster/transport/sealed_frame.ts";
import { sign, SIGNATURE_HEADER } from "../../src/cluster/transport/signature.ts";
import type { JsonObject } from "../../src/base/json.ts";
import { LONG_TIMEOUT_MS, PeerNode, testKey, TestTimers } from "../support/cluster/peer_node.ts";
import { exchange } from "../support/clients/raw_http.ts";
import { type SeededRandom, withSeed } from "../support/seed.ts";
import { PEER_READ_WHOLE_BYTES_MAX } from "../../src/cluster/transport/receive.ts";

const SHA256 = "0".repeat(64);
const PATHS = [HELLO_PATH, CALL_PATH];
const HURRY = 100;

/** Returns a header with a valid proof, whether or not it describes the body correctly. */
function headOf(
  path: string,
  words: readonly string[],
  bodyBytes: number,
  sha256 = SHA256,
): string {
  const purpose = path === HELLO_PATH ? "hello" : "call";
  const all = [...words, String(bodyBytes), sha256];
  return [...all, testKey().prove(purpose, [path, ...all])].join(" ");
}

function rawPost(path: string, head: string, bodyBytes: number, body = ""): string {
  return [
    `POST ${path} HTTP/1.1`,
    "Host: b",
    `${SIGNATURE_HEADER}: ${head}`,
    `Content-Length: ${bodyBytes}`,
    "",
    body,
  ].join("\r\n");
}

const HELLO = {
  protocols: { ...PROTOCOLS },
  id: "a".repeat(40),
  bootId: "1".repeat(32),
  nonce: "2".repeat(32),
  advertise: null,
  port: 1,
  config: {},
};

/** Obtains a session token from the node with a manually built hello. */
async function askToken(node: PeerNode): Promise<string> {
  const body = new TextEncoder().encode(JSON.stringify(HELLO));
  const { text } = sign(testKey(), "hello", [HELLO_PATH], [], body);
  const response = await post(node, HELLO_PATH, text, body);
  return (await response.json()).token;
}

function post(
  node: PeerNode,
  path: string,
  head: string | null,
  body: BodyInit | null,
): Promise<Response> {
  const headers = head === null ? {} : { [SIGNATURE_HEADER]: head };
  return fetch(`http://${node.address}${path}`, { method: "POST", headers, body });
}

/** A hello is refused with a status, and an authenticated call with an outcome and status 200. */
async function assertRefused(url: string, request: string, how: number | "broken"): Promise<void> {
  const outcome = /"outcome":"(\w+)"/;
  const answer = await exchange({ url }, request, how === "broken" ? outcome : /\r\n\r\n/);
  const found = [answer.split(" ")[1], outcome.exec(answer)?.[1]];
  assertEquals(found, how === "broken" ? ["200", how] : [String(how), undefined]);
}

for (const path of PATHS) {
  Deno.test(`an unauthenticated request is refused without waiting for its body at ${path}`, async () => {
    await using node = new PeerNode({ name: "b" });
    const url = `http://${node.address}`;
    for (const head of ["", "junk", `0 ${SHA256} ${SHA256}`, "x".repeat(5000)]) {
      const request = rawPost(path, head, 1_000_000_000, "some of it");
      assertMatch(await exchange({ url }, request, /^HTTP/), /^HTTP\/1\.1 403 /);
    }
    assertEquals([node.received.length, node.faults.length], [0, 0]);
  });

  Deno.test(`an authenticated request that declares an oversized body is refused at ${path}`, async () => {
    await using node = new PeerNode({ name: "b" });
    const url = `http://${node.address}`;
    const words = path === HELLO_PATH ? [] : [node.self.id, await askToken(node), "1"];
    const bodyBytes = (path === HELLO_PATH ? PEER_HELLO_BYTES_MAX : SEALED_FRAME_BYTES_MAX) + 1;
    const request = rawPost(path, headOf(path, words, bodyBytes), bodyBytes);
    await assertRefused(url, request, path === HELLO_PATH ? 403 : "broken");
    assertEquals(node.received.length, 0);
  });

  Deno.test(`a sender that stalls mid-request times out at ${path}`, async () => {
    await using node = new PeerNode({ name: "b", timers: new TestTimers(HURRY) });
    const url = `http://${node.address}`;
    const words = path === HELLO_PATH ? [] : [node.self.id, await askToken(node), "1"];
    for (const bodyBytes of [100, PEER_READ_WHOLE_BYTES_MAX + 1]) {
      if (path === HELLO_PATH && bodyBytes > PEER_HELLO_BYTES_MAX) continue;
      words.splice(2, 1, ...words.slice(2).map((counter) => String(Number(counter) + 1)));
      const request = rawPost(path, headOf(path, words, bodyBytes), bodyBytes, "half of it");
      await assertRefused(url, request, path === HELLO_PATH ? 408 : "broken");
    }
    assertEquals([node.received.length, node.faults.length], [0, 0]);
  });

  Deno.test(`a sender that disconnects mid-request leaks nothing at ${path}`, async () => {
    await using node = new PeerNode({ name: "b" });
    const words = path === HELLO_PATH ? [] : [node.self.id, await askToken(node), "1"];
    const connection = await Deno.connect({ hostname: "127.0.0.1", port: node.port });
    const request = rawPost(path, headOf(path, words, 3000), 3000, "half of it");
    await connection.write(new TextEncoder().encode(request));
    connection.close();
    await using a = new PeerNode({ name: "a" });
    assertEquals(await a.transport.identify(node.address, LONG_TIMEOUT_MS), node.contact);
    assertEquals([node.received.length, node.faults.length], [0, 0]);
  });

  for (const method of ["GET", "PUT", "DELETE", "OPTIONS"]) {
    Deno.test(`${method} is refused at ${path}`, async () => {
      await using node = new PeerNode({ name: "b" });
      const response = await fetch(`http://${node.address}${path}`, { method });
      assertEquals([response.status, await response.text()], [405, ""]);
    });
  }
}

Deno.test("stalled large requests never block small ones, and delay large ones only briefly", async () => {
  await using node = new PeerNode({ name: "b", timers: new TestTimers(HURRY) });
  await using a = new PeerNode({ name: "a" });
  const token = await askToken(node);
  const url = `http://${node.address}`;
  const greedy = Array.from({ length: 3 }, (_, at) => {
    const head = headOf(CALL_PATH, [node.self.id, token, String(at + 1)], FRAME_BYTES_MAX);
    return exchange({ url }, rawPost(CALL_PATH, head, FRAME_BYTES_MAX), /^HTTP/);
  });
  const message = { kind: "test.honest", data: { a: 1 } };
  assertEquals(await a.transport.call(node.contact, message, LONG_TIMEOUT_MS), { data: { a: 1 } });
  for (const answer of await Promise.all(greedy)) assertMatch(answer, /^HTTP\/1\.1 200 /);
  const large = { ...message, body: new Uint8Array(PEER_READ_WHOLE_BYTES_MAX) };
  assertEquals((await a.transport.call(node.contact, large, LONG_TIMEOUT_MS)).body, large.body);
  assertEquals(node.received.length, 2);
});

const WRONG_FIELDS: readonly JsonObject[] = [
  ...["", "a", "g".repeat(40), "A".repeat(40), "a".repeat(41), 1].map((id) => ({ id })),
  ...["", "1", 1].map((bootId) => ({ bootId })),
  ...["", null].map((nonce) => ({ nonce })),
  ...["", "a", "a:80/x", "u@a:80", 1, {}].map((advertise) => ({ advertise })),
  ...[0, -1, 65_536, 1.5, "80", null].map((port) => ({ port })),
  ...[null, [], "x"].map((config) => ({ config })),
];

Deno.test("malformed requests with a valid proof are refused and not logged as faults", async () => {
  await using node = new PeerNode({ name: "b" });
  const token = await askToken(node);
  const text = (value: string) => new TextEncoder().encode(value);
  const bodies = {
    "no frame": text("junk"),
    "no kind": encodeFrame({ data: {} }),
    "no data": encodeFrame({ kind: "test" }),
    "a kind that is no text": encodeFrame({ kind: 1, data: {} }),
    "data that is an array": encodeFrame({ kind: "test", data: [] }),
  };
  let counter = 0;
  for (const [name, body] of Object.entries(bodies)) {
    const words = [node.self.id, token, String(++counter)];
    const response = await post(
      node,
      CALL_PATH,
      sign(testKey(), "call", [CALL_PATH], words, body).text,
      body,
    );
    const answer = await response.text();
    assert(answer.includes('"code":"malformed"'), `${name}: ${answer}`);
  }
  const hellos = [
    ...["", "[]", JSON.stringify({ protocols: HELLO.protocols }), "null", "{"],
    ...WRONG_FIELDS.map((field) => JSON.stringify({ ...HELLO, ...field })),
  ];
  for (const hello of hellos) {
    const body = text(hello);
    const response = await post(
      node,
      HELLO_PATH,
      sign(testKey(), "hello", [HELLO_PATH], [], body).text,
      body,
    );
    assertEquals((await response.json()).code, "malformed", hello);
  }
  for (const wrong of ["0", "-1", "x", "1.5", "1e400", ""]) {
    const body = encodeFrame({ kind: "test", data: {} });
    const words = [node.self.id, token, wrong];
    const response = await post(
      node,
      CALL_PATH,
      sign(testKey(), "call", [CALL_PATH], words, body).text,
      body,
    );
    assert((await response.text()).includes('"outcome":"replayed"'), wrong);
  }
  assertEquals([node.received.length, node.faults.length], [0, 0]);
});

Deno.test("random input on both paths is refused, not delivered and not logged as a fault", async () => {
  await withSeed(import.meta.url, async (random) => {
    await using node = new PeerNode({ name: "b" });
    for (let count = 0; count < 300; count++) {
      const path = random.pick(PATHS);
      const response = await post(node, path, junkHead(random), random.bytes(random.below(200)));
      assertEquals([response.status, await response.text()], [403, ""]);
    }
    const { endpoint: { sessionCount }, received, faults } = node;
    assertEquals([sessionCount, received.length, faults.length], [0, 0, 0]);
  });
});

const JUNK_WORDS = [
  "b".repeat(40),
  "1",
  "0",
  "-1",
  "1e9",
  "99999999999999999999",
  SHA256,
  "é",
  "\t",
  "",
];

function junkHead(random: SeededRandom): string | null {
  if (random.oneIn(10)) return null;
  const words = Array.from({ length: random.below(9) }, () => random.pick(JUNK_WORDS));
  const blank = random.oneIn(8) ? "  " : " ";
  return words.join(blank).replaceAll("é", "\u00e9");
}
