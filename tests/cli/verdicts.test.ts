/** Tests that nothing is reported as safe, finished or sound without its evidence. */

import { assertEquals, assertMatch, assertNotMatch, assertRejects, fail } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { examine } from "../../src/cli/commands/doctor_command.ts";
import { loadConfig } from "../../src/server/config/load.ts";
import { TempDir } from "../support/temp_dir.ts";
import { runNodesCommand } from "../../src/cli/commands/nodes_command.ts";
import { NodeRemoval } from "../../src/cluster/postgres/node_removal.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { renewSecrets } from "../../src/server/renew_secrets.ts";
import { openMemoryStore } from "../support/stores/memory_store.ts";
import { startZs3 } from "../support/copies/remote_targets.ts";

/** Runs `zs3 nodes` against a server that removes each of its answers from the list. */
async function runNodes(action: string, answers: object[]) {
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using server = Deno.serve(options, () => Response.json(answers.shift()));
  const flags = ["--host=127.0.0.1", `--port=${server.addr.port}`];
  const config = parseConfig(["nodes", action, "node:9000", ...flags], {});
  const lines = [];
  return { code: await runNodesCommand({ config, print: (line) => lines.push(line) }), lines };
}

Deno.test("a node is safe to stop only if the server says so", async () => {
  for (const isSafe of [true, false, undefined]) {
    const { code, lines: [first] } = await runNodes("safe-to-stop", [{ isSafe }]);
    assertEquals([code, first.startsWith("it is safe")], isSafe ? [0, true] : [1, false]);
  }
});

Deno.test("a single server is not judged, and the refusal asks for a cluster node", async () => {
  await using server = await startZs3();
  const environment = { ZS3_ACCESS_KEY: server.accessKey, ZS3_SECRET_KEY: server.secretKey };
  for (const words of [["safe-to-stop", "node:9000"], ["remove", "node:9000"], ["confirm"]]) {
    const flags = ["--host=127.0.0.1", `--port=${new URL(server.url).port}`];
    const config = parseConfig(["nodes", ...words, ...flags], environment);
    const run = () => runNodesCommand({ config, print: fail });
    await assertRejects(run, Error, "Pass the --host and --port of a cluster node");
  }
});

Deno.test("a node can be switched off only when its removal is complete", async () => {
  const answers = [
    { removed: "id", address: "node:9000", isRunning: true },
    ...[false, true].map((isComplete) => ({
      progress: { blocksLeft: 0, waitsFor: [], isComplete },
    })),
  ];
  assertMatch((await runNodes("remove", answers)).lines.at(-1), /can be switched off/);
  assertEquals(answers, []);
});

Deno.test("the removal of a restarted PostgreSQL node is complete only without blocks", () => {
  for (const blocksLeft of [0, 1, null]) {
    const drain = { findProgress: () => ({ blocksLeft, waitsFor: [] }) };
    const removal = new NodeRemoval({ registry: { isRemoved: true }, core: { drain } });
    removal.start();
    assertEquals(removal.own.isComplete, blocksLeft === 0);
  }
});

Deno.test("the previous secret is not called needless while the users cannot be decrypted", async () => {
  const notices = [];
  for (const problem of [undefined, {}]) {
    const identities = { refresh() {}, findProblem: () => problem };
    await renewSecrets(await openMemoryStore(), identities, {}, {
      notice: (it) => notices.push(it),
    });
  }
  assertMatch(notices[0], /no longer needed/);
  assertNotMatch(notices[1], /no longer needed/);
});

Deno.test("doctor fails if one of its findings is bad", async () => {
  await using temp = await TempDir.make();
  Deno.writeTextFileSync(`${temp.path}/file`, "");
  const flags = [
    `--data-dir=${temp.path}/file`,
    "--host=127.0.0.1",
    "--port=0",
    "--console-port=off",
  ];
  const lines = [];
  const code = await examine(await loadConfig(["doctor", ...flags], {}), (it) => lines.push(it));
  assertMatch(lines.at(-1), /^\d+ problems? found/);
  assertEquals(code, 1);
});

Deno.test("a removal fails if the node stops while it waits", async () => {
  const node = { removed: "id", address: "node:9000" };
  const progress = { blocksLeft: null, waitsFor: ["a master key"], isComplete: false };
  const answers = [{ ...node, isRunning: true }, { progress }, { progress: null }, node];
  const { elapsed } = systemTimers;
  using _clock = { [Symbol.dispose]: () => systemTimers.elapsed = elapsed };
  systemTimers.elapsed = () => elapsed() + (answers.length > 1 ? 0 : 11_000);
  await assertRejects(() => runNodes("remove", answers), Error, "waiting for a master key");
});
