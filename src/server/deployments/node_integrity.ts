/** Connects the scrub and the repair job to a running cluster node of either kind. */

import { diskFiles } from "../../base/disk/files.ts";
import type { BlockBlob } from "../../cluster/blocks/blobs/block_blobs.ts";
import type { BlockExchange } from "../../cluster/blocks/exchange/block_exchange.ts";
import { createLostBlockTracer } from "../../cluster/blocks/node/object_search.ts";
import { succeeds } from "../../cluster/members/unavailable.ts";
import { ContentCheck } from "../../cluster/peers/maintenance/content_check.ts";
import { ContentView } from "../../cluster/peers/records/content_view.ts";
import type { DamagedObjects } from "../../store/damaged_objects.ts";
import type { Integrity } from "../../jobs/maintenance/integrity.ts";
import type { Store } from "../../store/store.ts";

export interface NodeIntegrityOptions {
  readonly node: { readonly store: Store<BlockBlob>; readonly exchange: BlockExchange };
  readonly damaged: DamagedObjects;
  readonly dataDir: string;
  /** Whether the data directory has records besides its blocks. */
  readonly hasRecords: boolean;
}

export function nodeIntegrity(
  { node: { store, exchange }, damaged, dataDir, hasRecords }: NodeIntegrityOptions,
): Integrity<BlockBlob> {
  // A read sets a damaged block aside, and stores the copy that it gets from another node.
  const refetch = (hash: string) => succeeds(exchange.fetch({ hash }));
  return {
    damaged,
    async check(watch, from) {
      using view = hasRecords
        ? ContentView.open(dataDir, diskFiles)
        : ContentView.openBlocks(dataDir, diskFiles);
      await new ContentCheck(view, watch, { isRepair: false, refetch }).run(from);
    },
    traceLostBlocks: createLostBlockTracer(store, exchange.lost, damaged),
    async keepAside({ blob: { inline } }, aside) {
      if (inline !== undefined) await Deno.writeFile(aside(), inline);
    },
  };
}
