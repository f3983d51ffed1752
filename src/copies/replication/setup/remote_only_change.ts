/** Finds out whether a copy on S3 is ahead of the mirror from which a server was restored. */

import { findObject } from "../../../store/find_object.ts";
import { IDENTITIES_KEY, SYSTEM_BUCKET } from "../../../store/names.ts";
import type { Store } from "../../../store/store.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { StateSecrets } from "../format/server_state.ts";
import { findCompleteMs } from "../mirror/complete_times.ts";
import { compareUsers, findNewestState } from "./take_over.ts";
import { listRemoteDifferences } from "../server/remote_differences.ts";

export interface Comparison {
  /** The restored server. */
  readonly store: Store<unknown>;
  readonly mirror: Store<unknown>;
  /** The mirror's path. */
  readonly from: string;
  readonly root: RemoteBucket;
  readonly openBucket: (name: string) => Promise<RemoteBucket>;
  readonly secrets: StateSecrets;
}

/** Returns an example of what only the copy has, and received after the mirror. */
export async function findRemoteOnlyChange(comparison: Comparison): Promise<string | undefined> {
  const { store, mirror, from, root, secrets } = comparison;
  const state = await findNewestState(root, secrets);
  if (state === undefined) return undefined;
  const mirrored = await mirror.listBuckets();
  const users = await findObject(mirror, { bucket: SYSTEM_BUCKET, key: IDENTITIES_KEY });
  const mirroredMs = mirrored.reduce(
    (latestMs, { name }) => Math.max(latestMs, findCompleteMs(from, name) ?? 0),
    users?.modifiedMs ?? 0,
  );
  if (state.savedMs > mirroredMs && (await compareUsers(store, state)).length > 0) {
    return "the users";
  }
  for (const { info: copied, hasObjects } of state.buckets) {
    const { name, createdMs } = copied;
    if (!hasObjects) continue;
    const local = await store.findBucket(name);
    if (createdMs > (local?.createdMs ?? mirroredMs)) return `the bucket ${name}`;
    const completeMs = findCompleteMs(from, name);
    if (local === undefined || completeMs === undefined) continue;
    using remote = await comparison.openBucket(name);
    const sides = { store, local, copied, root, remote, trustsListing: true };
    for await (const { key, kind, reason, laterMs = 0 } of listRemoteDifferences(sides)) {
      if (kind === "unknown") throw new Error(`${name}/${key} cannot be compared: ${reason}`);
      if (laterMs > completeMs) return `${name}/${key}`;
    }
  }
  return undefined;
}
