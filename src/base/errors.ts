/**
 * Defines the only error type that clients see: an S3 error code with a message. The HTTP statuses
 * are in error_codes.ts, and the XML encoding is in api/protocol/error_reply.ts.
 */

import type { ERRORS } from "./error_codes.ts";
import { compose, type Marked, type Phrase } from "./marks.ts";

export type S3ErrorCode = keyof typeof ERRORS;

export interface S3ErrorOptions {
  /** A message that replaces the code's default. It must never contain a secret. */
  readonly message?: string;
  readonly marks?: Marked["marks"];
  /** Additional XML elements of the error, such as `{ Condition: "If-None-Match" }`. */
  readonly details?: Readonly<Record<string, string>>;
  /** Additional response headers, such as `{ allow: "GET" }`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The delete marker that was found instead of the object, which the API reports in headers. */
  readonly deleteMarker?: { readonly versionId: string; readonly modifiedMs: number } | undefined;
  /** The HTTP status of an injected error, which replaces the status of its code. */
  readonly status?: number;
  readonly cause?: unknown;
}

export class S3Error extends Error {
  readonly code: S3ErrorCode;
  declare readonly marks?: Marked["marks"];
  readonly details: Readonly<Record<string, string>>;
  readonly headers: Readonly<Record<string, string>>;
  readonly deleteMarker: S3ErrorOptions["deleteMarker"];
  readonly status: number | undefined;

  constructor(code: S3ErrorCode, options: S3ErrorOptions = {}) {
    super(
      options.message ?? "",
      options.cause === undefined ? undefined : { cause: options.cause },
    );
    this.name = "S3Error";
    this.code = code;
    if (options.marks !== undefined) this.marks = options.marks;
    this.details = options.details ?? {};
    this.headers = options.headers ?? {};
    this.deleteMarker = options.deleteMarker;
    this.status = options.status;
  }
}

/** Returns InvalidArgument. `value` is sent to the client, so omit it if it may be a secret. */
export function invalidArgument(message: Phrase, name?: string, value?: string): S3Error {
  const details = {
    ...(name !== undefined && { ArgumentName: name }),
    ...(value !== undefined && { ArgumentValue: value }),
  };
  return new S3Error("InvalidArgument", { ...compose(message), details });
}

export function invalidRequest(message: Phrase): S3Error {
  return new S3Error("InvalidRequest", compose(message));
}

export function accessDenied(message: Phrase): S3Error {
  return new S3Error("AccessDenied", compose(message));
}

export function notImplemented(message: string, details: S3Error["details"] = {}): S3Error {
  return new S3Error("NotImplemented", { message, details });
}

type ErrorClass = new (...args: never[]) => Error;

/** Returns the result of `work`, or undefined if it throws an error of the class `kind`. */
export function unlessThrown<T>(kind: ErrorClass, work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof kind) return undefined;
    throw error;
  }
}

/** Returns a rejection handler that ignores errors of the class `kind`, and rethrows all others. */
export function ignoreThrown(kind: ErrorClass): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof kind)) throw error;
  };
}

/** Returns a rejection handler that ignores S3 errors with these codes, and rethrows all others. */
export function ignoreCodes(...codes: readonly S3ErrorCode[]): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof S3Error && codes.includes(error.code))) throw error;
  };
}

/** Returns an error's message, or the code of an S3Error that has none. */
export function messageOf(error: unknown): string {
  if (error instanceof S3Error) return error.message || error.code;
  return error instanceof Error ? error.message : String(error);
}
