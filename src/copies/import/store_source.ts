/** Adapts a zs3 store as the source of an import. */

import { allUploads, allVersions } from "../../store/all_versions.ts";
import { explainMissingHash, findContentHash } from "../../store/etag_hash.ts";
import type { Store } from "../../store/store.ts";
import type { Account } from "../../jobs/account.ts";
import { isSqsArn } from "../../jobs/events/sqs_queue.ts";
import { isWebhookArn } from "../../jobs/events/webhook.ts";
import { type Evidence, type ImportSource, UNFINISHED_UPLOAD } from "../../jobs/import_contract.ts";

export function storeSource(store: Store<unknown>): ImportSource {
  return {
    listBuckets: () => store.listBuckets(),
    listKeys: (bucket) => allVersions(store, bucket),
    has: async (target) => await store.index.find(target) !== undefined,
    open: async (target) => {
      using cleanup = new DisposableStack();
      const object = cleanup.use(await store.openStored(target));
      const parts = object.info.partCount === undefined ? undefined : await store.findParts(target);
      cleanup.move();
      const hash = findContentHash(object.info);
      const evidence: Evidence = hash === undefined
        ? { kind: "none", reason: explainMissingHash(object.info) }
        : { kind: "hash", hash };
      return {
        info: object.info,
        parts,
        evidence,
        body: () => object.body(),
        [Symbol.dispose]: () => object[Symbol.dispose](),
      };
    },
  };
}

/** Enters the unfinished uploads and undelivered events, which an import does not copy. */
export async function enterUnfinished<Blob>(
  store: Store<Blob>,
  account: Account,
  outcome: "leftOut" | "notVerified",
): Promise<void> {
  for (const { name } of await store.listBuckets()) {
    for await (const { key } of allUploads(store, name)) {
      account.add(outcome, `${name}/${key}`, UNFINISHED_UPLOAD);
    }
  }
  // The destination queues each imported object for replication again.
  for (const { bucket, target } of await store.index.listEventQueues()) {
    if (!isWebhookArn(target) && !isSqsArn(target)) continue;
    account.add(outcome, bucket, `its undelivered events for ${target} are not copied`);
  }
}
