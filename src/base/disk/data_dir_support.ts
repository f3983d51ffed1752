/** Explains why SQLite cannot work in a data directory, which it reports only as an I/O error. */

import { StartError } from "../start_error.ts";
import { findMissingFeature } from "./catalog_support.ts";
import type { Files } from "./files.ts";

/**
 * Returns an error that names the missing feature of the file system, if that is why a database
 * could not be opened. Returns undefined for any other failure.
 */
export async function findUnsupportedError(
  error: unknown,
  files: Files,
  dataDir: string,
): Promise<StartError | undefined> {
  if (!(error instanceof Error) || !error.message.endsWith("disk I/O error")) return undefined;
  const reason = await findUnsupportedReason(files, dataDir);
  return reason === undefined ? undefined : new StartError(reason, { cause: error });
}

/** Tries a temporary database. Returns undefined if it works, or if it fails for another reason. */
export async function findUnsupportedReason(
  files: Files,
  folder: string,
): Promise<string | undefined> {
  const probe = `${folder}/.zs3-probe-${crypto.randomUUID()}`;
  const missing = await findMissingFeature(files, probe).catch(() => undefined);
  return missing && `${folder} cannot hold a data directory, because ${missing}`;
}
