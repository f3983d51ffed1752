/** Imports MinIO's users, groups and policies as part of `zs3 import`. */

import { systemRandom } from "../../base/async/clock.ts";
import type { Config } from "../../server/config/config.ts";
import { S3Error } from "../../base/errors.ts";
import { openIdentities } from "../../api/iam/identity_services.ts";
import type { Log } from "../../base/log.ts";
import type { ImportRun } from "../../jobs/import/import_store.ts";
import type { Layout } from "../../jobs/minio_drives/layout.ts";
import { compareUsers } from "../import/minio/compare_users.ts";
import { readUsers } from "../import/minio/users.ts";
import { mergeUsers } from "../import/minio/merge_users.ts";
import type { ObjectStore } from "../../store/object_store.ts";
import { count } from "../../base/quantities.ts";
import { StartError } from "../../base/start_error.ts";

export type ImportUsersConfig = Pick<Config, "keyPairs" | "encryptionKeys" | "cluster">;

/** Throws StartError if the store already has users whose secret keys cannot be decrypted. */
export async function importUsers(
  layout: Layout,
  store: ObjectStore,
  { keyPairs, encryptionKeys, cluster }: ImportUsersConfig,
  log: Log,
  { account, print, deletes }: Omit<ImportRun, "bar">,
): Promise<void> {
  const found = await readUsers(layout, { keyPairs, encryptionKeys }, account);
  const { users, groups, accounts, policies, sessionCount } = found;
  if (sessionCount > 0) {
    print(
      `skipped the temporary credentials of ${
        count(sessionCount, "session")
      }: clients must request new ones`,
    );
  }
  if (users.length + groups.length + accounts.length + policies.size === 0 && !deletes) return;
  const clusterSecret = cluster?.clusterSecret;
  const identities = openIdentities({ store, pairs: keyPairs, clusterSecret, log });
  const given = { random: systemRandom, nowMs: Date.now() };
  try {
    await identities.change((draft, dataKey) =>
      mergeUsers(found, { ...given, identities: draft, dataKey }, deletes)
    );
  } catch (error) {
    if (!(error instanceof S3Error && error.code === "ServiceFailure")) throw error;
    throw new StartError(
      "the existing users' secret keys are encrypted with the administrator's secret key: set ZS3_ACCESS_KEY and ZS3_SECRET_KEY",
      { cause: error },
    );
  }
  compareUsers(found, (await identities.current()).identities, account, "failed");
  print(
    `imported ${count(users.length, "user")}, ${count(groups.length, "group")} and ` +
      count(accounts.length, "service account"),
  );
}
