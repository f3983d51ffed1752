/** Keeps a peer from migrating its data directory while its cluster is too old to take it back. */

import { clusterPath } from "../../base/disk/data_dir.ts";
import { openDatabase, versionOf } from "../../base/disk/database.ts";
import { diskFiles } from "../../base/disk/files.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import { nodeOf } from "../../cluster/members/member.ts";
import { VIEW_CALL_MS } from "../../cluster/members/peers.ts";
import { findSavedView } from "../../cluster/peers/membership/saved_view.ts";
import { establishedNodes } from "../../cluster/peers/membership/stages.ts";
import type { View } from "../../cluster/peers/membership/view.ts";
import { ContentView } from "../../cluster/peers/records/content_view.ts";
import { RECORDS_MIGRATIONS } from "../../cluster/peers/records/records_schema.ts";
import { findRejection } from "../../cluster/transport/rejection.ts";
import type { Config } from "../config/config.ts";
import { requireCluster } from "./node_settings.ts";
import { PeerPort } from "./peer_port.ts";

/** Throws StartError if a migration is due, and a running member rejects this program. */
export async function rejectOlderMembers(config: Config, dataDir: string, log: Log): Promise<void> {
  const view = findViewBeforeMigration(dataDir);
  if (view === undefined) return;
  const members = establishedNodes(view.stages);
  const others = [...view.addresses].filter(([id]) => members.has(id));
  if (others.length === 0) return;
  await using port = new PeerPort({
    config,
    cluster: requireCluster(config),
    id: nodeOf(view.as),
    log,
    findHandler: () => undefined,
    findAddress: () => undefined,
  });
  await Promise.all(
    others.map(([, address]) =>
      port.transport.identify(address, VIEW_CALL_MS).catch((cause) => {
        const rejection = findRejection(cause);
        if (rejection === undefined) return;
        throw new StartError(`${rejection}. Nothing was changed`, { cause });
      })
    ),
  );
}

function findViewBeforeMigration(dataDir: string): View | undefined {
  try {
    using opened = new DisposableStack();
    const database = opened.adopt(openDatabase(clusterPath(dataDir), true), (it) => it.close());
    if (versionOf(database) >= RECORDS_MIGRATIONS.length) return undefined;
    return findSavedView(opened.use(ContentView.open(dataDir, diskFiles)));
  } catch {
    return undefined; // The directory is new, or opening it will explain what is wrong.
  }
}
