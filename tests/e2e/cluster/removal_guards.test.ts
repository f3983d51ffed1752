// Tags: soak

/** Tests that `zs3 nodes remove` counts space and master keys, and asks on a terminal. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { execFileSync } from "node:child_process";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { quoteForShell } from "../../../src/base/shell.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { StockedGroup } from "../../support/cluster/stocked_group.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { ChildOutput, scriptOptions } from "../../support/programs/child.ts";
import { programCommand, spawnProgram } from "../../support/programs/program.ts";
import { LAST_RELEASE } from "../../support/releases/last_release.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { until } from "../../support/until.ts";

const MiB = 2 ** 20;
const isMountable = await mayMount();
const keyOf = (n) => `key-${n}:${new Uint8Array(32).fill(n).toBase64()}`;

for (const kind of IS_EXHAUSTIVE ? ["peers", "PostgreSQL"] : ["peers"]) {
  const urls = kind === "peers"
    ? []
    : await Array.fromAsync({ length: 6 }, () => openTestDatabase());
  const ignore = urls.includes(undefined);
  const mounts = { ignore: ignore || !isMountable };

  Deno.test(
    `${kind}: a removal without room is refused, and a drain leaves room for uploads`,
    mounts,
    () => drainWithoutRoom(urls[0], false),
  );

  Deno.test(
    `${kind}: the repair after a failure leaves room for uploads`,
    mounts,
    () => repairWithoutRoom(urls[4]),
  );

  if (IS_EXHAUSTIVE) {
    Deno.test(
      `${kind}: a nearly full node catches up, or is named for its lack of room`,
      mounts,
      () => catchUpWithLittleRoom(urls[5]),
    );

    Deno.test(
      `${kind}: a node stops during a paused drain`,
      mounts,
      () => drainWithoutRoom(urls[2], true),
    );
  }

  Deno.test(`${kind}: a node stays while it has the last copy of a needed master key`, {
    ignore: ignore || Deno.build.os !== "linux",
  }, async (test) => {
    await using group = await StockedGroup.create(urls[1], () => ["--replicas=2"]);
    const { environment } = group;
    group.environment = { ...environment, ZS3_ENCRYPTION_KEYS: `${keyOf(1)},${keyOf(2)}` };
    await group.start(0);
    await group.put(3, 5_000, { ServerSideEncryption: "AES256" });
    group.environment = environment;
    for (const index of [1, 2]) await group.start(index);

    await test.step("a terminal shows the node, and nothing changes without consent", async () => {
      const { code, stdout } = await removeOnTerminal(group, 1, "n");
      assertEquals(code, 1);
      assertMatch(stdout, RegExp(`${group.address(1)} .* used[^]*running node[^]*nothing was`));
      assertEquals((await group.status(1)).nodes.filter(({ state }) => state === "draining"), []);
    });

    const removal = removeOnTerminal(group, 0, "y");
    const [problem] = await group.untilProblem(2, /cannot leave yet.*the master key key-1.*/);
    // No object needs the second key, so it may leave with the node.
    assertNotMatch(problem, /key-2/);
    await group.stop(1);
    group.environment = { ...environment, ZS3_ENCRYPTION_KEYS: keyOf(1) };
    await group.start(1);
    assertMatch((await removal).stdout, /can be switched off/);
    await group.stop(0, "SIGKILL");
    await group.assertReadable(1);

    const unasked = await removeOnTerminal(group, 1, "n", "--yes");
    assertMatch(unasked.stdout, /1 running node would remain/);
  });

  Deno.test(
    `${kind}: the removal of a stopped node names its last master key`,
    { ignore },
    async () => {
      await using group = await StockedGroup.create(urls[3], () => ["--replicas=2"]);
      const { environment, flagsOf } = group;
      group.environment = { ...environment, ZS3_ENCRYPTION_KEYS: `${keyOf(1)},${keyOf(2)}` };
      await group.start(0);
      await group.put(3, 100, { ServerSideEncryption: "AES256" });
      group.environment = environment;
      for (const index of [1, 2]) await group.start(index);
      assertNotMatch(`${(await group.status(2)).problems}`, /no reachable member/);
      await group.stop(0, "SIGKILL");

      const lost = /no reachable member has the master key key-1, so .* ZS3_ENCRYPTION_KEYS on all/;
      const { code, stdout, stderr } = await group.run(1, "nodes", "remove", group.address(0));
      assertEquals(code, 0, stderr);
      assertMatch(stdout, lost);
      assertNotMatch(stdout, /key-2/); // No object needs the second key.
      for (const index of [1, 2]) assertMatch(`${(await group.status(index)).problems}`, lost);
      if (!IS_EXHAUSTIVE) return;

      // The warning survives a restart, and reaches a node that never met the removed one.
      await group.untilProblem(1, /^no reachable member.*$/);
      for (const index of [1, 2]) await group.stop(index);
      group.flagsOf = (index, port) => flagsOf(index, port + 1);
      await Promise.all([1, 2].map((index) => group.start(index)));
      await group.start(3);
      await group.untilProblem(3, lost);

      group.environment = { ...environment, ZS3_ENCRYPTION_KEYS: keyOf(1) };
      for (const index of [1, 2, 3]) {
        await group.stop(index);
        await group.start(index);
      }
      await group.untilHealthy();
    },
  );
}

Deno.test("a removed peer that starts again stays while it has the last master key", async () => {
  await using group = await StockedGroup.create(undefined, () => ["--replicas=2"]);
  const setKeys = (...keys) => group.environment.ZS3_ENCRYPTION_KEYS = keys.map(keyOf).join();
  setKeys(1, 2);
  await group.start(0);
  await group.put(3, 100, { ServerSideEncryption: "AES256" });
  setKeys();
  await group.start(1);
  await group.start(2);
  await group.stop(0, "SIGKILL");
  await group.runCommand(`zs3 nodes remove ${group.address(0)} --port=${group.port + 2}`);

  setKeys(1, 2);
  const exit = group.launch(0).catch(String);
  const [problem] = await group.untilProblem(0, /cannot leave yet.*the master key key-1.*/);
  assertNotMatch(problem, /key-2/); // No object needs the second key.
  await group.stop(2);
  setKeys(1);
  await group.start(2);
  assertMatch(await exit, /can be switched off/);
  await group.assertReadable(2);
});

for (const kind of IS_EXHAUSTIVE ? ["peers", "PostgreSQL"] : []) {
  const url = kind === "peers" ? null : await openTestDatabase();
  const released = await findRelease(LAST_RELEASE);

  Deno.test(`${kind}: nodes of this release and the last one remove each other`, {
    ignore: url === undefined || released === undefined,
  }, async () => {
    await using group = await StockedGroup.create(url, () => ["--replicas=2"]);
    group.environment.ZS3_ENCRYPTION_KEYS = keyOf(1);
    for (const index of [0, 1, 2, 3]) await group.start(index, index % 2 ? undefined : released);
    await group.put(20, 5_000, { ServerSideEncryption: "AES256" });
    for (const [asked, index] of [[1, 2], [0, 3]]) {
      const { stdout, stderr } = await group.run(asked, "nodes", "remove", group.address(index));
      assertMatch(stdout + stderr, /can be switched off/);
      await group.stop(index, "SIGKILL");
    }
    assertEquals([0, 1].map((index) => group.blocks(index).length), [20, 20]);
    await group.assertReadable(1);
  });
}

/** Runs the command on a pseudoterminal of script(1), and answers its question if it asks. */
async function removeOnTerminal(group, index, answer, ...flags) {
  const words = ["nodes", "remove", group.address(index), `--port=${group.port + 2}`, ...flags];
  const line = [...programCommand(), ...words].map(quoteForShell).join(" ");
  const options = {
    ...scriptOptions("", [], {}),
    args: ["-qec", line, "/dev/null"],
    stdin: "piped",
  };
  const child = new Deno.Command("script", options).spawn();
  const output = new ChildOutput(child, /\[y\/N\]/);
  const input = child.stdin.getWriter();
  await output.ready.then(() => input.write(new TextEncoder().encode(`${answer}\n`)), () => {});
  const [{ code }] = await Promise.all([child.status, output.ended]);
  await input.close();
  return { code, stdout: output.stdout };
}

/** Starts four nodes, and returns a function that resizes their disks. */
async function startOnSmallDisks(group, mounted) {
  const disks = [];
  for (const index of [0, 1, 2, 3]) {
    await Deno.mkdir(group.dataDir(index));
    const words = ["-t", "tmpfs", "-o", "size=96m", "zs3-test"];
    disks.push(mounted.use(await Mount.at(group.dataDir(index), words)));
    await group.start(index);
    mounted.defer(() => group.nodes[index] && group.stop(index, "SIGKILL"));
  }
  return (size) => Promise.all(disks.map((disk) => disk.remount(`size=${size}`)));
}

/** In CI, cluster/peers/idle_work.test.ts covers this in virtual time. */
async function catchUpWithLittleRoom(url) {
  await using group = await StockedGroup.create(url);
  await Deno.mkdir(group.dataDir(2));
  await using disk = await Mount.at(group.dataDir(2), ["-t", "tmpfs", "-o", "size=1g", "zs3-test"]);
  await using _nodes = { [Symbol.asyncDispose]: () => group.kill(0, 1, 2) };
  for (const index of [0, 1, 2]) await group.start(index);
  await group.put(1);
  await group.untilHealthy();
  const missUploads = async (count, size) => {
    await group.stop(2);
    await group.put(count, size);
    await group.start(2);
  };
  const checkStop = () => group.run(0, "nodes", "safe-to-stop", group.address(1));
  // This is within the headroom of 51 MiB. A peer reserves another 32 MiB for its metadata.
  const fillerBytes = diskFiles.space(group.dataDir(2)).freeBytes - (url ? 80 : 112) * MiB;
  execFileSync("fallocate", ["-l", `${fillerBytes}`, `${group.dataDir(2)}/.filler`]);

  await missUploads(6, 100_000);
  await until(() => group.blocks(2).length === 7, "the repair");
  await until(async () => (await checkStop()).code === 0, "safe-to-stop");

  await missUploads(50, MiB);
  const shortage = RegExp(`room on ${group.address(2)}, where .* reserved for uploads`);
  await group.untilProblem(0, RegExp(`${shortage.source}|${group.address(2)} is waiting for room`));
  const refusal = await checkStop();
  assertEquals(refusal.code, 1);
  assertMatch(refusal.stdout, shortage);
  assertEquals(
    (await fetch(`http://${group.address(2)}/_zs3/health`, { method: "HEAD" })).status,
    200,
  );
  await disk.remount("size=2g");
  await until(async () => (await checkStop()).code === 0, "safe-to-stop");
}

async function repairWithoutRoom(url) {
  const flags = ["--gone-after=10s", ...url ? [] : ["--gossip-interval-ms=500"]];
  await using group = await StockedGroup.create(url, () => flags);
  await using mounted = new AsyncDisposableStack();
  const resize = await startOnSmallDisks(group, mounted);
  await group.put(90, MiB);
  await group.stop(3, "SIGKILL");
  await group.untilProblem(
    0,
    /lack \d+ copies of blocks, and .* waiting for .*reserved for uploads/,
  );
  // A read also stores the blocks that its node lacks.
  for (const index of [0, 1, 2]) await group.assertReadable(index);
  for (const index of [0, 1, 2]) {
    const health = await fetch(`http://${group.address(index)}/_zs3/health`);
    assertEquals(health.status, 200, await health.text());
  }
  await group.put(2, MiB);
  await resize("160m");
  await until(() => [0, 1, 2].every((index) => group.blocks(index).length === 92), "the repair");
}

async function drainWithoutRoom(url, isInterrupted) {
  await using group = await StockedGroup.create(url);
  await using mounted = new AsyncDisposableStack();
  const resize = await startOnSmallDisks(group, mounted);
  await group.put(90, MiB);
  const { stdout } = await group.run(0, "status");
  assertEquals(stdout.match(/active .* [5-8]\d\.\d MB used +\S+ MB left/g)?.length, 4, stdout);

  const refusal = await group.run(0, "nodes", "remove", group.address(3), "--force");
  assertEquals(refusal.code, 1);
  assertMatch(refusal.stderr, /would have to take [5-8]\d\.\d MB, but have room for only \S+ MB/);
  assertEquals((await group.status(0)).nodes.filter(({ state }) => state !== "settled"), []);

  await resize("160m");
  const command = spawnProgram(["nodes", "remove", group.address(3), `--port=${group.port}`]);
  const output = new ChildOutput(command, /is handing its data over/);
  await output.ready;
  await resize("96m");
  await group.untilProblem(0, /left to hand over(.*reserved for uploads){3}/);
  for (const index of [0, 1, 2]) {
    const health = await fetch(`http://${group.address(index)}/_zs3/health`);
    assertEquals(health.status, 200, await health.text());
  }
  await group.put(2, MiB);

  if (isInterrupted) {
    // A stopped node can be removed without room, but only on request and with a warning.
    await until(() => /reserved for uploads/.test(output.stdout), () => output.stdout);
    await group.stop(3, "SIGKILL");
    const [{ code }] = await Promise.all([command.status, output.ended]);
    assertEquals(code, 1);
    assertMatch(output.stderr, /stopped while it was waiting for .*reserved for uploads/);
    const remove = () => group.run(0, "nodes", "remove", group.address(3));
    assertMatch((await remove()).stdout, /was removed.*\n! .*room for only .* copies stay missing/);
    await resize("160m");
    assertMatch((await remove()).stdout, /has been re-replicated\n$/);
    return;
  }
  await resize("160m");
  await Promise.all([command.status, output.ended]);
  assertMatch(output.stdout, /can be switched off\n$/);
  assertEquals([0, 1, 2].map((index) => group.blocks(index).length), [92, 92, 92]);
}
