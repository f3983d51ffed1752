/** Tests `zs3 status` and `zs3 nodes remove` on a standalone server and during a cluster outage. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { whileSuspended } from "../../support/programs/threads.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

function ask(program: Program, ...words: readonly string[]) {
  return askWith({}, program, ...words);
}

function askWith(
  environment: Readonly<Record<string, string>>,
  program: Program,
  ...words: readonly string[]
) {
  const { port } = new URL(program.url);
  return runProgram([...words, "--host=127.0.0.1", `--port=${port}`], environment);
}

Deno.test("status reports on a standalone server", async () => {
  await using program = await Program.start({ flags: ["--buckets=photos"] });
  await Deno.writeTextFile(`${program.dataDir}/photos/a.txt`, "hello");
  const { code, stdout } = await ask(program, "status");
  assertEquals(code, 0);
  assertMatch(
    stdout,
    /^zs3 \S+\n.*\n {2}\d objects? of \d bytes in 1 bucket.*\n {2}.* left on the disk\n/,
  );
  assertEquals(
    stdout.split("\n")[1],
    `  address ${program.url}, data directory ${program.dataDir}`,
  );
  assert(stdout.endsWith("\nnothing needs attention\n"), stdout);
  await (await fetch(`${program.url}/photos/a.txt`)).body?.cancel();
  const json = JSON.parse((await ask(program, "status", "--json")).stdout);
  assertEquals([json.buckets, json.problems], [1, []]);
  await whileSuspended(program.pid, () => flipByte(`${program.dataDir}/photos/a.txt`, 0));
  assertEquals((await runProgram(["check", `--data-dir=${program.dataDir}`])).code, 1);
  const rotten = await ask(program, "status");
  assertEquals(rotten.code, 1);
  assertMatch(rotten.stdout, /\n! photos\/a\.txt is damaged: its bytes/);
  const doctor = await runProgram(["doctor", `--data-dir=${program.dataDir}`]);
  assertMatch(doctor.stdout, /bad +damage +1 object is damaged/);
  await program.stop();
  const gone = await ask(program, "status");
  assertEquals([gone.code, gone.stdout], [1, ""]);
  assertMatch(gone.stderr, /^zs3: no server answers at http:\/\/127\.0\.0\.1:\d+ .*--port/);
});

Deno.test("status accepts an untrusted certificate only from a local server", async () => {
  await using program = await Program.start({ isTls: true });
  const { code, stdout, stderr } = await ask(program, "status");
  assertEquals(code, 0, stderr);
  assertMatch(stdout, /address https:\/\/127\.0\.0\.1:[^]*nothing needs attention/);
  // 127.1 reaches the same server, but is not recognized as a local address.
  const remote = await runProgram([
    "status",
    "--host=127.1",
    `--port=${new URL(program.url).port}`,
  ]);
  assertEquals(remote.code, 1);
  assertMatch(remote.stderr, /the certificate of https:.* is not trusted .*NODE_EXTRA_CA_CERTS/);
});

Deno.test("a lost node can be replaced immediately", async () => {
  await using cluster = await LocalCluster.start({
    nodes: 2,
    flags: ["--gossip-interval-ms=500"],
  });
  const first = cluster.node(1);
  const second = cluster.node(2);
  const port = `--port=${findFreePorts(1)}`;
  const lost = await cluster.join(port);
  const address = new URL(lost.url).host;
  let whole = "";
  await until(async () => {
    whole = (await ask(first, "status")).stdout;
    return /a cluster of 3 nodes\n[^]*\nnothing needs attention\n$/.test(whole);
  }, () => `a whole cluster, not\n${whole}`);
  await lost.stop("SIGKILL");
  await until(async () => {
    const { code, stdout } = await ask(first, "status");
    return code === 1 && stdout.includes(`! ${address} has been unreachable for`);
  }, "the loss to show");
  await until(
    () => first.stderr.includes(`the node at ${address} is unreachable. It stays a member`),
    "the loss in the log",
  );
  // The replacement node has the address of the lost node.
  const joining = cluster.join(port);
  joining.catch(() => {});
  const stranger = { ZS3_ACCESS_KEY: "somebody", ZS3_SECRET_KEY: "somebodys-secret" };
  const refused = await askWith(stranger, first, "nodes", "remove", address);
  assertMatch(refused.stderr, /rejected the request: .* Set the administrator's credentials/);
  const removed = await ask(first, "nodes", "remove", address);
  assertEquals(removed.code, 0, removed.stderr);
  const fresh = await joining;
  await until(async () => (await ask(fresh, "status")).code === 0, "all to be well again");
  assertMatch((await ask(second, "nodes", "remove", address)).stdout, /the earlier node at/);

  // A running node can be removed too, and does not rejoin.
  const leaving = new URL(second.url).host;
  const unforced = await ask(first, "nodes", "remove", leaving);
  assertMatch(unforced.stderr, /2 running nodes would remain.*--force/);
  assertEquals((await ask(first, "nodes", "remove", leaving, "--force")).code, 0);
  await until(async () => {
    const response = await fetch(`${second.url}/_zs3/health`);
    await response.body?.cancel();
    return response.status === 503;
  }, "the node that left to serve nobody");
  assertMatch(await (await fetch(`${second.url}/bucket`)).text(), /was removed from its cluster/);
  const wrong = await ask(first, "nodes", "remove", "127.0.0.1:1");
  assertMatch(wrong.stderr, /rejected the request: No node has this address or id/);
});

Deno.test("status says that a quorum is lost, and does not promise a repair", async () => {
  await using cluster = await LocalCluster.start({ nodes: 2, flags: ["--gossip-interval-ms=500"] });
  await cluster.node(2).stop("SIGKILL");
  const { code, stdout } = await ask(cluster.node(1), "status");
  assertEquals(code, 1);
  assertMatch(
    stdout,
    /\n! this node refuses writes: 1 of 2 nodes answers, 2 are needed\. Remove that/,
  );
  assertMatch(stdout, /has been unreachable for .*cannot be evicted without a majority/);
  assert(!stdout.includes("zs3 nodes remove"), stdout);
});
