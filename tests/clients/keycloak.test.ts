// Tags: soak-only
// Tools from .ci/install_soak_clients. Instead, CI runs api/cache, e2e/packaging/appliance and
// e2e/console/console_sign_on.

/** Signs in to the console through a real Keycloak, with the steps and settings in the manual. */

import { assertEquals } from "@std/assert";
import { chromium } from "../support/clients/browser.ts";
import { ConsoleVisit, stepsOf } from "../support/clients/console_visit.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { parseVariables, readManual } from "../support/manual_text.ts";
import { Program } from "../support/programs/program.ts";
import { startService } from "../support/services/service.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool } from "../support/clients/tools.ts";

const keycloak = findTool("kc.sh");
const SECRET = "client+secret/5c1f";

/** Returns a realm whose user has a policy both as an attribute and as a role. */
const realmOf = (clientId: string, consolePorts: readonly number[]) => ({
  realm: "main",
  enabled: true,
  roles: { realm: [{ name: "readwrite" }] },
  users: [{
    username: "ann",
    enabled: true,
    email: "ann@example.com",
    firstName: "Ann",
    lastName: "Lee",
    attributes: { policy: ["readwrite"] },
    realmRoles: ["readwrite"],
    credentials: [{ type: "password", value: "password" }],
  }],
  clients: [{
    clientId,
    secret: SECRET,
    redirectUris: consolePorts.map((port) => `http://127.0.0.1:${port}/oauth_callback`),
    protocolMappers: [
      mapper("attribute", {
        "claim.name": "policy",
        "user.attribute": "policy",
        "id.token.claim": "true",
      }),
      mapper("realm-role", { "claim.name": "realm_access.roles", "userinfo.token.claim": "true" }),
    ],
  }],
});

const mapper = (name: string, config: object) => ({
  name,
  protocol: "openid-connect",
  protocolMapper: `oidc-usermodel-${name}-mapper`,
  config: { multivalued: "true", "jsonType.label": "String", ...config },
});

Deno.test("a user signs in with Keycloak", { ignore: !keycloak || !chromium }, async (t) => {
  await using temp = await TempDir.make();
  const port = findFreePorts(3);
  const text = readManual("sign_on").replaceAll("/run/secrets", temp.path);
  const environment = parseVariables(text.replaceAll("$ export ", ""), "ZS3_OPENID_URL");
  const origin = `http://127.0.0.1:${port}`;
  environment.ZS3_OPENID_URL = origin + new URL(environment.ZS3_OPENID_URL).pathname;
  await Deno.writeTextFile(environment.ZS3_OPENID_CLIENT_SECRET_FILE, `${SECRET}\n`);
  const realm = realmOf(environment.ZS3_OPENID_CLIENT_ID, [port + 1, port + 2]);
  await Deno.writeTextFile(`${temp.path}/realm.json`, JSON.stringify(realm));
  const words = ["start", "--optimized", "--cache=local", `--hostname=${origin}`]
    .concat("--http-enabled=true", "--http-host=127.0.0.1", `--http-port=${port}`);
  const JAVA_OPTS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dkeycloak.migration.action=import " +
    `-Dkeycloak.migration.provider=singleFile -Dkeycloak.migration.file=${temp.path}/realm.json`;
  await using _provider = await startService(keycloak, words, /Listening on/, {
    environment: { JAVA_OPTS },
  });
  // Keycloak's first response can take longer than zs3 waits.
  const discovery = `${environment.ZS3_OPENID_URL}/.well-known/openid-configuration`;
  assertEquals((await (await fetch(discovery)).json()).issuer, environment.ZS3_OPENID_URL);
  const flags = ["--access-key=root", "--secret-key=root-secret", "--buckets=photos"];
  await using visit = await ConsoleVisit.start({
    flags: [...flags, `--console-port=${port + 1}`],
    environment,
  });
  const step = stepsOf(t);
  const { page } = visit;
  const begin = async (consolePort: number) => {
    await page.goto(`http://127.0.0.1:${consolePort}`);
    await visit.sees("Sign in with Keycloak");
    await visit.press("Sign in with Keycloak");
  };

  await step("the claim in the ID token grants its policy", async () => {
    await begin(port + 1);
    await page.locator("#username").fill("ann");
    await page.locator("#password").fill("password");
    await page.locator("#kc-login").click();
    await visit.sees("photos");
  });

  await step("the realm's roles grant policies through the userinfo endpoint", async () => {
    const claim = ["--openid-claim=realm_access.roles", "--openid-userinfo"];
    await using _other = await Program.start({
      flags: [...flags, ...claim, `--console-port=${port + 2}`],
      environment,
    });
    await begin(port + 2);
    await visit.sees("photos");
  });

  await step("the user can sign out of Keycloak too", async () => {
    await page.goto(`http://127.0.0.1:${port + 1}`);
    await visit.sees("photos");
    await visit.press("Sign out");
    await visit.follow("Sign out of Keycloak");
    await page.locator("#kc-logout").click();
    await visit.sees("You are logged out");
    await begin(port + 1);
    await page.waitForSelector("#password");
    assertEquals(new URL(page.url()).origin, origin);
  });
});
