/** Tests how every API applies policies to the reports of an untrusted proxy. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import {
  administrator,
  allow,
  type Endpoint,
  makeUser,
  policy,
  TestUser,
} from "../../support/clients/actions.ts";
import { adminClient } from "../../support/clients/minio_admin.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

const OUTSIDER = { "x-forwarded-for": "203.0.113.9" };

function openFrom(hostname: string, options = {}) {
  return openTestServer({ remoteAddr: { transport: "tcp", hostname, port: 4242 }, ...options });
}

/** Adds the headers after the request is signed, as a proxy does. */
function behindProxy(server: Endpoint, headers: Record<string, string>): Endpoint {
  return {
    clock: server.clock,
    fetch(request) {
      for (const [name, value] of Object.entries(headers)) request.headers.set(name, value);
      return server.fetch(request);
    },
  };
}

/** Returns a function that reads a public object whose policy has the condition. */
async function publish(server: Endpoint, Condition: object) {
  const admin = administrator(server);
  const grant = { ...allow("s3:GetObject", "arn:aws:s3:::bkt/*"), Principal: "*", Condition };
  await admin.s3("PUT", "/bkt");
  await admin.s3("PUT", "/bkt/a", "text");
  assertEquals((await admin.s3("PUT", "/bkt?policy", JSON.stringify(policy(grant)))).status, 204);
  return async (headers = {}) =>
    (await new TestUser(behindProxy(server, headers), undefined).s3("GET", "/bkt/a")).status;
}

Deno.test("a user's policy for the LAN holds in S3, IAM and MinIO's admin API", async () => {
  const server = await openFrom("192.168.1.2");
  await administrator(server).s3("PUT", "/bkt");
  const { keys } = await makeUser(server, "ann", {
    ...allow(["s3:*", "iam:ListUsers", "admin:ListUsers"]),
    Condition: { IpAddress: { "aws:SourceIp": "192.168.1.0/24" } },
  });
  const tryAll = async (headers: Record<string, string>) => {
    const proxy = behindProxy(server, headers);
    const user = new TestUser(proxy, keys);
    const codes = [
      (await user.s3("PUT", "/bkt/a", "text")).code,
      (await user.act("ListUsers")).code,
      await adminClient(proxy, keys)("GET list-users"),
    ];
    return codes.map((code) => code === "AccessDenied");
  };
  assertEquals(await tryAll({ "x-forwarded-for": "192.168.1.7" }), [false, false, false]);
  assertEquals(await tryAll(OUTSIDER), [true, true, true]);
  for (const { reason } of server.records.slice(-3)) assertMatch(reason, /--trusted-proxy/);
});

Deno.test("a policy that admits a CDN ignores the CDN's report", async () => {
  const cdn = { IpAddress: { "aws:SourceIp": "198.51.100.0/24" } };
  const read = await publish(await openFrom("198.51.100.1"), cdn);
  assertEquals([await read(OUTSIDER), await read({ "x-forwarded-for": "unknown" })], [200, 200]);
});

Deno.test("a reported scheme can take access away, but not give it", async () => {
  const secure = { Bool: { "aws:SecureTransport": "true" } };
  const overTls = await publish(await openFrom("10.0.0.2", { isTls: true }), secure);
  const plain = await openFrom("10.0.0.2");
  const overHttp = await publish(plain, secure);
  assertEquals([await overTls(), await overTls({ "x-forwarded-proto": "https" })], [200, 200]);
  assertEquals(await overTls({ "x-forwarded-proto": "http" }), 403);
  assertEquals(await overTls({ forwarded: "for=10.0.0.9;proto=http" }), 403);
  assertEquals(await overHttp({ "x-forwarded-proto": "https" }), 403);
  assertMatch(plain.records.at(-1).reason, /If 10.0.0.2 is your reverse proxy.* --trusted-proxy/);
  assertEquals(await overHttp(OUTSIDER), 403);
  assertNotMatch(plain.records.at(-1).reason, /--trusted-proxy/);
});

Deno.test("an unreadable report evades no block list, and matters to no other policy", async () => {
  const unreadable = { "x-forwarded-for": "unknown" };
  for (const trustedProxies of [[], ["10.0.0.2"]]) {
    const open = () => openFrom("10.0.0.2", { trustedProxies });
    const blocking = await publish(await open(), {
      NotIpAddress: { "aws:SourceIp": "203.0.113.0/24" },
    });
    assertEquals([await blocking(), await blocking(unreadable)], [200, 403]);
    const other = await publish(await open(), { Bool: { "aws:SecureTransport": "false" } });
    assertEquals(await other(unreadable), 200);
  }
});
