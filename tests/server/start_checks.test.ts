// Tags: slow, own-process

/** Tests the checks of a node's start within one process. `e2e` has them with real releases. */

import { assertEquals, assertRejects } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { ClusterNode } from "../../src/cluster/peers/cluster_node.ts";
import { RECORDS_MIGRATIONS } from "../../src/cluster/peers/records/records_schema.ts";
import { PROTOCOLS } from "../../src/cluster/transport/hello.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { requireCluster } from "../../src/server/deployments/node_settings.ts";
import { PeerPort } from "../../src/server/deployments/peer_port.ts";
import { openServer, startServer } from "../../src/server/start_server.ts";
import { openTestDatabase } from "../support/cluster/postgres.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const url = await openTestDatabase();

function configOf(dataDir: string, flags: string[], secret = "the secret of the cluster") {
  const words = ["--distributed", "--host=127.0.0.1", "--console-port=off", "--threads=1"];
  return parseConfig([...words, `--data-dir=${dataDir}`, ...flags], { ZS3_CLUSTER_SECRET: secret });
}

/** Refuses every handshake, as a node does that supports only earlier protocols. */
function serveOlderPeer(config) {
  const cluster = requireCluster(config);
  const options = { hostname: "127.0.0.1", port: config.port, onListen() {} };
  const stack = new AsyncDisposableStack();
  const peer = stack.use(new PeerPort({ config, cluster, id: "a".repeat(40), findAddress() {} }));
  stack.use(Deno.serve(options, (request, info) => {
    const current = { ...PROTOCOLS };
    PROTOCOLS.newest = --PROTOCOLS.oldest;
    return peer.handle(request, info).finally(() => Object.assign(PROTOCOLS, current));
  }));
  return stack;
}

Deno.test("a peer does not migrate its data beside an older member", async () => {
  await using temp = await TempDir.make();
  const port = findFreePorts(2);
  const peerAt = (port: number, ...flags: string[]) =>
    configOf(`${temp.path}/${port}`, ["--discovery=off", `--port=${port}`, ...flags]);
  const first = peerAt(port);
  const second = peerAt(port + 1, `--bootstrap=127.0.0.1:${port}`);
  {
    await using _first = await startServer(first);
    await using _second = await startServer(second);
  }
  const reopen = async () => {
    await using server = await openServer(second);
    server.ready.catch(() => {});
  };
  {
    await using _older = serveOlderPeer(first);
    RECORDS_MIGRATIONS.push("");
    await assertRejects(reopen, Error, "upgrade the older zs3. Nothing was changed")
      .finally(() => RECORDS_MIGRATIONS.pop());
  }
  // A program without the added migration would refuse a migrated directory.
  await reopen();
});

Deno.test("a peer that is closed during its start finishes reading its directory", async () => {
  await using temp = await TempDir.make();
  const config = configOf(temp.path, ["--discovery=off", `--port=${findFreePorts(1)}`]);
  await (await startServer(config)).close();
  const { start } = ClusterNode.prototype;
  const steps: string[] = [];
  ClusterNode.prototype.start = async function () {
    await delay(200);
    await start.call(this).finally(() => steps.push("started"));
  };
  using stack = new DisposableStack();
  stack.defer(() => void (ClusterNode.prototype.start = start));
  const server = await openServer(config);
  await server.close();
  assertEquals(steps, ["started"]);
});

Deno.test("a PostgreSQL node waits beside one with another secret", { ignore: !url }, async () => {
  await using temp = await TempDir.make();
  const old = crypto.randomUUID();
  const next = crypto.randomUUID();
  const nodeWith = (secret: string, ...flags: string[]) =>
    configOf(`${temp.path}/${secret}`, ["--port=0", `--index=${url}`, ...flags], secret);
  await using first = await startServer(nodeWith(old));
  await using second = await openServer(nodeWith(next, `--previous-secret=${old}`));
  let isReady = false;
  second.ready.then(() => isReady = true, () => {});
  await until(() => isReady || /secret differs/.test(second.findObstacle()), "the check");
  assertEquals(isReady, false);
  await first.close();
  await second.ready;
});
