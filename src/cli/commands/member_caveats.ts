/** Words what a new member can read besides the present files of their folders. */

import type { Config } from "../../server/config/config.ts";
import { readFromS3 } from "./admin_client.ts";

const READS_VERSIONS =
  "the user can also read the noncurrent versions in these folders, including deleted files";

export async function listMemberCaveats(config: Config): Promise<string[]> {
  for (const bucket of new Set(config.memberFolders.map(({ bucket }) => bucket))) {
    // The user exists by now, so the command must not fail.
    const versioning = await readFromS3(config, `/${bucket}?versioning=`).catch(() => undefined);
    if (versioning?.includes("<Status>") !== false) return [READS_VERSIONS];
  }
  return [];
}
