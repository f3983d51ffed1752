/** Checks the rules that hold for every row of the table of `/_zs3/`. */

import { assertEquals } from "@std/assert";
import { createKeyring } from "../../src/api/auth/keyring.ts";
import { ENDPOINTS } from "../../src/api/own_paths.ts";
import { KEY_PAIRS, openTestServer } from "../support/clients/s3_client.ts";
import { expectFaults } from "../support/internal_errors.ts";

const COMMAND = { headers: { "x-zs3-command": "1" } };

/** Opens a node whose clients are on another machine. */
function openNode(operator = {}) {
  const cluster = { isReady: () => true, requireReady() {}, isPeerPath: () => false };
  return openTestServer({
    admin: { keyring: createKeyring(Object.values(KEY_PAIRS)), operator, cluster },
    testing: { recorder: { finish() {} } },
  });
}

Deno.test("only health is public, and ordinary users are admitted only to objects and their past", async () => {
  // The stand-in for the operator has no methods, so admitted requests fail.
  expectFaults(/TypeError/, / 500 InternalError/);
  const server = await openNode();
  const listAdmitted = async (who) => {
    const admitted = [];
    for (const { method, path } of ENDPOINTS) {
      const { status } = await server.as(who)(method, `/_zs3/${path}`, COMMAND);
      if (status !== 403) admitted.push(path);
    }
    return admitted;
  };
  assertEquals(await listAdmitted("anonymous"), ["health"]);
  assertEquals(await listAdmitted("writer"), [
    ...["health", "restore", "restore/jobs", "restore/cancel", "address", "folders", "permissions"],
    ...["public-access", "consequences"],
    ...["zip", "share", "move", "move/jobs", "move/cancel"],
    ...["restore/reach", "restore/list", "restore/moments", "restore/content"],
  ]);
});

Deno.test("a web page cannot make an administrator's browser change anything", async () => {
  const send = (await openNode()).as("admin");
  for (const { method, path } of ENDPOINTS) {
    if (method === "GET" || path === "zip") continue;
    const reply = await send(method, `/_zs3/${path}`, { headers: { origin: "https://page.test" } });
    assertEquals(reply.status, 403, path);
  }
});

Deno.test("every endpoint refuses other methods, and is logged under its name", async () => {
  const server = await openNode();
  for (const { method, path, name } of ENDPOINTS) {
    const other = method === "GET" ? "POST" : "GET";
    const { status } = await server.as("admin")(other, `/_zs3/${path}`, COMMAND);
    assertEquals([status, server.records.at(-1).operation], [405, name], path);
  }
});

Deno.test("a single server has no endpoints of a node", async () => {
  const { status, text } = await (await openTestServer()).as("admin")("GET", "/_zs3/peers");
  assertEquals([status, JSON.parse(text)], [404, {
    error: "There is no such admin endpoint.",
    code: "NoSuchKey",
  }]);
});

Deno.test("every endpoint reports an error as JSON, with S3's code", async () => {
  const send = (await openNode()).as("admin");
  for (const { path } of ENDPOINTS) {
    const { status, text } = await send("PUT", `/_zs3/${path}`, COMMAND);
    assertEquals(Object.keys(JSON.parse(text)), ["error", "code"], `${path}: ${status}`);
  }
});

Deno.test("a repair needs an object and an explicit choice", async () => {
  const calls = [];
  const send = (await openNode({ resolveDamage: (...call) => calls.push(call) })).as("admin");
  const repair = async (query) => (await send("POST", `/_zs3/repair?${query}`, COMMAND)).status;
  for (
    const query of [
      "bucket=bkt&key=a",
      "bucket=bkt&key=a&keep=both",
      "bucket=bkt&keep=file",
      "bucket=.zs3&key=a&keep=file",
    ]
  ) {
    assertEquals(await repair(query), 400, query);
  }
  assertEquals(await repair("bucket=bkt&key=a%20%2Bb&keep=copy"), 200);
  assertEquals(calls, [[{ bucket: "bkt", key: "a +b" }, "copy"]]);
});
