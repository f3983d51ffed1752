/** IP networks in CIDR notation, as policies and `--trusted-proxy` name them. */

import { BlockList, isIP } from "node:net";

interface Network {
  readonly address: string;
  readonly bits: number;
  readonly family: "ipv4" | "ipv6";
}

interface Networks {
  readonly list: BlockList;
  /** The latest results. One request can check the same few addresses for a thousand keys. */
  readonly results: Map<string, boolean>;
}

const RESULTS_MAX = 16;

/**
 * A cache keyed by the array of networks, which lives as long as its parsed policy. Building a list
 * of 1,000 networks takes 5 ms.
 */
const cache = new WeakMap<readonly string[], Networks>();

/** Parses a CIDR range such as `10.0.0.0/8`, or a single address. */
export function findNetwork(text: string): Network | undefined {
  const [, address = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const version = address.includes("%") ? 0 : isIP(address); // Zone IDs are rejected.
  if (version === 0) return undefined;
  const maxBits = version === 4 ? 32 : 128;
  const length = bits === undefined ? maxBits : Number(bits);
  return length > maxBits
    ? undefined
    : { address, bits: length, family: version === 4 ? "ipv4" : "ipv6" };
}

/** Returns whether one of the networks contains the address, and false for an invalid address. */
export function isInNetworks(address: string, networks: readonly string[]): boolean {
  const { list, results } = cache.getOrInsertComputed(networks, listNetworks);
  const known = results.get(address);
  if (known !== undefined) return known;
  const version = address.includes("%") ? 0 : isIP(address);
  if (version === 0) return false;
  const isIn = list.check(address, version === 4 ? "ipv4" : "ipv6");
  if (results.size === RESULTS_MAX) results.clear();
  results.set(address, isIn);
  return isIn;
}

function listNetworks(networks: readonly string[]): Networks {
  const list = new BlockList();
  for (const network of networks.map(findNetwork)) {
    if (network !== undefined) list.addSubnet(network.address, network.bits, network.family);
  }
  return { list, results: new Map() };
}
