/** `zs3 import` from MinIO's drives. */

import type { DeploymentKind } from "../../../server/deployments/deployment.ts";
import { importStore } from "../../../jobs/import/import_store.ts";
import { importUsers } from "../../commands/import_users.ts";
import { ProgressBar } from "../../../base/progress_bar.ts";
import { storeSink } from "../../../jobs/import/store_sink.ts";
import type { Transfer } from "../../print.ts";
import { MinioDir } from "./minio_dir.ts";
import { openLayout } from "./open_minio.ts";
import { importReplication } from "./replication.ts";
import { findLostSettings } from "./server_settings.ts";

/** Returns the exit code. */
export async function importMinio(
  drives: readonly string[],
  kind: DeploymentKind,
  { config, log, print }: Transfer,
): Promise<number> {
  const layout = await openLayout(drives, config, print);
  // These notes are not failures, because the settings can still be given to the server.
  for (const note of await findLostSettings(layout, config)) print(note);
  await using target = await kind.openOffline(config, log);
  const { store } = target;
  const source = new MinioDir(layout, print);
  await source.adaptTo(store);
  await importUsers(source, store, config, log, print);
  using bar = new ProgressBar(Deno.stdout);
  const options = { deletes: config.importDeletes };
  const code = await importStore(source, storeSink(store), bar, print, options);
  const notes = await importReplication(layout, store, config);
  for (const note of notes) print(note);
  return notes.length > 0 ? 1 : code;
}
