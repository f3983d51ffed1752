/**
 * Decides which rules of a production server `zs3 localstack` relaxes. Its clients name keys,
 * queues, roles and accounts that exist only in production, so it accepts and returns them. A
 * request that S3 would refuse in any account is still refused.
 *
 * Three more places follow from this: `OPEN_KEYRING` turns off signatures and access control,
 * ../s3/emulator has the operations that differ, and ../localstack has the host names and routes.
 */

/** The settings of `zs3 localstack` that affect requests. */
export interface EmulatorSettings {
  /** The patterns of further origins that may use a bucket without CORS rules. */
  readonly origins: readonly string[];
  /** Whether a bucket's CORS rules are only stored, so that `origins` apply to every bucket. */
  readonly ignoresBucketCors: boolean;
}

export interface EmulatorContext {
  readonly settings: { readonly localstack?: EmulatorSettings | undefined };
}

/**
 * Returns whether the server is `zs3 localstack`, where these rules differ:
 * - A KMS key id is a label, instead of the name of a master key.
 * - Objects in GLACIER and DEEP_ARCHIVE keep their class, and need RestoreObject.
 * - Lifecycle transitions are stored, although they never happen.
 * - The operations of ../s3/emulator replace the ordinary ones.
 */
export function isEmulator({ settings }: EmulatorContext): boolean {
  return settings.localstack !== undefined;
}
