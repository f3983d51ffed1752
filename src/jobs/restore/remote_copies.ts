/** Presents the two kinds of S3 target as sources of `zs3 restore`. */

import type { BucketInfo } from "../../store/object_store.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { readRetainedVersions } from "../remote/retained_versions.ts";
import { checkCompleteness } from "../replication/server/completeness.ts";
import { openRemotePast } from "../replication/server/remote_past.ts";
import type { SavedBucket } from "../replication/server/server_state.ts";
import type { ServerTarget } from "../replication/server/server_target.ts";
import { isSelected } from "./folder_restore.ts";
import { reportHiddenCopies } from "./hidden_copies.ts";
import type { Selection, UseCopy } from "./restore_contract.ts";

export interface ServerCopy {
  /** A client that only this restore uses, because it is redirected to retained versions. */
  readonly root: RemoteBucket;
  /** The place of the bucket's ordinary copies, which shares with `root`. */
  readonly remote: RemoteBucket;
  readonly bucket: SavedBucket;
  readonly options: Pick<ServerTarget, "keepMs" | "copiesDeletions">;
}

export async function readServerCopy(
  { root, remote, bucket, options: { keepMs, copiesDeletions } }: ServerCopy,
  { path, atMs = Infinity }: Selection,
  use: UseCopy,
): Promise<void> {
  // The report already names a copy that does not reach the time, and the time of the manifest.
  const print = (): void => {};
  const retained = await readRetainedVersions(root, atMs, print);
  if (retained) retained.keepsPast = Boolean(keepMs);
  const source = await openRemotePast(root, remote, bucket.info);
  const covers = (key: string): boolean => isSelected(path, key);
  const expected = { root, buckets: [bucket], prefix: path, covers, atMs, copiesDeletions };
  await use(
    retained && !keepMs ? { ...source, reachMs: atMs } : source,
    async (account) => {
      await reportHiddenCopies(expected, account);
      return await checkCompleteness({ ...expected, openBucket: () => remote }, { account, print });
    },
  );
}

/** Reads the target of a single bucket, which has neither a past nor a manifest. */
export async function readBucketCopy(
  remote: RemoteBucket,
  bucket: Pick<BucketInfo, "name" | "createdMs">,
  use: UseCopy,
): Promise<void> {
  await use({ ...await openRemotePast(remote, remote, bucket), isComplete: true }, (account) => {
    const reason = "the copy has no manifest, so completeness is not verified";
    return Promise.resolve(void account.add("notVerified", bucket.name, reason));
  });
}
