/** Asks the server what is in force, and what an action would do. The browser derives neither. */

import type { Consequences, PlannedAction } from "../../../api/console/consequences.ts";
import type { PublicAccessReport, PublicGrant } from "../../../api/console/public_access.ts";
import { counted } from "../parts/format.ts";
import { client } from "./client.ts";
import { splitKeys } from "./objects.ts";

export type { Consequences, PlannedAction, PublicAccessReport, PublicGrant };

/** The size of one request's keys, which is below the server's limit of 64 KiB for the request. */
const BATCH_BYTES_MAX = 56_000;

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

/** Returns whether some anonymous clients or arbitrary users can use a grant. */
export function isInForce({ outcome }: PublicGrant): boolean {
  return outcome === "allowed" || outcome === "conditional";
}

/** Returns whether every anonymous client can use a grant with a plain request. */
export function isForAnyone({ outcome, needsCredentials, name }: PublicGrant): boolean {
  return outcome === "allowed" && !needsCredentials && name === undefined;
}

/**
 * Returns a warning if writing or deleting these keys or folders destroys noncurrent versions.
 * Returns undefined if no write in the bucket can do that.
 */
export async function findVersionLoss(
  bucket: string,
  keys: readonly string[],
): Promise<readonly string[] | undefined> {
  let count = 0;
  for (const batch of splitKeys(keys, BATCH_BYTES_MAX)) {
    const { lostVersions } = await readConsequences({ action: "overwrite", bucket, keys: batch });
    if (lostVersions === undefined) return undefined;
    count += lostVersions;
  }
  return count === 0 ? [] : [
    `This permanently deletes ${counted(count, "noncurrent version")} from a time without ` +
    "versioning, because versioning is now suspended or excludes the name.",
  ];
}

/** Throws ServerError if the action cannot finish. */
export async function readConsequences(planned: PlannedAction): Promise<Consequences> {
  return await (await client.command("consequences", planned)).json();
}
