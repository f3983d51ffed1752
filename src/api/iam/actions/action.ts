/**
 * The input and output types of IAM operations:
 * https://docs.aws.amazon.com/IAM/latest/APIReference/API_Operations.html
 */

import type { Random } from "../../../base/async/clock.ts";
import type { IncomingRequest } from "../../../base/http/incoming_request.ts";
import type { Log } from "../../../base/log.ts";
import type { Keyring, SignedCaller } from "../../auth/keyring.ts";
import type { AccessKey, Identities } from "../../access/identities/identities.ts";
import type { IdentityStore } from "../../access/identities/identity_store.ts";
import type { OpenIdConfig } from "../openid_config.ts";
import type { ProviderDocuments } from "../provider_documents.ts";
import type { Input } from "./input.ts";

/** The output of an operation as plain data, with AWS's member names. */
export type Result = { readonly [member: string]: Value };
export type Value = string | number | boolean | Date | undefined | readonly Value[] | Result;

/** The last request that an access key has signed, and its last successful write of an object. */
export interface KeyUse {
  readonly usedMs: number;
  /** The operation of the last request, if it was recognized. */
  readonly operation?: string | undefined;
  readonly wroteMs?: number | undefined;
}

/** Returns undefined if no use of the access key is known. */
export type FindKeyUse = (key: Pick<AccessKey, "id" | "createdMs">) => KeyUse | undefined;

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
  /** Looks for changes by hand in the folders of a member's policy, and returns the time after. */
  readonly dateGrants?: ((document: string) => Promise<number>) | undefined;
  /** Gathers the uses of access keys from all threads and nodes. */
  readonly readKeyUses?: (() => Promise<FindKeyUse>) | undefined;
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
  readonly region: string;
  /** Present only for an operation that `showsKeyUses`. */
  readonly findKeyUse?: FindKeyUse | undefined;
}

export type ResourceOf = (call: Pick<ActionCall, "input" | "identities" | "caller">) => string;

/** The resource of an operation. */
export interface Target {
  /** Returns the ARN of the resource that the operation is authorized against. */
  readonly resourceOf: ResourceOf;
  /** Returns the new ARN if the operation can rename the resource. Both ARNs must be allowed. */
  readonly nextResourceOf?: ResourceOf;
}

/** The resource of operations on an entity that must exist. */
export interface Subject<Entity> extends Target {
  /** Returns the entity that the request names. Throws NoSuchEntity. */
  readonly require: (call: ActionCall) => Entity;
}

export interface Action extends Target {
  readonly isChange: boolean;
  readonly run: (call: ActionCall) => Result | void;
}

export type Actions = Readonly<Record<string, Action>>;

/** Defines operations by name. All but `Get…` and `List…` may modify the identities. */
export function actionsAt(target: Target, runs: Readonly<Record<string, Action["run"]>>): Actions {
  return Object.fromEntries(
    Object.entries(runs)
      .map(([name, run]) => [name, { ...target, isChange: !/^(?:Get|List)/.test(name), run }]),
  );
}

/** Works like `actionsAt`, and passes the entity that the request names to each operation. */
export function actionsOn<Entity>(
  { require, ...target }: Subject<Entity>,
  runs: Readonly<Record<string, (entity: Entity, call: ActionCall) => Result | void>>,
): Actions {
  const bound = Object.entries(runs)
    .map(([name, run]) => [name, (call: ActionCall) => run(require(call), call)]);
  return actionsAt(target, Object.fromEntries(bound));
}
