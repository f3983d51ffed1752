/** Copies or moves a selection. What the server cannot rename is copied and then deleted. */

import { pathOf, type RequestHeaders } from "../../api/client.ts";
import {
  copyObject,
  type CopySource,
  deleteSource,
  openSource,
  renameObject,
} from "../../api/copy.ts";
import { bucketPolicySource } from "../../api/documents.ts";
import { findLinkWarnings, grantHeaders, lockHeaders } from "../../api/object_details.ts";
import { type Entry, isLink } from "../../api/objects.ts";
import { hasCode, messageOf } from "../../api/server_error.ts";
import { withPublicFolder } from "../../forms/public_folders.ts";
import { counted } from "../../parts/format.ts";
import type { Task } from "../../parts/progress.tsx";
import { acceptsAll, askingOnce } from "../../parts/use_confirmation.tsx";
import { type Batch, Destination } from "../../uploads/conflicts.ts";
import {
  changesFolder,
  type CopyPlan,
  type CopySurvey,
  describeLinks,
  isRename,
  surveyCopy,
  targetOf,
} from "./copy_survey.ts";
import { findSeparatedLinks } from "./moved_links.ts";
import { foldersOf, forEachObject, listSelection, type Selection } from "./selection.ts";

export interface CopyTask extends Task {
  /** Shows warnings, and returns whether the user wants to continue. */
  readonly confirm: (warnings: readonly string[]) => Promise<boolean>;
}

interface CopyBatch extends Batch {
  /** Shows a warning once for the whole batch, and returns whether the user has accepted it. */
  readonly accepts: (warning: string) => Promise<boolean>;
}

/** A plan that the user has accepted, with its progress. */
interface Transfer {
  readonly selection: Selection;
  readonly plan: CopyPlan;
  readonly task: CopyTask;
  readonly batch: CopyBatch;
  /** The keys of the links that the user has agreed to replace with copies. */
  readonly approvedLinks: Set<string>;
  /** The keys that the user has chosen to skip. */
  readonly skipped: Set<string>;
}

const ACL_RESET = "The server can only copy these objects, and you may not read their ACLs. " +
  "Moving them resets the ACLs to private, so anyone who has access only through one will lose it.";
const LOCK_LEFT = "A retention or legal hold does not follow a moved object. The locked version " +
  "stays under the old name, and the new name gets only its bucket's default retention, if any.";
const STILL_PUBLIC = "The old name has public statements. Remove them once its objects have moved.";
const SOURCE_CHANGED = "The object was changed by another client, and stays where it is.";

/**
 * Carries out a plan, and returns the numbers of written and skipped objects. Throws before
 * anything is written if the plan is invalid or the user declines it. Otherwise `onChange` is
 * called at the end, also after a failure.
 */
export async function copySelection(
  selection: Selection,
  plan: CopyPlan,
  task: CopyTask,
  onChange: () => void,
): Promise<Readonly<{ written: number; skipped: number }>> {
  pathOf(plan.bucket, plan.to); // Throws for a name that a URL cannot express.
  const objects = await listSelection(selection, task);
  let survey: CopySurvey = { warnings: [], vacated: [], namedLinks: [], separatedLinks: [] };
  const findWarnings = async () => {
    survey = await surveyCopy(selection, objects, plan, task.signal);
    return survey.warnings;
  };
  if (!await acceptsAll(task.confirm, findWarnings)) throw new Error(`Nothing was ${plan.verb}.`);
  const { vacated, namedLinks, separatedLinks } = survey;
  const batch = { hasSeveral: objects.length > 1, accepts: askingOnce(task.confirm) };
  const skipped = new Set<string>();
  const transfer = { selection, plan, task, batch, approvedLinks: new Set(namedLinks), skipped };
  try {
    const copied = await replaceLinks(separatedLinks, transfer);
    if (isRename(selection, plan)) await renameRest(copied, transfer);
    else await copyAll(objects.filter(({ key }) => !copied.has(key)), transfer);
    await removePublicAccess(selection.bucket, vacated).catch((error) => {
      throw new Error(`The objects were ${plan.verb}. ${messageOf(error)}`);
    });
  } catch (error) {
    throw vacated.length === 0 ? error : new Error(`${messageOf(error)}\n${STILL_PUBLIC}`);
  } finally {
    onChange();
  }
  return { written: objects.length - skipped.size, skipped: skipped.size };
}

/** Renames whole folders where the server can, and then moves the remaining objects one by one. */
async function renameRest(copied: ReadonlySet<string>, transfer: Transfer): Promise<void> {
  const { selection, task, skipped } = transfer;
  const folders = foldersOf(selection);
  const { merged, refused } = await renameFolders(folders, transfer);
  // A search can select both a folder and the objects in it.
  const entries = selection.entries.filter(({ key, isFolder }) =>
    isFolder || !folders.some((folder) => key.startsWith(folder))
  );
  const rest = (await listSelection({ ...selection, entries }, task))
    .filter(({ key }) => !copied.has(key));
  await approveLinks(rest, refused, transfer);
  const links = await replaceLinks(findSeparatedLinks(rest), transfer);
  await copyAll(rest.filter(({ key }) => !links.has(key)), transfer);
  // This moves the empty subfolders and removes the old folders, now that their objects are gone.
  const isEmptied = (folder: string) => !skipped.values().some((key) => key.startsWith(folder));
  // The objects of a refused folder have all moved, even if its other entries cannot follow.
  await renameFolders(refused.filter(isEmptied), transfer).catch(() => {});
  const { merged: [left] } = await renameFolders(merged.filter(isEmptied), transfer);
  if (left !== undefined) throw new Error(`${left} stays, because some names in it are taken.`);
}

/**
 * Renames what the server can. Returns the folders that it has `merged` in part, because some names
 * were taken, and those that it has `refused` to rename.
 */
async function renameFolders(
  folders: readonly string[],
  { plan, task: { signal, report } }: Transfer,
): Promise<Readonly<Record<"merged" | "refused", readonly string[]>>> {
  const merged: string[] = [];
  const refused: string[] = [];
  for (const folder of folders) {
    signal.throwIfAborted();
    report({ text: `Moving ${folder}…` });
    try {
      if (!await renameObject(plan.bucket, folder, targetOf(plan, folder))) refused.push(folder);
    } catch (error) {
      if (hasCode(error, "PreconditionFailed")) merged.push(folder);
      else if (!hasCode(error, "NoSuchKey")) throw error;
    }
  }
  return { merged, refused };
}

/**
 * Asks about the links in folders that have not moved whole, because the server may refuse to
 * rename any of them. Throws if the user declines.
 */
async function approveLinks(
  objects: readonly Entry[],
  refusedFolders: readonly string[],
  { plan, task, approvedLinks }: Transfer,
): Promise<void> {
  const keys = objects.filter(isLink).map(({ key }) => key)
    .filter((key) => !approvedLinks.has(key) && changesFolder(plan, key));
  if (keys.length === 0) return;
  if (!await task.confirm(describeLinks(keys, refusedFolders))) {
    throw new Error(`${counted(objects.length, "object")} stayed in place. Any others have moved.`);
  }
  for (const key of keys) approvedLinks.add(key);
}

/** Moves links as copies of their targets, stage by stage. Returns their keys. */
async function replaceLinks(
  stages: readonly (readonly Entry[])[],
  transfer: Transfer,
): Promise<ReadonlySet<string>> {
  for (const links of stages) await copyAll(links, transfer, true);
  return new Set(stages.flat().map(({ key }) => key));
}

/** With `mustCopy`, an object is copied even if the server could rename it. */
function copyAll(objects: readonly Entry[], transfer: Transfer, mustCopy = false): Promise<void> {
  const { selection: { bucket }, plan, task, skipped } = transfer;
  return forEachObject(objects, plan.verb, task, async ({ key }) => {
    if (!await copyOne({ bucket, key }, transfer, mustCopy)) skipped.add(key);
  });
}

/** Copies or moves one object. Returns false if the user skips it. */
async function copyOne(
  from: { readonly bucket: string; readonly key: string },
  { plan, batch, approvedLinks, task: { signal } }: Transfer,
  mustCopy: boolean,
): Promise<boolean> {
  const { bucket, verb } = plan;
  const toKey = targetOf(plan, from.key);
  const isMove = verb !== "copied";
  // Another bucket has its own rules for access, and may not allow ACLs.
  const keepsAcl = isRename(from, plan);
  let copied: CopySource | undefined;
  let writtenKey = toKey;
  const ask = async (warning: string, refusal: string) => {
    if (!await batch.accepts(warning)) throw new Error(refusal);
  };
  const send = async (key: string, condition: RequestHeaders) => {
    writtenKey = key; // The user may choose to keep both files.
    // The key of a folder's marker would name the whole folder.
    const isFile = !key.endsWith("/");
    const mayRename = keepsAcl && isFile && !mustCopy;
    // Without a condition, the user has chosen to replace an object that they cannot read.
    const replacing = "if-none-match" in condition ? {} : { "if-match": "*" };
    if (mayRename && await renameObject(bucket, from.key, key, { ...replacing, ...condition })) {
      return;
    }
    const source = copied ??= await openSource(from.bucket, from);
    const isLocked = Object.keys(lockHeaders(source.headers)).length > 0;
    if (isMove && isLocked) await ask(LOCK_LEFT, "It stays where it is, with its lock.");
    if (findLinkWarnings(source.headers).length > 0 && !approvedLinks.has(from.key)) {
      await ask(describeLinks([from.key]).join(" "), "It stays a link.");
    }
    const grants = keepsAcl ? await grantHeaders(bucket, from.key) : {};
    if (!grants && isFile) await ask(ACL_RESET, "It stays where it is, with its ACL.");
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

/** Prevents a later folder with one of these names from being public. */
async function removePublicAccess(bucket: string, prefixes: readonly string[]): Promise<void> {
  if (prefixes.length === 0) return;
  // The policy is read again, because it may have changed during the move.
  const source = bucketPolicySource(bucket);
  let policy = await source.read();
  for (const prefix of prefixes) policy = withPublicFolder(policy, bucket, prefix, false);
  await source.write(policy);
}
