/**
 * Defines server-side encryption as it is requested and as it is stored in object metadata. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/serv-side-encryption.html
 */

/**
 * The name in `alias/aws/s3`, AWS's own key for S3, which stands for the newest master key. No
 * master key can have a slash in its name.
 */
export const DEFAULT_KEY_NAME = "aws/s3";

/** The encryption requested for a new object. */
export type EncryptionRequest =
  | { readonly kind: "AES256"; readonly usesBucketKey?: true }
  | {
    readonly kind: "aws:kms";
    /** The name of the master key, which defaults to the newest one. */
    readonly keyName?: string;
    /** The ARN by which the client has named that key. */
    readonly keyArn?: string;
    /** A KMS key id that is only stored and reported. */
    readonly keyLabel?: string;
    /** The client's encryption context. It is stored, but not used in the encryption. */
    readonly context?: string;
    readonly usesBucketKey?: true;
    /** Marks the request of `--auto-encryption`, which yields to the bucket's default. */
    readonly isServerDefault?: true;
  }
  | { readonly kind: "customer"; readonly key: CustomerKey };

/** An SSE-C key, which the client sends with each request. It is never stored. */
export interface CustomerKey {
  /** The 32 key bytes. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The MD5 of the key, in base64. */
  readonly md5: string;
}

export interface Encryption {
  readonly kind: EncryptionRequest["kind"];
  /** The name of the master key, or the MD5 of the SSE-C key. */
  readonly keyId: string;
  /** The object's data key in base64, encrypted with the key that `keyId` identifies. */
  readonly wrappedKey: string;
  /** The KMS key id that responses report in place of `keyId`. */
  readonly keyLabel?: string;
  /** The ARN by which the client has named the master key. `zs3 rekey` does not update it. */
  readonly keyArn?: string | undefined;
  readonly context?: string;
  readonly usesBucketKey?: true;
  /** The sizes and ETags of an object. They are absent for an incomplete multipart upload. */
  readonly bytes?: {
    readonly plain: BytesInfo;
    /** The size and ETag of the ciphertext, which the index compares with the file on disk. */
    readonly stored: BytesInfo;
    /** The parts of a multipart object, as runs of consecutive parts of equal size. */
    readonly parts?: readonly (readonly [first: number, count: number, size: number])[];
  };
}

export interface BytesInfo {
  readonly size: number;
  readonly etag: string;
}
