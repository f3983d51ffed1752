/** Derives the key that all nodes of a cluster share. */

import { scryptSync } from "node:crypto";
import { SCRYPT_COST } from "../../base/hashes/scrypt.ts";
import { ProofKey } from "./proof_key.ts";

/** The shared secret of a cluster: either a dedicated secret or the root credentials. */
export type ClusterSecret =
  | { readonly kind: "secret"; readonly secret: string }
  | { readonly kind: "rootKeyPair"; readonly accessKeyId: string; readonly secretKey: string };

const KEY_BYTES = 32;

/**
 * Derives the cluster key with scrypt (RFC 7914). The salt differs by the kind of secret, so the
 * two kinds never yield the same key. Throws RangeError for an empty secret.
 *
 * A captured beacon allows offline guessing of the secret, which may be the root secret key. The
 * parameters make each guess cost 70 ms and 16 MB.
 */
export function deriveClusterKey(from: ClusterSecret): ProofKey {
  const secret = from.kind === "secret" ? from.secret : from.secretKey;
  if (secret === "") throw new RangeError("the secret of a cluster must not be empty");
  const material = from.kind === "secret"
    ? JSON.stringify([from.secret])
    : JSON.stringify([from.accessKeyId, from.secretKey]);
  const salt = `zs3 cluster key from ${from.kind}`;
  return new ProofKey(scryptSync(material, salt, KEY_BYTES, SCRYPT_COST));
}
