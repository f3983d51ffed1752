/**
 * The public address of the console. The S3 API redirects browsers to this address and allows
 * cross-origin requests from it.
 */

import { authorityOf } from "../../base/http/incoming_request.ts";
import { hostOf } from "../../base/http/this_machine.ts";

export class ConsoleAddress {
  readonly #url: string | undefined;
  readonly #origin: string | undefined;
  #port: number | undefined;

  /**
   * `url` is the configured console URL. Without it, the address is the console's port on the host
   * name of the S3 request.
   */
  constructor(url?: string) {
    this.#url = url;
    this.#origin = url && new URL(url).origin;
  }

  /** Records the port once it is open. Until then, the console counts as absent. */
  set port(port: number) {
    this.#port = port;
  }

  /**
   * Returns whether `origin` is the console's, for an S3 request whose Host header is `authority`.
   */
  isOrigin(origin: string, authority: string): boolean {
    if (this.#port === undefined) return false;
    if (this.#url !== undefined) return origin === this.#origin;
    const host = `${hostOf(authority)}:${this.#port}`;
    // A reverse proxy may terminate TLS.
    return origin === `http://${host}` || origin === `https://${host}`;
  }

  /**
   * Returns the console's URL for an S3 request whose Host header is `authority`, or undefined if
   * there is no console.
   */
  find(scheme: string, authority: string): string | undefined {
    if (this.#port === undefined) return undefined;
    return this.#url ?? `${scheme}://${hostOf(authority)}:${this.#port}`;
  }
}

/** Returns whether a request claims to come from the console. Never use this to authorize. */
export function isFromConsole(request: Request, console?: ConsoleAddress): boolean {
  const host = authorityOf(request);
  // A browser omits the Origin of a same-origin GET. A reverse proxy may terminate TLS.
  const origins = request.headers.get("sec-fetch-site") === "same-origin"
    ? [`http://${host}`, `https://${host}`]
    : [request.headers.get("origin") ?? ""];
  return origins.some((origin) => console?.isOrigin(origin, host));
}
