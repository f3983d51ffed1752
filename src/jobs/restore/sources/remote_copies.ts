/** Presents the two kinds of S3 target as sources of `zs3 restore`. */

import { checkCompleteness } from "./completeness.ts";
import { reportHiddenInBucket } from "./hidden_copies.ts";
import { startReadAhead } from "../../remote/read_ahead.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import { readRetainedVersions, type RetainedVersions } from "../../remote/retained_versions.ts";
import type { SavedBucket } from "../../replication/format/server_state.ts";
import { openRemotePast } from "../../replication/server/remote_past.ts";
import type { ServerTarget } from "../../replication/targets/server_target.ts";
import type { Selection } from "../plan/restore_contract.ts";
import type { CheckedReader } from "./source.ts";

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

/** The caller has redirected `root` to the versions that the target retains, if it has any. */
export async function openServerCopy(
  copy: ServerCopy,
  { path, atMs }: Selection,
  retained: RetainedVersions | undefined,
): Promise<CheckedReader> {
  const { root, remote, bucket: { info, manifest }, options: { keepMs, copiesDeletions } } = copy;
  if (retained) retained.keepsPast = Boolean(keepMs);
  startReadAhead(root.client);
  const reader = await openRemotePast(
    root,
    remote,
    info,
    manifest,
    retained && !keepMs ? atMs : undefined,
  );
  const expected = { ...copy, reader, path, atMs, copiesDeletions };
  return { ...reader, check: (account) => checkCompleteness(expected, account) };
}

/** Opens the target of a single bucket, which has no manifest. Its only past is its versions. */
export async function openBucketCopy(
  remote: RemoteBucket,
  selection: Selection,
): Promise<CheckedReader> {
  const { bucket: name, atMs = Infinity } = selection;
  const retainedMs = await readRetainedVersions(remote, atMs) && atMs;
  startReadAhead(remote.client);
  return {
    ...await openRemotePast(remote, remote, { name, createdMs: 0 }, undefined, retainedMs),
    isComplete: true,
    async check(account) {
      await reportHiddenInBucket(remote, selection, account);
      account.add("notVerified", name, "the copy has no manifest, so completeness is not verified");
      return undefined;
    },
  };
}
