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

/** The SQS queue for which the event of the object `plain/announced` is still waiting. */
export const QUEUE_ARN = "arn:aws:sqs:us-east-1:000000000000:jobs";

/** The secret key of the user `ann`, who may only read, and of her service account `app`. */
export const USER_SECRET = "their-secret";

/**
 * The place of the archive `disks`. The paths of mirrors, served folders and block disks are part
 * of the stored data, so the archive must be extracted where it was written.
 */
export const DISKS_ROOT = "/tmp/zs3-released-disks";

/** The options of the three servers in the archive `disks`. */
export const DISKS_SERVERS = {
  home: {
    dataDir: `${DISKS_ROOT}/home`,
    flags: [`--buckets=folder:dir=${DISKS_ROOT}/folder`],
    environment: RELEASE_ENVIRONMENT,
  },
  offsite: { dataDir: `${DISKS_ROOT}/offsite`, flags: ["--port=19304", "--buckets=copy"] },
  node: {
    dataDir: `${DISKS_ROOT}/node`,
    flags: [...RELEASE_DEPLOYMENTS.node.flags, `--block-dirs=${DISKS_ROOT}/a,${DISKS_ROOT}/b`],
    environment: RELEASE_ENVIRONMENT,
  },
} as const;

export const REMOTE_KEYS = ["--remote-access-key=minioadmin", "--remote-secret-key=minioadmin"];

/** Returns the options of a peer in the archive `family`, which shares the place of `disks`. */
export function familyNode(index: number) {
  const flags = [...RELEASE_DEPLOYMENTS.node.flags, "--replicas=1", `--port=${19_305 + index}`];
  if (index > 0) flags.push("--bootstrap=127.0.0.1:19305");
  return { dataDir: `${DISKS_ROOT}/peer${index}`, flags, environment: RELEASE_ENVIRONMENT };
}

/** The name and password of the member in the archive `family`. */
export const MEMBER = { accessKeyId: "ben", secretKey: "seven blue lanterns" };

/** The files in the archive `accident` that requests deleted, and those that they overwrote. */
export const ACCIDENT = {
  requested: Array.from({ length: 30 }, (_, n) => `deleted ${n}`),
  overwritten: Array.from({ length: 10 }, (_, n) => `overwritten ${n}`),
};
