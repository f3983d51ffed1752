// Tags: soak-only
// This file starts six containers. Instead, CI runs cluster/transport/source_hints and
// cluster/members/await_direct_links.

/**
 * Replaces three peers one at a time under writes, as a StatefulSet does: each keeps its name and
 * its volume, and gets a new IP address. A shared hosts file takes the place of the DNS cache.
 */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { Engine } from "../../support/docker/engine.ts";
import { buildImage } from "../../support/docker/image.ts";
import { ROOT, s3 } from "../../support/docker/s3.ts";
import { until } from "../../support/until.ts";

const NODES = ["n1", "n2", "n3"];
const SUBNET = "10.213.93";

Deno.test("a rollout of three peers with an outdated DNS cache fails no request", async () => {
  await using engine = await Engine.open();
  if (!engine) return;
  const image = await buildImage(engine);
  const network = engine.makeName();
  await engine.docker("network", "create", `--subnet=${SUBNET}.0/24`, network);
  engine.defer(() => engine.tryDocker("network", "rm", network));
  const body = `${engine.dir}/body`;

  let lastHost = 10;
  const addresses = new Map(NODES.map((node) => [node, `${SUBNET}.${++lastHost}`]));
  const refreshCache = () =>
    Deno.writeTextFile(
      `${engine.dir}/hosts`,
      NODES.map((node) => `${addresses.get(node)} ${node}\n`).join(""),
    );
  const nameOf = (node: string) => `${network}-${node}`;
  const urlOf = (node: string) => `http://${addresses.get(node)}:9000`;
  const logOf = async (node: string) => (await engine.tryDocker("logs", nameOf(node))).stderr;
  const isReady = async (node: string) =>
    (await s3(engine, "GET", `${urlOf(node)}/minio/health/cluster/read`)).status === 200;
  const start = (node: string) =>
    engine.docker(
      ...["run", "--detach", "--pull=never", `--name=${nameOf(node)}`, "--no-healthcheck"],
      ...[`--network=${network}`, `--ip=${addresses.get(node)}`],
      ...[`--volume=${engine.dir}/hosts:/etc/hosts`, `--volume=${engine.dir}/${node}:/data`],
      ...Object.entries(ROOT).map(([name, value]) => `--env=${name}=${value}`),
      ...[image, "serve", "--distributed", "--discovery=off", `--advertise=${node}:9000`],
      "--bootstrap=n1:9000,n2:9000,n3:9000",
    );
  engine.defer(() => engine.tryDocker("rm", "--force", ...NODES.map(nameOf)));
  await refreshCache();
  await Promise.all(NODES.map(start));
  for (const node of NODES) await until(() => isReady(node), `${node} to be ready`);
  assertEquals((await s3(engine, "PUT", `${urlOf("n1")}/bkt`)).status, 200);

  /** The nodes to which the Service sends requests. */
  const endpoints = new Set(NODES);
  const failures = [];
  let uploads = 0;
  let rounds = 0;
  let isDone = false;
  async function write(): Promise<void> {
    for (; !isDone; rounds++) {
      for (const node of endpoints) {
        // This content is too long to be stored in its record, so each upload pushes a block.
        await Deno.writeFile(body, crypto.getRandomValues(new Uint8Array(65_536)));
        const reply = await s3(engine, "PUT", `${urlOf(node)}/bkt/${uploads++}`, "-T", body);
        if (reply.status !== 200) failures.push({ node, ...reply });
      }
    }
  }
  const writing = write();
  const awaitRound = (goal = rounds + 2) => until(() => rounds >= goal, "a round of uploads");
  async function replace(node: string): Promise<void> {
    endpoints.delete(node);
    await awaitRound();
    await engine.docker("stop", "--time=60", nameOf(node));
    await engine.docker("rm", nameOf(node));
    await awaitRound();
    addresses.set(node, `${SUBNET}.${++lastHost}`);
    await start(node);
  }
  async function admit(node: string): Promise<void> {
    await until(() => isReady(node), `${node} to be ready`);
    endpoints.add(node);
  }
  try {
    // The others learn the new address from the node's own calls.
    await replace("n3");
    await admit("n3");
    assertEquals(/waiting until|still fail/.test(await logOf("n3")), false);

    // Neither n2 nor n3 can look up the other, so they depend on n1, which is the next to stop.
    await replace("n2");
    await until(async () => await isReady("n2") || /waiting until/.test(await logOf("n2")), "n2");
    assertStringIncludes(await logOf("n2"), "waiting until this node and n3:9000");
    assertEquals(await isReady("n2"), false);
    await refreshCache();
    await admit("n2");

    await replace("n1");
    await admit("n1");
    await awaitRound();
  } finally {
    isDone = true;
    await writing;
  }
  assertEquals(failures, [], `of ${uploads} uploads`);
  for (const node of NODES) {
    const { stdout } = await engine.tryDocker("exec", nameOf(node), "zs3", "status");
    assert(stdout.includes("n1:9000") && !stdout.includes("loop storing a block"), stdout);
  }
});
