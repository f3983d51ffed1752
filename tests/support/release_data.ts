/** The conventions that fixtures/write_release.ts and the tests of its archives share. */

/**
 * Each archive holds a data directory, `data`, and the result of `describeWithSettings` in
 * `served.json`. A replication target's URL is part of the stored data, so its port is fixed. These
 * ports are outside the ephemeral range and the range of `findFreePorts`.
 */
export const RELEASE_DEPLOYMENTS = {
  standalone: { flags: [], targetPort: 19_301 },
  node: { flags: ["--distributed", "--discovery=off"], targetPort: 19_302 },
  postgres: { flags: ["--distributed", "--discovery=off"], targetPort: 19_303 },
} as const;

export const RELEASE_ENVIRONMENT = {
  ZS3_UPLOAD_MAX_AGE: "3650d",
  ZS3_ENCRYPTION_KEYS: `fixture:${new Uint8Array(32).fill(1).toBase64()}`,
};

/** The secret key of the user `ann`, who may only read, and of her service account `app`. */
export const USER_SECRET = "their-secret";
