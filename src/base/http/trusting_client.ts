/** An HTTP client for the services that an operator configures, which often have a private CA. */

import { loadTls } from "./node_network.ts";

/** Opens a client that trusts the system's CA store. Plain `fetch` trusts only Mozilla's roots. */
export function openTrustingClient(): Deno.HttpClient {
  return Deno.createHttpClient({ caCerts: loadTls().getCACertificates("system") });
}
