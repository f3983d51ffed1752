/** Reads and writes bucket settings. S3 exposes each setting as a separate document. */

import { client, pathOf } from "./client.ts";
import { ServerError } from "./server_error.ts";
import { textAt } from "./xml.ts";

/** The name of a setting's subresource in the query string. */
export type SettingName =
  | "acl"
  | "cors"
  | "encryption"
  | "lifecycle"
  | "notification"
  | "object-lock"
  | "policy"
  | "policyStatus"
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
  try {
    const reply = await client.send({ path: pathOf(bucket), query: { [name]: "" } });
    return await reply.text();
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
): Promise<void> {
  const method = document === undefined ? "DELETE" : "PUT";
  await client.send({ method, path: pathOf(bucket), query: { [name]: "" }, body: document });
}

export interface QuotaSetting {
  /** The limit, or 0 if there is none. */
  readonly bytes: number;
  readonly whenFull: string;
  /** The expiry of unused objects as the server wrote it, or "" if there is none. */
  readonly unusedSeconds: string;
}

export function quotaOf(document: string | undefined): QuotaSetting {
  const bytes = Number(textAt(document, "StorageQuota"));
  const whenFull = textAt(document, "WhenFull") || "refuse";
  return { bytes, whenFull, unusedSeconds: textAt(document, "UnusedSeconds") };
}

/** Returns "Enabled", "Suspended", or "" for a bucket that has never been versioned. */
export async function readVersioning(bucket: string): Promise<string> {
  return textAt(await readSetting(bucket, "versioning"), "Status");
}
