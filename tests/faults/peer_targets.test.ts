/** Tests how a peer and its off-site copy protect each other. */

import { assertEquals, assertMatch } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { tombstone } from "../../src/cluster/peers/index/object_record.ts";
import { openDiskContent } from "../../src/cluster/peers/records/disk_content.ts";
import { objectName } from "../../src/cluster/peers/records/record.ts";
import { findOwner } from "../../src/jobs/replication/targets/ownership.ts";
import { assertReadable, bodyOf, insist, openSite } from "../support/operated_cluster.ts";
import { Program } from "../support/program.ts";
import { findRelease } from "../support/releases.ts";
import { openRemote } from "../support/remote_targets.ts";
import { until } from "../support/until.ts";
import { clientOf, startSource } from "../support/whole_server.ts";

const flags = ["--distributed", "--discovery=off"];
const main = await findRelease("19cf3e73");

Deno.test(
  "the upgrade notes find and restore an object that 0.5.0 lost",
  { ignore: !main },
  async () => {
    await using site = await openSite();
    const dataDir = `${site.dir}/node`;
    await using old = await Program.start({ main, dataDir, flags, environment: site.environment });
    await site.configure(old);
    for (const key of ["kept", "lost"]) await insist(old, "PUT", key, bodyOf(key));
    await until(async () => (await site.listCopied()).length === 2, "the copies");
    await clientOf(old.url).settle();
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

Deno.test("an image of a running peer leaves the target alone until it is confirmed", async () => {
  await using site = await openSite();
  const original = await site.start("node", ...flags);
  await site.configure(original);
  await clientOf(original.url).settle();
  using root = openRemote(site.target, "copy");
  const token = await findOwner(root);
  // A killed node leaves the same files as a snapshot of its disk does.
  await original.stop("SIGKILL");
  const image = await site.start("node", ...flags);
  const { settle, status } = clientOf(image.url);
  await insist(image, "PUT", "trial", bodyOf("trial"));
  await settle("down");
  assertMatch((await status()).serverTargets[0].problems[0], /could be images/);
  assertEquals([await findOwner(root), await site.listCopied()], [token, []]);
  await site.command(image, "nodes", "confirm");
  await settle();
  assertEquals(await site.listCopied(), ["trial"]);
});
