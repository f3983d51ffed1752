/** Creates the errors with which most requests are refused. */

import { S3Error } from "../../base/errors.ts";

/** Returns InvalidArgument. `value` is sent to the client, so omit it if it may be a secret. */
export function invalidArgument(message: string, name?: string, value?: string): S3Error {
  const details = {
    ...(name !== undefined && { ArgumentName: name }),
    ...(value !== undefined && { ArgumentValue: value }),
  };
  return new S3Error("InvalidArgument", { message, details });
}

export function invalidRequest(message: string): S3Error {
  return new S3Error("InvalidRequest", { message });
}

export function accessDenied(message: string): S3Error {
  return new S3Error("AccessDenied", { message });
}

export function notImplemented(message: string, details: S3Error["details"] = {}): S3Error {
  return new S3Error("NotImplemented", { message, details });
}

/**
 * Parses an integer from 0 to 2^31 - 1. Returns `otherwise` if the string is missing or empty.
 * Throws InvalidArgument.
 */
export function parseCount(name: string, text: string | undefined, otherwise: number): number {
  if (text === undefined || text === "") return otherwise;
  const count = /^\d{1,10}$/.test(text) ? Number(text) : Infinity;
  if (count <= 0x7fffffff) return count;
  throw invalidArgument(`Provided ${name} not an integer or within integer range`, name, text);
}
