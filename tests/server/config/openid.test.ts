import { assertEquals, assertRejects, assertStringIncludes, assertThrows } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import { loadConfig } from "../../../src/server/config/load.ts";

const DISCOVERY = "https://id.example/.well-known/openid-configuration";
const minio = (more = {}, suffix = "") =>
  Object.fromEntries(
    Object.entries({ CONFIG_URL: DISCOVERY, CLIENT_ID: "zs3", ...more })
      .map(([name, value]) => [`MINIO_IDENTITY_OPENID_${name}${suffix}`, value]),
  );

Deno.test("single sign-on is configured with flags or with MinIO's variables", () => {
  const own = parseConfig(["--openid-url=https://id.example", "--openid-client-id=zs3"], {}).openId;
  assertEquals([own.discoveryUrl, own.grant], [DISCOVERY, { kind: "claim", claim: "policy" }]);
  assertEquals(parseConfig([], minio()).openId, { ...own, scopes: "all" });
  const more = { ROLE_POLICY: "a, b", SCOPES: "openid,groups", CLAIM_USERINFO: "on" };
  assertEquals(parseConfig([], minio(more)).openId, {
    ...own,
    grant: { kind: "policies", names: ["a", "b"] },
    scopes: ["openid", "groups"],
    usesUserInfo: true,
  });
  assertEquals(parseConfig([], minio({ ENABLE: "off" })).openId, undefined);
  const { warnings } = parseConfig([], minio({ CONFIG_URL: "http://id.example/" }));
  assertStringIncludes(warnings.join(), "uses plain HTTP");
});

Deno.test("the variables of a single provider may have its name as a suffix", async () => {
  const load = async (variables) => (await loadConfig([], variables)).config.openId;
  const more = { CLIENT_SECRET: "a-long-secret", ROLE_POLICY: "a" };
  const named = minio(more, "_MAIN_ID");
  assertEquals(await load(named), parseConfig([], minio(more)).openId);
  assertEquals(await load(minio({ ENABLE: "off" }, "_MAIN")), undefined);
  for (const other of [minio(), minio({}, "_OTHER"), minio({ VENDOR: "keycloak" }, "_MAIN_ID")]) {
    await assertRejects(() => load({ ...named, ...other }), Error, "one OpenID provider");
  }
});

Deno.test("incomplete, conflicting and unsupported OpenID settings are refused", () => {
  const cases = [
    [{ CLIENT_ID: "" }, "also needs --openid-client-id"],
    [{ ROLE_POLICY: "a", CLAIM_NAME: "groups" }, "cannot be combined"],
    [{ REDIRECT_URI: "https://example.com/" }, "followed by /oauth_callback"],
    [{ ENABLE: "maybe" }, "must be on or off"],
    [{ VENDOR: "keycloak" }, "VENDOR is not supported"],
    [{ CLAIM_PREFIX: "a" }, "CLAIM_PREFIX is not supported"],
    [{ CLIENT_ID_SECOND: "b" }, "the same name suffix"],
  ];
  for (const [more, message] of cases) {
    assertThrows(() => parseConfig([], minio(more)), Error, message);
  }
});
