/** Builds the policies that allow anonymous access, as for `--buckets=name:public`. */

/** The kinds of access that `mc anonymous set` grants. "public" combines the other two. */
export type AnonymousAccess = "download" | "upload" | "public";

export const READS = { bucket: ["s3:ListBucket"], objects: ["s3:GetObject"] };
export const WRITES = {
  bucket: ["s3:ListBucketMultipartUploads"],
  objects: [
    "s3:AbortMultipartUpload",
    "s3:DeleteObject",
    "s3:ListMultipartUploadParts",
    "s3:PutObject",
  ],
};

/**
 * Returns the exact statements that mc recognizes as this kind of access, so that mc can also
 * remove them to make the bucket private.
 */
export function publicPolicy(bucket: string, access: AnonymousAccess = "download"): string {
  const Effect = "Allow";
  const Principal = { AWS: ["*"] };
  const arn = `arn:aws:s3:::${bucket}`;
  const granted = { download: [READS], upload: [WRITES], public: [READS, WRITES] }[access];
  const listing = ["s3:GetBucketLocation", ...granted.flatMap(({ bucket }) => bucket)];
  return JSON.stringify({
    Version: "2012-10-17",
    Statement: [
      { Effect, Principal, Action: listing, Resource: [arn] },
      {
        Effect,
        Principal,
        Action: granted.flatMap(({ objects }) => objects),
        Resource: [`${arn}/*`],
      },
    ],
  });
}
