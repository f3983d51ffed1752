/**
 * Finds out whether a certificate was refused for its dates. Deno 2.9 reports that like an unknown
 * issuer, and does not show the refused certificate.
 */

import type { Agent } from "node:http";
import type { TLSSocket } from "node:tls";
import { openRequest } from "../../base/http/open_request.ts";

const TIMEOUT_MS = 3_000;

/**
 * Returns why the server's certificate is invalid at this machine's time, if it is. `agent` must
 * accept any certificate, so the connection ends after the handshake, and nothing is sent.
 */
export function explainPeriod(
  url: URL,
  agent: Agent,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  const request = openRequest(url, { method: "HEAD", agent, signal });
  const timer = setTimeout(() => resolve(undefined), TIMEOUT_MS);
  for (const event of ["error", "close"]) request.on(event, () => resolve(undefined));
  request.on("socket", (socket: TLSSocket) => {
    const inspect = () => {
      const { valid_from: from, valid_to: until } = socket.getPeerCertificate() ?? {};
      if (from !== undefined) resolve(comparePeriod(Date.parse(from), Date.parse(until)));
    };
    // A proxy's tunnel arrives after its handshake.
    socket.once("secureConnect", inspect);
    inspect();
  });
  return promise.finally(() => {
    clearTimeout(timer);
    request.destroy();
    agent.destroy();
  });
}

function comparePeriod(fromMs: number, untilMs: number): string | undefined {
  const nowMs = Date.now();
  if (!(nowMs < fromMs || nowMs > untilMs)) return undefined;
  const today = new Date(nowMs).toISOString().slice(0, 10);
  return `its certificate ${nowMs < fromMs ? "is not valid yet" : "has expired"} according to ` +
    `this machine's clock, which says ${today}`;
}
