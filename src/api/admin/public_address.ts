/** Chooses the origin that goes into the settings of a cache and into shared links. */

import { X509Certificate } from "node:crypto";
import { plainAddress } from "../../base/http/client_address.ts";
import { authorityOf } from "../../base/http/incoming_request.ts";
import {
  findNetworkAddress,
  hostOf,
  isLocalHost,
  isLoopback,
} from "../../base/http/this_machine.ts";
import type { AdminRequest } from "./admin_request.ts";

export interface Listener {
  /** The configured public origin. */
  readonly serverUrl: string | undefined;
  /** The address on which the server listens. */
  readonly host: string;
  readonly port: number;
  /** The TLS certificate chain in PEM format, if the server uses TLS. */
  readonly certificate: string | undefined;
}

/** The response of `GET /_zs3/address`. */
export interface PublicAddress {
  /** An origin, such as `http://10.0.0.7:9000`. */
  readonly url: string;
  readonly warnings: readonly string[];
}

const ADVICE = "start the server with --server-url=URL";

/**
 * Prefers the configured origin, then the one that the request used, and then an address of this
 * machine. Warns if the result is a guess, or if other machines cannot use it.
 */
export function findPublicAddress(
  view: { findListener(): Listener },
  { raw, info, progress }: Pick<AdminRequest, "raw" | "info" | "progress">,
): PublicAddress {
  const { serverUrl, host, port, certificate } = view.findListener();
  if (serverUrl !== undefined) return { url: serverUrl, warnings: [] };
  const scheme = progress.sender.isSecure ? "https" : "http";
  const authority = authorityOf(raw);
  const { origin: url } = new URL(`${scheme}://${authority}`);
  if (!isLocalHost(hostOf(authority))) return { url, warnings: [] };
  if (isLocalHost(host) && host !== "0.0.0.0") {
    const warning = `only this machine can reach ${url}. To serve other machines, start the ` +
      "server with your own ZS3_ACCESS_KEY and ZS3_SECRET_KEY, and without a local --host";
    return { url, warnings: [warning] };
  }
  // A forwarded port, such as a container's, hides the address that other machines use.
  const isDirect = isLoopback(plainAddress(info.remoteAddr.hostname)) &&
    authority.endsWith(`:${port}`);
  const name = isDirect ? findOwnName(certificate) : undefined;
  if (name === undefined || isLocalHost(name)) {
    return { url, warnings: [`other machines cannot reach ${url}: ${ADVICE}`] };
  }
  const own = new URL(`${scheme}://${name.includes(":") ? `[${name}]` : name}:${port}`).origin;
  return { url: own, warnings: [`if other machines cannot reach ${own}, ${ADVICE}`] };
}

/** With TLS, only a name in the certificate passes the clients' verification. */
function findOwnName(certificate: string | undefined): string | undefined {
  if (certificate === undefined) return findNetworkAddress();
  const { subjectAltName = "" } = new X509Certificate(certificate);
  return subjectAltName.split(", ")
    .flatMap((entry) => /^(?:DNS|IP Address):([\w.-]+)$/.exec(entry)?.[1] ?? [])
    .find((name) => !isLocalHost(name));
}
