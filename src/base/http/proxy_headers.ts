/** Reads the headers in which proxies report a client's address and scheme. */

import { isIPv4, isIPv6 } from "node:net";

/** The address of a client whose proxy reported something else than an IP address. */
export const UNKNOWN_ADDRESS = "unknown";

/** One proxy's statement about the client from which it received the request. */
export interface Hop {
  /** An IP address or UNKNOWN_ADDRESS. It is undefined if the proxy reports only the scheme. */
  readonly address: string | undefined;
  readonly isSecure?: boolean | undefined;
}

export interface ProxyHeaders {
  /** The hops of each header that is present, in order of precedence. A proxy appends its hop. */
  readonly chains: readonly (readonly Hop[])[];
  /** For each scheme in `X-Forwarded-Proto`, whether it is encrypted. */
  readonly protos: readonly boolean[];
  /** For each scheme in `X-Forwarded-Scheme`, whether it is encrypted. */
  readonly schemes: readonly boolean[];
}

/** A parameter of `Forwarded`. Unlike RFC 7239, it allows an IPv6 address without quotes. */
const PARAMETER = /^\s*([\w-]+)=(?:"([^"\\]*)"|([^"\\\s]*))\s*$/;

export function readProxyHeaders(headers: Pick<Headers, "get">): ProxyHeaders {
  const read = (name: string): string[] => splitList(headers.get(name));
  const toHop = (text: string): Hop => ({ address: parseAddress(text) });
  const chains = [
    read("x-forwarded-for").map(toHop),
    parseForwarded(read("forwarded")),
    read("x-real-ip").map(toHop),
  ];
  return {
    chains: chains.filter((chain) => chain.length > 0),
    protos: read("x-forwarded-proto").map(isSecureScheme),
    schemes: read("x-forwarded-scheme").map(isSecureScheme),
  };
}

/**
 * Splits at every comma, even inside quotes, so that a client's unclosed quote cannot swallow the
 * entry that a proxy appends. An empty last entry stays, because the one before it may be forged.
 */
function splitList(header: string | null): string[] {
  if (!header) return [];
  return header.split(",").map((entry) => entry.trim())
    .filter((entry, at, all) => entry !== "" || at === all.length - 1);
}

/**
 * Parses an address. Azure's Application Gateway, IIS and AWS's load balancers can add a port, with
 * or without brackets around an IPv6 address, and Go's proxies can add a zone. Squid's `unknown`,
 * nginx's `unix:` and the obfuscated names of RFC 7239 are UNKNOWN_ADDRESS.
 */
function parseAddress(text: string): string {
  const host = /^\[(.*)\](?::[\w.-]+)?$/.exec(text)?.[1] ?? text;
  const address = [host, host.replace(/:(?:\d{1,5}|_[\w.-]+)$/, "")]
    .map((candidate) => candidate.replace(/%[\w.-]+$/, ""))
    .find((candidate) => isIPv4(candidate) || (isIPv6(candidate) && !candidate.includes("%")));
  return address ?? UNKNOWN_ADDRESS;
}

/** Parses the elements of `Forwarded` (RFC 7239). */
function parseForwarded(elements: readonly string[]): Hop[] {
  const hops = elements.map(parseElement);
  if (hops.every(({ address }) => address === undefined)) return hops;
  // If a proxy names no client, the element before its own may be forged.
  return hops.map((hop) => ({ ...hop, address: hop.address ?? UNKNOWN_ADDRESS }));
}

function parseElement(element: string): Hop {
  const parameters = new Map<string, string>();
  for (const text of element.split(";").filter((text) => text.trim() !== "")) {
    const [, name, quoted, bare = ""] = PARAMETER.exec(text) ?? [];
    if (name === undefined || parameters.has(name.toLowerCase())) {
      return { address: UNKNOWN_ADDRESS, isSecure: false };
    }
    parameters.set(name.toLowerCase(), quoted ?? bare);
  }
  const client = parameters.get("for");
  const scheme = parameters.get("proto");
  return {
    address: client === undefined ? undefined : parseAddress(client),
    isSecure: scheme === undefined ? undefined : isSecureScheme(scheme),
  };
}

/** Traefik reports `wss` for a request that asks for a WebSocket. */
function isSecureScheme(scheme: string): boolean {
  return /^(?:https|wss)$/i.test(scheme);
}
