/** Turns SQLite errors into messages that help the operator repair the database. */

import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { unlessThrown } from "../errors.ts";
import { isExhausted } from "./ballast.ts";
import { diskFiles } from "./files.ts";

export interface DatabaseFile {
  readonly path: string;
  /** The name of the database in messages, such as "the catalog". */
  readonly title: string;
  /** The advice for a damaged file. It follows a colon in the message. */
  readonly remedy: string;
}

/** SQLite's messages for a corrupt file. */
const DAMAGE = ["file is not a database", "database disk image is malformed"];

/** Returns whether the error is SQLite's report of a corrupt file. */
export function isDamage(error: unknown): boolean {
  return isSqliteError(error) && DAMAGE.includes(error.message);
}

/**
 * Wraps a SQLite error in one that names the file and, if the file is corrupt, the remedy. Returns
 * other errors unchanged.
 */
export function explainDatabaseFailure(error: unknown, file: DatabaseFile): unknown {
  if (!isSqliteError(error)) return error;
  const cause = { cause: error };
  if (!isDamage(error)) {
    const reason = isExhausted(dirname(file.path))
      ? `${error.message}, and its disk is full. Free some space`
      : error.message;
    return new Error(`${file.title} ${file.path} can't be used: ${reason}`, cause);
  }
  return new Error(
    `${file.title} ${file.path} is damaged (${error.message}): ${file.remedy}`,
    cause,
  );
}

/** Works like `isDamage` for an error that was wrapped or has crossed threads, but may err. */
export function mentionsDamage(error: unknown): boolean {
  return error instanceof Error && DAMAGE.some((text) => error.message.includes(text));
}

/**
 * Returns whether damage has been found in the database. An empty file next to the database records
 * that for all threads and commands, and across restarts.
 */
export function hasDamageMarker(path: string): boolean {
  return existsSync(`${path}-damaged`);
}

/** Never throws, because a failing disk may have become read-only. */
export function setDamageMarker(path: string, isDamaged: boolean): void {
  const marker = `${path}-damaged`;
  unlessThrown(
    Error,
    () => isDamaged ? diskFiles.create(marker).close() : diskFiles.remove(marker),
  );
}

function isSqliteError(error: unknown): error is Error {
  return error instanceof Error && "code" in error && error.code === "ERR_SQLITE_ERROR";
}
