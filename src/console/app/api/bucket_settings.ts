/** Reads and writes bucket settings. S3 exposes each setting as a separate document. */

import { client, pathOf, type RequestHeaders } from "./client.ts";
import { ServerError } from "./server_error.ts";
import { textAt } from "./xml.ts";

/** The name of a setting's subresource in the query string. */
export type SettingName =
  | "cors"
  | "encryption"
  | "lifecycle"
  | "notification"
  | "object-lock"
  | "policy"
  | "publicAccessBlock"
  | "quota"
  | "replication"
  | "versioning"
  | "website";

/** Matches the error codes for a setting that is not configured. S3 has one code per setting. */
const NOT_CONFIGURED = /^NoSuch(?!Bucket$).*|NotFoundError$/;

/**
 * Returns a setting's document, or undefined if it is not configured. Throws ServerError, with the
 * code "NotImplemented" if the server does not support the setting.
 */
export async function readSetting(bucket: string, name: SettingName): Promise<string | undefined> {
  return await (await findSetting(bucket, name))?.text();
}

/** Works like `readSetting`, but returns the whole response. */
export async function findSetting(
  bucket: string,
  name: SettingName,
): Promise<Response | undefined> {
  try {
    return await client.send({ path: pathOf(bucket), query: { [name]: "" } });
  } catch (error) {
    if (error instanceof ServerError && NOT_CONFIGURED.test(error.code)) return undefined;
    throw error;
  }
}

/** Writes a setting, or deletes it if `document` is undefined. */
export async function writeSetting(
  bucket: string,
  name: SettingName,
  document: string | undefined,
  headers: RequestHeaders = {},
): Promise<void> {
  const method = document === undefined ? "DELETE" : "PUT";
  await client.send({
    method,
    path: pathOf(bucket),
    query: { [name]: "" },
    headers,
    body: document,
  });
}

/** Returns "Enabled", "Suspended", or "" for a bucket that has never been versioned. */
export async function readVersioning(bucket: string): Promise<string> {
  return textAt(await readSetting(bucket, "versioning"), "Status");
}
