/** Parses MINIO_DEFAULT_BUCKETS, with which Bitnami's image creates buckets. */

import { isOperatorBucketName } from "../../../store/names.ts";
import type { BucketSpec } from "../flags/bucket_specs.ts";
import type { Environment } from "../flags/flag.ts";
import { UsageError } from "../usage_error.ts";
import { findMinioValue } from "./variables.ts";

const ACCESS = ["none", "download", "upload", "public"] as const;

/** Throws UsageError for an invalid name or access. */
export function parseDefaultBuckets(environment: Environment): BucketSpec[] {
  const entries = findMinioValue("MINIO_DEFAULT_BUCKETS", environment)?.match(/[^,;\s]+/g) ?? [];
  return entries.map((entry) => {
    const [name = "", word, ...rest] = entry.split(":");
    const initialAccess = !word || word === "private"
      ? "none"
      : ACCESS.find((known) => known === word);
    if (isOperatorBucketName(name) && initialAccess !== undefined && rest.length === 0) {
      return { name, isPublic: false, initialAccess };
    }
    throw new UsageError(
      `MINIO_DEFAULT_BUCKETS must be a list of NAME[:${ACCESS.join("|")}], but has ${
        JSON.stringify(entry)
      }`,
    );
  });
}
