/**
 * Closes a gap in the server verification of Deno's `node:tls` client (as of 2.9.6). If the chain
 * has an X.509 version 1 or a malformed certificate, Deno only compares issuer names, and checks
 * neither signatures nor dates: https://github.com/denoland/deno/pull/36248
 *
 * These checks supplement those of `rejectUnauthorized`. `fetch` is not affected.
 */

import { constants, verify, X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, PeerCertificate } from "node:tls";
import { loadTls } from "./node_network.ts";
import { unlessThrown } from "../errors.ts";

const PEM_BLOCK = /-----BEGIN [\w ]*CERTIFICATE-----([^-]+)-----END/g;
/** The DER tag of a certificate's version field, which version 1 omits. */
const VERSION_TAG = 0xa0;

let publicRoots: readonly X509Certificate[] | undefined;

/** Returns Deno's and the system's root certificates. They are cached: parsing takes 40 ms. */
export function listPublicRoots(): readonly X509Certificate[] {
  const { getCACertificates } = loadTls();
  return publicRoots ??= [...getCACertificates("default"), ...getCACertificates("system")]
    .flatMap(parseCertificates);
}

/** Parses the certificates of a PEM file. Skips invalid ones, as `node:tls` does. */
export function parseCertificates(pem: string): X509Certificate[] {
  return [...pem.matchAll(PEM_BLOCK)].flatMap(([, base64 = ""]) =>
    unlessThrown(Error, () => new X509Certificate(Uint8Array.fromBase64(base64))) ?? []
  );
}

/** Checks a server's chain against the public roots, and its name. Fits `checkServerIdentity`. */
export function checkPublicServer(host: string, peer: PeerCertificate): Error | undefined {
  return findChainError(peer, listPublicRoots()) ?? loadTls().checkServerIdentity(host, peer);
}

/** Returns an error unless a chain of valid signatures leads from `peer` to one of the roots. */
export function findChainError(
  peer: PeerCertificate,
  roots: readonly X509Certificate[],
): Error | undefined {
  try {
    const [leaf, ...others] = listPresented(peer);
    // With such a certificate, Deno does not even check that the server has the private key.
    if (leaf === undefined || contentOf(splitCertificate(leaf).signed)[0] !== VERSION_TAG) {
      return new Error(
        "the server's certificate is of X.509 version 1, which cannot be verified. " +
          "Issue it again with a subjectAltName extension",
      );
    }
    if (reachesRoot(leaf, others, roots)) return undefined;
    return new Error("the server's certificate is expired or not signed by a trusted CA");
  } catch (cause) {
    return new Error("the server's certificate is malformed", { cause });
  }
}

/** Follows `issuerCertificate`, which links the certificates in the order that they were sent. */
function listPresented(peer: PeerCertificate): X509Certificate[] {
  const chain = new Set<Partial<DetailedPeerCertificate>>([peer]);
  for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
  return [...chain].flatMap(({ raw }) => raw === undefined ? [] : [new X509Certificate(raw)]);
}

function reachesRoot(
  leaf: X509Certificate,
  others: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): boolean {
  const now = new Date();
  const reached = new Set([leaf]);
  for (const each of reached) {
    if (now < each.validFromDate || now > each.validToDate) continue;
    if (roots.some((root) => root.raw.equals(each.raw) || isSignedBy(each, root))) return true;
    for (const other of others) if (other.ca && isSignedBy(each, other)) reached.add(other);
  }
  return false;
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  if (certificate.issuer !== issuer.subject) return false;
  const key = issuer.publicKey;
  if (certificate.verify(key)) return true;
  if (key.asymmetricKeyType !== "rsa") return false;
  // Deno's `X509Certificate.verify` rejects valid RSA-PSS signatures.
  const { signed, signature } = splitCertificate(certificate);
  return [256, 384, 512].some((bits) => {
    const options = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: bits / 8 };
    return verify(`sha${bits}`, signed, options, signature);
  });
}

/** Splits a certificate into its signed part and its signature (RFC 5280, section 4.1). */
function splitCertificate({ raw }: X509Certificate): { signed: Uint8Array; signature: Uint8Array } {
  const fields = contentOf(raw);
  const signed = firstElement(fields);
  const algorithm = firstElement(fields.subarray(signed.length));
  const bitString = contentOf(fields.subarray(signed.length + algorithm.length));
  return { signed, signature: bitString.subarray(1) };
}

function firstElement(der: Uint8Array): Uint8Array {
  return der.subarray(0, measure(der).end);
}

function contentOf(der: Uint8Array): Uint8Array {
  const { start, end } = measure(der);
  return der.subarray(start, end);
}

/** Returns the bounds of the content of the first DER element. */
function measure(der: Uint8Array): { start: number; end: number } {
  const first = der[1] ?? 0;
  if (first < 0x80) return { start: 2, end: 2 + first };
  const start = 2 + first - 0x80;
  return { start, end: start + der.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0) };
}
