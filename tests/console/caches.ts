/** Tests creating, watching, clearing and removing a build cache. */

import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { allow, endpointOf, makeUserAs, TestUser } from "../support/clients/actions.ts";
import { ConsoleVisit, stepsOf } from "../support/clients/console_visit.ts";
import { findViolations } from "./access/axe.ts";

export async function manageCaches(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  await using visit = await ConsoleVisit.start();
  const { page, program } = visit;
  const server = endpointOf(program);
  const root = new TestUser(server, { accessKeyId: "minioadmin", secretKey: "minioadmin" });
  const read = (selector: string) =>
    page.$$eval(selector, (all) => all.map((each) => each.innerText.replace(/\s+/g, " ").trim()));
  const send = async (token: string, method: string, key: string, body?: string) => {
    const init = { method, body, headers: { authorization: `Bearer ${token}` } };
    const response = await fetch(`${program.url}/builds/${key}`, init);
    await response.arrayBuffer();
    return response.status;
  };
  let writeToken = "";
  let readToken = "";

  await step("a new cache shows its tokens and settings once", async () => {
    await visit.signIn();
    await visit.follow("Caches");
    await visit.sees("No caches yet");
    await visit.press("Create cache");
    await visit.fill("Name", "builds");
    await visit.fill("Size", "big");
    await visit.press("Create");
    await page.waitForSelector("dialog .fault[role=alert]");
    await visit.fill("Size", "1M");
    await visit.fill("Expire unused entries after", "14d");
    await visit.press("Create");
    await visit.sees("The cache builds is ready");
    [, writeToken, readToken] = await page.$$eval(
      "dialog input",
      (all) => all.map(({ value }) => value),
    );
    await visit.choose("Settings for", "Bazel");
    assertStringIncludes(await visit.valueOf("Bazel settings"), `Bearer ${writeToken}`);
    assertEquals(await findViolations(page), []);
    await visit.press("Done");
    await visit.sees("No lookups");
    assert(!(await page.content()).includes(writeToken));

    await visit.press("Create cache");
    await visit.fill("Name", "builds");
    await visit.fill("Size", "2G");
    await visit.press("Create");
    await visit.sees("already exists");
    await visit.press("Cancel");
  });

  await step("the cache's screen shows its figures, chart and access keys", async () => {
    assertEquals(await send(readToken, "GET", "a"), 404);
    assertEquals(await send(readToken, "PUT", "a", "x"), 403);
    assertEquals(await send(writeToken, "PUT", "a", "x".repeat(250_000)), 200);
    for (let n = 0; n < 3; n++) assertEquals(await send(readToken, "GET", "a"), 200);
    await visit.follow("builds");
    await visit.sees("3 hits, 1 miss");
    await visit.sees("Counted since the server started at");
    assertEquals(await read(".figures > div"), [
      "Hit rate 75% 3 hits, 1 miss 1 refused request: check the tokens",
      "Served 750 KB",
      "Fill 24% 250 KB of 1.0 MB",
      "Evictions 0 0 bytes 0 expired after 14 days unused",
      "Age at eviction No evictions",
    ]);
    const [reader, writer] = await read(".access-keys tbody tr");
    assertMatch(reader, /^cache-builds-read .*4 0 bytes 750 KB$/);
    assertMatch(writer, /^cache-builds-write .*1 250 KB 0 bytes$/);
    await page.waitForSelector(".chart canvas");
    await page.waitForSelector(`.chart [aria-label*="hits: average"]`);
  });

  await step("a new size limit keeps the expiry", async () => {
    await visit.open("#/settings/builds");
    await visit.sees("with eviction");
    await visit.press("Change Size limit");
    await visit.fill("GB", "2");
    await visit.press("Save");
    await visit.sees("2.0 GB");
    assertStringIncludes((await root.s3("GET", "/builds?quota")).text, ">1209600</UnusedSeconds>");
  });

  await step("clearing keeps the tokens, and removing revokes them", async () => {
    await visit.open("#/cache/builds");
    await visit.press("Clear");
    await visit.press("Clear cache");
    await visit.sees("0 bytes of 2.0 GB");
    assertEquals(await send(readToken, "GET", "a"), 404);
    await visit.press("Remove");
    await visit.press("Remove cache");
    await visit.sees("No caches yet");
    assertEquals((await root.s3("HEAD", "/builds")).status, 404);
    assertEquals((await root.do("ListUsers")).includes("builds"), false);
    await visit.open("#/cache/builds");
    await visit.sees("This cache does not exist");
  });

  await step("a cache can have a name that is too short for CreateBucket", async () => {
    await visit.open("#/caches");
    await visit.press("Create cache");
    await visit.fill("Name", "ci");
    await visit.fill("Size", "1M");
    await visit.press("Create");
    await visit.sees("The cache ci is ready");
    await visit.press("Done");
  });

  await step("a user who may only see the statistics is offered no change", async () => {
    const { keys } = await makeUserAs(root, server, "ops", allow("admin:ServerInfo"));
    const session = { accessKeyId: keys.accessKeyId, secretAccessKey: keys.secretKey };
    await page.evaluate(
      (text) => sessionStorage.setItem("zs3-session", text),
      JSON.stringify(session),
    );
    await visit.open("#/caches");
    await page.reload();
    await visit.sees("No lookups");
    assertEquals(await read(".page-head button"), []);
    await visit.follow("ci");
    await visit.sees("Try it with curl");
    assertEquals(await read(".page-head button"), []);
  });

  assertEquals(visit.faults, []);
}
