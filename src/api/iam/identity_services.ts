/**
 * Creates the identity services of a server: the keyring and the handler for IAM and STS requests.
 */

import type { Clock } from "../../base/async/clock.ts";
import type { KeyPair, ReplaceableKeyring } from "../auth/keyring.ts";
import type { Log } from "../../base/log.ts";
import type { Reply } from "../protocol/reply.ts";
import type { ActionRequest } from "./answer_action.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import type { ServiceCall } from "./actions/action.ts";
import type { DeclaredIdentities } from "./declared_identities.ts";
import { IdentityKeyring } from "./identity_keyring.ts";
import { IdentityStore } from "../access/identities/identity_store.ts";
import type { OpenIdConfig } from "./openid_config.ts";
import type { ProviderDocuments } from "./provider_documents.ts";
import { secretsOf } from "../access/identities/secret_cipher.ts";

export interface IdentityOptions extends Pick<ServiceCall, "readKeyUses"> {
  readonly store: ObjectStore;
  /** The credentials from the server's configuration. */
  readonly configured: ReplaceableKeyring;
  readonly pairs: readonly KeyPair[];
  readonly clusterSecret: string | undefined;
  readonly previousSecret?: string | undefined;
  readonly declared?: DeclaredIdentities | undefined;
  readonly openId?: OpenIdConfig | undefined;
  readonly isWorker?: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

export interface IdentityServices extends Pick<ServiceCall, "findDocuments"> {
  readonly keyring: IdentityKeyring;
  readonly identities: Pick<ServiceCall, "store" | "configured">;
  answerAction(call: ActionRequest): Promise<Reply>;
}

export function openIdentityServices(options: IdentityOptions): IdentityServices {
  const { store, configured, pairs, clusterSecret, previousSecret, openId, clock, log } = options;
  const secrets = secretsOf(pairs, clusterSecret, previousSecret);
  const identities = new IdentityStore(store, secrets, log, clusterSecret !== undefined);
  const users = options.declared?.users ?? [];
  identities.declaredSecrets = new Map(users.map((user) => [user.accessKey, user.secretKey]));
  configured.onReplace((next) => {
    identities.replaceSecrets(secretsOf(next, clusterSecret))
      .catch((error) => log.fault("-", error));
  });
  const parts = { store: identities, configured };
  let documents: Promise<ProviderDocuments> | undefined;
  const findDocuments = () =>
    documents ??= import("./provider_documents.ts")
      .then(({ ProviderDocuments }) => new ProviderDocuments(log));
  const dateGrants = async (document: string): Promise<number> => {
    const { scanGranted } = await import("./scan_granted.ts");
    // No other program changes the objects of a cluster.
    const marginMs = clusterSecret === undefined ? await scanGranted(store, document) : 0;
    return clock.now() + marginMs;
  };
  return {
    findDocuments,
    keyring: new IdentityKeyring(configured, identities, clock, openId, options.isWorker),
    identities: parts,
    // The handler is imported on first use, because most servers have no users.
    answerAction: async (call) => {
      const { answerAction } = await import("./answer_action.ts");
      const { readKeyUses } = options;
      return await answerAction({ ...parts, openId, findDocuments, dateGrants, readKeyUses }, call);
    },
  };
}
