/** The sink of the restores that use the import pipeline. */

import { infoOf } from "../../store/all_versions.ts";
import { NOT_HASHED, UNPROVEN } from "../../store/etag_hash.ts";
import type { ObjectMeta } from "../../store/object_store.ts";
import type { ImportDestination, ImportSink } from "../import/import_contract.ts";

/** Protects what is already in the store: settings, metadata, and objects that are newer. */
export function restoreSink({ store, sink, files }: ImportDestination): ImportSink {
  return {
    ...sink,
    listBuckets: () => Promise.resolve([]),
    listVersions: () => Promise.resolve({ entries: [], next: undefined }),
    async createBucket(info) {
      const old = await store.findBucket(info.name);
      await sink.createBucket(
        old === undefined ? info : {
          ...old,
          versioning: info.versioning === "Enabled" ? "Enabled" : old.versioning ?? info.versioning,
          settings: { ...info.settings, ...old.settings },
        },
      );
      return info;
    },
    importObject: (info, parts, body, file) =>
      store.restore(
        info,
        parts,
        body,
        undefined,
        files && file && ((blob) => files.withAttributes(blob, info, file)),
      ),
    async inspect(info) {
      const { hash, isCurrent } = await sink.inspect(info);
      // The local bytes are read, because damage to them may be the reason for the restore. An
      // original may have metadata that its replica lacks.
      return { hash: hash === UNPROVEN ? hash : NOT_HASHED, isCurrent, hasSameMetadata: true };
    },
    async updateObject(info) {
      const { meta } = await store.head(info);
      await sink.updateObject({ ...info, meta: fillGaps(meta, info.meta) });
    },
    async compare(version) {
      const state = await sink.compare(version);
      if (state === "changed" && version.kind === "object") {
        const { meta } = await store.head(version.object);
        const object = { ...version.object, meta: fillGaps(meta, version.object.meta) };
        return await sink.compare({ ...version, object });
      }
      if (state !== "missing") return state;
      const { bucket, key, modifiedMs } = infoOf(version);
      const current = await store.index.find({ bucket, key });
      return current?.kind === "object" && current.info.modifiedMs > modifiedMs
        ? "outdated"
        : state;
    },
  };
}

/** Takes the tags and the lock of a replica only if the local object has none. */
function fillGaps(local: ObjectMeta, { tags, lock }: ObjectMeta): ObjectMeta {
  return { ...(lock && { lock }), ...local, ...(Object.keys(local.tags).length === 0 && { tags }) };
}
