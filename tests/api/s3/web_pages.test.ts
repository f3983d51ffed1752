/**
 * The default credentials are public, so any web page can sign with them. These tests send requests
 * as browsers do for local and remote pages. The headers that identify a page are specified in
 * https://fetch.spec.whatwg.org/#origin-header and https://www.w3.org/TR/fetch-metadata/
 */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { openTestServer, type TestServer } from "../../support/clients/s3_client.ts";

const LOCAL_PAGES = [
  "http://localhost:3000",
  "https://localhost",
  "http://app.localhost:8080",
  "http://127.0.0.1:5173",
  "http://[::1]:3000",
];
const OTHER_PAGES = [
  "https://evil.example",
  "http://evil.example:9000",
  "http://localhost.evil.example",
  "http://127.0.0.1.evil.example:9000",
  "http://192.168.1.7:3000",
  "file://",
  "null",
];
const RULES = `<CORSConfiguration><CORSRule><AllowedMethod>PUT</AllowedMethod>
  <AllowedOrigin>https://app.example.com</AllowedOrigin></CORSRule></CORSConfiguration>`;

async function openWorld(domains: readonly string[] = []): Promise<TestServer> {
  const server = await openTestServer({ usesDefaultKeys: true, domains });
  const send = server.as("admin");
  await send("PUT", "/bkt");
  await send("PUT", "/bkt/key", { body: "secret" });
  return server;
}

for (const [pages, status] of [[LOCAL_PAGES, 200], [OTHER_PAGES, 403]] as const) {
  for (const origin of pages) {
    Deno.test(`a page from ${origin} gets ${status}`, async () => {
      const server = await openWorld();
      for (const path of ["/", "/bkt", "/bkt/key", "/missing/key"]) {
        const headers = { origin, "access-control-request-method": "PUT" };
        const reply = await server.as("anonymous")("OPTIONS", path, { headers });
        const allowed = reply.headers.has("access-control-allow-origin");
        assertEquals([reply.status, allowed], [status, status === 200], path);
      }
      const got = await server.as("admin")("GET", "/bkt/key", { headers: { origin } });
      const allowed = got.headers.has("access-control-allow-origin");
      assertEquals([got.status, allowed], [status, status === 200]);
    });
  }
}

Deno.test("a cross-site form, which needs no preflight, cannot delete objects", async () => {
  const server = await openWorld();
  const body = "<Delete><Object><Key>key</Key></Object></Delete>";
  const target = server.presign("admin", "POST", "/bkt?delete");
  const post = (headers: Record<string, string>) =>
    server.as("anonymous")("POST", target, {
      body,
      headers: { "content-type": "text/plain", ...headers },
    });
  assertEquals((await post({ origin: "https://evil.example" })).code, "AccessDenied");
  assertEquals((await post({ origin: "null" })).code, "AccessDenied");
  const hidden = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
  assertEquals((await post(hidden)).code, "AccessDenied");
  assertEquals((await server.as("admin")("HEAD", "/bkt/key")).status, 200);
  assertEquals((await post({ origin: "http://localhost:3000" })).status, 200);
  assertEquals((await server.as("admin")("HEAD", "/bkt/key")).status, 404);
});

Deno.test("another site can link to an object and show it, but not load it as a script", async () => {
  const server = await openWorld();
  const get = async (headers: Record<string, string>) => {
    const target = server.presign("admin", "GET", "/bkt/key");
    return (await server.as("anonymous")("GET", target, { headers })).status;
  };
  const embedded = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors" };
  assertEquals(await get(embedded), 403);
  const statuses = { image: 200, audio: 200, video: 200, script: 403, style: 403, empty: 403 };
  for (const [destination, status] of Object.entries(statuses)) {
    assertEquals(await get({ ...embedded, "sec-fetch-dest": destination }), status, destination);
  }
  assertEquals(await get({ ...embedded, referer: "https://evil.example/" }), 403);
  assertEquals(await get({ ...embedded, referer: "http://127.0.0.1:3000/" }), 200);
  assertEquals(await get({ "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }), 200);
  assertEquals(await get({ "sec-fetch-site": "none", "sec-fetch-mode": "navigate" }), 200);
});

Deno.test("another site loads a script through a presigned URL only if it is public", async () => {
  const server = await openWorld();
  const script = { "sec-fetch-site": "cross-site", "sec-fetch-dest": "script" };
  for (const [acl, status] of [["private", 403], ["public-read", 200]] as const) {
    const headers = { "x-amz-acl": acl, "content-type": "text/javascript" };
    await server.as("admin")("PUT", "/bkt/app", { body: "1", headers });
    const target = server.presign("admin", "GET", "/bkt/app");
    const reply = await server.as("anonymous")("GET", target, { headers: script });
    assertEquals([reply.status, reply.headers.has("cross-origin-resource-policy")], [
      status,
      false,
    ]);
  }
});

Deno.test("another site cannot call an action through a link or an image", async () => {
  const send = (await openWorld()).as("admin");
  const target = "/?Action=GetCallerIdentity";
  for (const [mode, destination] of [["navigate", "iframe"], ["no-cors", "image"]]) {
    const headers = {
      "sec-fetch-site": "cross-site",
      "sec-fetch-mode": mode,
      "sec-fetch-dest": destination,
    };
    assertStringIncludes((await send("GET", target, { headers })).text, "only web pages from");
  }
});

Deno.test("a bucket's CORS rule admits the scripts of the pages that it names", async () => {
  const send = (await openWorld()).as("admin");
  await send("PUT", "/bkt?cors", { body: RULES.replace("PUT", "GET") });
  const script = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors" };
  const get = async (referer: string) =>
    (await send("GET", "/bkt/key", { headers: { ...script, referer } })).status;
  assertEquals(await get("https://app.example.com/page"), 200);
  assertEquals([await get("https://evil.example/"), await get("")], [403, 403]);
});

Deno.test("an object opened from another site's link cannot run scripts", async () => {
  const server = await openWorld();
  const policyOf = async (headers: Record<string, string>, type = "text/html") => {
    const target = server.presign("admin", "GET", `/bkt/key?response-content-type=${type}`);
    const reply = await server.as("anonymous")("GET", target, { headers });
    return [reply.status, reply.headers.get("content-security-policy")];
  };
  const link = { "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
  assertEquals(await policyOf(link), [200, "sandbox"]);
  assertEquals(await policyOf({ ...link, referer: "https://evil.example/" }), [200, "sandbox"]);
  assertEquals(await policyOf(link, "image/svg%2Bxml"), [200, "sandbox"]);
  assertEquals(await policyOf(link, "application/pdf"), [200, null]);
  assertEquals(await policyOf(link, "video/mp4"), [200, null]);
  // A page opened from this machine runs its scripts, but with an opaque origin.
  const opaque = [200, "sandbox allow-scripts allow-downloads allow-modals allow-popups"];
  assertEquals(await policyOf({ ...link, referer: "http://127.0.0.1:3000/" }), opaque);
  assertEquals(await policyOf({ ...link, "sec-fetch-site": "none" }), opaque);
  assertEquals(await policyOf({}), opaque);
  assertEquals(await policyOf({}, "image/png,text/html"), opaque);
  assertEquals(await policyOf({}, "image/png"), [200, null]);
});

Deno.test("only host names that no third party can control are accepted", async () => {
  const { as } = await openWorld(["s3.example.com"]);
  const statusOf = async (host: string) => (await as("admin")("GET", "/bkt/key", { host })).status;
  const own = ["localhost:9000", "127.0.0.1", "[::1]:9000", "192.168.1.7:9000", "minio:9000"];
  const local = ["box.local:9000", "host.docker.internal:9000", "s3.example.com"];
  const unregistrable = ["minio.storage.svc:9000", "minio.my-apps", "s3.app_default", "nas.lan."];
  const special = ["nas.home.arpa", "NAS.Home.Arpa.:9000", "nas.default.service.arpa", "a.onion"];
  for (
    const host of [...own, ...local, ...special, ...unregistrable, "minio.minio", "s3.backend"]
  ) {
    assertEquals(await statusOf(host), 200, host);
  }
  const foreign = ["evil.example:9000", "evil.example.:9000", "s3.example.com.evil.example"];
  const lookalikes = ["myhome.arpa", "home.arpa.evil.com", "1.2.ip6.arpa"];
  for (
    const host of [
      ...foreign,
      ...lookalikes,
      "minio.storage",
      "svc.evil.com",
      "evil.xn--p1ai",
      "my-app.COM",
    ]
  ) {
    assertEquals(await statusOf(host), 403, host);
  }
  assertEquals((await as("anonymous")("GET", "/_zs3/health", { host: "lb.example" })).status, 200);
});

Deno.test("a bucket's CORS rule admits the origins that it names", async () => {
  const server = await openWorld();
  const send = server.as("admin");
  assertEquals((await send("PUT", "/bkt?cors", { body: RULES })).status, 200);
  const put = async (origin: string) =>
    (await send("PUT", "/bkt/key", { body: "x", headers: { origin } })).status;
  assertEquals(await put("https://app.example.com"), 200);
  assertEquals(await put("https://evil.example"), 403);
});

Deno.test("an uploaded page cannot install a service worker through a presigned URL", async () => {
  const server = await openTestServer();
  const admin = server.as("admin");
  const anybody = server.as("anonymous");
  await admin("PUT", "/bkt");
  await admin("PUT", "/bkt/worker.js", { body: "1" });
  const link = server.presign("admin", "GET", "/bkt/worker.js");
  const headers = { "service-worker": "script" };
  assertEquals((await anybody("GET", link)).status, 200);
  assertEquals((await anybody("GET", link, { headers })).code, "AccessDenied");
  // Public sites may use service workers.
  await admin("PUT", "/bkt/worker.js?acl", { headers: { "x-amz-acl": "public-read" } });
  assertEquals((await anybody("GET", "/bkt/worker.js", { headers })).status, 200);
});

Deno.test("a refusal advises a CORS rule only where one would help", async () => {
  const send = (await openWorld()).as("admin");
  const headers = { origin: "https://app.example.com" };
  assertStringIncludes((await send("GET", "/bkt/key", { headers })).text, "Add a CORS rule");
  const { status, text } = await send("GET", "/_zs3/metrics", { headers });
  assertEquals([status, text.includes("Add a CORS rule")], [403, false]);
});
