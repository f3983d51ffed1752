import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";

const DISCOVERY = "https://id.example/.well-known/openid-configuration";
const minio = (more = {}) =>
  Object.fromEntries(
    Object.entries({ CONFIG_URL: DISCOVERY, CLIENT_ID: "zs3", ...more })
      .map(([name, value]) => [`MINIO_IDENTITY_OPENID_${name}`, value]),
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

Deno.test("incomplete, conflicting and unsupported OpenID settings are refused", () => {
  const cases = [
    [{ CLIENT_ID: "" }, "also needs --openid-client-id"],
    [{ ROLE_POLICY: "a", CLAIM_NAME: "groups" }, "cannot be combined"],
    [{ REDIRECT_URI: "https://example.com/" }, "followed by /oauth_callback"],
    [{ ENABLE: "maybe" }, "must be on or off"],
    [{ VENDOR: "keycloak" }, "VENDOR is not supported"],
    [{ CLAIM_PREFIX: "a" }, "CLAIM_PREFIX is not supported"],
    [{ CLIENT_ID_SECOND: "b" }, "no name suffix"],
  ];
  for (const [more, message] of cases) {
    assertThrows(() => parseConfig([], minio(more)), Error, message);
  }
});
