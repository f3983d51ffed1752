/** Classifies the errors of the database and its driver. */

import { S3Error } from "../../../base/errors.ts";

/**
 * The error for a change that was not applied, usually because of a concurrent write. The caller
 * must read the rows again and retry.
 */
export class Conflict extends Error {
  override readonly name = "Conflict";
}

// https://www.postgresql.org/docs/current/errcodes-appendix.html
/**
 * The codes of a conflict: a serialization failure, a deadlock, a row, table or type that another
 * node has just created, and the not-null violation that `allOrNone` provokes.
 */
const CONFLICT = /^(?:40001|40P01|23505|42P07|42710|23502)$/;
/** The codes of a connection that was refused or terminated by the server. */
const BROKEN = /^(?:08|57P|25P0[34])/;
/** The codes of a server that is out of disk space, memory or time. Nothing was changed. */
const EXHAUSTED = /^(?:53|58|55P03|57014)/;
/**
 * The database was reconfigured after the startup check: it is read-only, or a privilege, table,
 * replica identity or prepared statement is missing. Nothing was changed. Many settings are read
 * only at login, so the connection is replaced.
 */
const RECONFIGURED = /^(?:25006|42501|42P01|3F000|55000|26000|42P05)$/;

/** Returns whether the connection broke. Driver and socket errors have no SQLSTATE. */
export function isBroken(error: unknown): boolean {
  const code = codeOf(error);
  return code === undefined || BROKEN.test(code);
}

/** Returns whether the connection must not be used again. */
export function isUnusable(error: unknown): boolean {
  return isBroken(error) || RECONFIGURED.test(codeOf(error) ?? "");
}

export function isTemporary(error: unknown): boolean {
  return isUnusable(error) || EXHAUSTED.test(codeOf(error) ?? "");
}

export function translateError(error: unknown): unknown {
  if (CONFLICT.test(codeOf(error) ?? "")) {
    return new Conflict("the rows were changed concurrently", { cause: error });
  }
  return isTemporary(error) ? unavailable(error) : error;
}

/** Returns the SQLSTATE of an error that the database reported. */
function codeOf(error: unknown): string | undefined {
  const isDatabaseError = error instanceof Error && "severity" in error && "code" in error;
  return isDatabaseError ? String(error.code) : undefined;
}

function unavailable(cause: unknown): S3Error {
  return new S3Error("ServiceUnavailable", {
    message:
      "The database of this cluster can't be reached, or takes no changes. Please try again.",
    cause,
  });
}
