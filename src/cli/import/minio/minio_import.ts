/** `zs3 import` from MinIO's drives. */

import type { DeploymentKind } from "../../../server/deployments/deployment.ts";
import { describeImport, importStore } from "../../../jobs/import/import_store.ts";
import { importUsers } from "./import_users.ts";
import { runImport } from "../import_run.ts";
import { storeSink } from "../../../jobs/import/store_sink.ts";
import type { Transfer } from "../../print.ts";
import { MinioDir } from "./minio_dir.ts";
import { openLayout } from "../../../jobs/minio_drives/open_layout.ts";
import { importReplication } from "./replication.ts";
import { reportLostSettings } from "./server_settings.ts";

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
    await reportLostSettings(layout, config, account);
    await using target = await kind.openOffline(config, log);
    const { store } = target;
    const source = new MinioDir(layout, account);
    await source.adaptTo(store);
    await source.enterUploads(account, "leftOut");
    await importUsers(layout, store, config, log, run);
    const totals = await importStore(source, storeSink(store), run);
    await importReplication(layout, store, config, account);
    return totals;
  });
}
