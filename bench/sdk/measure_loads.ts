/** Sends loads through the client in `main.go`, and reports their rates and CPU times. */

import { runTool } from "../../tests/support/clients/tools.ts";
import { syncDisks } from "../harness/disk.ts";
import { requireProgram } from "../harness/peers.ts";
import type { Run } from "../harness/run.ts";
import { findServers, startAll } from "../harness/servers.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";
import { takeTurns } from "../harness/turns.ts";
import type { Load } from "./loads.ts";

/** Measures the loads that `--only` selects. The nodes of a cluster share the clients. */
export async function measureLoads(run: Run, allLoads: readonly Load[]): Promise<void> {
  const loads = run.flags.select(allLoads);
  const client = await buildClient(run.dir);
  await run.rounds(await findServers(run), async (servers) => {
    await using stack = new AsyncDisposableStack();
    const subjects = [...(await startAll(run, servers, stack)).keys()];
    for (const load of loads) {
      const operations = Math.ceil(load.operations * run.flags.positive("scale"));
      if (load.stored > 0) {
        const clients = load.folders ?? load.clients;
        const filling = { ...load, clients, pattern: "P", stored: 0, operations: load.stored };
        await takeTurns(subjects, { isWrite: true, work: (to) => send(client, to, filling) });
      }
      const turns = await takeTurns(subjects, {
        isWrite: load.pattern.includes("P"),
        // Otherwise, a server would pay for the dirty pages of one that does not sync.
        prepare: () => syncDisks(),
        work: (to) => send(client, to, { ...load, operations }),
      });
      for (const { subject, result: seconds, usage } of turns) {
        const count = operations * load.clients;
        run.report(subject.name, load.name, {
          perSecond: count / seconds,
          cpuUs: 1e6 * usage.cpuSeconds / count,
          mainUs: 1e6 * usage.mainSeconds / count,
          peakMb: usage.peakMb,
        });
      }
    }
  });
}

async function buildClient(dir: string): Promise<string> {
  const args = ["build", "-C", `${import.meta.dirname}`, "-o", `${dir}/client`];
  const { path } = await requireProgram("go");
  const { success } = await new Deno.Command(path, { args }).spawn().status;
  if (!success) throw new Error("the client in bench/sdk could not be built");
  return `${dir}/client`;
}

/** Returns the duration of the load in seconds. */
async function send(path: string, to: Subject, load: Load): Promise<number> {
  const { accessKey, secretKey, region } = to.credentials;
  const { name, title: _, ...settings } = load;
  const hosts = [to.port, ...to.otherPorts].map((port) => `127.0.0.1:${port}`).join(",");
  // A cluster would store equal blocks only once.
  const distinct = to.otherPorts.length > 0;
  const flags = { ...settings, hosts, distinct, region, bucket: BUCKET, folder: name };
  const words = Object.entries(flags).map(([flag, value]) => `-${flag}=${value}`);
  const environment = { ACCESS_KEY: accessKey, SECRET_KEY: secretKey };
  return Number((await runTool({ path, version: "" }, words, { environment })).stdout);
}
