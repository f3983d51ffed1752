/**
 * Defines the document that a copy has once for each bucket. It says how far back the copy reaches,
 * and records the folders that are empty, or that have links or unusual attributes.
 */

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  type FileAttributes,
  type Folder,
  type FolderScope,
  type FolderTree,
  type Grants,
  grantsOf,
  isInScope,
  type Link,
  type ListedFolder,
  type Omission,
  USUAL_FILE_MODE,
  USUAL_FOLDER_MODE,
} from "../../../store/folder_tree.ts";
import type { ObjectInfo } from "../../../store/object_store.ts";
import { type Period, thin } from "./retention.ts";
import { folderPrefixOf } from "../../../base/disk/paths.ts";
import type { KeepSettings } from "../../../store/rules/replication_targets.ts";

export const BUCKET_PAST = "folders";
/** The folders and files in one document, which is held in memory. */
export const ATTRIBUTES_MAX = 100_000;
/**
 * The time that selects the latest state of each folder. Unlike Infinity, it omits removed ones.
 */
export const LATEST_MS = Number.MAX_VALUE;
/** The number of folder states and file entries up to which a document keeps every state. */
const UNTHINNED_MAX = 10_000;
const COMMON_FILES_MIN = 16;
/** A time that is recorded later than this after a write was set by another program. */
const RECORD_DELAY_MS_MAX = 600_000;
/** The time by which the record of a folder can show a removal before the catalog does. */
const NOTICE_DELAY_MS_MAX = 10_000;

export interface BucketPast extends KeepSettings {
  /** The bucket's identity, from `originOf`. */
  readonly origin: string;
  /** The time since which replaced states have been kept. */
  readonly sinceMs: number;
  readonly keepMs: number;
  /** The time up to which states may have expired. Release 0.5.0 went by the clock alone. */
  readonly horizonMs?: number | undefined;
  /** The time before which a manifest may list keys that were removed and have expired since. */
  readonly purgedMs?: number | undefined;
  /** The time since which links have been recorded, which release 0.5.0 did not do. */
  readonly witnessedMs?: number | undefined;
  readonly coverage?: Coverage | undefined;
  /** The periods in which the clock was behind by an unknown amount. */
  readonly doubts?: readonly Period[] | undefined;
  /** The bucket's `dir=`. Only a mirror has it here, because S3 targets encrypt their settings. */
  readonly servedFolder?: ReturnType<FolderTree["findServedFolder"]>;
  /** The states of folders by prefix, newest first. It is absent if objects are not files. */
  readonly folders?: Folders | undefined;
}

/** The times at which the copy was not notified of every change. */
export interface Coverage {
  /** The end of the first copy. Until then, a file that is moved looks like an old one. */
  readonly completeMs?: number | undefined;
  /** The periods in which changes missed the queue. */
  readonly gaps: readonly Period[];
}

export type Folders = Readonly<Record<string, readonly FolderState[]>>;

export interface FolderState extends Period, Grants, Pick<ListedFolder, "extras"> {
  readonly mode: number;
  readonly content: "some" | "none" | "gone";
  /** The access of the files that `files` does not name. */
  readonly fileMode: number;
  readonly fileGid?: number;
  readonly fileUid?: number;
  readonly fileAcl?: string;
  /** The exceptions. Those of removed files remain, because a copy may still have the files. */
  readonly files: readonly FileAttributes[];
  /**
   * The removed links that had an object, which a copy may still have, or that vanished with their
   * folder. Unlike the earlier states, they do not expire.
   */
  readonly removedLinks?: readonly Link[];
}

export interface PastFolder extends Folder {
  readonly mode: number;
  readonly isEmpty: boolean;
}

export interface PastAttributes extends Grants {
  readonly mtimeMs: number;
  readonly mode: number | undefined;
  /** Whether the object stands for a symbolic link, which `extrasAt` returns. */
  readonly isLink?: boolean;
  /** The reason why the mode may not be the one of the selected time. */
  readonly doubt?: string | undefined;
}

/** The earliest and the latest time at which a file may have vanished. */
export interface LossPeriod {
  readonly fromMs: number;
  readonly untilMs: number;
}

type Access = Grants & { readonly mode: number };

const MODE_NOT_KEPT = "its mode at that time is no longer kept, so it has only the " +
  "permissions that its earlier and later modes have in common";
const MODE_UNKNOWN = "its mode at its removal is no longer kept, so only its owner has access";

const USUAL: FolderState = {
  fromMs: 0,
  mode: USUAL_FOLDER_MODE,
  content: "some",
  fileMode: USUAL_FILE_MODE,
  files: [],
};

/** Returns the earliest time for which the copy knows all keys. */
export function reachOf(
  past: Pick<BucketPast, "sinceMs" | "keepMs" | "horizonMs">,
  nowMs: number,
): number {
  return Math.max(past.sinceMs, past.horizonMs ?? nowMs - past.keepMs);
}

/** Returns whether keys may have changed at that time without a record that says so. */
export function isInGap({ sinceMs, coverage, doubts = [] }: BucketPast, atMs: number): boolean {
  const firstCopy = { fromMs: sinceMs, untilMs: coverage?.completeMs ?? sinceMs };
  return [firstCopy, ...coverage?.gaps ?? [], ...doubts]
    .some(({ fromMs, untilMs = Infinity }) => fromMs <= atMs && atMs < untilMs);
}

/** Returns a hash that changes whenever `updateFolders` has something to record. */
export async function hashFolders(listed: AsyncIterable<ListedFolder>): Promise<string> {
  const hash = createHash("sha256");
  for await (const folder of listed) {
    const { prefix, mode, isEmpty, files, extras } = folder;
    if (!hasAccess(folder, { mode: USUAL_FOLDER_MODE }) || (isEmpty && prefix !== "")) {
      // A folder that has only a group keeps the hash that earlier releases have stored.
      const { gid, ...others } = grantsOf(folder);
      hash.update(JSON.stringify([prefix, mode, isEmpty, gid, ...Object.entries(others)]));
    }
    if (extras?.length) hash.update(JSON.stringify(extras));
    if (files.every((file) => isPlain(file, { mode: USUAL_FILE_MODE }))) continue;
    for (const file of files) hash.update(JSON.stringify(file));
  }
  return hash.digest("base64");
}

/**
 * Merges the present folders into the record. Those outside `scope` are unchanged. Returns
 * undefined beyond ATTRIBUTES_MAX.
 */
export async function updateFolders(
  recorded: Folders | undefined,
  listed: AsyncIterable<ListedFolder>,
  keepMs: number,
  nowMs: number,
  scope?: FolderScope,
): Promise<Folders | undefined> {
  const folders: Record<string, readonly FolderState[]> = {};
  const old = recorded ?? {};
  const isFirst = recorded === undefined;
  const isSmall = sizeOf(Object.values(old).flat()) <= UNTHINNED_MAX;
  const keep = (states: readonly FolderState[]): FolderState[] =>
    isSmall
      ? states.filter(({ untilMs = Infinity }) => nowMs - untilMs < keepMs)
      : thin(states, keepMs, nowMs);
  let size = 0;
  const add = (prefix: string, next: FolderState): void => {
    if (!(prefix in old) && isDeepStrictEqual(next, USUAL)) return;
    const [last = USUAL, ...older] = old[prefix] ?? [];
    const states = isDeepStrictEqual(last, next)
      ? [last, ...older]
      : onlyAddsDates(last, next, nowMs)
      ? [next, ...older]
      : [{ ...next, fromMs: nowMs }, { ...last, untilMs: nowMs }, ...older];
    // The assumed first state neither takes an hour's place, nor predates the first search.
    const groups = Map.groupBy(states, ({ fromMs }) => fromMs === 0);
    if (isFirst) groups.delete(true);
    const kept = new Set(groups.values().flatMap(keep));
    // The state before a removal is needed to refill a lost disk.
    folders[prefix] = states.filter((it, at) =>
      kept.has(it) || (at < 2 && next.content === "gone")
    );
    size += sizeOf(folders[prefix]) - folders[prefix].length + 1;
  };
  for (const [prefix, [last]] of Object.entries(old)) {
    if (last && last.content !== "gone" && scope && !isInScope(scope, prefix)) add(prefix, last);
  }
  for await (const folder of listed) {
    add(folder.prefix, nextState(old[folder.prefix]?.[0], folder));
    if (size > ATTRIBUTES_MAX) return undefined;
  }
  for (const [prefix, [last, before]] of Object.entries(old)) {
    if (last === undefined || prefix in folders) continue;
    const isExpired = last.content === "gone" && nowMs - last.fromMs >= keepMs;
    const hadFiles = before?.content === "some" || last.removedLinks !== undefined;
    const isNeeded = !isExpired || (hadFiles && size < ATTRIBUTES_MAX / 2);
    if (isNeeded) add(prefix, { ...last, content: "gone" });
  }
  return folders;
}

/** Returns the recorded folders below a prefix. Infinity includes those that were removed. */
export function foldersAt(folders: Folders, start: string, atMs: number): PastFolder[] {
  return Object.entries(folders).flatMap(([prefix, states]) => {
    const state = folderAt(states, atMs);
    if (!prefix.startsWith(start) || state.content === "gone") return [];
    const isEmpty = state.content === "none";
    const access = commonAccess(state, findBeforeGap(states, atMs) ?? state);
    const isWanted = isEmpty
      ? state.fromMs <= atMs
      : !hasAccess(access, { mode: USUAL_FOLDER_MODE });
    return isWanted ? [{ prefix, isEmpty, ...access }] : [];
  });
}

/** Returns the links and omissions whose keys have a prefix. Infinity includes removed folders. */
export function extrasAt(folders: Folders, start: string, atMs: number): (Link | Omission)[] {
  return Object.values(folders).flatMap((states) => extrasIn(folderAt(states, atMs)))
    .filter(({ key }) => key.startsWith(start));
}

/**
 * Returns the files whose attributes differ from those of that time. `prefixes` has the folders in
 * which that may be true of any file.
 */
export function findChangedAttributes(
  folders: Folders,
  atMs: number,
): { keys: string[]; prefixes: string[] } {
  const keys: string[] = [];
  const prefixes: string[] = [];
  for (const [prefix, states] of Object.entries(folders)) {
    const then = folderAt(states, atMs);
    const now = states[0] ?? then;
    const hasSameRule = hasAccess(usualAccessIn(then), usualAccessIn(now));
    if (!hasSameRule || findBeforeGap(states, atMs)) prefixes.push(prefix);
    for (const { key } of then === now ? [] : [...then.files, ...now.files]) {
      if (!isDeepStrictEqual(fileIn(then, key), fileIn(now, key))) keys.push(key);
    }
  }
  return { keys, prefixes };
}

/** Returns the links of all kept states, newest first, each with the latest time of its object. */
export function listKeptLinks(folders: Folders): Link[] {
  return Object.values(folders).flat().flatMap((state) =>
    linksIn(state).map((link) => ({ modifiedMs: state.fromMs, ...link }))
  );
}

/** Returns the removed links that the latest states remember. */
export function listRemovedLinks(folders: Folders): Link[] {
  return Object.values(folders).flatMap(([last]) => last?.removedLinks ?? []);
}

/**
 * Returns whether the object stands for a link whose object was recorded with the time `linkMs`.
 * The record lags behind the objects, so a later object may be a file that replaced the link.
 */
export function standsForLink({ modifiedMs, meta }: ObjectInfo, linkMs: number): boolean {
  // Earlier releases did not store `linkTarget` in the copy of an object.
  return modifiedMs <= linkMs || meta.linkTarget !== undefined;
}

/** Returns whether the folders of that time were recorded by release 0.5.0, which omitted links. */
export function predatesLinks(record: BucketPast | undefined, atMs: number): boolean {
  return record?.folders !== undefined &&
    (record.witnessedMs === undefined || record.witnessedMs > atMs);
}

/** Returns whether the latest record has this link. */
export function hasLink(folders: Folders | undefined, { key, target }: Link): boolean {
  const state = folders?.[folderPrefixOf(key)]?.[0];
  return state !== undefined && linkIn(state, key)?.target === target;
}

const linkIndexes = new WeakMap<FolderState, ReadonlyMap<string, Link>>();
const fileIndexes = new WeakMap<FolderState, ReadonlyMap<string, FileAttributes>>();

export function attributesAt(
  folders: Folders | undefined,
  info: ObjectInfo,
  atMs: number,
  lost?: LossPeriod,
): PastAttributes {
  const { key, modifiedMs } = info;
  if (folders === undefined) return { mtimeMs: modifiedMs, mode: undefined };
  const states = folders[folderPrefixOf(key)] ?? [];
  const timeIn = (state: FolderState): number | undefined => {
    const times = fileIn(state, key)?.times;
    return times?.[0] === modifiedMs ? times[1] : undefined;
  };
  const then = folderAt(states, atMs);
  // A restored file has its attributes from the start, but they are recorded after its write.
  const isFirstRecord = (it: FolderState): boolean =>
    it.fromMs < modifiedMs + RECORD_DELAY_MS_MAX && (timeIn(it) ?? Infinity) < modifiedMs;
  const state = (then.fromMs < modifiedMs && states.findLast(isFirstRecord)) || then;
  const mtimeMs = timeIn(state) ?? modifiedMs;
  const accessIn = (it: FolderState): Access => fileIn(it, key) ?? usualAccessIn(it);
  const earlier = state === then ? findBeforeGap(states, atMs) : undefined;
  const link = linkIn(then, key);
  const isLink = link !== undefined && standsForLink(info, link.modifiedMs ?? then.fromMs);
  const access = commonAccess(accessIn(state), accessIn(earlier ?? state));
  return {
    mtimeMs,
    ...(lost && !fileIn(state, key) ? accessAtRemoval(states, lost, access) : access),
    ...(isLink && { isLink }),
    ...(earlier && { doubt: MODE_NOT_KEPT }),
  };
}

/**
 * Narrows the access of a removed file that had its folder's usual one, because the files that have
 * arrived since may have changed what is usual.
 */
function accessAtRemoval(
  states: readonly FolderState[],
  lost: LossPeriod,
  latest: Access,
): Access & Pick<PastAttributes, "doubt"> {
  if (states.length > 0 && states.every(({ fromMs }) => fromMs >= lost.untilMs)) {
    return { ...latest, mode: latest.mode & ~0o077, doubt: MODE_UNKNOWN };
  }
  const fromMs = lost.fromMs - NOTICE_DELAY_MS_MAX;
  const possible = states.filter((it, at) => {
    // A state also represents the dropped ones that followed it.
    const endMs = states[at - 1]?.fromMs ?? Infinity;
    // The assumed first state has described no file that arrived just before it ended.
    return it.fromMs < lost.untilMs && endMs >= (it.fromMs === 0 ? lost.fromMs : fromMs);
  });
  return [...possible.map(usualAccessIn), latest].reduce(commonAccess);
}

/** Returns `later` with only the rights that both modes grant. With two ACLs, only the owner's. */
function commonAccess(later: Access, earlier: Access): Access {
  const limit = later.acl === earlier.acl ? earlier.mode : earlier.mode & ~0o077;
  return { mode: later.mode & limit, ...grantsOf(later) };
}

function usualAccessIn({ fileMode, fileGid, fileUid, fileAcl }: FolderState): Access {
  return { mode: fileMode, gid: fileGid, uid: fileUid, acl: fileAcl };
}

function hasAccess(entry: Access, { mode, gid, uid, acl, defaultAcl }: Access): boolean {
  return entry.mode === mode && entry.gid === gid && entry.uid === uid && entry.acl === acl &&
    entry.defaultAcl === defaultAcl;
}

/**
 * Returns whether a state only adds the earlier dates of files that have just been written. It then
 * replaces the last state, because a date applies to one write, and uploads must not fill the
 * record.
 */
function onlyAddsDates(last: FolderState, next: FolderState, nowMs: number): boolean {
  const isUpload = (file: FolderState["files"][number]): boolean => {
    const [modifiedMs = 0, mtimeMs = 0] = file.times ?? [];
    return mtimeMs < modifiedMs && nowMs < modifiedMs + RECORD_DELAY_MS_MAX &&
      !fileIn(last, file.key) && hasAccess(file, usualAccessIn(last));
  };
  const files = next.files.filter((file) => !isUpload(file));
  return last.fromMs > 0 && isDeepStrictEqual(last, { ...next, files });
}

/** Returns the last kept state before that time, if the state of that time has been dropped. */
function findBeforeGap(states: readonly FolderState[], atMs: number): FolderState | undefined {
  const state = states.find(({ fromMs }) => fromMs <= atMs);
  return state?.untilMs !== undefined && state.untilMs <= atMs ? state : undefined;
}

function sizeOf(states: readonly FolderState[]): number {
  const entriesIn = (it: FolderState): number =>
    it.files.length + extrasIn(it).length + (it.removedLinks?.length ?? 0);
  return states.reduce((sum, it) => sum + 1 + entriesIn(it), 0);
}

function extrasIn({ content, extras = [] }: FolderState): readonly (Link | Omission)[] {
  return content === "gone" ? [] : extras;
}

function linksIn(state: FolderState): Link[] {
  return extrasIn(state).filter((it) => "target" in it);
}

function linkIn(state: FolderState, key: string): Link | undefined {
  const index = () => new Map(linksIn(state).map((link) => [link.key, link]));
  return linkIndexes.getOrInsertComputed(state, index).get(key);
}

function fileIn(state: FolderState, key: string): FileAttributes | undefined {
  const index = () => new Map(state.files.map((file) => [file.key, file]));
  return fileIndexes.getOrInsertComputed(state, index).get(key);
}

/** Returns the state at that time, or the next one that is kept. */
function folderAt(states: readonly FolderState[], atMs: number): FolderState {
  return states.findLast(({ untilMs = Infinity }) => atMs < untilMs) ??
    states.find(({ content }) => content !== "gone") ?? USUAL;
}

function nextState(last: FolderState | undefined, folder: ListedFolder): FolderState {
  const { fromMs, files: lastFiles } = last ?? USUAL;
  const files = new Map(lastFiles.map((file) => [file.key, file]));
  const lastUsual = usualAccessIn(last ?? USUAL);
  // Removals alone keep the usual access, because the removed files rely on it.
  const isDescribed = last !== undefined &&
    folder.files.every((file) => hasAccess(file, files.get(file.key) ?? lastUsual));
  const usual = isDescribed ? lastUsual : chooseUsualAccess(last, folder);
  const { mode: fileMode, gid: fileGid, uid: fileUid, acl: fileAcl } = usual;
  for (const file of folder.files) {
    if (!isPlain(file, usual)) files.set(file.key, file);
    else files.delete(file.key);
  }
  const content = folder.isEmpty && folder.prefix !== "" ? "none" : "some";
  const { mode, extras = [] } = folder;
  const removedLinks = nextRemovedLinks(last ?? USUAL, folder);
  return {
    fromMs,
    mode,
    content,
    fileMode,
    files: [...files.values()],
    ...grantsOf(folder),
    ...(fileGid !== undefined && { fileGid }),
    ...(fileUid !== undefined && { fileUid }),
    ...(fileAcl !== undefined && { fileAcl }),
    ...(extras.length > 0 && { extras }),
    ...(removedLinks.length > 0 && { removedLinks }),
  };
}

function chooseUsualAccess(last: FolderState | undefined, { files, gid }: ListedFolder): Access {
  return {
    mode: chooseCommon(files.map((it) => it.mode), (last ?? USUAL).fileMode, USUAL_FILE_MODE),
    gid: chooseCommon(files.map((it) => it.gid), last?.fileGid, gid),
    uid: chooseCommon(files.map((it) => it.uid), last?.fileUid, undefined),
    acl: chooseCommon(files.map((it) => it.acl), last?.fileAcl, undefined),
  };
}

function nextRemovedLinks(last: FolderState, folder: ListedFolder): Link[] {
  const earlier = (last.extras ?? []).filter((it) => "target" in it)
    .filter(({ modifiedMs }) => modifiedMs !== undefined || last.content === "gone");
  const links = new Map([...last.removedLinks ?? [], ...earlier].map((it) => [it.key, it]));
  for (const { key } of folder.files) links.delete(key);
  // A link that has lost its target is still remembered, because `rm -r` may remove it next.
  for (const { key } of folder.extras ?? []) {
    if (links.get(key)?.modifiedMs === undefined) links.delete(key);
  }
  return [...links.values()];
}

/** Returns whether the file needs no entry in a folder whose files have this access. */
function isPlain(file: FileAttributes, usual: Access): boolean {
  return hasAccess(file, usual) && file.times === undefined;
}

/** Prefers the last value, because the files that were removed rely on it. */
function chooseCommon<T>(values: readonly T[], last: T, usual: T): T {
  const groups = Map.groupBy(values, (value) => value);
  const [commonest] = [...groups].sort(([, a], [, b]) => b.length - a.length);
  if (commonest === undefined) return last;
  if (commonest[1].length >= COMMON_FILES_MIN) return commonest[0];
  return groups.has(last) ? last : usual;
}
