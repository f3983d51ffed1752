/**
 * Folds rows in key order into one list page with common prefixes. Every listing uses these pure
 * functions. The caller supplies the rows, for example from a sorted array or an SQLite index.
 */

import { infoOf } from "./all_versions.ts";
import type * as api from "./object_store.ts";
import { compareUtf8, prefixEnd } from "./names.ts";
import { isMadeAfter, NULL_VERSION } from "./version_id.ts";
import type { Version } from "./model.ts";

/** The sort position of a row. Subtypes add a tiebreaker for keys that have several rows. */
export interface KeyPlace {
  readonly key: string;
}

export interface UploadPlace extends KeyPlace {
  readonly uploadId: string;
}

export type LowerBound<Place extends KeyPlace> =
  /** An inclusive bound, which selects the rows of this key and all greater keys. */
  | { readonly kind: "from"; readonly key: string }
  /** An exclusive bound, which selects the rows that sort after this position. */
  | { readonly kind: "after"; readonly place: Place };

export interface ScanRange<Place extends KeyPlace> {
  readonly from: LowerBound<Place>;
  /** The exclusive upper bound on keys, if any. If it is below `from`, the range is empty. */
  readonly to: string | undefined;
}

/**
 * Returns the first `limit` (≥ 1) rows of the range, ordered by the UTF-8 bytes of the key. It
 * returns fewer only at the end of the range.
 */
export type Scan<Place extends KeyPlace, Row extends Place> = (
  range: ScanRange<Place>,
  limit: number,
) => readonly Row[];

/** The source of the rows to fold. */
export interface RowSource<Place extends KeyPlace, Row extends Place> {
  readonly scan: Scan<Place, Row>;
  /**
   * A skip scan, which is like `scan` but returns only the first row of each common prefix. It is
   * undefined if the source cannot do that with one seek per prefix.
   */
  readonly skipScan?: Scan<Place, Row> | undefined;
}

export interface FoldQuery<Place extends KeyPlace> {
  readonly prefix: string;
  /** The delimiter, or "" for none. */
  readonly delimiter: string;
  /** The start of the page, or undefined if it starts after every possible key. */
  readonly from: LowerBound<Place> | undefined;
  /** The maximum number of rows plus common prefixes. */
  readonly limit: number;
}

export type FoldedEntry<Row> =
  | { readonly kind: "row"; readonly row: Row }
  | { readonly kind: "prefix"; readonly prefix: string; readonly first: Row };

export interface FoldedPage<Row> {
  readonly entries: readonly FoldedEntry<Row>[];
  /** Whether more entries follow. It is false for a limit of 0, as in S3 for `max-keys=0`. */
  readonly isTruncated: boolean;
}

/** Returns one page of objects. */
export function listObjects(
  scan: Scan<KeyPlace, api.ObjectInfo>,
  query: api.ListQuery,
): api.ListPage {
  return listPage(foldRows({ scan }, objectFold(query)));
}

export function objectFold(query: api.ListQuery): FoldQuery<KeyPlace> {
  const { after } = query;
  if (after.kind === "prefix") {
    return { ...query, from: boundFrom(later(prefixEnd(after.prefix), query.prefix)) };
  }
  const place = after.kind === "key" ? { key: after.key } : undefined;
  return { ...query, from: boundAfterMarker(place?.key, place, query) };
}

export function listPage(page: FoldedPage<api.ObjectInfo>): api.ListPage {
  const entries = page.entries.map((entry): api.ListEntry =>
    entry.kind === "row"
      ? { kind: "object", object: entry.row }
      : { kind: "prefix", prefix: entry.prefix }
  );
  return { entries, next: page.isTruncated ? positionAt(entries.at(-1)) : undefined };
}

/** The sort position of a version. A key's current version has the greatest `order`. */
export interface VersionPlace extends KeyPlace {
  readonly order: string;
}

export interface ListedVersion extends VersionPlace {
  readonly entry: api.ListedVersionEntry;
}

export function listedEntry(version: Version, isLatest: boolean): api.ListedVersionEntry {
  return version.kind === "object"
    ? { kind: "object", object: version.info, isLatest }
    : { kind: "marker", marker: version.info, isLatest };
}

/** The `order` of a current version whose id is "null". It sorts after every version id. */
export const NEWEST = "~";

/** A value that sorts after NEWEST and every version id. */
export const PAST_PLACES = "~~";

/**
 * Returns the `order` after which to resume a listing whose marker is `versionId`. Some clients
 * delete a page's versions before they request the next page, which can make a "null" version
 * current before it was listed. `nullMs` is the time of the "null" version if it is current and
 * `versionId` has been deleted.
 */
export function orderToFollow(versionId: string, nullMs: number | undefined): string {
  return nullMs !== undefined && isMadeAfter(versionId, nullMs) ? PAST_PLACES : versionId;
}

/** Merges current and noncurrent versions, each sorted by key, into one list. */
export function mergeVersions(
  newest: readonly ListedVersion[],
  older: readonly ListedVersion[],
  limit: number,
): ListedVersion[] {
  if (older.length === 0) return newest.slice(0, limit);
  return [...newest, ...older].sort((a, b) =>
    compareUtf8(a.key, b.key) || (a.order < b.order ? 1 : -1)
  ).slice(0, limit);
}

/** Returns one page of versions. `order` is the position of the query's version marker. */
export function listVersions(
  scan: Scan<VersionPlace, ListedVersion>,
  query: api.VersionQuery,
  order: string | undefined,
): api.VersionPage {
  return versionPage(foldRows({ scan }, versionFold(query, order)));
}

/** Converts a page of objects to a page of versions, for a bucket that was never versioned. */
export function versionsOfObjects(page: api.ListPage): api.VersionPage {
  const entries = page.entries.map((entry): api.VersionEntry =>
    entry.kind === "object" ? { ...entry, isLatest: true } : entry
  );
  return { entries, next: page.next && versionPosition(entries.at(-1)) };
}

/**
 * Merges a page of current versions with a page of noncurrent ones that starts at the same
 * position. Each has up to `limit` entries, so the first `limit` merged entries have no gaps.
 */
export function mergeVersionPages(
  newest: api.VersionPage,
  older: api.VersionPage,
  limit: number,
): api.VersionPage {
  const entries: api.VersionEntry[] = [];
  const rest = older.entries.values();
  let next = rest.next().value;
  for (const entry of newest.entries) {
    const place = placeOf(entry);
    while (next !== undefined && compareUtf8(placeOf(next), place) < 0) {
      entries.push(next);
      next = rest.next().value;
    }
    entries.push(entry);
    const isSamePrefix = next?.kind === "prefix" && placeOf(next) === place;
    if (isSamePrefix) next = rest.next().value;
  }
  if (next !== undefined) entries.push(next, ...rest);
  const isTruncated = entries.length > limit || newest.next !== undefined ||
    older.next !== undefined;
  const listed = entries.slice(0, limit);
  return { entries: listed, next: isTruncated ? versionPosition(listed.at(-1)) : undefined };
}

function placeOf(entry: api.VersionEntry): string {
  return entry.kind === "prefix" ? entry.prefix : infoOf(entry).key;
}

export function versionFold(
  query: api.VersionQuery,
  order: string | undefined,
): FoldQuery<VersionPlace> {
  const { after } = query;
  const place = after && order !== undefined ? { key: after.key, order } : undefined;
  return { ...query, from: boundAfterMarker(after?.key, place, query) };
}

export function versionPage(page: FoldedPage<ListedVersion>): api.VersionPage {
  const entries = page.entries.map((entry) => entry.kind === "row" ? entry.row.entry : entry);
  return { entries, next: page.isTruncated ? versionPosition(entries.at(-1)) : undefined };
}

function versionPosition(last: api.VersionEntry | undefined): api.VersionPosition | undefined {
  if (last === undefined) return undefined;
  if (last.kind === "prefix") return { key: last.prefix, versionId: undefined };
  const { key, versionId } = infoOf(last);
  return { key, versionId: versionId ?? NULL_VERSION };
}

/** Returns one page of multipart uploads. */
export function listUploads(
  scan: Scan<UploadPlace, api.UploadInfo>,
  query: api.UploadQuery,
): api.UploadPage {
  return uploadPage(foldRows({ scan }, uploadFold(query)));
}

export function uploadFold(query: api.UploadQuery): FoldQuery<UploadPlace> {
  const { after } = query;
  const place = after?.uploadId === undefined
    ? undefined
    : { key: after.key, uploadId: after.uploadId };
  return { ...query, from: boundAfterMarker(after?.key, place, query) };
}

export function uploadPage(page: FoldedPage<api.UploadInfo>): api.UploadPage {
  const entries = page.entries.map((entry): api.UploadEntry =>
    entry.kind === "row" ? { kind: "upload", upload: entry.row } : entry
  );
  return { entries, isTruncated: page.isTruncated };
}

/**
 * Returns the position of a client's marker. A marker that is a common prefix, or lies below one,
 * stands for that prefix: the prefix does not sort after the marker, so S3 skips it.
 */
export function markerPosition(
  marker: string,
  query: Pick<api.ListQuery, "prefix" | "delimiter">,
): api.ListPosition {
  const prefix = findCommonPrefix(marker, query);
  return prefix === undefined ? { kind: "key", key: marker } : { kind: "prefix", prefix };
}

/**
 * Folds rows into one page. A common prefix costs one seek instead of one row per key below it.
 * While most rows collapse into prefixes, the fold uses the skip scan, or smaller batches if there
 * is none. Otherwise the batches grow.
 */
export function foldRows<Place extends KeyPlace, Row extends Place>(
  { scan, skipScan }: RowSource<Place, Row>,
  query: FoldQuery<Place>,
): FoldedPage<Row> {
  const steps = foldSteps<Place, Row>(query, skipScan !== undefined);
  let step = steps.next();
  while (!step.done) {
    const { range, limit, isSkipScan } = step.value;
    step = steps.next((isSkipScan && skipScan || scan)(range, limit));
  }
  return step.value;
}

/**
 * A request for the next `limit` rows of a range. With `isSkipScan`, the source should return only
 * the first row, or a few rows, of each common prefix.
 */
export interface RowQuery<Place extends KeyPlace> {
  readonly range: ScanRange<Place>;
  readonly limit: number;
  readonly isSkipScan: boolean;
}

/** Runs the same fold as `foldRows` on an asynchronous source. */
export async function foldRowsAsync<Place extends KeyPlace, Row extends Place>(
  read: (order: RowQuery<Place>) => Promise<readonly Row[]>,
  query: FoldQuery<Place>,
  hasSkipScan: boolean,
): Promise<FoldedPage<Row>> {
  const steps = foldSteps<Place, Row>(query, hasSkipScan);
  let step = steps.next();
  while (!step.done) step = steps.next(await read(step.value));
  return step.value;
}

/** Yields all pages from the key `start` on. Each page is read when it is requested. */
export function* foldPages<Row extends KeyPlace>(
  source: RowSource<KeyPlace, Row>,
  query: Omit<FoldQuery<KeyPlace>, "from">,
  start: string,
): Generator<FoldedPage<Row>> {
  for (let from: LowerBound<KeyPlace> | undefined = boundFrom(start); from !== undefined;) {
    const page: FoldedPage<Row> = foldRows(source, { ...query, from });
    yield page;
    const last = page.entries.at(-1);
    if (last === undefined || !page.isTruncated) return;
    if (last.kind === "row") from = { kind: "after", place: last.row };
    else from = boundFrom(prefixEnd(last.prefix));
  }
}

const ROLLING_BATCH = { first: 32, least: 2 } as const;

function* foldSteps<Place extends KeyPlace, Row extends Place>(
  query: FoldQuery<Place>,
  hasSkipScan: boolean,
): Generator<RowQuery<Place>, FoldedPage<Row>, readonly Row[]> {
  const found: FoldedEntry<Row>[] = [];
  if (query.limit <= 0) return { entries: found, isTruncated: false };
  const to = prefixEnd(query.prefix);
  // One extra row shows whether there is a next page.
  let wanted = query.limit + 1;
  let batch = query.delimiter === "" ? wanted : ROLLING_BATCH.first;
  let isSkipScan = false;
  let from = query.from;
  while (from !== undefined) {
    batch = Math.min(batch, wanted);
    const rows = yield { range: { from, to }, limit: batch, isSkipScan };
    let rolled: string | undefined;
    let entries = 0;
    let prefixes = 0;
    for (const row of rows) {
      if (rolled !== undefined && row.key.startsWith(rolled)) continue;
      if (found.length === query.limit) return { entries: found, isTruncated: true };
      rolled = findCommonPrefix(row.key, query);
      entries++;
      if (rolled !== undefined) prefixes++;
      found.push(
        rolled === undefined
          ? { kind: "row", row }
          : { kind: "prefix", prefix: rolled, first: row },
      );
    }
    const last = rows.at(-1);
    if (last === undefined || rows.length < batch) break;
    from = rolled === undefined ? { kind: "after", place: last } : boundFrom(prefixEnd(rolled));
    wanted -= entries;
    const isRolling: boolean = isSkipScan ? prefixes * 2 > entries : entries * 2 <= batch;
    isSkipScan = isRolling && hasSkipScan;
    batch = isRolling && !isSkipScan ? Math.max(ROLLING_BATCH.least, batch >> 1) : batch * 2;
  }
  return { entries: found, isTruncated: false };
}

/** Returns the key up to and including the first delimiter after the prefix, if there is one. */
function findCommonPrefix(
  key: string,
  query: Pick<api.ListQuery, "prefix" | "delimiter">,
): string | undefined {
  if (query.delimiter === "" || !key.startsWith(query.prefix)) return undefined;
  const at = key.indexOf(query.delimiter, query.prefix.length);
  return at < 0 ? undefined : key.slice(0, at + query.delimiter.length);
}

/** Returns the bound that follows one row of a key, all rows of a key, or a whole common prefix. */
function boundAfterMarker<Place extends KeyPlace>(
  key: string | undefined,
  place: Place | undefined,
  query: Pick<api.ListQuery, "prefix" | "delimiter">,
): LowerBound<Place> | undefined {
  if (key === undefined || compareUtf8(key, query.prefix) < 0) return boundFrom(query.prefix);
  const prefix = findCommonPrefix(key, query);
  if (prefix !== undefined) return boundFrom(prefixEnd(prefix));
  // A key followed by NUL is the smallest string greater than that key.
  return place === undefined ? boundFrom(`${key}\0`) : { kind: "after", place };
}

function boundFrom(key: string | undefined): { kind: "from"; key: string } | undefined {
  return key === undefined ? undefined : { kind: "from", key };
}

function later(key: string | undefined, least: string): string | undefined {
  return key !== undefined && compareUtf8(key, least) < 0 ? least : key;
}

function positionAt(entry: api.ListEntry | undefined): api.ListPosition | undefined {
  if (entry === undefined) return undefined;
  return entry.kind === "object"
    ? { kind: "key", key: entry.object.key }
    : { kind: "prefix", prefix: entry.prefix };
}
