/**
 * Reports the copies that delete markers hide on a versioned target. A manifest cannot reveal those
 * that were written after it, and may be hidden itself.
 */

import type { Account } from "../account.ts";
import { originOf } from "../remote/marker.ts";
import { findRetainedVersions } from "../remote/retained_versions.ts";
import type { CompletenessOptions } from "../replication/server/completeness.ts";
import { HistoryFolder } from "../replication/server/history_folder.ts";
import { existingVersions, isSaved } from "../replication/server/key_history.ts";

/** The resolution of the times in most listings. */
const LISTING_STEP_MS = 1000;

export async function reportHiddenCopies(
  options: Omit<CompletenessOptions, "openBucket">,
  account: Account,
): Promise<void> {
  const { root, buckets, prefix = "", covers = () => true, atMs = Infinity } = options;
  // A restore with a time reads behind the markers, and replicated deletions create them too.
  if (atMs !== Infinity || options.copiesDeletions) return;
  const retained = await findRetainedVersions(root, atMs, () => {});
  if (retained === undefined) return;
  for (const { info, manifest } of buckets.filter(({ hasObjects }) => hasObjects)) {
    const histories = new HistoryFolder(root, info.name, originOf(info));
    for await (const { key: name, hiddenMs } of retained.listHidden(`${info.name}/${prefix}`)) {
      const key = name.slice(info.name.length + 1);
      if (!covers(key) || hiddenMs + LISTING_STEP_MS <= (manifest?.timeMs ?? info.createdMs)) {
        continue;
      }
      if (!await needsCopy(histories, key)) continue;
      const at = new Date(hiddenMs - 1).toISOString();
      account.add("failed", name, `a delete marker on the target hides its copy: try --at=${at}`);
    }
  }
}

/** Returns false if the key's history records its deletion, or has its content. */
async function needsCopy(histories: HistoryFolder, key: string): Promise<boolean> {
  const history = await histories.find(key);
  if (typeof history !== "object") return true;
  const [newest] = existingVersions(history);
  return newest === undefined
    ? history.deletedMs === undefined
    : newest.kind === "object" && !isSaved(newest);
}
