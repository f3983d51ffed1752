/**
 * The types that describe a request's operation and its target. operations.ts lists the operations.
 */

export type Address =
  | { readonly kind: "service" }
  | { readonly kind: "bucket"; readonly bucket: string }
  | { readonly kind: "object"; readonly bucket: string; readonly key: string };

export interface ServiceOperation {
  readonly kind: "service";
  /** The S3 name of the operation, such as "ListBuckets". */
  readonly name: string;
}

export interface BucketOperation {
  readonly kind: "bucket";
  readonly name: string;
  readonly bucket: string;
}

export interface ObjectOperation {
  readonly kind: "object";
  readonly name: string;
  readonly bucket: string;
  readonly key: string;
  /** The version id, if the request names one. */
  readonly versionId?: string | undefined;
}

export type Operation = ServiceOperation | BucketOperation | ObjectOperation;

/**
 * The permission that an operation requires.
 *
 * - `list`, `listAll` (which includes versions and multipart uploads) and `read` can be made
 *   public.
 * - `inspect` reads settings and tags.
 * - `own` changes the bucket itself.
 * - `open` requires nothing, because a preflight has no credentials and a POST form is signed in
 *   its body.
 */
export type Need = "open" | "signed" | "create" | BucketNeed;
export type BucketNeed = "list" | "listAll" | "read" | "inspect" | "write" | "own";
