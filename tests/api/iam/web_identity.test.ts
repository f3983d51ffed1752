/** Tests OpenID Connect sign-in against a local provider. */

import { assertEquals } from "@std/assert";
import {
  administrator,
  allow,
  policy,
  sessionOf,
  TestUser,
} from "../../support/clients/actions.ts";
import { DISCOVERY, openProvider } from "../../support/services/identity_provider.ts";
import { openTestServer, textOf } from "../../support/clients/s3_client.ts";

/**
 * Starts a server with a role that trusts the provider's tokens whose subject starts with
 * "repo:a/".
 */
async function openWorld() {
  const server = await openTestServer();
  const provider = await openProvider(server.clock.nowMs);
  const admin = administrator(server);
  await admin.s3("PUT", "/jobs");
  const name = provider.url.replace("http://", "");
  const made = await admin.do("CreateOpenIDConnectProvider", {
    Url: provider.url,
    "ClientIDList.member.1": "zs3",
  });
  const trusted = {
    Effect: "Allow",
    Principal: { Federated: textOf(made, "OpenIDConnectProviderArn") },
    Action: "sts:AssumeRoleWithWebIdentity",
  };
  const Condition = { StringLike: { [`${name}:sub`]: "repo:a/*" } };
  const role = { RoleName: "ci", AssumeRolePolicyDocument: policy({ ...trusted, Condition }) };
  const RoleArn = textOf(await admin.do("CreateRole", role), "Arn");
  await admin.do("PutRolePolicy", {
    RoleName: "ci",
    PolicyName: "own",
    PolicyDocument: policy(allow("s3:PutObject", `arn:aws:s3:::jobs/\${${name}:repository}/*`)),
  });
  const job = new TestUser(server, undefined);
  const signIn = (WebIdentityToken: string, more: Readonly<Record<string, string>> = {}) =>
    job.act("AssumeRoleWithWebIdentity", {
      RoleArn,
      RoleSessionName: "job",
      WebIdentityToken,
      ...more,
    });
  return { server, provider, admin, trusted, signIn, job, RoleArn };
}

Deno.test("a CI job exchanges its token for one-hour credentials that can write its own prefix", async () => {
  const { server, provider, admin, trusted, signIn } = await openWorld();
  await using _provider = provider;
  const answer = await signIn(await provider.sign({ repository: "a/b" }));
  assertEquals(answer.status, 200, answer.text);
  assertEquals(textOf(answer.text, "SubjectFromWebIdentityToken"), "repo:a/b");
  const job = sessionOf(server, answer.text);
  const put = async (key: string) => (await job.s3("PUT", `/jobs/${key}`, "x")).status;
  assertEquals([await put("a/b/log"), await put("a/c/log"), await put("log")], [200, 403, 403]);
  assertEquals((await job.s3("GET", "/jobs/a/b/log")).status, 403);
  server.clock.nowMs += 3600_000;
  assertEquals((await job.s3("PUT", "/jobs/a/b/log", "x")).code, "ExpiredToken");
  server.clock.nowMs -= 1800_000;
  assertEquals(await put("a/b/log"), 200);
  const gone = { OpenIDConnectProviderArn: trusted.Principal.Federated };
  await admin.do("DeleteOpenIDConnectProvider", gone);
  assertEquals((await job.s3("PUT", "/jobs/a/b/log", "x")).code, "InvalidAccessKeyId");
});

Deno.test("a token may come in the URL of a GET, as GDAL sends it", async () => {
  const { server, provider, job, RoleArn } = await openWorld();
  await using _provider = provider;
  const WebIdentityToken = await provider.sign({ repository: "a/b" });
  const answer = await job.actInUrl("AssumeRoleWithWebIdentity", {
    Version: "2011-06-15",
    RoleSessionName: "gdal",
    RoleArn,
    WebIdentityToken,
  });
  assertEquals(answer.status, 200, answer.text);
  assertEquals((await sessionOf(server, answer.text).s3("PUT", "/jobs/a/b/log", "x")).status, 200);
});

Deno.test("forged, misaddressed, expired and untrusted tokens are rejected", async () => {
  const { server, provider, signIn } = await openWorld();
  await using _provider = provider;
  const seconds = server.clock.nowMs / 1000;
  const unsigned = [{ alg: "none" }, { iss: provider.url, aud: "zs3", sub: "repo:a/b" }]
    .map((part) => btoa(JSON.stringify(part)).replaceAll("=", "")).join(".") + ".";
  const table: readonly [why: string, token: string, code: string][] = [
    ["no token", "x", "InvalidIdentityToken"],
    ["not signed", unsigned, "InvalidIdentityToken"],
    ["signed by another", await provider.sign({}, { isForged: true }), "InvalidIdentityToken"],
    ["another issuer", await provider.sign({ iss: "https://else" }), "InvalidIdentityToken"],
    ["for another audience", await provider.sign({ aud: "else" }), "InvalidIdentityToken"],
    ["expired", await provider.sign({ exp: seconds - 61 }), "ExpiredTokenException"],
    ["without an expiry", await provider.sign({ exp: undefined }), "InvalidIdentityToken"],
    ["not yet valid", await provider.sign({ nbf: seconds + 100 }), "InvalidIdentityToken"],
    ["another subject", await provider.sign({ sub: "repo:b/a" }), "AccessDenied"],
  ];
  for (const [why, token, code] of table) {
    const answer = await signIn(token);
    assertEquals(answer.code, code, `${why}: ${answer.text}`);
  }
  const good = await provider.sign({});
  const other = "arn:aws:iam::000000000000:role/other";
  assertEquals((await signIn(good, { RoleArn: other })).code, "AccessDenied");
  assertEquals((await signIn(good, { DurationSeconds: "7200" })).code, "ValidationError");
  assertEquals((await signIn(good)).status, 200);
  assertEquals(server.faults, []);
});

const elsewhere = () => new Response(null, { status: 302, headers: { location: "/keys" } });
const PROVIDERS: Readonly<Record<string, readonly [path: string, answer: () => Response]>> = {
  "fails": [DISCOVERY, () => new Response(null, { status: 500 })],
  "names another issuer": [
    DISCOVERY,
    () => Response.json({ issuer: "x", jwks_uri: "https://x/keys" }),
  ],
  "redirects discovery": [DISCOVERY, elsewhere],
  "redirects its key set": ["/keys", elsewhere],
  "sends an oversized key set": ["/keys", () => new Response(" ".repeat(300_000))],
};

for (const [why, [path, answer]] of Object.entries(PROVIDERS)) {
  Deno.test(`sign-in fails with a provider that ${why}`, async () => {
    const { provider, signIn } = await openWorld();
    await using _provider = provider;
    provider.instead.set(path, answer);
    assertEquals((await signIn(await provider.sign({}))).code, "IDPCommunicationError");
  });
}

Deno.test("a role cannot trust every subject of a public provider", async () => {
  const { provider, admin, trusted } = await openWorld();
  await using _provider = provider;
  const name = provider.url.replace("http://", "");
  const conditions: readonly (readonly [operator: string, claim: string, value: string])[] = [
    ["StringEquals", "aud", "zs3"],
    ["StringEquals", "iss", provider.url],
    ["StringLike", "sub", "*"],
    ["StringNotEquals", "sub", "eve"],
    ["StringEqualsIfExists", "groups", "admins"],
    ["ForAllValues:StringEquals", "groups", "admins"],
    ["Null", "sub", "false"],
  ];
  const everybody = { ...trusted, Principal: "*" };
  const open = [
    trusted,
    ...conditions.map(([operator, claim, value]) => ({
      ...trusted,
      Condition: { [operator]: { [`${name}:${claim}`]: value } },
    })),
    everybody,
    { ...everybody, Action: "sts:*" },
    { Effect: "Allow", Principal: { AWS: "*" }, NotAction: "sts:TagSession" },
  ];
  for (const statement of open) {
    const AssumeRolePolicyDocument = policy(statement);
    const answer = await admin.act("CreateRole", { RoleName: "all", AssumeRolePolicyDocument });
    assertEquals(answer.code, "MalformedPolicyDocument", JSON.stringify(statement));
  }
  const users = policy({ ...everybody, Action: "sts:AssumeRole" });
  await admin.do("CreateRole", { RoleName: "users", AssumeRolePolicyDocument: users });
  for (const Url of ["http://provider.example", "ftp://a", "https://a?b", "x"]) {
    const answer = await admin.act("CreateOpenIDConnectProvider", { Url });
    assertEquals(answer.code, "ValidationError", Url);
  }
});
