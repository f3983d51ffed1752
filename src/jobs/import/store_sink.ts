/** Adapts a zs3 store as the source or the destination of an import. */

import { isDeepStrictEqual } from "node:util";
import { allUploads, allVersions, infoOf } from "../../store/all_versions.ts";
import {
  explainMissingHash,
  findContentHash,
  hashStateOf,
  NOT_HASHED,
} from "../../store/etag_hash.ts";
import type { KeyIndex } from "../../store/key_index.ts";
import type { BucketInfo, ObjectMeta, ObjectPatch } from "../../store/object_store.ts";
import { createBucket } from "../../store/rules/changes.ts";
import type { Store } from "../../store/store.ts";
import { NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import type { Account } from "../account.ts";
import { isWebhookArn } from "../events/webhook.ts";
import {
  type Evidence,
  type ImportSink,
  type ImportSource,
  UNFINISHED_UPLOAD,
} from "./import_contract.ts";

export function storeSource<Blob>(store: Store<Blob, KeyIndex<Blob>>): ImportSource {
  return {
    listBuckets: () => store.listBuckets(),
    listKeys: (bucket) => allVersions(store, bucket),
    has: async (target) => await store.index.find(target) !== undefined,
    open: async (target) => {
      const parts = await store.findParts(target);
      const object = await store.openStored(target);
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
    if (!isWebhookArn(target)) continue;
    account.add(outcome, bucket, `its undelivered events for ${target} are not copied`);
  }
}

export function storeSink<Blob>(store: Store<Blob, KeyIndex<Blob>>): ImportSink {
  return {
    listBuckets: () => store.listBuckets(),
    createBucket: (info) => makeBucket(store, info),
    listVersions: (bucket, query) => store.listVersions(bucket, query),
    compare: async (version) => {
      const found = await store.index.find(infoOf(version));
      if (found?.kind !== "object" || version.kind !== "object") {
        return found?.kind === version.kind ? "same" : "missing";
      }
      const { etag, size, modifiedMs, meta } = found.info;
      const wanted = version.object;
      const isPresent = etag === wanted.etag && size === wanted.size &&
        modifiedMs === wanted.modifiedMs;
      if (!isPresent) return "missing";
      return Object.keys(changesOf(meta, wanted.meta)).length === 0 ? "same" : "changed";
    },
    open: (info) =>
      info.meta.encryption?.bytes
        ? store.openStored(info)
        : store.open({ ...info, isBackground: true }),
    inspect: async (info) => {
      const copy = await store.head(info);
      const current = await store.index.find({ bucket: info.bucket, key: info.key });
      const isCurrent = current !== undefined && versionIdOf(current.info) === versionIdOf(info);
      const hasSameMetadata = hasSameFields(copy.meta, info.meta, ["headers", "user"]);
      const hash = await store.isDamaged(info) ? NOT_HASHED : hashStateOf(copy);
      return { hash, isCurrent, hasSameMetadata };
    },
    updateObject: async (info) => {
      await store.update(info, changesOf((await store.head(info)).meta, info.meta));
    },
    delete: async (version) => {
      const { bucket, key, versionId = NULL_VERSION } = infoOf(version);
      await store.delete({ bucket, key, versionId });
    },
    importObject: (info, parts, body) => store.restore(info, parts, body),
    importMarker: (marker) => store.restoreMarker(marker),
  };
}

/** Compares the entries of the named fields, regardless of the prototypes of their objects. */
export function hasSameFields(
  a: ObjectMeta,
  b: ObjectMeta,
  fields: readonly ("headers" | "user" | "tags")[],
): boolean {
  return fields.every((field) => isDeepStrictEqual({ ...a[field] }, { ...b[field] }));
}

/** Returns the differences in tags, ACL and lock, which can change without a new version. */
function changesOf(old: ObjectMeta, { tags, acl, lock }: ObjectMeta): ObjectPatch {
  const { retention = null, isHeld = false } = lock ?? {};
  return {
    ...(!isDeepStrictEqual(old.tags, tags) && { tags }),
    ...(old.acl !== acl && { acl }),
    ...(!isDeepStrictEqual(old.lock, lock) && { lock: { retention, isHeld } }),
  };
}

async function makeBucket<Blob>(
  store: Store<Blob>,
  info: BucketInfo,
): Promise<BucketInfo | undefined> {
  const { name, acl, policy = null, cors = null, tags = null, versioning } = info;
  const existing = await store.findBucket(name);
  if (existing === undefined) {
    const create = createBucket(name, info);
    await store.index.changeBucket(name, (bucket) => create(bucket, info.createdMs));
  }
  // Object Lock cannot be disabled, so its setting is never unset.
  const { lock: _, ...others } = existing?.settings ?? {};
  const unset = Object.fromEntries(Object.keys(others).map((setting) => [setting, null]));
  const settings = { ...unset, ...info.settings };
  await store.updateBucket(name, {
    acl,
    policy,
    cors,
    tags,
    ...(versioning && { versioning }),
    settings,
  });
  return await store.findBucket(name);
}
