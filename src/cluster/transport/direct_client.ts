/**
 * The HTTP client for peers. It bypasses proxies, and carries one call at a time per connection.
 */

export const PEER_IDLE_CONNECTIONS_MAX = 64;
export const PEER_IDLE_CONNECTION_MS = 10_000;

export interface DirectClientOptions {
  /** The PEM certificates to trust in addition to the default roots. */
  readonly caCerts?: readonly string[] | undefined;
}

const PROXY_VARIABLES = ["http_proxy", "https_proxy", "all_proxy"]
  .flatMap((name) => [name, name.toUpperCase()]);

/**
 * Opens a keep-alive connection pool for `fetch`. It uses only HTTP/1.1, where aborting a call
 * closes its connection. An HTTP/2 connection that a partition has broken would be reused for many
 * minutes. Idle connections are closed quickly for the same reason.
 */
export function openDirectClient({ caCerts }: DirectClientOptions): Deno.HttpClient {
  return withoutProxies(() =>
    Deno.createHttpClient({
      http2: false,
      poolMaxIdlePerHost: PEER_IDLE_CONNECTIONS_MAX,
      poolIdleTimeout: PEER_IDLE_CONNECTION_MS,
      ...(caCerts === undefined ? {} : { caCerts: [...caCerts] }),
    })
  );
}

/**
 * Runs `make` with the proxy variables unset. An HTTP client reads them when it is created, and
 * Deno 2.9.6 has no option to disable that. A proxy would hide the caller's address, and usually
 * cannot reach the peers.
 */
function withoutProxies<T>(make: () => T): T {
  const saved = PROXY_VARIABLES.map((name) => [name, Deno.env.get(name)] as const);
  try {
    for (const [name] of saved) Deno.env.delete(name);
    return make();
  } finally {
    for (const [name, value] of saved) if (value !== undefined) Deno.env.set(name, value);
  }
}
