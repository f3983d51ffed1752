/** The servers that the jobs run against. */

import { UsageError } from "../../src/server/config/usage_error.ts";
import { SOURCE_COMMAND, toWords } from "../speed/options.ts";
import { findPeers, type Peer, PEER_NAMES } from "../speed/peers.ts";
import { startZs3 } from "../speed/subject.ts";

/** The configurations of zs3, with their flags. */
const VARIANTS: Readonly<Record<string, readonly string[]>> = {
  zs3: [],
  relaxed: ["--durability=relaxed"],
  two: ["--threads=2"],
  four: ["--threads=4"],
  node: ["--http=node"],
  small: ["--threads=1", "--max-body-memory=32M"],
};

const FLOOR = [Deno.execPath(), "run", "-A", "--unstable-net", `${import.meta.dirname}/floor.ts`];

/** The servers whose commands do not depend on `--zs3`. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  source: toWords(SOURCE_COMMAND),
  floor: FLOOR,
  "floor-node": [...FLOOR, "--threads=1", "--http=node"],
  "floor-small": [...FLOOR, "--threads=1"],
};

const SERVER_NAMES: readonly string[] = [
  ...Object.keys({ ...VARIANTS, ...COMMANDS }),
  ...PEER_NAMES,
];

/** The ways in which people commonly run zs3, other than the default. */
export const CONFIGURATIONS: readonly string[] = ["source", "node", "small", "four"];

/**
 * The servers of a run without `--servers`, in running order. MinIO runs among the configurations
 * of zs3, and `node` next to `zs3`, which keeps the samples of the main ratios close in time.
 */
export const DEFAULT_SERVER_NAMES: readonly string[] = [
  ...["floor-node", "floor-small", "floor", "source", "node", "zs3", "minio", "small", "four"],
  ...PEER_NAMES.filter((name) => name !== "minio"),
];

/**
 * Returns the named servers. `zs3` is the command that starts zs3. `before` is the command of a
 * second build, which is placed ahead of zs3. Throws UsageError if a server is unknown or not
 * installed.
 */
export async function findServers(
  names: readonly string[],
  zs3: readonly string[],
  before: readonly string[] | undefined,
): Promise<Peer[]> {
  const ofCommand = (name: string, words: readonly string[]): Peer => ({
    name,
    start: (dir) => startZs3(name, words, dir),
  });
  const servers: Peer[] = [];
  for (const name of names) {
    const flags = VARIANTS[name];
    const command = flags === undefined ? COMMANDS[name] : [...zs3, ...flags];
    if (command !== undefined) servers.push(ofCommand(name, command));
    else if (PEER_NAMES.includes(name)) servers.push(...await findPeers([name]));
    else throw new UsageError(`unknown server ${name}: choose from ${SERVER_NAMES.join(", ")}`);
  }
  if (before === undefined) return servers;
  return servers.toSpliced(Math.max(0, names.indexOf("zs3")), 0, ofCommand("before", before));
}
