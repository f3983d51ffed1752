/** Restores one bucket from its own replication target on an S3 server. */

import { StartError } from "../../base/start_error.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import { findDefaultRetention } from "../../store/rules/object_lock.ts";
import type { OpenDestination } from "../import/import_contract.ts";
import type { ImportRun, ImportTotals } from "../import/import_store.ts";
import { RemoteAttributes } from "../import/remote_attributes.ts";
import { importBuckets, type RemoteSettings, sourceBucket } from "../import/remote_source.ts";
import { RemoteBucket, type RemoteTarget } from "../remote/remote_bucket.ts";
import { listGenerations } from "../replication/server/server_state.ts";
import { reportHiddenInBucket } from "./hidden_copies.ts";
import { restoreSink } from "./restore_sink.ts";

export interface BucketRestore {
  readonly target: RemoteTarget;
  readonly bucket: string;
  /** Reads versioning and Object Lock. The target's other settings are meant for the copy. */
  readonly readSettings: (remote: RemoteBucket) => Promise<RemoteSettings>;
}

const HIDDEN_COPIES =
  "if zs3 0.3.0 copied both a key a and a key a/b to this MinIO, and no later " +
  "release has compared the copy, a/b is not listed and not restored: copy it by name";

export async function restoreBucket(
  { target, bucket, readSettings }: BucketRestore,
  open: OpenDestination,
  run: ImportRun,
): Promise<ImportTotals> {
  const { url } = target;
  if (!isOperatorBucketName(bucket)) throw new StartError(`${bucket} is not a valid bucket name`);
  using remote = new RemoteBucket(target);
  if ((await remote.list("").next()).done) {
    throw new StartError(
      `${url} has no objects to restore: check the bucket and the prefix. If they were deleted ` +
        "from a target with versioning, run zs3 restore with --at",
    );
  }
  if ((await listGenerations(remote)).length > 0) {
    throw new StartError(
      `${url} is the copy of a whole server: use zs3 replication restore --all, or ` +
        `--from=${url.replace(/\/$/, "")}/${bucket} for only the current objects of ${bucket}`,
    );
  }
  const found = await readSettings(remote);
  const retention = findDefaultRetention(found);
  const settings = { ...found.settings, ...(retention && { lock: JSON.stringify(null) }) };
  const source = {
    ...sourceBucket(bucket, remote, { ...found, settings }, false),
    attributes: new RemoteAttributes({
      hasLock: retention !== undefined,
      hasAcls: false,
      target: found,
    }),
  };
  if (retention) run.print("the target's default retention protects the copy, and is not restored");
  run.print("the target of a single bucket has no manifest, so completeness is not verified");
  if ((await remote.features()).isMinio) run.print(HIDDEN_COPIES);
  await reportHiddenInBucket(remote, { bucket, path: "" }, run.account);
  const destination = await open();
  return await importBuckets([source], { ...destination, sink: restoreSink(destination) }, run);
}
