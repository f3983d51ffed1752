/** Selects the secret with which the nodes of a cluster authenticate each other. */

import { StartError } from "../../base/start_error.ts";
import { deriveClusterKey } from "../../cluster/transport/cluster_key.ts";
import type { ProofKey } from "../../cluster/transport/proof_key.ts";
import type { Config } from "./config.ts";

/** Derives the key from the settings, which blocks the thread for about 70 ms. */
export function clusterKey(config: Config): ProofKey {
  const clusterSecret = config.cluster?.clusterSecret;
  if (clusterSecret !== undefined) {
    return deriveClusterKey({ kind: "secret", secret: clusterSecret });
  }
  const root = config.keyPairs.find((pair) => pair.role === "admin");
  if (root === undefined) {
    throw new StartError("a cluster needs --cluster-secret or administrator credentials");
  }
  const { accessKeyId, secretKey } = root;
  return deriveClusterKey({ kind: "rootKeyPair", accessKeyId, secretKey });
}
