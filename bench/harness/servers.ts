/** The servers that a benchmark can start by name. */

import { UsageError } from "../../src/server/config/usage_error.ts";
import { BASELINES, bundleCommand, ROOT, SOURCE_COMMAND } from "./builds.ts";
import { startGarageCluster } from "./garage_cluster.ts";
import { findPeers, type Peer, PEER_NAMES, requireProgram } from "./peers.ts";
import type { Run } from "./run.ts";
import { startCluster, startScale, startZs3, type Subject } from "./subject.ts";

type Start = (name: string, zs3: readonly string[], dir: string) => Promise<Subject>;

const NODES = 3;
const FLOOR = [Deno.execPath(), "run", "-A", "--unstable-net", `${ROOT}bench/jobs/floor.ts`];

const withFlags = (...flags: string[]): Start => (name, zs3, dir) =>
  startZs3(name, [...zs3, ...flags], dir);
const withCommand = (...words: string[]): Start => (name, _zs3, dir) => startZs3(name, words, dir);

const SERVERS: Readonly<Record<string, Start>> = {
  zs3: withFlags(),
  quiet: withFlags("--log=off"),
  relaxed: withFlags("--durability=relaxed"),
  two: withFlags("--threads=2"),
  four: withFlags("--threads=4"),
  node: withFlags("--http=node"),
  small: withFlags("--threads=1", "--max-body-memory=32M"),
  peers: (name, zs3, dir) => startCluster(zs3, dir, NODES, name),
  postgres: (name, zs3, dir) => startScale(name, NODES, zs3, dir),
  source: withCommand(...SOURCE_COMMAND),
  bare: withCommand(...bundleCommand(`${import.meta.dirname}/bare.js`)),
  floor: withCommand(...FLOOR),
  "floor-node": withCommand(...FLOOR, "--threads=1", "--http=node"),
  "floor-small": withCommand(...FLOOR, "--threads=1"),
  "garage-cluster": (name, _zs3, dir) => startGarageCluster(name, dir, NODES, "synced"),
  "garage-default": (name, _zs3, dir) => startGarageCluster(name, dir, NODES, "default"),
};

/**
 * Returns the named servers, with the baseline of `--before` ahead of each deployment of zs3.
 * Throws UsageError if a server is unknown or not installed.
 */
export async function findServers(
  { builds: [zs3, before], flags }: Run,
  names: readonly string[] = flags.string("servers").split(","),
): Promise<Peer[]> {
  const servers: Peer[] = [];
  const add = (name: string, start: Start, command: readonly string[]) =>
    servers.push({ name, start: (dir) => start(name, command, dir) });
  if (before !== undefined && !names.some((name) => name in BASELINES)) {
    add(before.name, startZs3, before.command);
  }
  if (names.some((name) => name.startsWith("garage-"))) await requireProgram("garage");
  for (const name of names) {
    const start = SERVERS[name];
    const baseline = BASELINES[name];
    if (start !== undefined) {
      if (before !== undefined && baseline !== undefined) add(baseline, start, before.command);
      add(name, start, zs3.command);
    } else if (PEER_NAMES.includes(name)) servers.push(...await findPeers([name]));
    else {
      const known = [...Object.keys(SERVERS), ...PEER_NAMES];
      throw new UsageError(`unknown server ${name}: choose from ${known.join(", ")}`);
    }
  }
  return servers;
}

/**
 * Starts the servers with an empty bucket, and returns the directory of each. `stack` stops them
 * and removes their data.
 */
export async function startAll(
  run: Run,
  servers: readonly Peer[],
  stack: AsyncDisposableStack,
): Promise<Map<Subject, string>> {
  const started = new Map<Subject, string>();
  for (const server of servers) {
    const dir = await run.makeDir(stack);
    const subject = stack.use(await server.start(dir));
    await subject.makeBucket();
    started.set(subject, dir);
  }
  return started;
}
