/**
 * Decides whether a client is local. A remote web page does not count as local, even if the browser
 * runs on this machine. DNS rebinding can point the page's host name here, so host names are
 * checked as well as addresses.
 */

import { parse } from "tldts-icann";
import { plainAddress } from "./client_address.ts";
import { splitUrl } from "./incoming_request.ts";

/** The special-use names that the Public Suffix List has too (RFC 7686, 8375, 9462 and 9665). */
const SPECIAL_USE = /(?:^|\.)(?:onion|(?:home|resolver|service)\.arpa)\.*$/i;
/** The labels that a country could get, and the one that stands for a public domain (RFC 2606). */
const ALWAYS_PUBLIC = /^(?:[a-z]{2}$|xn--|example$)/;

/** Returns whether an IP address is a loopback address. */
export function isLoopback(address: string): boolean {
  return address === "::1" || /^(?:::ffff:)?127(?:\.\d{1,3}){3}$/i.test(address);
}

/**
 * Returns whether every browser resolves the host to its own machine. That holds for localhost
 * names (RFC 6761, section 6.3), loopback addresses and 0.0.0.0. `host` has no port.
 */
export function isLocalHost(host: string): boolean {
  const name = host.toLowerCase().replace(/^\[(.*)\]$/, "$1");
  return name === "localhost" || name.endsWith(".localhost") || name === "0.0.0.0" ||
    isLoopback(name);
}

/** Returns whether the origin or URL of a web page has a local host. */
export function isLocalPage(url: string): boolean {
  const [, authority] = /^https?:\/\/([^/?#@]+)(?:[/?#]|$)/.exec(url) ?? [];
  return authority !== undefined && isLocalHost(hostOf(authority));
}

/**
 * Returns whether the host may be a public DNS name, which a third party could own and point at any
 * address. `host` has no port.
 */
export function isPublicName(host: string): boolean {
  const [, label = ""] = /\.([^.]+)\.*$/.exec(host.toLowerCase()) ?? [];
  if (label === "" || SPECIAL_USE.test(host)) return false;
  return ALWAYS_PUBLIC.test(label) || parse(`name.${label}`).isIcann === true;
}

/** Removes the port from `host:port` or `[v6]:port`. */
export function hostOf(authority: string): string {
  return authority.replace(/:\d*$/, "");
}

/**
 * Returns whether the host is this machine's name, a loopback address or the address of one of its
 * interfaces. `host` has no port.
 */
export function isThisMachine(host: string): boolean {
  return isLocalHost(host) || host === Deno.hostname() ||
    isOwnAddress(host.replace(/^\[(.*)\]$/, "$1"));
}

/** The headers that reveal a proxy. Proxies are not required to send them. */
const PROXY_HEADERS = /^(?:forwarded|via|x-real-ip|x-forwarded-.*)$/;

export function isProxied(headers: { keys(): Iterable<string> }): boolean {
  return [...headers.keys()].some((name) => PROXY_HEADERS.test(name));
}

/**
 * Returns whether a request comes directly from this machine and uses a non-public host name.
 * Requests from web pages never qualify, because even a page from this server may be an uploaded
 * object.
 */
export function isFromThisMachine(
  { headers, url }: Pick<Request, "headers" | "url">,
  { hostname }: Deno.NetAddr,
): boolean {
  const isFromWebPage = headers.has("origin") ||
    (headers.get("sec-fetch-site") ?? "none") !== "none";
  return !isFromWebPage && isOwnAddress(hostname) &&
    !isPublicName(hostOf(splitUrl(url).authority)) && !isProxied(headers);
}

/**
 * Returns the address at which other machines most likely reach this one. That is the first
 * routable interface address, preferably IPv4, or 127.0.0.1 if there is none.
 */
export function findNetworkAddress(): string {
  const found = Deno.networkInterfaces().filter(({ address }) =>
    !isLoopback(address) && !LINK_LOCAL.test(address)
  );
  const best = found.find(({ family }) => family === "IPv4") ?? found[0];
  return best?.address ?? "127.0.0.1";
}

/**
 * Link-local addresses, which are valid on only one link (RFC 3927, and RFC 4291, section 2.5.6).
 */
const LINK_LOCAL = /^(?:169\.254\.|fe[89ab])/i;

function isOwnAddress(ip: string): boolean {
  const plain = plainAddress(ip);
  return isLoopback(plain) || Deno.networkInterfaces().some(({ address }) => address === plain);
}
