/**
 * Tests the parts of the peer protocol that need no network: keys, addresses, frames and settings.
 */

import { assert, assertEquals, assertThrows } from "@std/assert";
import { isAddress, joinAddress } from "../../../src/cluster/transport/address.ts";
import {
  type ClusterSecret,
  deriveClusterKey,
} from "../../../src/cluster/transport/cluster_key.ts";
import {
  decodeFrame,
  encodeFrame,
  PEER_BODY_BYTES_MAX,
  PEER_JSON_BYTES_MAX,
} from "../../../src/cluster/transport/frame.ts";
import { checkConfig, checkProtocols } from "../../../src/cluster/transport/hello.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import type { JsonObject } from "../../../src/base/json.ts";
import { patternBytes } from "../../support/bytes.ts";

const SECRETS: readonly ClusterSecret[] = [
  { kind: "secret", secret: "a" },
  { kind: "secret", secret: "b" },
  { kind: "secret", secret: '["a","b"]' },
  { kind: "rootKeyPair", accessKeyId: "a", secretKey: "b" },
  { kind: "rootKeyPair", accessKeyId: "b", secretKey: "b" },
  { kind: "rootKeyPair", accessKeyId: "a", secretKey: "c" },
  { kind: "rootKeyPair", accessKeyId: 'a","b', secretKey: "b" },
];

Deno.test("key derivation is deterministic and differs for each secret", () => {
  const proofs = () => SECRETS.map((secret) => deriveClusterKey(secret).prove("hello", []));
  assertEquals(proofs(), proofs());
  assertEquals(new Set(proofs()).size, SECRETS.length);
});

Deno.test("the cluster key is derived with scrypt, which slows offline guessing", () => {
  // The expected value was computed in Python with hmac.new(hashlib.scrypt(material, salt=salt,
  // n=16384, r=8, p=1, dklen=32), facts, "sha256").
  const pair = { kind: "rootKeyPair", accessKeyId: "admin", secretKey: "a secret" } as const;
  assertEquals(
    deriveClusterKey(pair).prove("beacon", ["fact"]),
    "efbc13cff371439f9faa7e07d8800f6c72fb10d5a20a6a162f6653d260cfc55e",
  );
});

Deno.test("printing a key reveals nothing", () => {
  const key = deriveClusterKey({ kind: "secret", secret: "tell-tale" });
  assertEquals(Deno.inspect(key), "ProofKey {}");
  assertEquals(JSON.stringify(key), "{}");
});

Deno.test("an empty secret is refused", () => {
  assertThrows(() => deriveClusterKey({ kind: "secret", secret: "" }), RangeError);
  const pair = { kind: "rootKeyPair", accessKeyId: "a", secretKey: "" } as const;
  assertThrows(() => deriveClusterKey(pair), RangeError);
});

Deno.test("a MAC is valid only for its purpose and fields", () => {
  const key = deriveClusterKey({ kind: "secret", secret: "a" });
  const proof = key.prove("call", ["a", "bc"]);
  assert(key.isProof(proof, "call", ["a", "bc"]));
  for (const facts of [[], ["a"], ["ab", "c"], ["abc"], ["a", "bc", ""], ["bc", "a"]]) {
    assert(!key.isProof(proof, "call", facts), facts.join());
  }
  assert(!key.isProof(proof, "reply", ["a", "bc"]));
  assert(!key.isProof(proof.toUpperCase(), "call", ["a", "bc"]));
  assert(!key.isProof("", "call", ["a", "bc"]));
  assert(!key.isProof(`${proof}0`, "call", ["a", "bc"]));
});

const ADDRESSES = ["localhost:9000", "10.0.0.1:1", "a-b.example:65535", "node_1:80", "[::1]:9000"];
const NO_ADDRESSES = [
  ...[
    "",
    ":80",
    "a",
    "a:",
    "a:0",
    "a:00080",
    "a:65536",
    "a:1e3",
    "a:80 ",
    " a:80",
    "a:80\n",
    "a:80/",
  ],
  ...["http://a:80", "u@a:80", "u:p@a:80", "a:80?x", "a:80#x", "a/b:80", "a\\b:80", "a%2fb:80"],
  ...[
    "::1:80",
    "[::1]",
    "[::1:80",
    "[::g]:80",
    "[fe80::1%25eth0]:80",
    "1.2.3.4.5:80",
    "-a:80",
    "é:80",
  ],
  `${"a".repeat(254)}:80`,
];

Deno.test("an address is a host and a port", () => {
  for (const address of ADDRESSES) assert(isAddress(address), address);
  for (const address of NO_ADDRESSES) assert(!isAddress(address), address);
});

Deno.test("joinAddress brackets IPv6 and unmaps IPv4-mapped addresses", () => {
  assertEquals(joinAddress("10.0.0.1", 9000), "10.0.0.1:9000");
  assertEquals(joinAddress("fd00::2", 9000), "[fd00::2]:9000");
  assertEquals(joinAddress("::ffff:10.0.0.1", 9000), "10.0.0.1:9000");
});

Deno.test("a frame survives a round trip", () => {
  for (const json of [{}, { a: 1, b: ["é", null] }] satisfies JsonObject[]) {
    for (const body of [undefined, patternBytes(1), patternBytes(1000)]) {
      assertEquals(decodeFrame(encodeFrame(json, body)), { json, body });
    }
  }
});

Deno.test("a frame is decoded from a view into a larger buffer", () => {
  const frame = encodeFrame({ a: 1 }, patternBytes(3));
  const around = new Uint8Array(frame.length + 10);
  around.set(frame, 5);
  const read = decodeFrame(around.subarray(5, 5 + frame.length));
  assertEquals(read, { json: { a: 1 }, body: patternBytes(3) });
});

function frameOf(jsonBytes: number, rest: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(4 + rest.length);
  new DataView(bytes.buffer).setUint32(0, jsonBytes);
  bytes.set(rest, 4);
  return bytes;
}

const NO_FRAMES: readonly { readonly name: string; readonly bytes: Uint8Array<ArrayBuffer> }[] = [
  { name: "nothing", bytes: new Uint8Array() },
  { name: "half a length", bytes: new Uint8Array(3) },
  { name: "no JSON", bytes: new Uint8Array(4) },
  { name: "less JSON than it says", bytes: frameOf(3, new TextEncoder().encode("{}")) },
  { name: "the most that a length can say", bytes: frameOf(0xffff_ffff, new Uint8Array(8)) },
  { name: "JSON that isn't", bytes: frameOf(2, new TextEncoder().encode("{x")) },
  { name: "an array", bytes: frameOf(2, new TextEncoder().encode("[]")) },
  { name: "null", bytes: frameOf(4, new TextEncoder().encode("null")) },
  { name: "no UTF-8", bytes: frameOf(4, Uint8Array.of(0x7b, 0xff, 0x7d, 0x20)) },
  { name: "a byte order mark", bytes: frameOf(5, Uint8Array.of(0xef, 0xbb, 0xbf, 0x7b, 0x7d)) },
  {
    name: "too large a body",
    bytes: frameOf(
      2,
      new Uint8Array(PEER_BODY_BYTES_MAX + 3).fill(0x7b, 0, 1).fill(0x7d, 1, 2),
    ),
  },
  {
    name: "too much JSON",
    bytes: frameOf(
      PEER_JSON_BYTES_MAX + 1,
      new Uint8Array(PEER_JSON_BYTES_MAX + 1).fill(0x20).fill(0x7b, 0, 1).fill(0x7d, 1, 2),
    ),
  },
];

for (const { name, bytes } of NO_FRAMES) {
  Deno.test(`a malformed frame is rejected: ${name}`, () => {
    const fault = assertThrows(() => decodeFrame(bytes), PeerFault);
    assertEquals(fault.code, "malformed");
  });
}

for (
  const { theirs, fits } of [
    { theirs: { oldest: 2, newest: 2 }, fits: true },
    { theirs: { oldest: 1, newest: 9 }, fits: true },
    { theirs: { oldest: 4, newest: 9 }, fits: false },
    { theirs: { oldest: 1, newest: 1 }, fits: false },
    // A node that declares no protocol versions.
    { theirs: undefined, fits: false },
  ]
) {
  Deno.test(`protocol compatibility of versions 2 to 3 with ${JSON.stringify(theirs)}`, () => {
    const hello = theirs === undefined ? {} : { protocols: theirs };
    const check = () => checkProtocols(hello, "a:1", { oldest: 2, newest: 3 });
    if (fits) check();
    else assertEquals(assertThrows(check, PeerFault).code, "protocol");
  });
}

const CONFIGS: readonly {
  readonly ours: JsonObject;
  readonly theirs: JsonObject;
  message?: string;
}[] = [
  { ours: {}, theirs: {} },
  { ours: { a: 1, b: 2 }, theirs: { b: 2, a: 1 } },
  { ours: { a: 1 }, theirs: { a: 2 }, message: "a is 1 on this node and 2 on yours" },
  { ours: { a: 1 }, theirs: { a: "1" }, message: 'a is 1 on this node and "1" on yours' },
  { ours: { a: 1 }, theirs: {}, message: "a is 1 on this node and missing on yours" },
  { ours: {}, theirs: { a: null }, message: "a is missing on this node and null on yours" },
];

for (const { ours, theirs, message } of CONFIGS) {
  Deno.test(`configs ${JSON.stringify(ours)} and ${JSON.stringify(theirs)}`, () => {
    if (message === undefined) return checkConfig(ours, theirs);
    assertThrows(() => checkConfig(ours, theirs), PeerFault, message);
  });
}
