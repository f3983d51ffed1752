/**
 * Determines where a request comes from. A trusted proxy's report replaces the connection's address
 * and scheme. Any other report can only take access away, and only policy conditions read it.
 */

import type { Origin, ProxyReports, Sender } from "./incoming_request.ts";
import { isInNetworks } from "./networks.ts";
import { type Hop, readProxyHeaders, UNKNOWN_ADDRESS } from "./proxy_headers.ts";

/**
 * The networks in which a sender may be the operator's own proxy: loopback, private and link-local
 * addresses, and the shared addresses of RFC 6598, which Tailscale and some Kubernetes hosts use.
 */
const PRIVATE_NETWORKS = [
  ...["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16"],
  ...["100.64.0.0/10", "::1", "fc00::/7", "fe80::/10"],
];

/** The most addresses for which policies are evaluated. A longer report counts as unreadable. */
const ADDRESSES_MAX = 8;

/** Returns the sender of a request. `trusted` lists the addresses and networks of proxies. */
export function senderOf(
  request: Pick<Request, "headers">,
  connection: Origin,
  trusted: readonly string[],
): Sender {
  if (trusted.length > 0 && isAmong(connection.address, trusted)) {
    return readTrustedReport(request, connection, trusted);
  }
  const { address, isSecure, tlsVersion } = connection;
  return { address, isSecure, tlsVersion, reports: new UntrustedReports(request, connection) };
}

/** Converts an IPv4-mapped IPv6 address, as a dual-stack socket reports it, to plain IPv4. */
export function plainAddress(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/i, "");
}

/** Reads the headers on first use, because most requests meet no policy that depends on them. */
class UntrustedReports implements ProxyReports {
  isDisputed = false;
  readonly #request: Pick<Request, "headers">;
  readonly #sender: Origin;
  #origins: readonly Origin[] | undefined;

  constructor(request: Pick<Request, "headers">, sender: Origin) {
    this.#request = request;
    this.#sender = sender;
  }

  listOrigins(): readonly Origin[] {
    return this.#origins ??= this.#read();
  }

  /** Ignores a public sender's report, as AWS does, so that a policy can admit a CDN. */
  #read(): readonly Origin[] {
    if (!isAmong(this.#sender.address, PRIVATE_NETWORKS)) return [];
    const { chains, schemes, protos } = readProxyHeaders(this.#request.headers);
    return combine(this.#sender, chains.flat(), [...protos, ...schemes]);
  }
}

/**
 * The client is the last hop that is not a trusted proxy, because the earlier ones can be forged.
 * A proxy passes on the headers that it does not set, so any one header may be forged too. Policies
 * must therefore allow the client of each header. `X-Forwarded-Proto` alone decides the scheme if it
 * or `X-Forwarded-For` is present. Such a proxy may pass on a client's other headers, and behind a
 * TLS terminator, an inner proxy reports its own scheme in them.
 */
function readTrustedReport(
  { headers }: Pick<Request, "headers">,
  connection: Origin,
  trusted: readonly string[],
): Sender {
  const { chains, schemes, protos } = readProxyHeaders(headers);
  const isClient = ({ address }: Hop): boolean =>
    address === undefined || !isAmong(address, trusted);
  // Each chain ends with its client. If all of its hops are trusted, that is the first one.
  const paths = chains.map((hops) => hops.slice(0, Math.max(hops.findLastIndex(isClient), 0) + 1));
  const clients = paths.flatMap((hops) => hops.slice(-1));
  const named = clients.find(({ address }) => address !== undefined);
  const reported = protos.length > 0 || headers.get("x-forwarded-for") !== null
    ? protos
    : [...schemes, ...clients.flatMap(({ isSecure }) => isSecure ?? [])];
  const sender = {
    address: plainAddress(named?.address ?? connection.address),
    isSecure: reported.length > 0 && !reported.includes(false),
  };
  const others = paths.flatMap((hops) => {
    const client = hops.at(-1);
    if (client?.address === undefined || !isClient(client)) return [];
    // A private client may itself be a proxy, whose report is untrusted.
    const behind = isAmong(client.address, PRIVATE_NETWORKS) ? hops.slice(0, -1) : [];
    return [...behind, { address: client.address }];
  });
  const origins = combine(sender, others, []);
  return { ...sender, reports: { isDisputed: false, listOrigins: () => origins } };
}

/**
 * Pairs every address with every scheme, and omits the sender's own pair. A forged scheme thus
 * cannot make up for a reported address, nor the reverse.
 */
function combine(sender: Origin, hops: readonly Hop[], schemes: readonly boolean[]): Origin[] {
  const all = new Set([sender, ...hops].flatMap(({ address }) => address ?? []).map(plainAddress));
  const addresses = all.size > ADDRESSES_MAX ? [sender.address, UNKNOWN_ADDRESS] : [...all];
  const securities = new Set([
    ...[sender, ...hops].flatMap(({ isSecure }) => isSecure ?? []),
    ...schemes,
  ]);
  return addresses.flatMap((address) =>
    [...securities].map((isSecure) => ({
      address,
      isSecure,
      tlsVersion: isSecure ? sender.tlsVersion : undefined,
    }))
  ).slice(1);
}

function isAmong(address: string, networks: readonly string[]): boolean {
  return isInNetworks(plainAddress(address).replace(/%.*/, ""), networks);
}
