/**
 * Owner and Initiator XML elements. Configured credentials are identified by their access key id,
 * and IAM users and roles by their unique id.
 */

import type { Caller } from "../../auth/keyring.ts";
import { group, leaf, type Xml } from "../../protocol/xml.ts";

/**
 * Returns the id that is recorded as owner of what the caller creates, or undefined if anonymous.
 */
export function accessKeyIdOf(caller: Caller): string | undefined {
  return caller.kind === "signed" ? caller.identity?.id ?? caller.accessKeyId : undefined;
}

/** Returns the access key id, or undefined for an anonymous caller, who must not see it. */
export function unlessAnonymous(
  caller: Caller,
  accessKeyId: string | undefined,
): string | undefined {
  return caller.kind === "anonymous" ? undefined : accessKeyId;
}

/** Returns an element with ID and DisplayName children, which are empty if the id is unknown. */
export function ownerElement(name: "Owner" | "Initiator", accessKeyId: string | undefined): Xml {
  const id = accessKeyId ?? "";
  return group(name, [leaf("ID", id), leaf("DisplayName", id)]);
}
