/** The identity of one request's caller, whose attributes follow its most recent policies. */

import type { Identity, IdentityPolicies } from "../auth/keyring.ts";

/**
 * How long a request may reuse the caller's policies before it reloads them. One request can
 * authorize a thousand objects, and can run for hours.
 */
export const REREAD_MS = 20;

/** The mutable attributes of a user or role that are visible to policies. */
export type Attributes = Pick<Identity, "name" | "path" | "tags">;
export type FixedFields = Omit<Identity, keyof Attributes | "findPolicies">;
export type CurrentPolicies = IdentityPolicies & { readonly attributes: Attributes };

/** This is a class because V8 is slow to create and to collect object literals with getters. */
export class RequestIdentity implements Identity {
  // The constructor also copies the optional fields of `FixedFields`.
  declare readonly kind: Identity["kind"];
  declare readonly id: string;
  readonly #read: () => Promise<CurrentPolicies>;
  #attributes: Attributes;
  #policies: Promise<IdentityPolicies> | undefined;
  #readAtMs = 0;

  constructor(fixed: FixedFields, known: Attributes, read: () => Promise<CurrentPolicies>) {
    Object.assign(this, fixed);
    this.#attributes = known;
    this.#read = read;
  }

  get name(): string {
    return this.#attributes.name;
  }

  get path(): string {
    return this.#attributes.path;
  }

  get tags(): Identity["tags"] {
    return this.#attributes.tags;
  }

  findPolicies(): Promise<IdentityPolicies> {
    const nowMs = performance.now();
    if (this.#policies === undefined || nowMs - this.#readAtMs > REREAD_MS) {
      this.#readAtMs = nowMs;
      this.#policies = this.#read().then((policies) => {
        this.#attributes = policies.attributes;
        return policies;
      });
    }
    return this.#policies;
  }
}
