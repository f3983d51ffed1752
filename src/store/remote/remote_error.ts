/** A failure to copy to or from another S3 server. Its message never contains credentials. */
export class RemoteError extends Error {
  /** The server's S3 error code, or a code of this client such as "Unreachable". */
  readonly code: string;
  /**
   * Whether a retry can succeed without a change of the object. That includes failures of the whole
   * target, such as wrong credentials. A permanent error concerns a single object.
   */
  readonly isTemporary: boolean;
  /** The HTTP status, if the server responded. */
  readonly status: number | undefined;

  constructor(
    code: string,
    message: string,
    options: ErrorOptions & { readonly isTemporary?: boolean; readonly status?: number } = {},
  ) {
    super(message, options);
    this.name = "RemoteError";
    this.code = code;
    this.isTemporary = options.isTemporary ?? false;
    this.status = options.status;
  }
}

/** The codes below status 500 that describe the server, the bucket or the credentials. */
const TEMPORARY_CODES = new Set([
  "AccountProblem",
  "AllAccessDisabled",
  "AuthorizationHeaderMalformed",
  "ExpiredToken",
  "IncompleteBody",
  "InvalidAccessKeyId",
  "NoSuchBucket",
  "NoSuchUpload",
  "OperationAborted",
  "RequestTimeTooSkewed",
  "RequestTimeout",
  "XMinioAdminBucketQuotaExceeded",
]);

/** Classifies an error response. */
export function isTemporaryResponse(status: number, code: string): boolean {
  if (status === 501) return false;
  return status < 400 || status >= 500 || status === 408 || status === 429 ||
    TEMPORARY_CODES.has(code);
}

/** Resolves to undefined if the request fails permanently with one of the statuses. */
export async function unlessStatus<T>(
  statuses: readonly number[],
  request: Promise<T>,
): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    const isExpected = error instanceof RemoteError && !error.isTemporary &&
      statuses.includes(error.status ?? 0);
    if (isExpected) return undefined;
    throw error;
  }
}
