/** The servers that the jobs run against. */

import { UsageError } from "../../src/server/config/usage_error.ts";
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

const SERVER_NAMES: readonly string[] = [...Object.keys(VARIANTS), "floor", ...PEER_NAMES];
/**
 * The servers of a run without `--servers`, in running order. zs3 runs between the floor and the
 * peers, which keeps their samples close in time. `two` serves only to check the memory target.
 */
export const DEFAULT_SERVER_NAMES: readonly string[] = [
  "relaxed",
  "node",
  "small",
  "four",
  "floor",
  "zs3",
  ...PEER_NAMES,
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
    if (flags !== undefined) servers.push(ofCommand(name, [...zs3, ...flags]));
    else if (name === "floor") servers.push(ofCommand(name, FLOOR));
    else if (PEER_NAMES.includes(name)) servers.push(...await findPeers([name]));
    else throw new UsageError(`unknown server ${name}: choose from ${SERVER_NAMES.join(", ")}`);
  }
  if (before === undefined) return servers;
  return servers.toSpliced(Math.max(0, names.indexOf("zs3")), 0, ofCommand("before", before));
}
