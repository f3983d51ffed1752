/**
 * The input and output types of IAM operations:
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_Operations.html
 */

import type { Random } from "../../../base/async/clock.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { Log } from "../../../base/log.ts";
import type { Keyring, SignedCaller } from "../../auth/keyring.ts";
import type { Identities } from "../../access/identities/identities.ts";
import type { IdentityStore } from "../../access/identities/identity_store.ts";
import type { OpenIdConfig } from "../openid_config.ts";
import type { ProviderDocuments } from "../provider_documents.ts";
import type { Input } from "./input.ts";

/** The output of an operation as plain data, with AWS's member names. */
export type Result = { readonly [member: string]: Value };
export type Value = string | number | boolean | Date | undefined | readonly Value[] | Result;

/** A request to IAM or STS, with the services that it needs. */
export interface ServiceCall extends Pick<ActionCall, "input" | "nowMs" | "random"> {
  readonly request: IncomingRequest;
  readonly region: string;
  readonly log: Log;
  readonly store: IdentityStore;
  /** The credentials from the server's configuration. */
  readonly configured: Keyring;
  /** The provider for single sign-on, if one is configured. */
  readonly openId: OpenIdConfig | undefined;
  /** Returns this server's cache of the documents of identity providers. */
  readonly findDocuments: () => Promise<ProviderDocuments>;
}

export interface ActionCall {
  readonly input: Input;
  /** The current identities. A modifying operation receives a private copy and mutates it. */
  readonly identities: Identities;
  readonly caller: SignedCaller;
  readonly nowMs: number;
  readonly random: Random;
  /** Encrypts a secret key for storage. */
  readonly sealSecret: (secretKey: string, accessKeyId: string) => string;
  /**
   * Returns whether the server's configuration has this access key. Policies could not distinguish
   * that access key from a user of the same name.
   */
  readonly isConfigured: (accessKeyId: string) => boolean;
}

export type ResourceOf = (call: Pick<ActionCall, "input" | "identities" | "caller">) => string;

export interface Action {
  readonly isChange: boolean;
  /** Returns the ARN of the resource that the operation is authorized against. */
  readonly resourceOf: ResourceOf;
  /** Returns the new ARN if the operation can rename the resource. Both ARNs must be allowed. */
  readonly nextResourceOf?: ResourceOf;
  readonly run: (call: ActionCall) => Result | void;
}

export type Actions = Readonly<Record<string, Action>>;

/** Defines an operation that only reads the identities. */
export function read(resourceOf: ResourceOf, run: Action["run"]): Action {
  return { isChange: false, resourceOf, run };
}

/** Defines an operation that modifies the identities. */
export function change(resourceOf: ResourceOf, run: Action["run"]): Action {
  return { isChange: true, resourceOf, run };
}
