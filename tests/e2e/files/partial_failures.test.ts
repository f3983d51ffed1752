/** Tests what real nodes report and repair after block files are lost, and while a node hangs. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { endpointOf, TestUser } from "../../support/clients/actions.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { NodeGroup } from "../../support/cluster/node_group.ts";
import { emptyDatabase, openTestDatabase } from "../../support/cluster/postgres.ts";
import { runProgram } from "../../support/programs/program.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const url = await openTestDatabase();
const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const PATHS = Array.from({ length: 20 }, (_, index) => `/bkt/${index}`);

for (const kind of ["peers", "PostgreSQL"]) {
  const ignore = kind === "PostgreSQL" && url === undefined;
  Deno.test(`safe-to-stop checks the files, with ${kind}`, { ignore }, async () => {
    await using group = await NodeGroup.start(3, (index, port) => {
      if (kind === "PostgreSQL") return [`--index=${url}`];
      return index === 0 ? [] : [`--bootstrap=127.0.0.1:${port}`];
    });
    await put(group, "/bkt", "");
    for (const path of PATHS) await put(group, path);
    const third = `127.0.0.1:${group.port + 2}`;
    const ask = async () =>
      await (await fetch(`${group.nodes[0].url}/_zs3/nodes/safe-to-stop?node=${third}`)).json();
    const untilSafe = () => until(async () => (await ask()).isSafe, "approval");
    await untilSafe();

    await flipByte(filesOf(group, 1)[0], 0);
    assertMatch(
      (await ask()).obstacles.join(),
      /read 20 of its 20 copies, and found 1 missing or damaged/,
    );
    await untilSafe();

    // The check starts the repair, so it may approve as soon as the files are back.
    for (const index of [0, 1]) removeBlocks(group, index);
    await untilSafe();
    assertEquals([group.blocks(0).length, group.blocks(1).length], [20, 20]);
    const { code, stdout } = await runProgram([
      "nodes",
      "safe-to-stop",
      third,
      `--port=${group.port}`,
    ]);
    assertEquals(code, 0, stdout);
    assertMatch(stdout, /listed all its block files[^]*2 copies each of 20 blocks[^]*read 20 of/);
    await group.stop(2, "SIGKILL");
    for (const path of PATHS) await assertReadable(group, path);
  });
}

Deno.test("peers take over from a running node that has lost its data directory", async () => {
  expectFaults(/ fault: /); // Any loop of the node can meet the missing directory.
  await using group = await NodeGroup.start(4, (index, port) => [
    "--gone-after=3s",
    "--gossip-interval-ms=1000",
    ...(index === 0 ? [] : [`--bootstrap=127.0.0.1:${port}`]),
  ]);
  await put(group, "/bkt", "");
  for (const path of PATHS) await put(group, path);
  const dataDir = filesOf(group, 3)[0].split("/.cas/")[0];
  await Deno.rename(dataDir, `${dataDir}.away`);
  await until(() => [0, 1, 2].every((index) => group.blocks(index).length === 20), "all copies");
  for (const path of PATHS) await assertReadable(group, path);
  await Deno.rename(`${dataDir}.away`, dataDir);
  const health = `${group.nodes[3].url}/_zs3/health`;
  await until(async () => await (await fetch(health)).text() === "OK\n", "the node's return");
});

Deno.test("two nodes with PostgreSQL", { ignore: url === undefined }, async ({ step }) => {
  await emptyDatabase(url);
  await using target = await startZs3({ buckets: ["copy"] });
  const flags = [
    `--index=${url}`,
    "--replicas=2",
    "--write-quorum=1",

    "--gc-grace=8s",
  ];
  await using group = await NodeGroup.start(2, () => flags);
  for (const bucket of ["/bkt", "/alone"]) await put(group, bucket, "");
  const paths = PATHS.slice(0, 3);
  const port = `--port=${group.port}`;

  await step("blocks without a copy are counted, named and repaired before any GET", async () => {
    for (const path of [...paths, "/alone/old"]) await put(group, path);
    await put(
      group,
      "/alone?versioning",
      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    await put(group, "/alone/old", "This version is stored in the database.");
    const added = await runProgram(
      ["replication", "add", "bkt", `--to=${target.url}/copy`, port],
      remoteCredentials(target),
    );
    assertEquals(added.code, 0, added.stderr);
    await untilCopied(`http://127.0.0.1:${group.port}`);
    for (const index of group.indexes) await group.stop(index);
    for (const index of group.indexes) removeBlocks(group, index);
    for (const index of group.indexes) await group.start(index);

    let problems;
    const read = async (index) => problems = (await group.status(index)).problems.join("\n");
    for (const index of group.indexes) {
      await until(async () => {
        assert(await read(index) !== "", "the status reports no problem");
        return problems.includes("at least 1 block of") && !problems.includes("bkt/") &&
          problems.includes("alone/old (version null)");
      }, () => problems);
    }
    for (const path of paths) await assertReadable(group, path);
    await send(group, "DELETE", "/alone/old?versionId=null");
    await until(async () => await read(0) === "", () => problems);
  });

  await step("a restarted node is healthy only when it serves, while another hangs", async () => {
    const node = { url: group.nodes[0].url };
    await group.stop(0);
    group.nodes[1].signal("SIGSTOP");
    const starting = group.start(0);
    try {
      await until(async () => {
        const paths = ["/_zs3/health", "/minio/health/cluster/read"];
        const replies = await Promise.all(
          paths.map((path) => fetch(node.url + path, { method: "HEAD" }).catch(() => {})),
        );
        return replies.some((reply) => reply?.ok);
      }, "health");
      await assertReadable({ nodes: [node] }, PATHS[0]);
    } finally {
      await starting;
    }
  });
});

function send(group, method, path, body = undefined) {
  return new TestUser(endpointOf(group.nodes[0]), ROOT).s3(method, path, body);
}

async function put(group, path, body = path.padEnd(5000)) {
  const { status, text } = await send(group, "PUT", path, body);
  assertEquals(status, 200, text);
}

async function assertReadable(group, path) {
  assertEquals((await send(group, "GET", path)).text, path.padEnd(5000));
}

function filesOf(group, index) {
  return group.blocks(index).map((hash) =>
    `${group.dataDir(index)}/.cas/${hash.slice(0, 2)}/${hash}.blob`
  );
}

function removeBlocks(group, index) {
  const root = `${group.dataDir(index)}/.cas`;
  for (const { name } of Deno.readDirSync(root)) {
    Deno.removeSync(`${root}/${name}`, { recursive: true });
  }
}
