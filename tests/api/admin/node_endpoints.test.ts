/** Tests a node's admin and peer endpoints, which are all that it serves before it has joined. */

import { assertEquals, assertMatch } from "@std/assert";
import { createKeyring, DEFAULT_KEY_PAIR } from "../../../src/api/auth/keyring.ts";
import type { ClusterView } from "../../../src/api/admin/node_endpoints.ts";
import type { OperatorView } from "../../../src/api/admin/operator_endpoints.ts";
import { notReady } from "../../../src/cluster/members/unavailable.ts";
import { isPeerPath } from "../../../src/cluster/transport/address.ts";
import type { Contact } from "../../../src/cluster/transport/transport.ts";
import { VERSION } from "../../../src/base/version.ts";
import {
  KEY_PAIRS,
  type Message,
  openTestServer,
  type Who,
} from "../../support/clients/s3_client.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const ID = "0123456789abcdef0123456789abcdef01234567";
const OTHER: Contact = { id: "f".repeat(40), address: "[::1]:9001" };
const HASH = "ab".repeat(32);

class FakeView implements ClusterView {
  readonly id = ID;
  hasJoined = true;
  readonly isPeerPath = isPeerPath;
  /** The hashes whose providers were requested. */
  readonly asked: string[] = [];
  findProviders: () => Promise<readonly Contact[]> = () => Promise.resolve([OTHER]);

  readonly answerPeer: ClusterView["answerPeer"] = async (request, { remoteAddr }) =>
    new Response(`peer ${await request.text()} from ${remoteAddr.port}`);

  isReady() {
    return this.hasJoined;
  }

  requireReady() {
    if (!this.hasJoined) throw notReady();
  }

  isDegraded() {
    return false;
  }

  peers() {
    return [
      { id: ID, address: "127.0.0.1:9000", silentMs: 322, state: "settled" },
      { ...OTHER, silentMs: undefined, state: "voting" },
    ];
  }

  providers(hash: string): Promise<readonly Contact[]> {
    this.asked.push(hash);
    return this.findProviders();
  }

  checkStop(name: string) {
    return Promise.resolve({
      obstacles: name === OTHER.address ? [] : ["a reason"],
      checked: ["a check"],
    });
  }

  remove({ name }) {
    this.asked.push(name);
    return Promise.resolve({ removed: OTHER.id });
  }
}

/** Opens a test node. All requests appear to come from `hostname`. */
async function openNode(hostname = "127.0.0.1", usesDefaultKeys = true) {
  const view = new FakeView();
  const keyring = createKeyring([...Object.values(KEY_PAIRS), DEFAULT_KEY_PAIR]);
  const server = await openTestServer({
    usesDefaultKeys,
    admin: { keyring, cluster: view, operator: {} as OperatorView },
    remoteAddr: { transport: "tcp", hostname, port: 4242 },
    websiteDomains: ["web.test"],
  });
  const { records, faults } = server;
  const send = async (
    method: string,
    target: string,
    who: Who = "anonymous",
    message: Message = {},
  ) => {
    const headers = server.headers(who, method, target, message);
    const url = `http://${message.host ?? "localhost:9000"}${target}`;
    const request = new Request(url, { method, headers, body: message.body ?? null });
    return await server.fetch(request);
  };
  return { view, server, records, faults, send };
}

const PAGES: readonly (readonly [target: string, json: unknown])[] = [
  ["/_zs3/ping", { id: ID, version: VERSION, state: "ready", health: "ok" }],
  ["/_zs3/peers", [
    { id: ID, address: "127.0.0.1:9000", lastSeen: "2026-01-02T03:04:04.678Z", state: "settled" },
    { ...OTHER, lastSeen: null, state: "voting" },
  ]],
  [`/_zs3/providers/${HASH}`, { hash: HASH, providers: [OTHER] }],
  [`/_zs3/providers/${HASH.toUpperCase()}?x=y`, { hash: HASH, providers: [OTHER] }],
];

for (const [target, json] of PAGES) {
  Deno.test(`${target} is open to local clients with the default credentials, before and after the node joins`, async () => {
    const { view, send } = await openNode();
    for (const isReady of [true, false]) {
      view.hasJoined = isReady;
      const response = await send("GET", target);
      const { status, headers } = response;
      assertEquals([status, headers.get("content-type")], [200, "application/json"]);
      assertMatch(headers.get("x-amz-request-id") ?? "", /^[0-9A-F]{16}$/);
      const text = await response.text();
      assertEquals(text.endsWith("\n"), true);
      const expected = target === "/_zs3/ping" && !isReady
        ? { ...json as object, state: "joining" }
        : json;
      assertEquals(JSON.parse(text), expected);
      const head = await send("HEAD", target);
      assertEquals([head.status, await head.text()], [200, ""]);
    }
  });
}

const REFUSED: readonly (readonly [
  method: string,
  target: string,
  status: number,
  error: string,
  allow?: string,
])[] = [
  ["GET", "/_zs3/none", 404, "There is no such admin endpoint."],
  ["GET", "/_zs3/", 404, "There is no such admin endpoint."],
  ["POST", "/_zs3/hello/", 404, "There is no such admin endpoint."],
  ["GET", "/_zs3/providers/", 400, "The hash must be a BLAKE3 hash of 64 hex digits."],
  ["GET", `/_zs3/providers/${HASH}0`, 400, "The hash must be a BLAKE3 hash of 64 hex digits."],
  [
    "GET",
    `/_zs3/providers/${"xy".repeat(32)}`,
    400,
    "The hash must be a BLAKE3 hash of 64 hex digits.",
  ],
  ...["/_zs3/ping", "/_zs3/peers", `/_zs3/providers/${HASH}`].flatMap((target) =>
    ["POST", "PUT", "DELETE", "OPTIONS"].map((method) =>
      [
        method,
        target,
        405,
        "The specified method is not allowed against this resource.",
        "GET, HEAD",
      ] as const
    )
  ),
  ...["/_zs3/hello", "/_zs3/peer"].map((target) =>
    [
      "GET",
      target,
      405,
      "The specified method is not allowed against this resource.",
      "POST",
    ] as const
  ),
];

for (const [method, target, status, error, allow] of REFUSED) {
  Deno.test(`${method} ${target} is ${status}`, async () => {
    const { view, send, faults } = await openNode();
    const response = await send(method, target);
    assertEquals([response.status, response.headers.get("allow")], [status, allow ?? null]);
    assertEquals(response.headers.get("content-type"), "application/json");
    assertEquals((await response.json()).error, error);
    assertEquals([view.asked, faults], [[], []]);
  });
}

const STRANGERS: Record<string, { hostname?: string; hasOwnKeys?: true; message: Message }> = {
  "a local client of a node with its own credentials": { hasOwnKeys: true, message: {} },
  "another machine": { hostname: "203.0.113.1", message: {} },
  "a client of a proxy on this machine": {
    message: { headers: { "x-forwarded-for": "203.0.113.1" } },
  },
  "a web page that uses DNS rebinding": {
    hasOwnKeys: true,
    message: { host: "evil.example:9000" },
  },
};

for (const [who, { hostname, hasOwnKeys, message }] of Object.entries(STRANGERS)) {
  Deno.test(`${who} needs administrator credentials for a node's admin endpoints`, async () => {
    const { view, send, records } = await openNode(hostname, !hasOwnKeys);
    for (const [target] of PAGES) {
      for (const key of ["writer", "reader", "alice", "anonymous"] as const) {
        const refused = await send("GET", target, key, message);
        assertEquals(refused.status, 403);
        const expected = key === "anonymous" ? /needs valid credentials/ : /^Access Denied\.$/;
        assertMatch((await refused.json()).error, expected);
        assertEquals((await send("HEAD", target, key, message)).status, 403);
      }
      assertEquals(view.asked, []);
      assertEquals((await send("GET", target, "admin", message)).status, 200);
      assertEquals(records.at(-1)?.accessKeyId, "ADMINKEY");
      view.asked.length = 0;
    }
  });
}

Deno.test("a node is removed by an administrator's command, not by a web page", async () => {
  const { view, send } = await openNode();
  const target = `/_zs3/nodes/drain?node=${encodeURIComponent(OTHER.address)}`;
  assertEquals((await send("GET", target)).status, 405);
  assertEquals((await send("POST", target)).status, 403);
  const headers = { "x-zs3-command": "1" };
  for (const who of ["anonymous", "writer"] as const) {
    assertEquals((await send("POST", target, who, { headers })).status, 403);
  }
  assertEquals(view.asked, []);
  const response = await send("POST", target, "admin", { headers });
  assertEquals(await response.json(), { removed: OTHER.id });
  assertEquals(view.asked, [OTHER.address]);
});

Deno.test("only an administrator adds users, and only those of a node with the same secret", async () => {
  const { send } = await openNode();
  const lists = { users: [], groups: [], roles: [], policies: [], providers: [] };
  const add = async (who, identities) => {
    const message = { headers: { "x-zs3-command": "1" }, body: JSON.stringify({ identities }) };
    const response = await send("POST", "/_zs3/nodes/add-users", who, message);
    return `${response.status} ${(await response.json()).error}`;
  };
  assertMatch(await add("writer", lists), /^403/);
  assertMatch(await add("admin", { ...lists, users: 1 }), /^400 identities must be/);
  const foreign = { ...lists, dataKey: { salt: "a", sealed: "b" } };
  assertMatch(await add("admin", foreign), /^400 .* a secret that this node does not have/);
});

Deno.test("safe-to-stop answers an administrator, once the node has joined", async () => {
  const { view, send } = await openNode("203.0.113.1");
  const ask = (node, who) => send("GET", `/_zs3/nodes/safe-to-stop?node=${node}`, who);
  assertEquals((await ask("a", "writer")).status, 403);
  assertEquals(await (await ask("a", "admin")).json(), {
    isSafe: false,
    obstacles: ["a reason"],
    checked: ["a check"],
  });
  const safe = await ask(encodeURIComponent(OTHER.address), "admin");
  assertEquals(await safe.json(), { isSafe: true, obstacles: [], checked: ["a check"] });
  view.hasJoined = false;
  assertEquals((await ask("a", "admin")).status, 503);
});

Deno.test("a request for the node list is rejected if its signature is wrong or expired", async () => {
  const { server, send } = await openNode("203.0.113.1");
  const target = server.presign("admin", "GET", "/_zs3/peers");
  assertEquals((await send("GET", target)).status, 200);
  assertEquals(
    (await send("GET", target.replace(/.$/, (digit) => digit === "0" ? "1" : "0"))).status,
    403,
  );
  server.clock.nowMs += 901_000;
  assertEquals((await send("GET", target)).status, 403);
});

Deno.test("peer requests reach the peer endpoint before and after joining, and are not logged", async () => {
  const { view, send, records } = await openNode();
  for (const isReady of [true, false]) {
    view.hasJoined = isReady;
    for (const target of ["/_zs3/hello", "/_zs3/peer"]) {
      const response = await send("POST", target, "anonymous", { body: "hi" });
      assertEquals(await response.text(), "peer hi from 4242");
    }
  }
  assertEquals(records, []);
});

Deno.test("S3 is unavailable until the node has joined, and the store determines health", async () => {
  const { view, send, server } = await openNode();
  view.hasJoined = false;
  for (const target of ["/", "/bkt", "/bkt/key"]) {
    const response = await send("GET", target, "admin");
    assertEquals([response.status, response.headers.get("retry-after")], [503, "1"], target);
    assertMatch(
      await response.text(),
      /<Code>ServiceUnavailable<\/Code><Message>This node is joining/,
    );
    assertEquals((await send("HEAD", target)).status, 503);
  }
  assertEquals((await send("PUT", "/bkt", "admin")).status, 503);
  assertEquals(server.records.map(({ operation }) => operation), Array(7).fill(undefined));
  for (const target of ["/_zs3/health", "/minio/health/live", "/minio/health/ready"]) {
    assertEquals((await send("GET", target)).status, 200);
  }
  assertEquals(server.records.length, 10);
  view.hasJoined = true;
  assertEquals((await send("PUT", "/bkt", "admin")).status, 200);
  view.hasJoined = false;
  assertEquals((await send("GET", "/bkt", "admin")).status, 503);
});

Deno.test("the host name of a website serves no endpoint, and nothing until the node has joined", async () => {
  const { view, send, records } = await openNode();
  const message = { host: "site.web.test" };
  for (const target of ["/_zs3/status", "/_zs3/ping", "/_zs3/health", "/minio/health/live"]) {
    assertEquals((await send("GET", target, "admin", message)).status, 404);
  }
  assertEquals((await send("POST", "/_zs3/hello", "anonymous", message)).status, 405);
  assertEquals(records.map(({ operation }) => operation), Array(5).fill("Website"));
  view.hasJoined = false;
  assertEquals((await send("GET", "/", "anonymous", message)).status, 503);
});

Deno.test("a failing admin endpoint reveals no details and logs a fault", async () => {
  expectFaults(/fell off/, /Providers - 500/);
  const { view, send, faults } = await openNode();
  const fault = new Error("disk /dev/sda1 fell off");
  view.findProviders = () => Promise.reject(fault);
  const response = await send("GET", `/_zs3/providers/${HASH}`);
  const { error } = await response.json();
  assertEquals([response.status, error.includes("internal error")], [500, true]);
  assertEquals(faults[0], fault);
});

Deno.test("an admin request produces one log record", async () => {
  const { send, records } = await openNode();
  await send("GET", "/_zs3/ping");
  await send("GET", "/_zs3/none");
  await send("GET", `/_zs3/providers/${HASH}`);
  const told = records.map(({ operation, status, errorCode }) => [operation, status, errorCode]);
  assertEquals(told, [
    ["Ping", 200, undefined],
    [undefined, 404, "NoSuchKey"],
    ["Providers", 200, undefined],
  ]);
});
