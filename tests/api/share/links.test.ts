/** Tests the links that the server signs: what they open, what they refuse and when they end. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { addMember } from "../../../src/api/access/member_users.ts";
import { RequestGate } from "../../../src/api/admission/request_gate.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import {
  administrator,
  allow,
  makeUser,
  policy,
  sessionOf,
  TestUser,
} from "../../support/clients/actions.ts";
import { KEY_PAIRS, openTestServer, textOf } from "../../support/clients/s3_client.ts";

const DAY = 86_400;
const FILES = ["report/index.html", "report/a.css", "report/sub/b.txt", "report2/secret", "secret"];
const READ = allow(["s3:GetObject", "s3:ListBucket"]);

async function openWorld(options = {}) {
  const server = await openTestServer(options);
  const admin = administrator(server);
  await admin.s3("PUT", "/web");
  for (const key of FILES) {
    await admin.s3("PUT", `/web/${key}`, `text of ${key}`, { "content-type": "text/html" });
  }
  const ask = (user: TestUser, path: string, seconds = 14 * DAY) =>
    user.s3("POST", "/_zs3/share", JSON.stringify({ bucket: "web", path, seconds }), {
      "x-zs3-command": "1",
    });
  const create = async (...question: Parameters<typeof ask>) => {
    const { status, text } = await ask(...question);
    assertEquals(status, 200, text);
    const link = JSON.parse(text);
    const base = link.path.replace(/[^/]*$/, "");
    return { ...link, base, token: base.split("/")[3] };
  };
  const visit = server.as("anonymous");
  const get = (path: string, headers = {}) => visit("GET", path, { headers });
  const statusOf = async ({ path }) => (await get(path)).status;
  return { server, admin, ask, create, visit, get, statusOf };
}

Deno.test("a link opens index.html and the files around it, as ordinary reads", async () => {
  const { server, admin, create, get, visit } = await openWorld();
  const { path, base } = await create(admin, "report/");
  assertEquals(path, `${base}index.html`);
  assertEquals((await get(base)).text, "text of report/index.html");
  assertEquals((await get(`${base}sub/b.txt`)).text, "text of report/sub/b.txt");
  // Pages append a query to their assets, and a proxy may ask for a password of its own.
  const { text, headers } = await get(`${base}a.css?v=3&acl&response-content-type=text/css`, {
    authorization: "Basic YTpi",
  });
  assertEquals([text, headers.get("content-type")], ["text of report/a.css", "text/html"]);
  const { operation, bucket, key, accessKeyId } = server.records.at(-1);
  assertEquals([operation, bucket, key, accessKeyId], [
    "GetObject",
    "web",
    "report/a.css",
    "ADMINKEY",
  ]);
  assertEquals(headers.get("referrer-policy"), "no-referrer");
  assertEquals(headers.get("cache-control"), "private, no-cache");
  assertEquals(headers.get("content-security-policy"), null);
  assertEquals((await get(`${base}a.css`, { "if-none-match": headers.get("etag") })).status, 304);
  assertEquals((await get(path, { range: "bytes=0-3" })).text, "text");
  assertEquals((await visit("HEAD", path)).headers.get("content-length"), "25");
  assertEquals((await get(`${base}absent`)).status, 404);
  assertEquals((await get(`${base}sub?a=b`)).headers.get("location"), "./sub/?a=b");
  assertEquals((await get(base.slice(0, -1))).status, 302);
});

Deno.test("a link leads nowhere else, gives only current versions and writes nothing", async () => {
  const { admin, create, get, visit } = await openWorld();
  const { base, path, token } = await create(admin, "report/");
  const escapes = ["../secret", "%2E%2E/secret", ".%2e/report2/secret", "..%2Fsecret", "/secret"];
  for (const rest of [...escapes, "sub%2Fb.txt", "sub/../../secret", "..%5Csecret", "%", "../"]) {
    const { status, text } = await get(base + rest);
    assert([400, 403, 404].includes(status) && !text.includes("text of"), `${rest}: ${status}`);
  }
  const [terms, signature] = token.split(".");
  const json = atob(terms.replaceAll("-", "+").replaceAll("_", "/"));
  const changes = [["report/", "report2/"], ["report/", ""], ["ADMINKEY", "READERKEY"], [
    "]",
    "0]",
  ]];
  for (const [old, changed] of changes) {
    const forged = new TextEncoder().encode(json.replace(old, changed))
      .toBase64({ alphabet: "base64url", omitPadding: true });
    assertEquals((await get(`/_zs3/share/${forged}.${signature}/secret`)).status, 403, changed);
  }
  for (const broken of ["", terms, `${terms}.`, token.slice(0, -1), `${token}.x`, "e30.x", "%ff"]) {
    assertEquals((await get(`/_zs3/share/${broken}/a.css`)).status, 403, broken);
  }
  for (const method of ["PUT", "POST", "DELETE"]) {
    assertEquals((await visit(method, path, { body: "x" })).status, 405);
  }
  assertEquals((await get(path)).text, "text of report/index.html");

  const Status = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await admin.s3("PUT", "/web?versioning", Status);
  await admin.s3("PUT", "/web/report/a.css", "new");
  assertEquals((await get(`${base}a.css`)).text, "new");
  assertEquals((await get(`${base}a.css?versionId=null`)).status, 403);
  await admin.s3("DELETE", "/web/report/a.css");
  assertEquals((await get(`${base}a.css`)).status, 404);
});

Deno.test("a link to one object opens nothing else, for at most a year", async () => {
  const { server, admin, ask, create, get, statusOf } = await openWorld();
  await admin.s3("PUT", "/web/report/a.css.map", "map");
  await admin.s3("PUT", "/web/report/a.css/below", "below");
  const link = await create(admin, "report/a.css", 365 * DAY);
  for (const rest of ["", "index.html", "a.css.map", "a.css/", "a.css/below", "sub", "sub/"]) {
    assertEquals((await get(link.base + rest)).status, 403, rest);
  }
  assertEquals((await ask(admin, "report/a.css", 365 * DAY + 1)).status, 400);
  server.clock.nowMs = Date.parse(link.expires) - 1;
  assertEquals((await get(link.path)).text, "text of report/a.css");
  server.clock.nowMs++;
  assertEquals(await statusOf(link), 403);
  assertStringIncludes((await get(link.path)).text, "This link has expired.");
});

Deno.test("a folder without index.html is a list, in which names stay text", async () => {
  const { server, admin, create, get } = await openWorld();
  const names = [`<img src=x onerror="a('&')">`, "javascript:a()", "a b#?%41é", "/deep", "in/x"];
  for (const name of names) {
    const path = `/web/<i>/${name}`.split("/").map(encodeURIComponent).join("/");
    await server.as("admin")("PUT", path.replace(/[()']/g, escape), { body: name });
  }
  const { path, base } = await create(admin, "<i>/");
  assertEquals(path, base);
  const { text, headers } = await get(path);
  assert(!/<img|<i>/.test(text), text);
  assertStringIncludes(text, "&lt;img src=x");
  assertMatch(headers.get("content-security-policy"), /^default-src 'none'/);
  const follow = async (path: string): Promise<string[]> => {
    const { text } = await get(path);
    if (!path.endsWith("/")) return [text];
    const hrefs = Array.from(text.matchAll(/<td><a href="([^"]*)">/g), ([, href]) => href);
    const paths = hrefs.map((href) => new URL(href, `http://host${path}`).pathname);
    return (await Promise.all(paths.map(follow))).flat();
  };
  assertEquals((await follow(path)).sort(), names.toSorted());
});

Deno.test("a list is sorted across S3's pages, and a longer one has several pages", async () => {
  const { server, admin, create, get } = await openWorld();
  const put = (name: string) => server.as("admin")("PUT", `/web/many/${name}`, { body: "" });
  const namesIn = ({ text }) => text.match(/(?<=href="\.\/)[^"]*/g);
  const numbers = Array.from({ length: 1001 }, (_, n) => `${n}`);
  for (const name of [...numbers, "z/a"]) await put(name);
  const { path } = await create(admin, "many/");
  assertEquals(namesIn(await get(path)), ["z/", ...numbers]);

  // These names sort first, and reach the limit of characters within S3's first page.
  for (let n = 0; n < 600; n++) await put(`${"-".repeat(900)}${n}`);
  const first = await get(path);
  assertStringIncludes(first.text, "each is sorted on its own");
  const second = await get(path + /href="(\?after[^"]+)"/.exec(first.text)[1]);
  assertEquals([namesIn(first).length, namesIn(second).length], [1000, 602]);
  assertEquals(new Set([...namesIn(first), ...namesIn(second)]).size, 1602);
  // A position before the folder stays inside it.
  assert(!(await get(`${path}?after=${btoa("ka")}`)).text.includes("secret"));
});

Deno.test("a folder's ZIP file has only what the link may list and read", async () => {
  const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
  const { server, admin, create, get, visit } = await openWorld({ completed });
  for (const key of ["a.jpg", "b.raw", "day/c.jpg", "private/diary"]) {
    await admin.s3("PUT", `/web/trip/${key}`, `text of ${key}`);
  }
  const Condition = { StringLike: { "s3:prefix": "trip/private/*" } };
  const user = await makeUser(
    server,
    "ann",
    READ,
    { Effect: "Deny", Action: "s3:GetObject", Resource: "arn:aws:s3:::web/*.raw" },
    { Effect: "Deny", Action: "s3:ListBucket", Resource: "*", Condition },
  );
  const { path } = await create(user, "trip/");
  // A browser that resumes a download must not shorten the files in it.
  const { text, headers } = await get(`${path}?zip`, { range: "bytes=0-3" });
  assertMatch(headers.get("content-disposition"), /^attachment; .*trip\.zip$/);
  assertEquals(text.match(/text of [a-z/]+\.[a-z]{3}/g), ["text of a.jpg", "text of day/c.jpg"]);
  assertStringIncludes(text, '"trip/private/": AccessDenied\n"trip/b.raw": AccessDenied\n');
  assert(!text.includes("diary"));
  const reads = server.records.filter(({ operation }) => operation === "GetObject");
  assertEquals(reads.map(({ key, userName, status }) => [key, userName, status]), [
    ["trip/a.jpg", "ann", 200],
    ["trip/b.raw", "ann", 403],
    ["trip/day/c.jpg", "ann", 200],
  ]);
  assertEquals((await get(`${path}private/?zip`)).status, 403);
  assertEquals((await visit("HEAD", `${path}?zip`)).status, 200);
  assertEquals((await get(`${(await create(user, "trip/a.jpg")).base}?zip`)).status, 403);
  // The query of a folder with a page belongs to that page.
  const report = await create(admin, "report/");
  assertEquals((await get(`${report.base}?zip`)).text, "text of report/index.html");
  complete();
});

Deno.test("a ZIP file reveals no name that a subfolder's index.html hides", async () => {
  const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
  const { admin, create, get } = await openWorld({ completed });
  for (const key of ["a.txt", "site/index.html", "site/unlisted.txt", "site/unlisted/b.txt"]) {
    await admin.s3("PUT", `/web/trip/${key}`, `text of ${key};`);
  }
  const { path } = await create(admin, "trip/");
  const { text } = await get(`${path}?zip`);
  assertEquals(text.match(/(?<=text of )[^;]+/g), ["a.txt", "site/index.html"]);
  assert(!text.includes("unlisted"));
  complete();
});

Deno.test("a folder beyond the limit of a ZIP file is refused before the download", async () => {
  const { server, admin, create, get } = await openWorld();
  const { path } = await create(admin, "report2/");
  const list = server.store.list.bind(server.store);
  let listed = 0;
  server.store.list = async (bucket, query) => {
    const { entries: [entry] } = await list(bucket, { ...query, after: { kind: "start" } });
    listed += query.limit;
    return { entries: Array(query.limit).fill(entry), next: { kind: "key", key: "report2/a" } };
  };
  const { status, text } = await get(`${path}?zip`);
  assertEquals([status, listed], [400, LIMITS.zipEntriesMax + LIMITS.listKeysMax]);
  assertStringIncludes(text, "Download its subfolders one at a time.");
});

Deno.test("only a link that works is created", async () => {
  const { server, admin, ask, create, get } = await openWorld();
  const lister = await makeUser(server, "lister", allow("s3:ListBucket"));
  const getter = await makeUser(server, "getter", allow("s3:GetObject"));
  const refusals = [
    [new TestUser(server, undefined), "report/", 403],
    [lister, "report/", 403],
    [lister, "report2/", 403],
    [getter, "report2/", 403],
    [admin, "absent/", 404],
    [admin, "report", 404],
    [admin, "report/../", 400],
  ];
  for (const [user, path, status] of refusals) {
    assertEquals((await ask(user, path)).status, status, path);
  }
  const { base } = await create(getter, "report/");
  assertEquals([(await get(`${base}a.css`)).status, (await get(`${base}sub/`)).status], [200, 403]);
});

Deno.test("a Deny, a disabled access key and a new secret key end a link immediately", async () => {
  const { server, admin, create, get, statusOf } = await openWorld();
  const user = await makeUser(server, "job", READ);
  const link = await create(user, "report/");
  const setPolicy = (...statements) =>
    admin.do("PutUserPolicy", {
      UserName: "job",
      PolicyName: "own",
      PolicyDocument: policy(...statements),
    });
  await setPolicy(READ, { Effect: "Deny", Action: "s3:*", Resource: "arn:aws:s3:::web/*.css" });
  assertEquals([await statusOf(link), (await get(`${link.base}a.css`)).status], [200, 403]);
  const key = { UserName: "job", AccessKeyId: user.keys.accessKeyId };
  await admin.do("UpdateAccessKey", { ...key, Status: "Inactive" });
  assertEquals(await statusOf(link), 403);
  await admin.do("UpdateAccessKey", { ...key, Status: "Active" });
  assertEquals(await statusOf(link), 200);

  await addMember(
    admin.do.bind(admin),
    "ann",
    [{ bucket: "web", prefix: "report/" }],
    "p".repeat(9) + "-long",
  );
  const ann = new TestUser(server, { accessKeyId: "ann", secretKey: "p".repeat(9) + "-long" });
  const annLink = await create(ann, "report/sub/");
  assertEquals(await statusOf(annLink), 200);
  await admin.do("SetPassword", { UserName: "ann", Password: "another password" });
  assertEquals(await statusOf(annLink), 403);
});

Deno.test("a bucket policy that restricts presigned URLs restricts links too", async () => {
  const { server, admin, ask, create, statusOf } = await openWorld();
  const deny = (Condition) => {
    const Resource = "arn:aws:s3:::web/*";
    const statement = { Effect: "Deny", Principal: "*", Action: "s3:*", Resource, Condition };
    return admin.s3("PUT", "/web?policy", JSON.stringify(policy(statement)));
  };
  const link = await create(admin, "report/");
  await deny({ NumericGreaterThan: { "s3:signatureAge": "600000" } });
  assertEquals(await statusOf(link), 200);
  server.clock.nowMs += 600_001;
  assertEquals(await statusOf(link), 403);
  await deny({ StringEquals: { "s3:authType": "REST-QUERY-STRING" } });
  assertEquals([await statusOf(link), (await ask(admin, "report/")).status], [403, 403]);
});

Deno.test("another server accepts a link, until a configured secret key changes", async () => {
  const { server, create } = await openWorld();
  const link = await create(administrator(server, KEY_PAIRS.reader), "report/");
  const statusWith = async (changed) => {
    const pairs = Object.values({ ...KEY_PAIRS, ...changed });
    const other = await openTestServer({ store: server.store, pairs });
    return (await other.as("anonymous")("GET", link.path)).status;
  };
  assertEquals(await statusWith({}), 200);
  assertEquals(await statusWith({ reader: { ...KEY_PAIRS.reader, secretKey: "rotated" } }), 403);
  assertEquals(await statusWith({ admin: { ...KEY_PAIRS.admin, secretKey: "rotated" } }), 403);
  // Without the data key, the same credentials do not verify it, so it cannot serve to guess them.
  const stranger = await openWorld();
  await stranger.create(stranger.admin, "report/");
  assertEquals(await stranger.statusOf(link), 403);
});

Deno.test("a link has the limits of its STS credentials, and ends with them", async () => {
  const { server, admin, create, get, statusOf } = await openWorld();
  await admin.do("CreateRole", {
    RoleName: "job",
    AssumeRolePolicyDocument: policy({
      Effect: "Allow",
      Principal: { AWS: "*" },
      Action: "sts:AssumeRole",
    }),
  });
  await admin.do("PutRolePolicy", {
    RoleName: "job",
    PolicyName: "p",
    PolicyDocument: policy(READ),
  });
  const credentials = await admin.do("AssumeRole", {
    RoleArn: "arn:aws:iam::000000000000:role/job",
    RoleSessionName: "build",
    Policy: policy(allow("s3:GetObject", "arn:aws:s3:::web/*.html")),
  });
  const link = await create(sessionOf(server, credentials), "report/");
  const endMs = Date.parse(textOf(credentials, "Expiration"));
  assertEquals([Date.parse(link.expires), link.isShortened], [endMs, true]);
  assertEquals([await statusOf(link), (await get(`${link.base}a.css`)).status], [200, 403]);
  server.clock.nowMs = endMs;
  assertEquals(await statusOf(link), 403);
});

Deno.test("the console's link outlasts its session, and ends with the password", async () => {
  const { server, admin, create, get, statusOf } = await openWorld();
  const secretKey = "correct horse battery";
  await addMember(admin.do.bind(admin), "ann", [{ bucket: "web", prefix: "" }], secretKey);
  const ann = new TestUser(server, { accessKeyId: "ann", secretKey });
  const session = sessionOf(server, await ann.do("SignIn"));
  const link = await create(session, "report/", 365 * DAY);
  await session.do("SignOut");
  // The session's secret key must not work with the longer-lived session in the link.
  const [terms, , token] = link.token.split(".");
  const [ownKey] = JSON.parse(atob(terms.replaceAll("-", "+").replaceAll("_", "/")));
  for (const accessKeyId of [session.keys.accessKeyId, ownKey]) {
    const revived = new TestUser(server, { ...session.keys, accessKeyId, token });
    assert((await revived.s3("GET", "/web/secret")).status >= 400);
  }
  server.clock.nowMs += 364 * DAY * 1000;
  assertEquals(await statusOf(link), 200);
  await admin.do("SetPassword", { UserName: "ann", Password: `${secretKey}2` });
  assertEquals(await statusOf(link), 403);
  assertStringIncludes((await get(link.base)).text, "has been revoked");
});

Deno.test("the token is in no log record and no access log", async () => {
  const { server, admin, create, get } = await openWorld();
  await admin.s3("PUT", "/logs");
  const target = "<TargetBucket>logs</TargetBucket><TargetPrefix/>";
  const logging =
    `<BucketLoggingStatus><LoggingEnabled>${target}</LoggingEnabled></BucketLoggingStatus>`;
  assertEquals((await admin.s3("PUT", "/web?logging", logging)).status, 200);
  const { base, token } = await create(admin, "report/");
  const referer = `http://localhost:9000${base}index.html`;
  for (const rest of ["a.css", "sub/", "absent", "%2F"]) await get(base + rest, { referer });
  await get(base.slice(0, -1));
  await get("/web/secret", { referer });
  // A proxy that adds a path, or a bucket's host name, turns the link into an object key.
  for (const path of ["/web", "/web/s3"]) await get(`${path}${base}a.css`);
  await server.accessLogs.deliver();
  const key = textOf((await admin.s3("GET", "/logs")).text, "Key");
  const { text } = await admin.s3("GET", `/logs/${key}`);
  assertStringIncludes(text, '"GET /_zs3/share/-/a.css HTTP/1.1" 200');
  for (const part of token.split(".")) {
    assert(!(text + JSON.stringify(server.records)).includes(part));
  }
});

Deno.test("with the default credentials, a page is sandboxed and loads its files", async () => {
  const { admin, create, get } = await openWorld({ usesDefaultKeys: true });
  const { base, path } = await create(admin, "report/");
  const foreign = { "sec-fetch-site": "cross-site", "user-agent": "Mozilla/5.0" };
  const page = await get(path, { ...foreign, "sec-fetch-mode": "navigate" });
  assertMatch(page.headers.get("content-security-policy"), /^sandbox allow-scripts (?!.*origin)/);
  const style = await get(`${base}a.css`, { ...foreign, "sec-fetch-dest": "style" });
  assertEquals([style.status, style.headers.get("cross-origin-resource-policy")], [200, null]);
  const allowed = async (origin: string) =>
    (await get(path, { ...foreign, origin })).headers.get("access-control-allow-origin");
  assertEquals([await allowed("null"), await allowed("https://other.example")], ["*", null]);
  assertEquals((await get(path, { "service-worker": "script" })).status, 403);
});

Deno.test("a link's requests count against the server's limit", async () => {
  const gate = new RequestGate(() => Promise.resolve(new Response()), 1);
  const { promise: completed, resolve } = Promise.withResolvers();
  const send = async (path: string) =>
    (await gate.handle(new Request(`http://localhost${path}`), { completed })).status;
  const path = "/_zs3/share/token/index.html";
  assertEquals([await send(path), await send(path), await send("/_zs3/health")], [200, 503, 200]);
  resolve();
  await gate.close();
});
