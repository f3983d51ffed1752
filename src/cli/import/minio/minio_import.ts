/** `zs3 import` from MinIO's drives. */

import type { DeploymentKind } from "../../../server/deployments/deployment.ts";
import { describeImport, importStore } from "../../../jobs/import/import_store.ts";
import { importUsers } from "../../commands/import_users.ts";
import { runImport } from "../import_run.ts";
import { storeSink } from "../../../jobs/import/store_sink.ts";
import type { Transfer } from "../../print.ts";
import { leaveOut, MinioDir } from "./minio_dir.ts";
import { openLayout } from "./open_minio.ts";
import { importReplication } from "./replication.ts";
import { findLostSettings } from "./server_settings.ts";

/** Returns the exit code. */
export async function importMinio(
  drives: readonly string[],
  kind: DeploymentKind,
  transfer: Transfer,
): Promise<number> {
  const { config, log } = transfer;
  return await runImport(transfer, describeImport, async (run) => {
    const { account, print } = run;
    const layout = await openLayout(drives, config, print);
    // These notes are not failures, because the settings can still be given to the server.
    for (const note of await findLostSettings(layout, config)) print(note);
    await using target = await kind.openOffline(config, log);
    const { store } = target;
    const source = new MinioDir(layout, (note) => leaveOut(account, note));
    await source.adaptTo(store);
    await importUsers(source, store, config, log, print);
    const totals = await importStore(source, storeSink(store), run);
    for (const note of await importReplication(layout, store, config)) leaveOut(account, note);
    return totals;
  });
}
