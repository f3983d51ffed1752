/** Verifies the records with which a restore proves that the copy of a bucket is complete. */

import { requireBucket } from "../../../store/find_object.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import { Account } from "../../../jobs/account.ts";
import { checkCompleteness } from "../../restore/sources/completeness.ts";
import { RemotePast } from "../server/remote_past.ts";
import { reasonOf } from "../sync/key_copier.ts";
import { recordLostBucket } from "../sync/lost_copies.ts";
import type { KeyFinding } from "../sync/walk.ts";
import type { OpenTarget } from "../targets/destination.ts";
import { withManifests } from "../targets/manifest_record.ts";
import { loadProgress } from "../targets/progress.ts";
import type { TargetStore } from "../targets/target_store.ts";

const KEY = "the manifest";
const LOST = "it is damaged or gone, so a restore would fail. zs3 now compares the copy and " +
  "writes a new one: verify again when zs3 replication status shows it as current";

/** Starts a comparison after a loss, which ends with a new manifest. Throws during an outage. */
export async function verifyManifest(
  { store, bucket, target, destination }: OpenTarget,
  targets: TargetStore,
): Promise<KeyFinding[]> {
  if (destination.kind !== "server" || target.serverTargetId === undefined) return [];
  // A copy that starts again, as on an emptied target, is about to replace its manifest.
  if ((await loadProgress(store, bucket, target)).isBehind) return [];
  const info = await requireBucket(store, bucket);
  const [saved] = await withManifests(store, target.serverTargetId, [{ info, hasObjects: true }]);
  try {
    const isIntact = await destination.usePast(async (storage) => {
      if (saved?.manifest === undefined || !(storage instanceof RemotePast)) return true;
      const { root } = storage.folder.place;
      const account = new Account();
      const reader = { isComplete: await storage.folder.isComplete() };
      const copy = { root, reader, bucket: saved, isOwn: true } as const;
      await checkCompleteness({ ...copy, scope: "manifest" }, account);
      return reader.isComplete && account.exitCode === 0;
    });
    if (isIntact) return [];
  } catch (error) {
    if (!(error instanceof RemoteError) || error.isRetryable) throw error;
    return [{ key: KEY, kind: "unverified", reason: reasonOf(error) }];
  }
  await recordLostBucket(store, targets, bucket, target.url);
  return [{ key: KEY, kind: "missing", reason: LOST }];
}
