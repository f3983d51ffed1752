/** Explains why this node rejects a peer's TLS certificate. */

import { PeerError } from "./transport.ts";

/** The text with which Deno's `fetch` reports the verdict of rustls. It has no error code. */
const VERDICT = /invalid peer certificate: (.+)/;

const EXPLANATIONS: readonly (readonly [verdict: RegExp, explanation: string])[] = [
  [
    /CaUsedAsEndEntity/,
    "it is the certificate of a CA. Create it again with basicConstraints=CA:FALSE",
  ],
  [
    /UnknownIssuer|BadSignature/,
    "no trusted CA has signed it. Give all nodes the same certificate, or name its CA in --tls-ca",
  ],
  [
    /not ?valid ?for ?name/i,
    "it does not cover that address. Add the address to its subjectAltName, or give that node " +
    "a name that it covers in --advertise",
  ],
  [/expired/i, "it has expired. Renew it, or correct this node's clock"],
  [/not ?valid ?yet/i, "it is not valid yet. Check this node's clock"],
];

/** Returns the PeerError for an error of `fetch` that a rejected certificate has caused. */
export function findCertificateError(address: string, error: unknown): PeerError | undefined {
  if (!(error instanceof Error)) return undefined;
  const [, verdict] = VERDICT.exec(`${error.message}\n${error.cause}`) ?? [];
  if (verdict === undefined) return undefined;
  const [, explanation] = EXPLANATIONS.find(([pattern]) => pattern.test(verdict)) ?? [];
  const reason = explanation ?? `it is invalid (${verdict})`;
  const message = `this node rejects the TLS certificate of ${address}, because ${reason}`;
  // Other nodes may accept the certificate, and forward the calls to an unreachable node.
  return new PeerError("unreachable", message, "certificate", { cause: error });
}
