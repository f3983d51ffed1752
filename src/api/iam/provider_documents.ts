/**
 * Fetches and caches the discovery documents and signing keys of OpenID Connect providers. Requests
 * to a provider have size and time limits, and do not follow redirects.
 */

import { createRemoteJWKSet, customFetch } from "jose";
import { openTrustingClient } from "../../base/http/trusting_client.ts";
import { KiB, LIMITS } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";
import { DISCOVERY_PATH } from "./openid_config.ts";

const IDENTITY_KEYS_BYTES_MAX = 256 * KiB; // a document fetched from an identity provider
const DISCOVERY_MS_MAX = 3_600_000; // the cache lifetime of OpenID discovery results

/** How long a failed discovery is cached, and how often a provider's failures are logged. */
const RETRY_MS = 5000;

export interface Discovery {
  /** The discovery document. Only `issuer` and `jwks_uri` have been validated. */
  readonly metadata: { readonly issuer: string; readonly [field: string]: unknown };
  readonly keys: ReturnType<typeof createRemoteJWKSet>;
}

/** The cache keeps anonymous clients from making a server flood a provider or its own log. */
export class ProviderDocuments {
  readonly #log: Log;
  readonly #known = new Map<
    string,
    { readonly atMs: number; readonly found: Promise<Discovery> }
  >();
  /** The time of the last logged failure, by subject. */
  readonly #loggedMs = new Map<string, number>();

  constructor(log: Log) {
    this.#log = log;
  }

  /** Discovers a provider that is registered with IAM. Its document must name the same issuer. */
  ofIssuer(issuer: string): Promise<Discovery> {
    return this.#find(issuer.replace(/\/$/, "") + DISCOVERY_PATH, issuer);
  }

  /**
   * Discovers the configured provider. Its issuer may differ from the URL, because servers often
   * reach a provider under an internal name.
   */
  at(discoveryUrl: string): Promise<Discovery> {
    return this.#find(discoveryUrl, undefined);
  }

  /** Logs `subject` with the messages of an error and its causes. */
  logFailure(subject: string, cause: unknown): void {
    const nowMs = performance.now();
    if (nowMs - (this.#loggedMs.get(subject) ?? -Infinity) < RETRY_MS) return;
    this.#loggedMs.set(subject, nowMs);
    const reasons: string[] = [];
    for (let each = cause; each instanceof Error; each = each.cause) reasons.push(each.message);
    this.#log.fault("-", `${subject}: ${reasons.join(": ")}`);
  }

  #find(url: string, issuer: string | undefined): Promise<Discovery> {
    const name = JSON.stringify([url, issuer]);
    const known = this.#known.get(name);
    const nowMs = performance.now();
    if (known !== undefined && nowMs - known.atMs < DISCOVERY_MS_MAX) return known.found;
    const found = discover(url, issuer);
    this.#known.set(name, { atMs: nowMs, found });
    // Backdate a failed discovery, so that it expires after RETRY_MS.
    found.catch(() => this.#known.set(name, { atMs: nowMs - DISCOVERY_MS_MAX + RETRY_MS, found }));
    return found;
  }
}

/** Returns an endpoint's URL. Throws if it is missing, or less secure than the discovery URL. */
export function requireEndpoint(
  metadata: Discovery["metadata"],
  field: string,
  discoveryUrl: string,
): string {
  const url = metadata[field];
  const scheme = discoveryUrl.startsWith("http:") ? /^https?:\/\// : /^https:\/\//;
  if (typeof url === "string" && scheme.test(url) && URL.canParse(url)) return url;
  throw new Error(`the ${field} in ${discoveryUrl} is not an https URL`);
}

/** Sends a request to a provider, and returns the buffered response, whatever its status. */
export async function fetchFromProvider(url: string, options: RequestInit): Promise<Response> {
  using client = openTrustingClient();
  const signal = options.signal ?? AbortSignal.timeout(LIMITS.identityFetchMsMax);
  const response = await fetch(url, { ...options, signal, client, redirect: "manual" });
  if (response.body === null) return response;
  let bytes = 0;
  const limit = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>({
    transform(chunk, controller) {
      bytes += chunk.length;
      if (bytes > IDENTITY_KEYS_BYTES_MAX) controller.error(new Error(`${url} is too large`));
      else controller.enqueue(chunk);
    },
  });
  // In Deno 2.9, the signal of `fetch` no longer aborts the body after a garbage collection.
  const body = response.body.pipeThrough(limit, { signal });
  return new Response(await new Response(body).text(), response);
}

async function fetchDocument(url: string, options: RequestInit = {}): Promise<Response> {
  const response = await fetchFromProvider(url, options);
  if (response.status === 200) return response;
  throw new Error(`${url} returned status ${response.status}`);
}

async function discover(url: string, issuer: string | undefined): Promise<Discovery> {
  const metadata = await (await fetchDocument(url)).json().catch(() => null) ?? {};
  const { issuer: named } = metadata;
  if (typeof named !== "string" || named === "" || named !== (issuer ?? named)) {
    const found = typeof named === "string" ? JSON.stringify(named.slice(0, 200)) : "missing";
    throw new Error(`the issuer in ${url} is ${found}, and must equal the provider's URL`);
  }
  const keysUrl = requireEndpoint(metadata, "jwks_uri", url);
  // Only the operator may choose plain HTTP across a network. Microsoft's key URLs can have a
  // query.
  if (issuer !== undefined && !isProviderUrl(keysUrl.replace(/\?.*/, ""))) {
    throw new Error(`the jwks_uri in ${url} is not an https URL`);
  }
  const keys = createRemoteJWKSet(new URL(keysUrl), {
    timeoutDuration: LIMITS.identityFetchMsMax,
    [customFetch]: fetchDocument,
  });
  return { metadata, keys };
}

/**
 * Returns whether `text` is a valid provider URL. HTTPS is required except on loopback, because
 * signing keys that are fetched without TLS could be forged.
 */
export function isProviderUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.username !== "" || url.search !== "" || url.hash !== "") return false;
  const isLoopback = /^(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])$/.test(url.hostname);
  return url.protocol === "https:" || (url.protocol === "http:" && isLoopback);
}
