/** Describes the bucket that the S3 target of a single bucket restores. */

import { StartError } from "../../base/start_error.ts";
import { findDefaultRetention } from "../../store/rules/object_lock.ts";
import type { ImportRun } from "../../copies/import/import_report.ts";
import { newBucket } from "../../copies/import/remote_source.ts";
import type { RemoteBucket } from "../../copies/remote/remote_bucket.ts";
import type { CopiedBucket } from "../../copies/restore/restore_buckets.ts";
import { RETURNS_REMOVED } from "../../copies/restore/plan/restore_contract.ts";
import { openWholeBucketCopy } from "../../copies/restore/sources/remote_copies.ts";
import { readStorageSettings } from "./remote_settings.ts";

/** Prints the limits of such a target. Throws StartError if the target is empty. */
export async function describeBucketCopy(
  remote: RemoteBucket,
  url: string,
  name: string,
  { account, print }: ImportRun,
): Promise<CopiedBucket> {
  if ((await remote.list("").next()).done) {
    throw new StartError(
      `${url} has no objects to restore: check the bucket and the prefix. If they were deleted ` +
        "from a target with versioning, run zs3 restore with --at",
    );
  }
  // The target's other settings are meant for the copy.
  const found = await readStorageSettings(remote, account);
  const retention = findDefaultRetention(found);
  const settings = { ...found.settings, ...(retention && { lock: JSON.stringify(null) }) };
  if (retention) print("the target's default retention protects the copy, and is not restored");
  print(
    `${RETURNS_REMOVED}. It has no manifest, so completeness is not verified`,
  );
  const open = () => openWholeBucketCopy(remote, name, found);
  return { info: newBucket(name, { ...found, settings }), copy: { url, open } };
}
