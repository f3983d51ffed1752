/** Tests the status screen for one server and for a cluster, and who may see it. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { allow, endpointOf, makeUserAs, TestUser } from "../support/clients/actions.ts";
import { ConsoleVisit, stepsOf } from "../support/clients/console_visit.ts";
import { whileSuspended } from "../support/programs/threads.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { Program } from "../support/programs/program.ts";
import { TempDir } from "../support/temp_dir.ts";
import { ThreadConnections, THREADS } from "../support/programs/thread_connections.ts";
import { until } from "../support/until.ts";
import { findViolations } from "./access/axe.ts";

const ROOT = { accessKeyId: "root", secretKey: "root-secret" };
const ROOT_FLAGS = ["--access-key=root", "--secret-key=root-secret"];

export async function watchStatus(t: Deno.TestContext): Promise<void> {
  const step = stepsOf(t);
  const hasWorkers = Deno.build.os === "linux";
  await using visit = await ConsoleVisit.start({
    flags: [
      ...ROOT_FLAGS,
      "--acl=reader:guest:guest-secret",
      `--threads=${hasWorkers ? THREADS : 1}`,
    ],
  });
  const { page, program } = visit;
  const root = new TestUser(endpointOf(program), ROOT);
  const read = (selector, property = "innerText") =>
    page.$$eval(selector, (all, name) => all.map((each) => each[name].trim()), property);
  const switchTo = async ({ accessKeyId, secretKey: secretAccessKey }) => {
    const session = JSON.stringify({ accessKeyId, secretAccessKey });
    await page.evaluate((text) => sessionStorage.setItem("zs3-session", text), session);
    await page.reload();
  };

  await step("the charts and the list show what happened before the screen opened", async () => {
    using threads = hasWorkers ? await ThreadConnections.open(program) : undefined;
    const endpoints = threads?.endpoints ?? [endpointOf(program)];
    await root.s3("PUT", "/photos");
    for (let n = 0; n < 9; n++) {
      const client = new TestUser(endpoints[n % endpoints.length], ROOT);
      await client.s3("PUT", `/photos/${n}.jpg`, "x".repeat(100_000));
    }
    await visit.signIn("root", "root-secret");
    await visit.open("#/status");
    await visit.sees("Nothing needs attention");
    await page.waitForSelector(".chart canvas");
    await page.waitForSelector(`.chart [aria-label^="Traffic from"]`);
    const [requests, , traffic] = await read(".chart [role=img]", "ariaLabel");
    assertMatch(requests, /all: average [\d.]+\/s, peak [\d.]+\/s at \d\d:\d\d\..* 5xx: none/);
    assertMatch(traffic, /in: average [^,]+, peak [\d.]+ [KM]B\/s/);

    await visit.follow("Requests");
    await visit.sees("CreateBucket photos");
    const uploads = (await read(".log .request")).filter((text) => text.startsWith("PutObject"));
    assertEquals(uploads.length, 9);
    const times = await read(".log time", "dateTime");
    assertEquals(times, times.toSorted().reverse());
  });

  await step("the list is live, and shows the console's requests only on demand", async () => {
    await root.s3("GET", "/photos/%3Cb%3Emissing.jpg");
    await visit.sees("GetObject photos/<b>missing.jpg");
    await visit.seesNo("ListBuckets");
    await page.focus(`::-p-aria([name="Include the console"][role="checkbox"])`);
    await page.keyboard.press("Space");
    await visit.sees("ListBuckets");
    await visit.toggle("Only errors");
    await visit.seesNo("CreateBucket photos");
    await visit.sees("NoSuchKey");
  });

  await step("the jobs are listed, and a scrub reports a damaged object", async () => {
    await visit.follow("Status");
    await visit.sees("Background jobs");
    assertMatch((await read(".jobs tbody tr"))[0], /^Lifecycle .*\s(just now|\d+ \w+ ago)\s+0$/s);
    await whileSuspended(program.pid, () => flipByte(`${program.dataDir}/photos/4.jpg`, 7));
    await page.focus(`::-p-aria([name="Start scrub"][role="button"])`);
    await page.keyboard.press("Enter");
    await page.waitForSelector(".scrub li ::-p-text(photos/4.jpg)");
    await page.waitForSelector(".scrub dl > :first-child ::-p-text(1 problem found)");
    await visit.sees("(8 verified, 0 not verified, 0 left out, 1 failed)");
    await visit.seesNo("Nothing needs attention");
  });

  await step(
    "a banner on every other screen names the problem, and leads to the status",
    async () => {
      const screens = ["", "objects/photos/", "settings/photos", "users", "replication", "keys"];
      for (const screen of screens) {
        await visit.open(`#/${screen}`);
        await page.waitForSelector(".banner ::-p-text(photos/4.jpg is damaged)");
      }
      assertEquals(await findViolations(page), []);
      await page.click(".banner a");
      await visit.sees("Background jobs");
      assertEquals(await read(".banner"), []);
    },
  );

  await step("an IAM user sees what the policy grants, and cannot start a scrub", async () => {
    const server = endpointOf(program);
    await switchTo((await makeUserAs(root, server, "ops", allow("admin:ServerInfo"))).keys);
    await visit.sees("Background jobs");
    await visit.press("Start scrub");
    await visit.sees("Only an administrator from the server's configuration");
    await visit.follow("Requests");
    await visit.sees("This list needs a policy");
    await switchTo((await makeUserAs(root, server, "boss", allow("*"))).keys);
    await visit.sees("missing.jpg");
  });

  await step("other users cannot see the status, even on localhost", async () => {
    await switchTo({ accessKeyId: "guest", secretKey: "guest-secret" });
    await visit.sees("For administrators");
    await visit.seesNo("missing.jpg");
    await visit.open("#/status");
    await visit.sees("admin:ServerInfo");
  });

  await step("other users get no banner, and only the status screen asks for it", async () => {
    const countRefusals = () => program.stderr.match(/ guest Status .*403/g)?.length ?? 0;
    await until(() => countRefusals() === 1, () => program.stderr);
    await visit.follow("Buckets");
    await visit.follow("photos");
    await visit.sees("4.jpg");
    await visit.follow("Buckets");
    await visit.sees("Created");
    assertEquals([await read(".banner"), countRefusals()], [[], 1]);
  });

  await step("a cluster shows its nodes first, with explained states and local times", async () => {
    const flags = [...ROOT_FLAGS, "--distributed", "--discovery=off", "--threads=1"];
    const environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID(), ZS3_REPLICAS: "2" };
    await using first = await Program.start({ flags: [...flags, "--console-port=0"], environment });
    const bootstrap = `--bootstrap=${new URL(first.url).host}`;
    await using second = await Program.start({ flags: [...flags, bootstrap], environment });
    await using disk = await TempDir.make();
    const blockDirs = `--block-dirs=${disk.path}`;
    // The status announces an eviction only if a majority and enough replicas would remain.
    await using _third = await Program.start({
      flags: [...flags, bootstrap, blockDirs],
      environment,
    });
    await visit.signIn("root", "root-secret", /^ {2}console +(\S+)$/m.exec(first.stdout)[1]);
    await visit.follow("Status");
    await visit.sees("3 of 3 online");
    await second.stop("SIGKILL");
    await page.reload();
    await visit.sees("2 of 3 online");
    assertEquals(await findViolations(visit.page), []);
    const [nodes, problems] = await read(".status-page > *");
    assertMatch(nodes, /^Nodes\s.*this node\s+Online/s);
    assertMatch(nodes, /Used\s+Free\s.*this node\s+Online\s+\S+(\s+[\d.]+\s\w+){2}/s);
    assertMatch(nodes, /Unreachable last seen (just now|\d+ \w+ ago)/);
    assert(nodes.includes("Unreachable: The node does not answer."), nodes);
    assertMatch(nodes.slice(nodes.indexOf(disk.path)), /^\S+ \S+\s+Online\s+\d.*\s+\d/);
    assertMatch(
      problems,
      /At \d+ \w+ \d{4}, \d\d:\d\d:\d\d the other nodes/,
    );
    await page.goto("about:blank");
  });

  assertEquals(visit.faults, []);
}
