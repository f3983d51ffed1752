/** Records when each folder of a member was granted, because its visible past begins then. */

import type { FolderGrants } from "../auth/keyring.ts";
import type { InlinePolicy } from "../access/identities/identities.ts";
import { folderOfArn, pathOfFolder } from "../access/member_users.ts";

/** Matches the resource of a whole folder, whose name has no wildcard or variable. */
const FOLDER_ARN = /^arn:aws:s3:::[^/*?$]+\/(?:(?:[^*?$]|\$\{[*?$]\})*\/)?\*$/;

/**
 * Returns the times for a new document of the policy. A folder keeps its time while the policy has
 * it, or has a folder around it. A folder that an earlier release granted has the time 0.
 */
export function nextGrants(
  old: InlinePolicy | undefined,
  document: string,
  nowMs: number,
): FolderGrants {
  const oldPaths = old === undefined ? [] : listGrantedPaths(old.document);
  const recorded = within(old?.grantedMs ?? {}, oldPaths);
  const dated = (paths: readonly string[], grants: FolderGrants, otherMs: number): FolderGrants =>
    Object.fromEntries(paths.map((path) => [path, findGrantedMs(grants, path) ?? otherMs]));
  const before = { ...recorded, ...dated(oldPaths, recorded, 0) };
  const paths = listGrantedPaths(document);
  return { ...within(before, paths), ...dated(paths, before, nowMs) };
}

/** Returns the earliest grant that covers `BUCKET/KEY`. */
export function findGrantedMs(grants: FolderGrants, path: string): number | undefined {
  const timesMs = Object.entries(grants).flatMap(([it, ms]) => path.startsWith(it) ? ms : []);
  return timesMs.length > 0 ? Math.min(...timesMs) : undefined;
}

/** Returns each `BUCKET/PREFIX` that a valid policy allows, even if it was edited by hand. */
export function listGrantedPaths(document: string): string[] {
  const statements: { Effect: string; Resource?: string | string[] }[] = [
    JSON.parse(document).Statement,
  ].flat();
  const arns = statements.flatMap(({ Effect, Resource = [] }) =>
    Effect === "Allow" ? Resource : []
  );
  return [...new Set(arns)].filter((arn) => FOLDER_ARN.test(arn)).map(folderOfArn)
    .map(pathOfFolder);
}

function within(grants: FolderGrants, paths: readonly string[]): FolderGrants {
  const isCovered = (path: string): boolean => paths.some((outer) => path.startsWith(outer));
  return Object.fromEntries(Object.entries(grants).filter(([path]) => isCovered(path)));
}
