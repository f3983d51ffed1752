/** Lists the certificate authorities that zs3's clients of other services trust. */

import { loadTls } from "./node_network.ts";

/** Returns Deno's and the system's root certificates, in PEM. */
export function listPublicRoots(): string[] {
  const { getCACertificates } = loadTls();
  return [...getCACertificates("default"), ...getCACertificates("system")];
}
