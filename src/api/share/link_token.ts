/**
 * The token of a link, which is `TERMS.SIGNATURE`, or `TERMS.SIGNATURE.SESSION_TOKEN` for temporary
 * credentials. The server stores nothing about a link.
 *
 * The signature's key derives from the identities' data key, so a recipient cannot use it to guess
 * a password. The signature covers the signer's secret key, so a new one ends the link.
 */

import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import { accessDenied, ignoreCodes, S3Error, unlessThrown } from "../../base/errors.ts";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { callerOf } from "../auth/authenticate.ts";
import type { LinkCaller, SharedLink } from "../auth/shared_link.ts";
import type { Services } from "../s3/call.ts";

/** The credentials with whose permissions a link reads. */
export interface LinkSigner {
  readonly accessKeyId: string;
  readonly secretKey: string;
  readonly sessionToken?: string | undefined;
}

type Terms = [accessKeyId: string, bucket: string, path: string, issuedMs: number, endMs: number];

/** The length of a signature, which has 132 bits. */
const SIGNATURE_CHARS = 22;

export function signLink(link: SharedLink, signer: LinkSigner, dataKey: Uint8Array): string {
  const terms: Terms = [signer.accessKeyId, link.bucket, link.path, link.issuedMs, link.expiresMs];
  const encoded = Buffer.from(JSON.stringify(terms)).toString("base64url");
  const token = `${encoded}.${signatureOf(encoded, signer, dataKey)}`;
  // Programs that recognize links in text may leave out the padding at the end.
  const session = signer.sessionToken?.replaceAll("=", "");
  return session === undefined ? token : `${token}.${session}`;
}

/**
 * Returns the caller that a token stands for. Throws AccessDenied, with a message that does not
 * reveal whether the access key exists.
 */
export async function verifyLink(
  token: string,
  { identities, keyring, clock }: Pick<Services, "identities" | "keyring" | "clock">,
): Promise<LinkCaller> {
  const [encoded = "", signature = "", sessionToken, ...rest] = token.split(".");
  const terms = findTerms(encoded);
  if (terms === undefined || rest.length > 0) throw invalidLink();
  const [accessKeyId, bucket, path, issuedMs, expiresMs] = terms;
  // A refusal needs no authentic terms, and the session of an expired link cannot be opened.
  if (clock.now() >= expiresMs) throw accessDenied("This link has expired. Ask for a new one.");
  // This also updates the keyring with the changes of other nodes.
  await identities.store.refresh();
  const { dataKey } = identities.store.known;
  const credentials = unlessThrown(S3Error, () => keyring.find(accessKeyId, sessionToken));
  if (dataKey === undefined || credentials === undefined) throw invalidLink();
  if (!isSameString(signatureOf(encoded, credentials, dataKey), signature)) throw invalidLink();
  const { identity } = credentials;
  const isRevoked = identity !== undefined &&
    await identity.findPolicies().catch(ignoreCodes("InvalidAccessKeyId")) === undefined;
  if (isRevoked) throw invalidLink();
  return { ...callerOf(credentials), link: { bucket, path, issuedMs, expiresMs } };
}

function signatureOf(encoded: string, { secretKey }: LinkSigner, dataKey: Uint8Array): string {
  // Session tokens reveal the data key's HMAC of a secret key, which has no control character.
  const key = createHmac("sha256", dataKey).update("shared link\n").digest();
  return createHmac("sha256", key).update(`${encoded}.${secretKey}`).digest("base64url")
    .slice(0, SIGNATURE_CHARS);
}

function findTerms(encoded: string): Terms | undefined {
  const json = Buffer.from(encoded, "base64url").toString();
  const terms: unknown = unlessThrown(SyntaxError, () => JSON.parse(json));
  const isValid = Array.isArray(terms) &&
    terms.map((term) => typeof term).join() === "string,string,string,number,number";
  return isValid ? terms as Terms : undefined;
}

function invalidLink(): S3Error {
  return accessDenied("This link is incomplete or has been revoked. Ask for a new one.");
}
