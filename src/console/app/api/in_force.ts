/** Asks the server what is in force, and what an action would do. The browser derives neither. */

import type { Consequences, PlannedAction } from "../../../api/console/consequences.ts";
import type { PublicAccessReport, PublicGrant } from "../../../api/console/public_access.ts";
import { client } from "./client.ts";

export type { Consequences, PlannedAction, PublicAccessReport, PublicGrant };

/** With `checksObjects`, the server also reads the ACLs of the objects, which takes longer. */
export function readPublicAccess(
  bucket: string,
  prefix: string,
  checksObjects: boolean,
): Promise<PublicAccessReport> {
  return client.readAdmin("public-access", undefined, {
    bucket,
    prefix,
    objects: String(checksObjects),
  });
}

/** Returns whether some anonymous clients can use a grant. */
export function isInForce({ outcome }: PublicGrant): boolean {
  return outcome === "allowed" || outcome === "conditional";
}

/** Throws ServerError if the action cannot finish. */
export async function readConsequences(planned: PlannedAction): Promise<Consequences> {
  return await (await client.command("consequences", planned)).json();
}
