/** Finds what a copy or a move does besides writing the objects, before it changes anything. */

import { bucketPolicySource } from "../../api/documents.ts";
import { findVersionLoss, interpretReads, readPublicAccess } from "../../api/in_force.ts";
import { LINK_READERS } from "../../api/object_details.ts";
import { type Entry, folderOf, isLink, listObjects } from "../../api/objects.ts";
import { hasCode } from "../../api/server_error.ts";
import { findWiderPattern, listPublicFolders } from "../../forms/public_folders.ts";
import { formatCount } from "../../parts/format.ts";
import { readFolderPermissions } from "../../parts/permissions.ts";
import { pathOfGrant } from "../public_access.tsx";
import { collidesWith, findSeparatedLinks } from "./moved_links.ts";
import { foldersOf, objectPages, type Selection } from "./selection.ts";

export interface CopyPlan {
  /** The destination bucket. */
  readonly bucket: string;
  /** The prefix of all source keys, which `to` replaces. */
  readonly from: string;
  readonly to: string;
  readonly verb: "copied" | "moved" | "renamed";
}

export interface CopySurvey {
  readonly warnings: readonly string[];
  /** The prefixes of the source's folders whose public statements a move removes. */
  readonly vacated: readonly string[];
  /** The keys of the links that the warnings name. */
  readonly namedLinks: readonly string[];
  /** The links that must be copied before anything else moves, in stages. */
  readonly separatedLinks: readonly (readonly Entry[])[];
}

interface BucketKeys {
  readonly bucket: string;
  readonly keys: readonly string[];
}

const NAMES_SHOWN_MAX = 3;

export function targetOf({ from, to }: CopyPlan, key: string): string {
  return to + key.slice(from.length);
}

export function changesFolder(plan: CopyPlan, key: string): boolean {
  return folderOf(targetOf(plan, key)) !== folderOf(key);
}

/** Returns whether the plan is a move within one bucket, which the server may do by renaming. */
export function isRename({ bucket }: Pick<Selection, "bucket">, plan: CopyPlan): boolean {
  return plan.verb !== "copied" && plan.bucket === bucket;
}

/** Takes the `objects` that the selection contains. Throws if the plan is invalid. */
export async function surveyCopy(
  selection: Selection,
  objects: readonly Entry[],
  plan: CopyPlan,
  signal: AbortSignal,
): Promise<CopySurvey> {
  const { bucket } = selection;
  const isMove = plan.verb !== "copied";
  const folders = foldersOf(selection);
  const sources = { bucket, keys: objects.map(({ key }) => key) };
  const targets = { bucket: plan.bucket, keys: sources.keys.map((key) => targetOf(plan, key)) };
  if (plan.bucket === bucket) requireSeparate(plan, folders, sources, targets);
  const policy = isMove ? await readEditablePolicy(bucket, folders) : "";
  const vacated = listPublicFolders(policy, bucket)
    .filter((prefix) => folders.some((folder) => prefix.startsWith(folder)));
  const wider = vacated.flatMap((it) => findWiderPattern(policy, bucket, it) ?? []);
  const merged = await findMerged(folders, plan, signal);
  const renames = isRename(selection, plan);
  const links = objects.filter(isLink);
  const taken = await listTaken(renames && links.length > 0 ? merged : [], plan, signal);
  const separatedLinks = isMove
    ? findSeparatedLinks(objects, renames ? folders : [], collidesWith(taken))
    : [];
  // The server may refuse to rename a link that leaves its folder.
  const looseLinks = links.filter(({ key }) =>
    changesFolder(plan, key) && !folders.some((folder) => key.startsWith(folder))
  );
  const mayBecomeCopies = renames ? new Set([...separatedLinks.flat(), ...looseLinks]) : links;
  const namedLinks = Array.from(mayBecomeCopies, ({ key }) => key);
  const warnings = [
    ...await findPublicWarnings(sources, targets, vacated),
    ...wider.map((pattern) => `This also removes ${pattern}, which matches other names too.`),
    ...merged.length > 0 ? [describeMerge(merged, plan)] : [],
    ...isMove ? await findVersionLoss(bucket, sources.keys) ?? [] : [],
    ...describeLinks(namedLinks, renames ? folders : []),
  ];
  return { warnings, vacated, namedLinks, separatedLinks };
}

/** Throws if the source and the destination overlap. */
function requireSeparate(
  { from, to, verb }: CopyPlan,
  folders: readonly string[],
  sources: BucketKeys,
  targets: BucketKeys,
): void {
  if (from === to) throw new Error("Choose a different name or folder.");
  if (folders.some((folder) => to.startsWith(folder))) {
    throw new Error(`A folder cannot be ${verb} into itself.`);
  }
  // Such a copy could replace a source before that source has been copied.
  const keys = new Set(sources.keys);
  const overlap = targets.keys.find((key) => keys.has(key));
  if (overlap !== undefined) {
    throw new Error(`${overlap} is both a source and a destination. Choose a different folder.`);
  }
}

/** Returns the folders whose destination already exists. */
async function findMerged(
  folders: readonly string[],
  plan: CopyPlan,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const merged: string[] = [];
  for (const folder of folders) {
    const page = await listObjects({ bucket: plan.bucket, prefix: targetOf(plan, folder), signal })
      .catch(ignoreUnavailable);
    if (page?.entries.length) merged.push(folder);
  }
  return merged;
}

/** Returns the keys at the destinations of these folders, as they would be named in the source. */
async function listTaken(
  folders: readonly string[],
  plan: CopyPlan,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const taken: string[] = [];
  for (const folder of folders) {
    for await (const page of objectPages({ bucket: plan.bucket, prefix: targetOf(plan, folder) })) {
      signal.throwIfAborted();
      taken.push(...page.map(({ key }) => plan.from + key.slice(plan.to.length)));
    }
  }
  return taken;
}

/** Warns of the links with these keys, and names the `folders` that their copies create again. */
export function describeLinks(keys: readonly string[], folders: readonly string[] = []): string[] {
  if (keys.length === 0) return [];
  const around = folders.filter((folder) => keys.some((key) => key.startsWith(folder)));
  return [
    `A symbolic link can become a copy of the file that it points to: ${listNames(keys)}. ` +
    LINK_READERS,
    ...around.length > 0
      ? [`A new folder for ${listNames(around)} gets the default mode and group on disk.`]
      : [],
  ];
}

function describeMerge(folders: readonly string[], plan: CopyPlan): string {
  const names = listNames(folders.map((folder) => `${plan.bucket}/${targetOf(plan, folder)}`));
  return `The destination already exists: ${names}. The folders will be merged. You will be ` +
    "asked before an object is replaced, and skipped objects stay in the source folder.";
}

/**
 * Returns warnings about the public folders that contain a source or a destination key. `vacated`
 * has the prefixes of the source's folders whose public statements are removed.
 */
async function findPublicWarnings(
  sources: BucketKeys,
  targets: BucketKeys,
  vacated: readonly string[],
): Promise<readonly string[]> {
  const [{ folders: from }, { folders: to, mayBePublic }] = await Promise.all([
    findPublicPaths(sources),
    findPublicPaths(targets),
  ]);
  const left = from.filter((path) => !to.includes(path));
  return [
    left.length > 0 &&
    `The source is public: ${listNames(left)}. Public access does not follow the objects. Unless ` +
      "it is removed, it applies to any object that is stored under the old name later.",
    vacated.length > 0 &&
    `The public statements for ${listNames(vacated)} will be removed from the bucket policy, ` +
      "unless the server refuses that change.",
    to.length > 0 &&
    `The destination is public: ${listNames(to)}. Anyone who knows an object's new URL may be ` +
      "able to read it.",
    to.length === 0 && mayBePublic &&
    `The destination may be public: the policy of ${targets.bucket} has a statement for everyone.`,
  ].filter((warning) => warning !== false);
}

/** Returns the bucket policy if folders move and the user may change it, and otherwise "". */
async function readEditablePolicy(bucket: string, folders: readonly string[]): Promise<string> {
  if (folders.length === 0 || !(await readFolderPermissions(bucket)).publish) return "";
  return await bucketPolicySource(bucket).read().catch(ignoreUnavailable) ?? "";
}

/** Returns the folders that make any of the keys public, and whether another grant may. */
async function findPublicPaths({ bucket, keys }: BucketKeys) {
  const report = await readPublicAccess(bucket, "", false).catch(ignoreUnavailable);
  const readings = keys.map(interpretReads(report?.grants ?? []));
  const folders = new Set(readings.flatMap(({ pattern }) => pattern ?? []));
  return {
    folders: [...folders].map((pattern) => pathOfGrant(bucket, pattern)),
    mayBePublic: report?.mayBePublic === true || readings.some((it) => it.mayBePublic),
  };
}

/** Lets a copy proceed without a check that the user may not make, or that the server lacks. */
function ignoreUnavailable(error: unknown): undefined {
  if (!hasCode(error, "AccessDenied", "403", "NotImplemented")) throw error;
}

function listNames(names: readonly string[]): string {
  const hidden = names.length - NAMES_SHOWN_MAX;
  const rest = hidden > 0 ? ` and ${formatCount(hidden)} more` : "";
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + rest;
}
