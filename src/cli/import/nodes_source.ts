/**
 * Presents the data directories of cluster nodes as one import source. They are only read, so the
 * nodes may be running. Records are merged in a temporary directory, and blocks are read in place.
 */

import { systemRandom } from "../../base/async/clock.ts";
import type { Config } from "../../server/config/config.ts";
import type { Log } from "../../base/log.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { ContentView } from "../../cluster/peers/records/content_view.ts";
import { NO_BLOCKS } from "../../cluster/blocks/block.ts";
import { openAlone, openContent, openOfflineNode } from "../../server/deployments/peer_data_dir.ts";
import type { OfflineStore } from "../../server/deployments/deployment.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import type { Transfer } from "../print.ts";
import { runImport } from "./import_run.ts";
import { describeRescue, mergeRecords, readFrom, rescueNodes } from "./rescue.ts";

/** Throws StartError if a directory does not belong to a cluster node. */
export async function openNodesSource(
  dataDirs: readonly string[],
  config: Config,
  log: Log,
): Promise<OfflineStore> {
  await using opened = new AsyncDisposableStack();
  const views = dataDirs.map((dataDir) => opened.use(ContentView.open(dataDir, diskFiles)));
  const temporary = await Deno.makeTempDir({ prefix: "zs3-import-" });
  opened.defer(() => Deno.remove(temporary, { recursive: true }));
  // The merged records are temporary, so they need no fsync.
  const { records } = opened.use(
    await openContent(
      { ...config, cluster: undefined, dataDir: temporary, durability: "relaxed" },
      log,
    ),
  );
  await mergeRecords(views, { records });
  const blocks = {
    ...NO_BLOCKS,
    read: (hash: string) => readFrom(views, hash),
    has: (hash: string) => views.some((view) => view.hasFile(hash)),
  };
  const id = systemRandom.bytes(20).toHex();
  const node = opened.use(await openAlone({ records, blocks }, id, log));
  await node.ready;
  const kept = opened.move();
  return { store: node.store, [Symbol.asyncDispose]: () => kept.disposeAsync() };
}

/** Merges the data directories of nodes into that of a new node. Returns the exit code. */
export async function importNodes(
  dataDirs: readonly string[],
  transfer: Transfer,
): Promise<number> {
  using opened = new DisposableStack();
  const views = dataDirs.map((dataDir) => opened.use(ContentView.open(dataDir, diskFiles)));
  const { dataDir, encryptionKeys } = transfer.config;
  const checkKey = createKeyCheck(dataDir, encryptionKeys, diskFiles);
  return await runImport(transfer, describeRescue, async (run, begin) => {
    const node = await openOfflineNode(transfer.config, transfer.log);
    await begin(node, dataDir);
    return await rescueNodes(views, node.content, { ...run, checkKey });
  });
}
