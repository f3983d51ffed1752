/**
 * A restore without a time trusts the nearest complete copy, so that it never waits for a provider.
 * That copy knows nothing of the files that were lost before its past begins.
 */

import { compose, type Marked, markTime } from "../../base/marks.ts";
import { shell } from "../../base/shell.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import type { Copy } from "../../copies/restore/sources/source.ts";

/** Returns a remark that names another copy which may have such files. */
export function suggestOtherCopy(
  [nearest]: readonly Copy[],
  reports: readonly TargetReport[],
): Marked | undefined {
  const since = reports.find(({ url }) => url === nearest?.url)?.past?.reachesBackTo;
  if (!nearest || !since) return undefined;
  // Two copies with the same --keep expire at different hours, which is no reason for a remark.
  const longer = reports.find(({ past, keepMs = 0 }) =>
    past?.objects && past.reachesBackTo && past.reachesBackTo < since &&
    Date.now() - keepMs < Date.parse(since)
  );
  return longer &&
    compose(
      `${nearest.url} reaches back only to `,
      markTime(since),
      shell`. For files that were lost earlier, add --from=${longer.url}`,
    );
}
