/** Starts a cluster of Garage that, like zs3, stores a replica on each node. */

import { configureGarage, createGarageKey } from "../../tests/support/services/other_servers.ts";
import { CREDENTIALS } from "../../tests/support/clients/raw_request.ts";
import { runTool } from "../../tests/support/clients/tools.ts";
import type { Child } from "./child.ts";
import { listen, requireProgram } from "./peers.ts";
import { Subject } from "./subject.ts";

interface GarageNode {
  readonly port: number;
  readonly environment: Readonly<Record<string, string>>;
  readonly child: Child;
}

/** Resolves when the layout is applied. By default, Garage does not sync its writes. */
export async function startGarageCluster(
  name: string,
  dir: string,
  size: number,
  writes: "synced" | "default",
): Promise<Subject> {
  const syncs = writes === "synced" ? ["metadata_fsync = true", "data_fsync = true"] : [];
  const settings = [`replication_factor = ${size}`, ...syncs];
  const tool = await requireProgram("garage");
  const garage = async ({ environment }: GarageNode, ...words: string[]): Promise<string> =>
    (await runTool(tool, words, { environment })).stdout.trim();
  await using started = new AsyncDisposableStack();
  const first = await startNode(tool.path, `${dir}/1`, settings, started);
  const nodes = [first];
  while (nodes.length < size) {
    nodes.push(await startNode(tool.path, `${dir}/${nodes.length + 1}`, settings, started));
  }
  for (const node of nodes) {
    const contact = await garage(node, "node", "id", "--quiet");
    for (const other of nodes) if (other !== node) await garage(other, "node", "connect", contact);
    const [id = ""] = contact.split("@");
    await garage(first, "layout", "assign", `--zone=${node.port}`, "--capacity=100G", id);
  }
  await garage(first, "layout", "apply", "--version=1");
  const keys = await createGarageKey(tool, first.environment);
  started.move();
  const children = nodes.map(({ child }) => child);
  const credentials = { ...keys, region: CREDENTIALS.region };
  const otherPorts = nodes.slice(1).map(({ port }) => port);
  return new Subject(name, first.port, credentials, children, undefined, otherPorts);
}

async function startNode(
  program: string,
  dir: string,
  settings: readonly string[],
  started: AsyncDisposableStack,
): Promise<GarageNode> {
  await Deno.mkdir(dir);
  const { port, environment } = await configureGarage(dir, CREDENTIALS.region, settings);
  const child = started.use(await listen(port, { words: [program, "server"], environment, dir }));
  return { port, environment, child };
}
