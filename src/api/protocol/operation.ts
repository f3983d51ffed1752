/**
 * The types that describe a request's operation and its target. operations.ts lists the operations.
 */

export type Address =
  | { readonly kind: "service" }
  | { readonly kind: "bucket"; readonly bucket: string }
  | { readonly kind: "object"; readonly bucket: string; readonly key: string };

/** An address with the S3 name of its operation, such as "ListBuckets". */
type Named<Kind> = Extract<Address, { kind: Kind }> & { readonly name: string };

export type ServiceOperation = Named<"service">;

export type BucketOperation = Named<"bucket">;

export interface ObjectOperation extends Named<"object"> {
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
