/**
 * Reads the rows of multipart uploads. A completed upload's result is retained for clients that
 * retry.
 */

import type { UploadState } from "../../../store/model.ts";
import type { BucketInfo, UploadAddress, UploadInfo } from "../../../store/object_store.ts";
import type { ObjectRow, UploadRow } from "../../../store/rows/catalog_rows.ts";
import { objectInfo, uploadInfo } from "../../../store/rows/object_row.ts";
import { bindQuery, type Query, type Row, statement } from "./statement.ts";
import { encodeKey } from "./rows.ts";
import { UPLOAD_ID } from "../../../store/rules/multipart.ts";

const IS_THIS = "id = $3 AND bucket = $1 AND key = $2";
/** Searches both tables in one query, because completion moves an upload from one to the other. */
const FIND = statement(
  `SELECT info, NULL AS object FROM uploads WHERE ${IS_THIS} UNION ALL SELECT NULL, object FROM completed WHERE ${IS_THIS}`,
);
/** Locks an open upload, so that no other transaction can complete or abort it. */
const HOLD = [
  statement(`SELECT info FROM uploads WHERE ${IS_THIS} FOR KEY SHARE`),
  statement(`SELECT object FROM completed WHERE ${IS_THIS}`),
];

type Upload = Pick<UploadAddress, "key"> & { readonly uploadId: string | undefined };

/** Returns the query that finds the upload, or undefined if the id is missing or invalid. */
export function findUpload(bucket: number, { key, uploadId }: Upload): Query | undefined {
  if (uploadId === undefined || !UPLOAD_ID.test(uploadId)) return undefined;
  return bindQuery(FIND, bucket, encodeKey(key), uploadId);
}

/**
 * Returns the queries that find and lock the upload in a transaction. The first one returns a row
 * if the upload is open, and the second if it is completed.
 */
export function holdUpload(bucket: number, { key, uploadId }: Upload): Query[] {
  if (uploadId === undefined || !UPLOAD_ID.test(uploadId)) return [];
  return HOLD.map((statement) => bindQuery(statement, bucket, encodeKey(key), uploadId));
}

/** Converts the rows from `findUpload` or `holdUpload` into the upload's state. */
export function uploadState(
  { versioning }: BucketInfo,
  rows: readonly Row[],
): UploadState | undefined {
  const [row] = rows;
  if (row === undefined) return undefined;
  if (row["info"]) return { kind: "open", upload: decodeUpload(row) };
  const object: ObjectRow = JSON.parse(String(row["object"]));
  return { kind: "completed", object: objectInfo(object, versioning ?? null) };
}

export function decodeUpload(row: Row): UploadInfo {
  return uploadInfo(JSON.parse(String(row["info"])) as UploadRow);
}
