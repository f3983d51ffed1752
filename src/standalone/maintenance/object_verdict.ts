/** Compares the stored bytes of one object, version or upload with the recorded hash. */

import { errorCodeOf, type Files, requireReadable } from "../../base/disk/files.ts";
import type { FindingKind } from "../../jobs/maintenance/check.ts";
import { EtagHash, findContentHash, hashStateOf, UNPROVEN } from "../../store/etag_hash.ts";
import type { ObjectRow, PartRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { describesFile, filePartSizes, objectInfo, partInfo } from "../../store/rows/object_row.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import type { ObjectSnapshot } from "../catalog/object_snapshot.ts";
import { hashFile, hashOpenFile } from "../files/file_hash.ts";
import type { FileTree } from "../files/file_tree.ts";
import { placeOfPart } from "../files/part_places.ts";
import type { SumStore } from "../files/sums/sum_store.ts";
import type { VersionFiles } from "../files/version_files.ts";
import { findPendingAppend, openAppended } from "../journal/pending_append.ts";
import { noncurrentInfo } from "../objects/object_file.ts";
import { look } from "../../base/disk/lookups.ts";

export interface Verdict {
  /** "unhashed" means that the data exists, but was not read because it has no recorded hash. */
  readonly kind: FindingKind | "verified" | "unhashed";
  /** The description of a problem. */
  readonly what: string;
  readonly path?: string | undefined;
  /** The hash of the bytes, if all of them were read. */
  readonly hash?: string | undefined;
  /** Whether the disk reported an I/O error, which is repaired like a wrong hash. */
  readonly isBadSector?: boolean;
}

export interface VerdictContext {
  readonly read: CatalogSession;
  readonly tree: FileTree;
  readonly files: Files;
  readonly versions: VersionFiles;
  /** Learns the sums of the files that are read. */
  readonly sums?: SumStore | undefined;
  pace(bytes: number): Promise<void>;
}

export type RowSnapshot = ObjectSnapshot & { readonly row: ObjectRow };

const GONE: Verdict = { kind: "missing", what: "its file is gone" };
const CHANGED: Verdict = {
  kind: "changed",
  what: "its file differs from the catalog; it was modified externally or by a crash",
};

export function verifyCurrent(context: VerdictContext, snapshot: RowSnapshot): Promise<Verdict> {
  const verify = snapshot.entry?.action === "write" ? verifyJournalBody : verifyFile;
  return orUnreadable(async () =>
    await verifyAppended(context, snapshot) ?? await verify(context, snapshot)
  );
}

export function verifyVersion(context: VerdictContext, row: VersionRow): Promise<Verdict> {
  const { read, versions, files, pace, sums } = context;
  const { bucket, key, id, size, meta } = row;
  const info = noncurrentInfo(row);
  const expected = info && findContentHash(info);
  const partSizes = filePartSizes(read.findVersionParts(bucket, key, id), meta ?? "");
  return orUnreadable(async () => {
    const found = await look(() => versions.findExpected(read, row));
    if (found === undefined) return GONE;
    const { path, stat } = found;
    if (stat.size !== size) {
      return { kind: "damaged", what: `its file has ${stat.size} bytes instead of ${size}` };
    }
    if (expected === undefined) return { kind: "unhashed", what: "", path };
    return compare(expected, await hashFile(files, path, size, { partSizes, pace, sums }), "bytes");
  });
}

/** Verifies a part of an unfinished upload. */
export function verifyPart({ tree, files, pace }: VerdictContext, row: PartRow): Promise<Verdict> {
  const { temp, offset } = placeOfPart(row);
  const { etag } = partInfo(row).stored ?? row;
  return orUnreadable(async () => {
    const hash = await hashFile(files, tree.temps.path(temp), row.size, { offset, pace });
    if (hash === etag) return { kind: "verified", what: "", hash };
    const what = `its part ${row.number} is damaged or missing; upload that part again`;
    return { kind: "damaged", what, hash };
  });
}

function verifyJournalBody({ read }: VerdictContext, { row, entry, parts }: RowSnapshot): Verdict {
  const body = read.findJournalBody(entry?.seq ?? 0);
  if (body === undefined) return { kind: "missing", what: "its body is missing from the journal" };
  const expected = findContentHash(objectInfo(row, null));
  if (expected === undefined) return { kind: "unhashed", what: "" };
  const hash = new EtagHash(filePartSizes(parts, row.meta));
  hash.update(body);
  return compare(expected, hash.digest(), "bytes in the journal");
}

/**
 * Verifies the file together with the bytes of an unsettled append. Returns undefined if there is
 * none, or if the file must be judged alone because another program has changed it.
 */
async function verifyAppended(
  { read, tree, files, pace }: VerdictContext,
  { row, entry }: RowSnapshot,
): Promise<Verdict | undefined> {
  const append = findPendingAppend(read, tree.temps, entry);
  if (append === undefined) return undefined;
  const expected = findContentHash(objectInfo(row, null));
  const found = await look(() => tree.findRecorded(row.bucket, row.key, undefined));
  if (expected === undefined || found === undefined || found.stat.size > row.size) return undefined;
  using file = await openAppended(files, found.path, append);
  const hash = file && await hashOpenFile(file, row.size, { pace });
  return hash === expected ? { kind: "verified", what: "", path: found.path, hash } : undefined;
}

async function verifyFile(
  { tree, files, pace, sums }: VerdictContext,
  { row, entry, parts }: RowSnapshot,
): Promise<Verdict> {
  const temp = entry?.action === "move" && entry.temp ? tree.temps.path(entry.temp) : undefined;
  const found = await look(() => {
    const waiting = temp === undefined ? undefined : files.stat(temp);
    const found = temp !== undefined && waiting !== undefined
      ? { path: temp, stat: waiting }
      : tree.findRecorded(row.bucket, row.key, undefined);
    // Also detects unreadable files that are not hashed below.
    if (found !== undefined) requireReadable(files, found.path);
    return found;
  });
  if (found === undefined) return GONE;
  const { path, stat } = found;
  const info = objectInfo(row, null);
  const expected = findContentHash(info);
  const isDescribed = describesFile(row, stat);
  if (expected === undefined && (isDescribed || row.etag === null)) {
    return { kind: "unhashed", what: "", path };
  }
  if (stat.size !== row.size) return CHANGED;
  const touched = "its file has a different modification time";
  // Recording the file as new would give its doubtful bytes a hash.
  if (hashStateOf(info) === UNPROVEN) return { kind: "touched", what: touched, path };
  if (expected === undefined) return CHANGED;
  const hash = await hashFile(files, path, row.size, {
    partSizes: filePartSizes(parts, row.meta),
    pace,
    sums,
  });
  if (isDescribed) return { ...compare(expected, hash, "bytes"), path };
  if (hash !== expected) return { ...CHANGED, hash };
  return { kind: "touched", what: `${touched}, but the content is intact`, path, hash };
}

/** `data` names the hashed bytes in the description of a mismatch. */
function compare(expected: string, hash: string | undefined, data: string): Verdict {
  if (hash === expected) return { kind: "verified", what: "", hash };
  const found = hash === undefined ? "are truncated" : `have the hash ${hash}`;
  const what = `its ${data} are damaged: they ${found}, but the recorded hash is ${expected}; ` +
    "restore the object from a backup";
  return { kind: "damaged", what, hash };
}

async function orUnreadable(verify: () => Verdict | Promise<Verdict>): Promise<Verdict> {
  try {
    return await verify();
  } catch (error) {
    if (!isReadError(error)) throw error;
    const what = `its file can't be read: ${error.message}`;
    return { kind: "unreadable", what, isBadSector: errorCodeOf(error) === "EIO" };
  }
}

/** Returns whether the error came from the file system, and not from a bug, SQLite or `pace`. */
function isReadError(error: unknown): error is Error {
  // The DOMException of an abort has a numeric code.
  const code = errorCodeOf(error);
  return error instanceof Error && typeof code === "string" && code !== "ERR_SQLITE_ERROR";
}
