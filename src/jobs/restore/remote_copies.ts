/** Presents the two kinds of S3 target as sources of `zs3 restore`. */

import { startReadAhead } from "../remote/read_ahead.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import type { BucketId } from "../replication/past/past_storage.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import { readRetainedVersions } from "../remote/retained_versions.ts";
import { openRemotePast } from "../replication/server/remote_past.ts";
import type { SavedBucket } from "../replication/server/server_state.ts";
import type { ServerTarget } from "../replication/server/server_target.ts";
import { checkCompleteness } from "./completeness.ts";
import { reportHiddenInBucket } from "./hidden_copies.ts";
import type { Selection, UseCopy } from "./restore_contract.ts";

export interface ServerCopy {
  /** A client that only this restore uses, because it is redirected to retained versions. */
  readonly root: RemoteBucket;
  /** The place of the bucket's ordinary copies. It shares the retained versions of `root`. */
  readonly remote: RemoteBucket;
  readonly bucket: SavedBucket;
  readonly options: Pick<ServerTarget, "keepMs" | "copiesDeletions">;
  /** The time of the saved state that describes the bucket, unless a running server does. */
  readonly savedMs?: number;
}

export async function readServerCopy(
  { root, remote, bucket, savedMs, options: { keepMs, copiesDeletions } }: ServerCopy,
  { path, atMs = Infinity }: Selection,
  use: UseCopy,
): Promise<void> {
  const source = await openSource(root, remote, bucket, atMs, Boolean(keepMs));
  const expected = { root, buckets: [bucket], path, atMs, savedMs, copiesDeletions };
  await use(
    source,
    (account) => checkCompleteness({ ...expected, openBucket: () => remote }, account),
  );
}

/** Reads the target of a single bucket, which has no manifest. Its only past is its versions. */
export async function readBucketCopy(
  remote: RemoteBucket,
  selection: Selection,
  use: UseCopy,
): Promise<void> {
  const { bucket: name, atMs = Infinity } = selection;
  const source = await openSource(remote, remote, { info: { name, createdMs: 0 } }, atMs, false);
  await use({ ...source, isComplete: true }, async (account) => {
    await reportHiddenInBucket(remote, selection, account);
    account.add("notVerified", name, "the copy has no manifest, so completeness is not verified");
    return undefined;
  });
}

async function openSource(
  root: RemoteBucket,
  remote: RemoteBucket,
  { info, manifest }: Pick<SavedBucket, "manifest"> & { readonly info: BucketId },
  atMs: number,
  keepsPast: boolean,
): Promise<PastSource> {
  const retained = await readRetainedVersions(root, atMs);
  if (retained) retained.keepsPast = keepsPast;
  startReadAhead(root.client);
  const source = await openRemotePast(root, remote, info, manifest);
  return retained && !keepsPast ? { ...source, reachMs: atMs } : source;
}
