// Tags: soak

/**
 * Tests single sign-on against a mock provider, which can also misbehave. The soak tier adds
 * Firefox.
 */

import { assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import puppeteer from "puppeteer-core";
import { allow, endpointOf, policy, TestUser } from "../../support/clients/actions.ts";
import { BROWSERS, ENVIRONMENT, ROOT, visit } from "../../support/clients/console_browsers.ts";
import { DESKTOP, stepsOf } from "../../support/clients/console_visit.ts";
import { Program } from "../../support/programs/program.ts";
import { DISCOVERY, openProvider } from "../../support/services/identity_provider.ts";

for (const [name, options] of Object.entries(BROWSERS)) {
  Deno.test(`console: single sign-on with a mock in ${name}`, { ignore: !options }, async (t) => {
    const step = stepsOf(t);
    await using provider = await openProvider(Date.now());
    const behavior = addCodeFlow(provider);
    await using program = await Program.start({
      flags: ["--console-port=0", `--openid-url=${provider.url}`]
        .concat("--openid-client-id=zs3"),
      environment: { ...ENVIRONMENT, ZS3_BUCKETS: "team" },
    });
    const admin = new TestUser(endpointOf(program), { ...ROOT, secretKey: ROOT.secretAccessKey });
    await admin.s3("PUT", "/team/notes.txt", "notes");
    const PolicyDocument = policy(allow("s3:*", ["arn:aws:s3:::team", "arn:aws:s3:::team/*"]));
    await admin.do("CreatePolicy", { PolicyName: "team", PolicyDocument });
    await using browser = await puppeteer.launch({ ...options, defaultViewport: DESKTOP });
    const user = await visit(browser, program, name);
    const { page, click, sees } = user;
    const signOn = async (next, result) => {
      behavior.next = next;
      await Promise.all([page.waitForNavigation(), click("button::-p-text(Sign in with SSO)")]);
      await sees(result);
    };
    await page.goto(`${user.url}/#/objects/team/`);

    await step("a refusal, a wrong token and a missing policy start no session", async () => {
      await signOn({ error: "access_denied" }, "refused the sign-in: access_denied");
      await signOn({ claims: { nonce: "another" } }, "could not complete its request");
      await signOn({ isForged: true }, "The token isn't valid");
      await signOn({ claims: { policy: [] } }, "You are signed in as ann, but no policy");
      assertEquals(await page.$(".frame"), null);
    });

    await step("a user arrives at the requested folder, and can write there", async () => {
      await signOn({}, "notes.txt");
      assertEquals(await page.evaluate("location.href"), `${user.url}/#/objects/team/`);
      await click("button::-p-text(New folder)");
      await page.locator("dialog input").fill("plans");
      await user.press("Enter");
      await sees("This folder is empty");
      assertEquals((await admin.s3("HEAD", "/team/plans/")).status, 200);
    });

    await step("signing out leaves no credentials in the browser", async () => {
      const label = "button[aria-label='Sign out'], button::-p-text(Sign out)";
      await Promise.all([page.waitForNavigation(), click(label)]);
      await sees("You have signed out in this browser. A copy of the session works until");
      const stored = await page.evaluate("JSON.stringify([localStorage, sessionStorage])");
      assertEquals(stored.includes("secretAccessKey"), false);
    });
    assertEquals(user.faults, []);
  });
}

/** Adds the authorization code flow with PKCE. The result's `next` alters the next sign-in. */
function addCodeFlow({ url, instead, sign }) {
  const behavior = { next: {} };
  const attempts = new Map<string, URLSearchParams>();
  instead.set(DISCOVERY, () =>
    Response.json({
      issuer: url,
      jwks_uri: `${url}/keys`,
      authorization_endpoint: `${url}/authorize`,
      token_endpoint: `${url}/token`,
      id_token_signing_alg_values_supported: ["ES256"],
    }));
  instead.set("/authorize", (request) => {
    const query = new URL(request.url).searchParams;
    const code = crypto.randomUUID();
    attempts.set(code, query);
    const { error } = behavior.next;
    const answer = new URLSearchParams({
      state: query.get("state"),
      ...error ? { error } : { code },
    });
    return Response.redirect(`${query.get("redirect_uri")}?${answer}`);
  });
  instead.set("/token", async (request) => {
    const form = new URLSearchParams(await request.text());
    const attempt = attempts.get(form.get("code"));
    const challenge = createHash("sha256").update(form.get("code_verifier")).digest("base64url");
    if (attempt?.get("code_challenge") !== challenge) {
      return Response.json({ error: "invalid_grant" }, { status: 400 });
    }
    const { claims, isForged } = behavior.next;
    const iat = Math.floor(Date.now() / 1000);
    const usual = {
      sub: "ann",
      policy: ["team"],
      nonce: attempt.get("nonce"),
      iat,
      exp: iat + 3600,
    };
    const token = await sign({ ...usual, ...claims }, { isForged });
    return Response.json({ id_token: token, access_token: "unused", token_type: "Bearer" });
  });
  return behavior;
}
