/**
 * The discovery datagram in which a node announces its address, authenticated by the cluster key.
 */

import { isBootId, isNodeId } from "./hello.ts";
import type { ProofKey } from "./proof_key.ts";
import type { NodeId } from "./transport.ts";

export const BEACON_BYTES_MAX = 512;

export interface BeaconPacket {
  readonly id: NodeId;
  readonly bootId: string;
  /** The IPv4 source address of the datagram. */
  readonly host: string;
  /** The port on which the node accepts peer requests. */
  readonly port: number;
}

const MAGIC = "zs3";
const PORT = /^[1-9]\d{0,4}$/;

export function encodeBeacon(key: ProofKey, packet: BeaconPacket): Uint8Array {
  const { id, bootId, host, port } = packet;
  const fields = [id, bootId, host, String(port)];
  return new TextEncoder().encode([MAGIC, ...fields, key.prove("beacon", fields)].join(" "));
}

/**
 * Parses a beacon. Returns undefined unless its MAC is valid and the address in it equals `source`.
 * A replayed or forwarded beacon therefore cannot direct a node to a foreign address.
 */
export function findBeacon(
  key: ProofKey,
  bytes: Uint8Array,
  source: string,
): BeaconPacket | undefined {
  if (bytes.length > BEACON_BYTES_MAX) return undefined;
  const [magic, id, bootId, host, port = "", proof = "", ...rest] = new TextDecoder()
    .decode(bytes).split(" ");
  if (magic !== MAGIC || rest.length > 0 || !isNodeId(id) || !isBootId(bootId)) return undefined;
  if (host !== source || !PORT.test(port) || Number(port) > 65_535) return undefined;
  if (!key.isProof(proof, "beacon", [id, bootId, host, port])) return undefined;
  return { id, bootId, host, port: Number(port) };
}
