/** Reads the access, times, links and empty folders that copies record. */

import { inBatches, TimeSlice } from "../../base/async/concurrency.ts";
import { needsOwner } from "../../base/disk/acl.ts";
import { applyUmask, SETGID } from "../../base/disk/file_access.ts";
import {
  type DirectoryEntry,
  type EntryDetails,
  isMissing,
  unlessUnreadable,
} from "../../base/disk/files.ts";
import { join, parentOf } from "../../base/disk/paths.ts";
import { S3Error } from "../../base/errors.ts";
import { MiB } from "../../base/limits.ts";
import { count } from "../../base/quantities.ts";
import {
  type FileAttributes,
  type FolderTree,
  type Grants,
  grantsOf,
  type Link,
  type ListedFolder,
  type Omission,
  type Owner,
  USUAL_FILE_MODE,
  USUAL_FOLDER_MODE,
} from "../../store/folder_tree.ts";
import { prefixEnd } from "../../store/names.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { describesFile } from "../../store/rows/object_row.ts";
import { copyFolders } from "./copied_folders.ts";
import { removeDeletedFolder } from "./deleted_folders.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { trackLinks } from "./moving_links.ts";
import { listOtherEntries } from "./other_entries.ts";
import { requireFolderNames } from "./owners_files.ts";
import { linkBlob } from "./restored_blob.ts";
import type { BucketRoot } from "../files/bucket_places.ts";
import { directoryToPrefix, keyToPath, pathToKey } from "../files/key_path.ts";
import { listInnerLinks } from "../files/link_chain.ts";
import { isProtected } from "../files/protected_files.ts";
import { BUCKET_TEMP } from "../files/temp_files.ts";
import {
  classifyEntry,
  findUnreadable,
  hasInvalidName,
  readFolder,
  type SkippedEntry,
  type TreeEntry,
  unreadableEntry,
} from "../files/tree_walk.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import { askEach, look, LOOKUP_BATCH } from "../../base/disk/lookups.ts";

/** An upload's file is dated shortly before its commit, which is not worth a record. */
const TIME_TOLERANCE_MS = 2_000;
/** Smaller holes cost too little space to be worth a report. */
const HOLE_BYTES_MIN = 64 * MiB;
/** Bounds the memory of a walk, because a backup on the same disk links to every file. */
const SHARED_IDS_MAX = 100_000;
/** The rows of one query that runs entirely inside SQLite. */
const SCAN_ROWS = 5_000;

type FindRow = (key: string) => ObjectRow | undefined;

/** The state of a walk through one bucket. */
interface Walk {
  readonly bucket: string;
  /** The folders that remain to be read. */
  readonly paths: string[];
  readonly turn: TimeSlice;
  /** The server's user and group, which each cost a system call. */
  readonly server: Owner;
  /** The `sharedId` of the files that have been seen. */
  readonly sharedIds: Set<string>;
}

export function folderTreeOf(context: FileStoreContext): FolderTree {
  const { tree, journal, folders } = context;
  return {
    findServedFolder: (bucket) => tree.places.folders.get(bucket),
    async requireRemovable(bucket) {
      folders.refuseServedFolder(bucket);
      await look(() => folders.requireRemovable(bucket));
      const message = await findObstacle(context, tree.places.rootOf(bucket), "", new TimeSlice());
      if (message !== undefined) throw new S3Error("BucketNotEmpty", { message });
    },
    link: (from, md5) => linkBlob(context, from, md5),
    removeFolder: (bucket, prefix) => removeDeletedFolder(context, bucket, prefix),
    copyFolders: (from, to) => copyFolders(context, from, to),
    listOtherEntries: (folder, isHandled) => listOtherEntries(context, folder, isHandled),
    requireFolderNames: async ({ bucket, key }) =>
      await look(() => requireFolderNames(context, bucket, key)),
    trackLinks: (bucket, keys) => trackLinks(context, bucket, keys),
    flush: () => journal.flush(),
    findPath: async ({ bucket, key }) =>
      await look(() =>
        journal.findPending(bucket, key) ? undefined : tree.findFile(bucket, key)?.path
      ),
    isSettled({ bucket, key }) {
      const { read } = context.catalog;
      const { etag, ctime } = read.findObject(bucket, key) ?? {};
      // Only the row of a file that another program has touched lacks an ETag or has a ctime.
      return etag !== null && typeof ctime !== "number" && !read.findJournal(bucket, key);
    },
    findMtime({ bucket, key, versionId, modifiedMs }) {
      const current = context.catalog.read.findObject(bucket, key);
      // The entries of ListObjects are current, and have no version id.
      const row =
        versionId === undefined || (current && (current.version ?? NULL_VERSION) === versionId)
          ? current
          : context.catalog.read.findVersion(bucket, key, versionId);
      const [modified, mtime = Infinity] = timesOf(row).times ?? [];
      return modified === modifiedMs ? Math.min(mtime, modifiedMs) : modifiedMs;
    },
    listInnerLinks: (link) => listInnerLinks(tree, link),
    findRemovedEtag({ bucket, key }, afterMs) {
      const row = context.catalog.read.removals.findByHand(bucket, key);
      return row && row.since >= afterMs ? row.etag ?? undefined : undefined;
    },
    mayExist: async ({ bucket, key }) =>
      context.catalog.read.findObject(bucket, key) !== undefined ||
      Boolean(
        await look(() => journal.findPending(bucket, key) ?? tree.findFile(bucket, key, true)),
      ),
    findChangedMs: async ({ bucket, key }) =>
      await look(() => context.files.statExpected(tree.absolute(bucket, keyToPath(key)))?.ctimeMs),
    async findSuspects(bucket, prefix, afterMs, add) {
      for (const it of context.damaged.list()) {
        if (it.bucket === bucket && it.key.startsWith(prefix)) add(it.key);
      }
      const turn = new TimeSlice();
      let range = { from: prefix, isFromIncluded: true, before: prefixEnd(prefix) };
      for (let total = 0;;) {
        const [last, count, keys] = context.catalog.read
          .scanModified(bucket, range, SCAN_ROWS, afterMs);
        for (const key of keys) add(key);
        total += count;
        if (count < SCAN_ROWS) return total;
        range = { ...range, from: last, isFromIncluded: false };
        if (turn.isOver) await turn.rest();
      }
    },
    async *listFolders(bucket, { trees, parents } = { trees: [""], parents: [] }, owner) {
      const isThere = async (path: string): Promise<boolean> =>
        path === "" || await look(() => tree.findFolder(bucket, path)) !== undefined;
      const pathsOf = async (prefixes: readonly string[]): Promise<string[]> => {
        const paths: string[] = [];
        for (const prefix of prefixes) {
          const path = parentOf(keyToPath(`${prefix}x`));
          if (await isThere(path)) paths.push(path);
        }
        return paths;
      };
      const paths = await pathsOf(trees);
      const server = owner ?? { uid: Deno.uid(), gid: Deno.gid() };
      const walk: Walk = { bucket, paths, server, turn: new TimeSlice(), sharedIds: new Set() };
      for (const path of await pathsOf(parents)) {
        const folder = await describeFolder(context, { ...walk, paths: [] }, path);
        if (folder !== undefined) yield folder;
      }
      for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
        const folder = await describeFolder(context, walk, path);
        if (folder !== undefined) yield folder;
      }
      await look(() => folders.require(bucket));
    },
  };
}

/**
 * Describes an entry that would prevent the bucket's deletion after its objects have been deleted.
 * A symbolic link always counts, because it stops being an object as soon as its target is deleted.
 */
async function findObstacle(
  context: FileStoreContext,
  root: BucketRoot,
  folder: string,
  turn: TimeSlice,
): Promise<string | undefined> {
  try {
    for await (const { name, kind } of root.files.readDirectory(join(root.path, folder))) {
      if (turn.isOver) await turn.rest();
      if (name.startsWith(BUCKET_TEMP)) continue;
      const path = join(folder, name);
      const obstacle = await look(() => describeObstacle(context, root, path, kind)) ??
        (kind === "directory" ? await findObstacle(context, root, path, turn) : undefined);
      if (obstacle !== undefined) return obstacle;
    }
  } catch (error) {
    return describeUnserved(unreadableEntry(root, folder, error).path);
  }
}

/** Judges one entry. A directory is removed with the bucket, even if no key maps to it. */
function describeObstacle(
  { catalog, tree }: FileStoreContext,
  root: BucketRoot,
  path: string,
  kind: DirectoryEntry["kind"],
): string | undefined {
  const { bucket, files } = root;
  const isDirectory = kind === "directory" && !hasInvalidName(files, join(root.path, path));
  if (!isDirectory && (kind === "symlink" || classifyEntry(root, path, kind).kind !== "file")) {
    return describeUnserved(path);
  }
  const key = pathToKey(path)?.key;
  if (key === undefined) return undefined;
  if (isProtected(tree, bucket, key, "cached", "remove")) {
    return `The server's user is not permitted to delete ${path}. Change the permissions of its ` +
      "folder on the server first.";
  }
  if (isDirectory) return undefined;
  // A deletion by version ID first reads a file that has no recorded hash, or has changed since.
  const row = catalog.read.findObject(bucket, key);
  const stat = files.stat(join(root.path, path));
  if (stat === undefined || (row?.etag && describesFile(row, stat))) return undefined;
  if (findUnreadable(root, path) === undefined) return undefined;
  return `The server's user is not permitted to read ${path}. Change its permissions or remove ` +
    "it on the server first.";
}

function describeUnserved(path: string): string {
  return `The bucket's directory holds ${path}, which is a symbolic link or cannot be served as ` +
    "an object. Remove it on the server first.";
}

/** Adds the folder's subfolders to the walk. */
async function describeFolder(
  context: FileStoreContext,
  walk: Walk,
  path: string,
): Promise<ListedFolder | undefined> {
  const root = context.tree.places.rootOf(walk.bucket);
  const findDetails = (at: string) => look(() => detailsOf(root, at));
  const findRow: FindRow = (key) => context.catalog.read.findObject(walk.bucket, key);
  const prefix = directoryToPrefix(path);
  const folder = await findDetails(path);
  if (prefix === undefined || folder === undefined) return undefined;
  const files: FileAttributes[] = [];
  const extras: (Link | Omission)[] = [];
  const lost = new Map<string, string[]>();
  const sharedIds = new Map<string, string>();
  let isEmpty = true;
  try {
    for await (const { entry, own } of readDetails(root, path)) {
      if (walk.turn.isOver) await walk.turn.rest();
      isEmpty &&= entry.kind !== "file" && entry.kind !== "folder";
      if (entry.kind === "folder") {
        walk.paths.push(entry.path);
        continue;
      }
      const link = own && findLink(entry.path, own, findRow);
      if (link !== undefined) extras.push(link);
      else if (entry.kind !== "file") extras.push(omit(entry.path, entry));
      if (entry.kind !== "file" || own === undefined) continue;
      // The object of a link has the permissions of the file that the link leads to.
      const linked = own.target && await look(() => {
        const real = root.files.realPath(join(root.path, entry.path));
        return real && root.files.findDetails(real);
      });
      const access = accessOf(walk, linked || own, folder, "file");
      files.push({ key: entry.key, ...access, ...timesOf(findRow(entry.key)) });
      if (own.sharedId !== undefined) sharedIds.set(entry.key, own.sharedId);
      for (const what of listLost(walk, own, folder)) lost.getOrInsert(what, []).push(entry.key);
    }
  } catch (error) {
    if (isMissing(error)) return undefined;
    if (!(error instanceof Deno.errors.PermissionDenied)) throw error;
    extras.push(omit(prefix, unreadableEntry(root, path, error)));
    isEmpty = false;
  }
  // Other directories only hold the escaped names of keys.
  if (prefix !== "" && !prefix.endsWith("/")) return undefined;
  for (const [what, keys] of lost) extras.push(summarize(what, keys));
  const access = accessOf(walk, folder, await findDetails(parentOf(path)), "folder");
  return { prefix, ...access, isEmpty, files, extras, sharedIds };
}

/** Yields a folder's entries with their details, so that many share a round trip to their disk. */
async function* readDetails(
  root: BucketRoot,
  path: string,
): AsyncGenerator<{ entry: TreeEntry; own: EntryDetails | undefined }> {
  const describe = (entry: TreeEntry) => ({
    entry,
    own: entry.kind === "folder" ? undefined : detailsOf(root, entry.path),
  });
  for await (const entries of inBatches(readFolder(root, path), LOOKUP_BATCH)) {
    yield* await look(() => askEach(entries, describe));
  }
}

function detailsOf(root: BucketRoot, path: string): EntryDetails | undefined {
  return unlessUnreadable(() => root.files.findDetails(join(root.path, path)));
}

/** Omits the owners of most files, which would need an entry each in a shared folder. */
function accessOf(
  { server }: Walk,
  entry: EntryDetails,
  parent: EntryDetails | undefined,
  kind: "file" | "folder",
): Grants & { mode: number } {
  const isFolder = kind === "folder";
  if (Deno.build.os === "windows") return { mode: isFolder ? USUAL_FOLDER_MODE : USUAL_FILE_MODE };
  const { mode, uid, gid, acl, defaultAcl } = entry;
  const none = parent?.defaultAcl === undefined ? undefined : "";
  // A folder without a record is restored by a plain mkdir. Where that gives another mode than the
  // usual one, the empty default ACL makes the copy record the folder.
  const needsRecord = isFolder && mode === USUAL_FOLDER_MODE &&
    (applyUmask(0o777) | (parent?.mode ?? 0) & SETGID) !== mode;
  const grants = grantsOf({
    gid: gid === parent?.gid && gid === server.gid ? undefined : gid,
    uid: uid !== server.uid && (isFolder || needsOwner(entry)) ? uid : undefined,
    acl: acl ?? none,
    defaultAcl: isFolder ? defaultAcl ?? (needsRecord ? "" : none) : undefined,
  });
  return { mode, ...grants };
}

function timesOf(
  row: Pick<ObjectRow, "mtime" | "modified"> | undefined,
): Pick<FileAttributes, "times"> {
  const isRedated = row !== undefined && Math.abs(row.mtime - row.modified) > TIME_TOLERANCE_MS;
  return isRedated ? { times: [row.modified, row.mtime] } : {};
}

function findLink(path: string, { target }: EntryDetails, findRow: FindRow): Link | undefined {
  const key = target && pathToKey(path)?.key;
  if (!key || !target) return undefined;
  const row = findRow(key);
  return { key, target, ...(row && { modifiedMs: row.modified }) };
}

/** Names the properties of a file that no copy holds. Links from outside the bucket are ignored. */
function* listLost(
  { sharedIds, server }: Walk,
  file: EntryDetails,
  folder: EntryDetails,
): Generator<string> {
  const { sharedId, holeBytes, uid } = file;
  if (uid !== folder.uid && uid !== server.uid && !needsOwner(file)) yield "owners";
  if (holeBytes >= HOLE_BYTES_MIN) yield "holes or compression";
  if (sharedId === undefined) return;
  if (sharedIds.has(sharedId)) yield "hard links";
  else if (sharedIds.size < SHARED_IDS_MAX) sharedIds.add(sharedId);
}

/** Returns one omission for all affected files of a folder, which keeps the record small. */
function summarize(what: string, keys: string[]): Omission {
  const others = keys.length > 1 ? ` and of ${count(keys.length - 1, "other")} in its folder` : "";
  const reason = `a copy holds the content of this file${others}, but no ${what}`;
  return { key: keys.sort()[0] ?? "", outcome: "notVerified", reason };
}

function omit(key: string, { what, isForeign }: SkippedEntry): Omission {
  const outcome = isForeign ? "notVerified" : "leftOut";
  return { key, outcome, reason: `no copy holds it, because ${what}` };
}
