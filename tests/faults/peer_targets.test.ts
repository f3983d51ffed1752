// Tags: own-process

/** Tests how a peer and its off-site copy protect each other. */

import { assertEquals, assertMatch } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { openDiskContent } from "../../src/cluster/peers/records/disk_content.ts";
import { objectName, tombstone } from "../../src/cluster/peers/records/record.ts";
import { claim, findOwner } from "../../src/copies/replication/targets/ownership.ts";
import { assertReadable, bodyOf, insist, openSite } from "../support/cluster/operated_cluster.ts";
import { Program } from "../support/programs/program.ts";
import { findRelease } from "../support/releases/releases.ts";
import { createRemoteBucket, openRemote, startZs3 } from "../support/copies/remote_targets.ts";
import { until } from "../support/until.ts";
import { clientOf, startSource } from "../support/copies/whole_server.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const flags = ["--distributed", "--discovery=off"];
const main = await findRelease("0.5.0");

Deno.test(
  "the upgrade notes find and restore an object that 0.5.0 lost",
  { ignore: !main },
  async () => {
    using _copies = letCopiesRun();
    await using site = await openSite();
    const dataDir = `${site.dir}/node`;
    await using old = await Program.start({ main, dataDir, flags, environment: site.environment });
    await site.configure(old);
    for (const key of ["kept", "lost"]) await insist(old, "PUT", key, bodyOf(key));
    await until(async () => (await site.listCopied()).length === 2, "the copies");
    await clientOf(old.url).settleReleased();
    await old.stop();
    const before = new Date().toISOString();
    {
      // The fault left a tombstone without any event.
      await using content = await openDiskContent({ dataDir, durability: "relaxed" });
      const record = content.records.find(objectName("bkt", "lost"));
      await content.records.apply([tombstone(record, record.version.slice(0, 18).padEnd(58, "f"))]);
    }
    const node = await site.start("node", ...flags);
    const { settle, replication } = clientOf(node.url);
    await settle();
    assertEquals((await insist(node, "GET", "lost")).status, 404);
    assertMatch(
      (await replication(site.target, "verify", "bkt")).output,
      /extra.*lost|lost.*extra/,
    );
    await site.command(node, "restore", "bkt/lost", `--at=${before}`, "--yes");
    await assertReadable(node, ["kept", "lost"]);
  },
);

Deno.test("a running cluster replaces its token, which outdates images of its machines", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  using restorer = new DisposableStack();
  const elapsed = restorer.adopt(systemTimers.elapsed, (real) => systemTimers.elapsed = real);
  await using node = await startSource({ dataDir: `${site.dir}/node`, flags });
  await node.replication(site.target, "add", "--all", `--to=${site.target.url}/copy`);
  await node.settle();
  using root = openRemote(site.target, "copy");
  const first = await findOwner(root);
  systemTimers.elapsed = () => elapsed() + 600_000;
  await until(async () => await findOwner(root) !== first, "another token");
  await node.settle();
});

/** Leaves the files of a peer with a whole-server target, a bucket's target and a queued event. */
async function runOriginal(site, signal: Deno.Signal): Promise<void> {
  site.webhook.isUp = false;
  const original = await site.start("node", ...flags);
  const { replication, settle } = clientOf(original.url);
  await site.configure(original);
  await createRemoteBucket(site.target, "single");
  await replication(site.target, "add", "bkt", `--to=${site.target.url}/single`, "--deletions");
  await insist(original, "PUT", "live", bodyOf("live"));
  await until(async () => (await listSent(site)).flat().length === 2, "both copies");
  await settle();
  await original.stop(signal);
  site.webhook.isUp = true;
}

/** Returns the keys that each target has, and those that the webhook was notified of. */
async function listSent(site): Promise<string[][]> {
  using single = openRemote(site.target, "single");
  const keys = (await Array.fromAsync(single.list(""))).map(({ key }) => key);
  return [await site.listCopied(), keys, [...site.webhook.keys]];
}

function untilSent(site, key: string) {
  return until(async () => (await listSent(site)).every((keys) => keys.includes(key)), key);
}

/** Changes the objects of an image, and checks that its jobs run without sending anything. */
async function assertPaused(site, image: Program, reason: RegExp): Promise<void> {
  const { status } = clientOf(image.url);
  await insist(image, "PUT", "trial", bodyOf("trial"));
  await insist(image, "DELETE", "live");
  const findLastRun = async (job: string) =>
    (await status()).jobs.find(({ name }) => name === job).lastRun;
  // Without a pause, these runs would start the replicators and deliver the event.
  for (const job of ["replication", "events", "events", "events"]) {
    const before = job === "events" ? await findLastRun(job) : null;
    await until(async () => await findLastRun(job) !== before, `a run of ${job}`);
  }
  const { serverTargets, replication, jobs } = await status();
  assertMatch(serverTargets[0].problems[0], reason);
  assertEquals(await listSent(site), [["live"], ["live"], []]);
  assertEquals(replication.map(({ state }) => state), ["down", "down"]);
  assertEquals(jobs.find(({ name }) => name === "events").backlog, 2);
}

Deno.test("a peer resumes its copies and events after a power failure", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  await runOriginal(site, "SIGKILL");
  await insist(await site.start("node", ...flags), "PUT", "later", bodyOf("later"));
  await untilSent(site, "later");
});

Deno.test("an image of a stopped peer sends nothing once its original has started", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  await runOriginal(site, "SIGTERM");
  using root = openRemote(site.target, "copy");
  // The start of the original leaves only a new token where its image can see it.
  await claim(root, "original");
  const image = await site.start("node", ...flags);
  await assertPaused(site, image, /another server.*webhooks are paused/);
  const to = `--to=${site.target.url}/copy`;
  await clientOf(image.url).replication(site.target, "add", "--all", to, "--take-over");
  await untilSent(site, "trial");
});

Deno.test("an outage of the whole-server target does not pause a restarted peer", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  const original = await site.start("node", ...flags);
  {
    await using other = await startZs3({ buckets: ["copy"] });
    await site.configure(original);
    await clientOf(original.url).replication(other, "add", "--all", `--to=${other.url}/copy`);
    await original.stop();
  }
  await insist(await site.start("node", ...flags), "PUT", "later", bodyOf("later"));
  await until(() => site.webhook.keys.has("later"), "the event");
});

Deno.test("the status of a peer that has lost its target names the way out of the pause", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  await runOriginal(site, "SIGTERM");
  using root = openRemote(site.target, "copy");
  await claim(root, "other");
  const untilProblem = ({ url }: Program, text: string) =>
    until(async () => (await clientOf(url).status()).problems.join().includes(text), text);
  const first = await site.start("node", ...flags);
  await untilProblem(first, "another server");
  await first.stop("SIGKILL");
  const node = await site.start("node", ...flags);
  await untilProblem(node, "zs3 replication remove --all --to=");
  await site.command(node, "replication", "remove", "--all", `--to=${site.target.url}/copy`);
  await insist(node, "PUT", "later", bodyOf("later"));
  const isSent = async () => (await listSent(site)).slice(1).every((it) => it.includes("later"));
  await until(isSent, "the copy and the event");
});

Deno.test("a replication job that keeps failing does not pause the webhooks of a peer", async () => {
  using _copies = letCopiesRun();
  await using site = await openSite();
  const original = await site.start("node", ...flags);
  await site.configure(original);
  await original.stop();
  const { accessKey, secretKey, url } = site.target;
  const overlapping = `${url.replace("//", `//${accessKey}:${secretKey}@`)}/copy/inner`;
  Object.assign(site.environment, { ZS3_REPLICATE: `*=${overlapping}` });
  const node = await site.start("node", ...flags);
  await insist(node, "PUT", "later", bodyOf("later"));
  await until(() => site.webhook.keys.has("later"), "the event");
  const hasFailed = ({ lastError }) => /overlaps/.test(lastError?.message);
  await until(async () => (await clientOf(node.url).status()).jobs.some(hasFailed), "the failure");
});
