/** Copies or moves a selection. What the server cannot rename is copied and then deleted. */

import { pathOf, type RequestHeaders } from "../../api/client.ts";
import {
  copyObject,
  type CopySource,
  deleteSource,
  findBrokenLink,
  openSource,
  renameObject,
} from "../../api/copy.ts";
import { bucketPolicySource } from "../../api/documents.ts";
import { findVersionLoss, interpretReads, readPublicAccess } from "../../api/in_force.ts";
import { findLinkWarnings, grantHeaders, lockHeaders } from "../../api/object_details.ts";
import { type Entry, isLink, listObjects } from "../../api/objects.ts";
import { hasCode, messageOf } from "../../api/server_error.ts";
import {
  findWiderPattern,
  listPublicFolders,
  withPublicFolder,
} from "../../forms/public_folders.ts";
import { formatCount } from "../../parts/format.ts";
import { readFolderPermissions } from "../../parts/permissions.ts";
import type { Task } from "../../parts/progress.tsx";
import { acceptsAll, askingOnce } from "../../parts/use_confirmation.tsx";
import { type Batch, Destination } from "../../uploads/conflicts.ts";
import { pathOfGrant } from "../public_access.tsx";
import { forEachObject, listSelection, type Selection } from "./selection.ts";

export interface CopyPlan {
  /** The destination bucket. */
  readonly bucket: string;
  /** The prefix of all source keys, which `to` replaces. */
  readonly from: string;
  readonly to: string;
  readonly verb: "copied" | "moved" | "renamed";
}

export interface CopyTask extends Task {
  /** Shows warnings, and returns whether the user wants to continue. */
  readonly confirm: (warnings: readonly string[]) => Promise<boolean>;
}

interface BucketKeys {
  readonly bucket: string;
  readonly keys: readonly string[];
}

interface CopyBatch extends Batch {
  /** Shows a warning once for the whole batch, and returns whether the user has accepted it. */
  readonly accepts: (warning: string) => Promise<boolean>;
}

const NAMES_SHOWN_MAX = 3;
const ACL_RESET = "The server can only copy these objects, and you may not read their ACLs. " +
  "Moving them resets the ACLs to private, so anyone who has access only through one will lose it.";
const LOCK_LEFT = "A retention or legal hold does not follow a moved object. The locked version " +
  "stays under the old name, and the new name gets only its bucket's default retention, if any.";
const LINK_COPIED = "A symbolic link becomes a copy of the file that it points to, unless a move " +
  "can keep it intact. Anyone who may read the copy's name can then read that content.";
const STILL_PUBLIC = "The old name has public statements. Remove them once its objects have moved.";
const SOURCE_CHANGED = "The object was changed by another client, and stays where it is.";

/**
 * Carries out a plan, and returns the numbers of written and skipped objects, and any warning about
 * a link. Throws before anything is written if the plan is invalid or the user declines it.
 * Otherwise `onChange` is called at the end, also after a failure.
 */
export async function copySelection(
  selection: Selection,
  plan: CopyPlan,
  task: CopyTask,
  onChange: () => void,
): Promise<Readonly<{ written: number; skipped: number; fault: string | undefined }>> {
  const targetOf = (key: string) => plan.to + key.slice(plan.from.length);
  pathOf(plan.bucket, plan.to); // Throws for a name that a URL cannot express.
  const objects = await listSelection(selection, task);
  const sources = { bucket: selection.bucket, keys: objects.map(({ key }) => key) };
  const targets = { bucket: plan.bucket, keys: sources.keys.map(targetOf) };
  if (plan.bucket === selection.bucket) {
    if (plan.from === plan.to) throw new Error("Choose a different name or folder.");
    if (selection.entries.some(({ key, isFolder }) => isFolder && plan.to.startsWith(key))) {
      throw new Error(`A folder cannot be ${plan.verb} into itself.`);
    }
    // Such a copy could replace a source before that source has been copied.
    const keys = new Set(sources.keys);
    const overlap = targets.keys.find((key) => keys.has(key));
    if (overlap !== undefined) {
      throw new Error(`${overlap} is both a source and a destination. Choose a different folder.`);
    }
  }
  const folders = selection.entries.flatMap(({ key, isFolder }) => isFolder ? [key] : []);
  const links = objects.filter(isLink).map(({ key }) => key);
  let vacated: readonly string[] = [];
  const findWarnings = async () => {
    const policy = plan.verb === "copied" ? "" : await readEditablePolicy(sources.bucket, folders);
    vacated = listPublicFolders(policy, sources.bucket)
      .filter((prefix) => folders.some((folder) => prefix.startsWith(folder)));
    const wider = vacated.flatMap((it) => findWiderPattern(policy, sources.bucket, it) ?? []);
    return [
      ...await findPublicWarnings(sources, targets, vacated),
      ...wider.map((pattern) => `This also removes ${pattern}, which matches other names too.`),
      ...await findMergeWarnings({ ...targets, keys: folders.map(targetOf) }, task.signal),
      ...plan.verb === "copied" ? [] : await findVersionLoss(sources.bucket, sources.keys) ?? [],
      ...links.length > 0 ? [LINK_COPIED] : [],
    ];
  };
  if (!await acceptsAll(task.confirm, findWarnings)) throw new Error(`Nothing was ${plan.verb}.`);
  const accepts = askingOnce(task.confirm, links.length > 0 ? [LINK_COPIED] : []);
  const batch = { hasSeveral: objects.length > 1, accepts };
  const skipped: string[] = [];
  const failures: string[] = [];
  const copyAll = (entries: readonly Entry[]) =>
    forEachObject(entries, plan.verb, task, async ({ key }) => {
      const source = { bucket: selection.bucket, key };
      if (!await copyOne(source, targetOf(key), plan, batch, task.signal)) skipped.push(key);
    }).catch((error) => task.signal.aborted ? Promise.reject(error) : failures.push(error.message));
  try {
    const isRename = plan.verb !== "copied" && plan.bucket === selection.bucket;
    const outer = selection.entries.filter(({ key, isFolder }) =>
      isFolder || !folders.some((folder) => key.startsWith(folder))
    );
    // A link can be read only while its target is in place, so links go before files and folders.
    await copyAll(outer.filter(isLink));
    const merged = isRename ? await renameFolders(folders, plan, task) : [];
    const entries = outer.filter((it) => !isLink(it));
    const rest = isRename
      ? await listSelection({ ...selection, entries }, task)
      : objects.filter((it) => !(isLink(it) && outer.includes(it)));
    await copyAll(rest.filter(isLink));
    await copyAll(rest.filter((it) => !isLink(it)));
    if (failures.length > 0) throw new Error(failures.join("\n"));
    // This removes the old folders, now that their last objects have moved.
    const emptied = merged.filter((folder) => !skipped.some((key) => key.startsWith(folder)));
    const [left] = await renameFolders(emptied, plan, task);
    if (left !== undefined) throw new Error(`${left} stays, because some names in it are taken.`);
    await removePublicAccess(selection.bucket, vacated).catch((error) => {
      throw new Error(`The objects were ${plan.verb}. ${messageOf(error)}`);
    });
  } catch (error) {
    throw vacated.length === 0 ? error : new Error(`${messageOf(error)}\n${STILL_PUBLIC}`);
  } finally {
    onChange();
  }
  const moved = links.filter((key) => !skipped.includes(key)).map(targetOf);
  const fault = await findBrokenLink(plan.bucket, moved);
  return { written: objects.length - skipped.length, skipped: skipped.length, fault };
}

/** Prevents a later folder with one of these names from being public. */
async function removePublicAccess(bucket: string, prefixes: readonly string[]): Promise<void> {
  if (prefixes.length === 0) return;
  // The policy is read again, because it may have changed during the move.
  const source = bucketPolicySource(bucket);
  let policy = await source.read();
  for (const prefix of prefixes) policy = withPublicFolder(policy, bucket, prefix, false);
  await source.write(policy);
}

/** Copies or moves one object. Returns false if the user skips it. */
async function copyOne(
  from: { readonly bucket: string; readonly key: string },
  toKey: string,
  { bucket, verb }: CopyPlan,
  batch: CopyBatch,
  signal: AbortSignal,
): Promise<boolean> {
  const isMove = verb !== "copied";
  // Another bucket has its own rules for access, and may not allow ACLs.
  const keepsAcl = isMove && bucket === from.bucket;
  let copied: CopySource | undefined;
  let writtenKey = toKey;
  const ask = async (warning: string, refusal: string) => {
    if (!await batch.accepts(warning)) throw new Error(refusal);
  };
  const send = async (key: string, condition: RequestHeaders) => {
    writtenKey = key; // The user may choose to keep both files.
    // The key of a folder's marker would name the whole folder.
    const mayRename = keepsAcl && !key.endsWith("/");
    // Without a condition, the user has chosen to replace an object that they cannot read.
    const replacing = "if-none-match" in condition ? {} : { "if-match": "*" };
    if (mayRename && await renameObject(bucket, from.key, key, { ...replacing, ...condition })) {
      return;
    }
    const source = copied ??= await openSource(from.bucket, from);
    const isLocked = Object.keys(lockHeaders(source.headers)).length > 0;
    if (isMove && isLocked) await ask(LOCK_LEFT, "It stays where it is, with its lock.");
    if (findLinkWarnings(source.headers).length > 0) await ask(LINK_COPIED, "It stays a link.");
    const grants = keepsAcl ? await grantHeaders(bucket, from.key) : {};
    if (!grants && mayRename) await ask(ACL_RESET, "It stays where it is, with its ACL.");
    try {
      await copyObject(source, { bucket, key, condition, grants: grants ?? {}, signal });
    } catch (error) {
      if (!hasCode(error, "PreconditionFailed")) throw error;
      // The server uses one error code for a changed source and for an existing destination.
      const { headers } = await openSource(from.bucket, from);
      if (headers.get("etag") !== source.headers.get("etag")) throw new Error(SOURCE_CHANGED);
      const isMarker = key.endsWith("/") && headers.get("content-length") === "0";
      if (!isMarker) throw error; // Folders with the same name are merged.
    }
  };
  if (!await new Destination(batch, bucket, toKey).write(signal, send)) return false;
  if (!isMove || copied === undefined) return true;
  await deleteSource(copied, { bucket, key: writtenKey }).catch((error) => {
    throw hasCode(error, "PreconditionFailed") ? new Error(SOURCE_CHANGED) : error;
  });
  return true;
}

/** Renames what the server can, and returns the folders in which some names were taken. */
async function renameFolders(
  folders: readonly string[],
  { bucket, from, to }: CopyPlan,
  { signal, report }: Task,
): Promise<string[]> {
  const merged: string[] = [];
  for (const folder of folders) {
    signal.throwIfAborted();
    report({ text: `Moving ${folder}…` });
    await renameObject(bucket, folder, to + folder.slice(from.length)).catch((error) => {
      if (hasCode(error, "PreconditionFailed")) merged.push(folder);
      else if (!hasCode(error, "NoSuchKey")) throw error;
    });
  }
  return merged;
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

/** Returns a warning if any of the destination folders already exists. */
async function findMergeWarnings(
  { bucket, keys }: BucketKeys,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const existing: string[] = [];
  for (const prefix of keys) {
    const page = await listObjects({ bucket, prefix, signal }).catch(ignoreUnavailable);
    if (page?.entries.length) existing.push(`${bucket}/${prefix}`);
  }
  if (existing.length === 0) return [];
  return [
    `The destination already exists: ${listNames(existing)}. The folders will be merged. You ` +
    "will be asked before an object is replaced, and skipped objects stay in the source folder.",
  ];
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
