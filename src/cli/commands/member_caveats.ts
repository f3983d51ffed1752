/** Words what a new member can read besides the present files of their folders. */

import type { Reach } from "../../api/admin/past_endpoints.ts";
import type { Config } from "../../server/config/config.ts";
import { callAdminEndpoint, readFromS3 } from "./admin_client.ts";

const READS_PAST =
  "the user can also read files that were deleted from these folders, or moved away by hand";
const ERASING = "to remove those from the copies, run `zs3 replication erase BUCKET/PATH`";

/** A terminal gets only the lines that apply. Scripts get both, as does anyone after an error. */
export async function listMemberCaveats(config: Config, isTerminal: boolean): Promise<string[]> {
  if (!isTerminal) return [READS_PAST, ERASING];
  const buckets = new Set(config.memberFolders.map(({ bucket }) => bucket));
  let hasVersions = false;
  try {
    for (const bucket of buckets) {
      const path = `/_zs3/restore/reach?${new URLSearchParams({ bucket, path: "" })}`;
      if ((await callAdminEndpoint<Reach>(config, "GET", path)).hasCopies) {
        return [READS_PAST, ERASING];
      }
      hasVersions ||= (await readFromS3(config, `/${bucket}?versioning=`)).includes("<Status>");
    }
  } catch {
    // The user exists by now, so the command must not fail.
    return [READS_PAST, ERASING];
  }
  return hasVersions ? [READS_PAST] : [];
}
