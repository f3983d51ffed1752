/**
 * Lists keys and versions with index range scans. A common prefix costs one seek, however many keys
 * it contains.
 */

import { Buffer } from "node:buffer";
import {
  foldRowsAsync,
  type KeyPlace,
  listedEntry,
  type ListedVersion,
  listPage,
  type LowerBound,
  mergeVersions,
  NEWEST,
  objectFold,
  orderToFollow,
  PAST_PLACES,
  type RowQuery,
  versionFold,
  versionPage,
  type VersionPlace,
} from "../../../store/listing.ts";
import { prefixEnd } from "../../../store/names.ts";
import type * as api from "../../../store/object_store.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import { objectInfo, versionOf } from "../../../store/rows/object_row.ts";
import type { Database } from "./database.ts";
import { bindQuery, type Row, statement } from "./statement.ts";
import type { CachedBucket } from "./postgres_buckets.ts";
import { encodeKey, keyRow, METADATA_COLUMNS, PAST_KEYS, placedRow } from "./rows.ts";

const LISTED = `key, version, ${METADATA_COLUMNS}`;
const OBJECTS =
  `SELECT ${LISTED} FROM objects WHERE bucket = $1 AND key >= $2 AND key < $3 ORDER BY key LIMIT $4`;
const SCAN = statement(OBJECTS);

/**
 * Builds a skip scan that returns the "leads": each key outside a common prefix, and the first key
 * of each common prefix. A common prefix ends with the delimiter $6. Replacing that with its
 * successor $7 gives the smallest key after the prefix. $5 is the length of the request's prefix.
 */
const leadsOf = (table: "objects" | "versions") => `
  WITH RECURSIVE leads(lead, number) AS (
    SELECT (SELECT key FROM ${table} WHERE bucket = $1 AND key >= $2 AND key < $3 ORDER BY key LIMIT 1), 1
    UNION ALL
    SELECT (SELECT key FROM ${table} WHERE bucket = $1 AND key < $3 AND key >=
        CASE position($6::bytea IN substring(lead FROM $5::int + 1)) WHEN 0 THEN lead || '\\x00'::bytea
        ELSE substring(lead FROM 1 FOR $5::int + position($6::bytea IN substring(lead FROM $5::int + 1)) - 1) || $7::bytea END
      ORDER BY key LIMIT 1), number + 1
    FROM leads WHERE lead IS NOT NULL AND number < $4
  )`;
const LEADING_OBJECTS = `${leadsOf("objects")}
  SELECT ${LISTED} FROM leads JOIN objects ON bucket = $1 AND key = lead ORDER BY key`;
const SKIP_SCAN = statement(LEADING_OBJECTS);

const PLACED = `key, place, is_null, ${METADATA_COLUMNS}`;
/**
 * Selects from `versions`. A delete marker is the latest version if neither table has a newer one.
 */
const OLDER = `SELECT ${PLACED}, meta IS NULL
    AND NOT EXISTS(SELECT 1 FROM objects o WHERE o.bucket = v.bucket AND o.key = v.key)
    AND NOT EXISTS(SELECT 1 FROM versions w WHERE w.bucket = v.bucket AND w.key = v.key AND w.place > v.place) AS is_latest
  FROM versions v WHERE bucket = $1`;
/**
 * Reads both tables in one statement, and so in one snapshot. A version that moves from one table
 * to the other between two queries would be missed. `place` is NULL for the rows of `objects`.
 */
const scanBoth = (objects: string, versions: string) =>
  statement(
    `SELECT key, NULL::text AS place, NULL::boolean AS is_null, ${METADATA_COLUMNS}, true AS is_latest, version FROM (${objects}) o
      UNION ALL SELECT v.*, NULL FROM (${versions}) v ORDER BY key, place DESC`,
  );
/** Reads one extra object, because the current version of the first key may be listed already. */
const SCAN_VERSIONS = scanBoth(
  `${OBJECTS}::bigint + 1`,
  `(${OLDER} AND key = $2 AND place < $5 ORDER BY place DESC LIMIT $4)
    UNION ALL (${OLDER} AND key > $2 AND key < $3 ORDER BY key, place DESC LIMIT $4)`,
);
/**
 * Returns all versions of each lead, so that keys outside common prefixes are listed completely.
 */
const SKIP_SCAN_VERSIONS = scanBoth(
  LEADING_OBJECTS,
  `${leadsOf("versions")} SELECT older.* FROM leads
    JOIN LATERAL (${OLDER} AND key = lead ORDER BY place DESC LIMIT $4) older ON true
    ORDER BY key, place DESC LIMIT $4`,
);
const FIND_NULL = statement(
  "SELECT place FROM versions WHERE bucket = $1 AND key = $2 AND is_null",
);
/** Finds a current null version, unless the version $3 still exists. */
const FIND_NEWEST_NULL = statement(
  `SELECT modified FROM objects WHERE bucket = $1 AND key = $2 AND version IS NULL
    AND NOT EXISTS(SELECT 1 FROM versions WHERE bucket = $1 AND key = $2 AND place = $3)`,
);

export async function listKeys(
  database: Database,
  bucket: CachedBucket,
  query: api.ListQuery,
): Promise<api.ListPage> {
  const folding = foldingOf(query);
  const read = async ({ range, limit, isSkipScan }: RowQuery<KeyPlace>) => {
    const values = [bucket.id, lowerKey(range.from), upperKey(range.to), limit];
    const rows = await database.read(
      isSkipScan ? bindQuery(SKIP_SCAN, ...values, ...folding) : bindQuery(SCAN, ...values),
    );
    return rows.map((row) => objectInfo(keyRow(bucket.info.name, row), null));
  };
  return listPage(await foldRowsAsync(read, objectFold(query), folding.length > 0));
}

export async function listAllVersions(
  database: Database,
  bucket: CachedBucket,
  query: api.VersionQuery,
): Promise<api.VersionPage> {
  const place = await findOrder(database, bucket, query);
  const folding = foldingOf(query);
  const read = (order: RowQuery<VersionPlace>) => scanVersions(database, bucket, order, folding);
  return versionPage(await foldRowsAsync(read, versionFold(query, place), folding.length > 0));
}

/** Returns the parameters $5 to $7 of the skip scan, or none if it does not apply. */
function foldingOf({ prefix, delimiter }: Pick<api.ListQuery, "prefix" | "delimiter">): unknown[] {
  const delimiterEnd = prefixEnd(delimiter);
  if (delimiter === "" || delimiterEnd === undefined) return [];
  return [Buffer.byteLength(prefix), encodeKey(delimiter), encodeKey(delimiterEnd)];
}

/** Returns the sort position of the version after which the list page begins. */
async function findOrder(
  database: Database,
  { id }: CachedBucket,
  { after }: api.VersionQuery,
): Promise<string | undefined> {
  if (after?.versionId === undefined) return undefined;
  const { versionId } = after;
  const key = encodeKey(after.key);
  if (versionId === NULL_VERSION) {
    const [row] = await database.read(bindQuery(FIND_NULL, id, key));
    return row === undefined ? NEWEST : String(row["place"]);
  }
  const [row] = await database.read(bindQuery(FIND_NEWEST_NULL, id, key, versionId));
  return orderToFollow(versionId, row && Number(row["modified"]));
}

async function scanVersions(
  database: Database,
  { id, info: { name, versioning } }: CachedBucket,
  { range: { from, to }, limit, isSkipScan }: RowQuery<VersionPlace>,
  folding: readonly unknown[],
): Promise<ListedVersion[]> {
  const start = from.kind === "after" ? from.place : { key: from.key, order: PAST_PLACES };
  const key = encodeKey(start.key);
  const end = upperKey(to);
  if (Buffer.compare(key, end) >= 0) return [];
  // A skip scan can start only at the beginning of a key.
  const rows = await database.read(
    isSkipScan && from.kind === "from"
      ? bindQuery(SKIP_SCAN_VERSIONS, id, key, end, limit, ...folding)
      : bindQuery(SCAN_VERSIONS, id, key, end, limit, start.order),
  );
  const objects = rows.filter((row) => row["place"] === null);
  const versions = rows.filter((row) => row["place"] !== null);
  const newest = objects.map((row): ListedVersion => {
    const object = objectInfo(keyRow(name, row), versioning ?? null);
    const order = row["version"] === null ? NEWEST : String(row["version"]);
    return { key: object.key, order, entry: { kind: "object", object, isLatest: true } };
  }).filter(({ key, order }) => key !== start.key || order < start.order);
  return mergeVersions(newest, versions.map((row) => noncurrentVersion(name, row)), limit);
}

function noncurrentVersion(bucket: string, row: Row): ListedVersion {
  const placed = placedRow(bucket, row);
  const entry = listedEntry(versionOf(placed), row["is_latest"] === true);
  return { key: placed.key, order: placed.id, entry };
}

/** Returns the inclusive lower bound of a scan. */
function lowerKey(from: LowerBound<KeyPlace>): Buffer {
  return from.kind === "from" ? encodeKey(from.key) : encodeKey(`${from.place.key}\0`);
}

/** Returns the exclusive upper bound of a scan. */
export function upperKey(to: string | undefined): Buffer {
  return to === undefined ? PAST_KEYS : encodeKey(to);
}
