/** Extends the restore of a whole server to the folders and the surviving files of its buckets. */

import { diskFiles } from "../../base/disk/files.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { findObject } from "../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo, ListedVersionEntry } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type {
  CopiedVersion,
  Folder,
  ImportDestination,
  ImportSink,
  ImportSource,
} from "../import/import_contract.ts";
import { fileOf } from "../import/source_content.ts";

/**
 * Gives a bucket that only the settings have created the identity of the lost one, by which the
 * copies recognize it. With `isSuccession`, a served folder may already have files.
 */
export async function inheritBucket(
  { store, files }: ImportDestination,
  info: BucketInfo,
  isSuccession = false,
): Promise<void> {
  const { name, createdMs } = info;
  const old = files && name !== SYSTEM_BUCKET ? await store.findBucket(name) : undefined;
  if (old === undefined || old.createdMs === createdMs || old.settings?.lock !== undefined) return;
  if (!(isSuccession && files?.findServed(name)) && !await isEmpty(store, name)) return;
  const versioning = info.versioning ?? old.versioning;
  await store.index.changeBucket(name, () => ({ ...info, versioning }));
}

/** Creates each bucket's empty and private folders before its files arrive. */
export function withFolders(
  sink: ImportSink,
  { files }: ImportDestination,
  listFolders: (bucket: BucketInfo) => Promise<readonly Folder[]>,
): ImportSink {
  return {
    ...sink,
    async createBucket(info) {
      const created = await sink.createBucket(info);
      await files?.makeFolders(info.name, await listFolders(info));
      return created;
    },
  };
}

/**
 * Gives the files in served folders their records back instead of writing them again. A file that
 * was edited stays, whatever its time, because a copy can only trail the folder.
 */
export function keepSurvivors(sink: ImportSink, { store, files }: ImportDestination): ImportSink {
  if (files === undefined) return sink;
  return {
    ...sink,
    async prepareKey(versions, listed, source) {
      if (!versions.some((version) => files.findServed(infoOf(version).bucket))) return;
      // The import reports a version that cannot be opened.
      await files.adopt(await describeStored(versions, listed, source).catch(() => []));
    },
    async compare(version) {
      const state = await sink.compare(version);
      const { bucket, key } = infoOf(version);
      const folder = files.findServed(bucket);
      if (state !== "missing" || folder === undefined || !version.isLatest) return state;
      const current = await findObject(store, { bucket, key });
      if (current === undefined) {
        // An empty folder is a new disk, and failing to fill it must be an error.
        const hasFiles = folder.isReadOnly &&
          diskFiles.readDirectorySync(folder.path).some(({ name }) => name !== "lost+found");
        return hasFiles ? "readOnly" : state;
      }
      const isEqual = version.kind === "object" && version.object.etag === current.etag;
      const isVersioned = (await store.findBucket(bucket))?.versioning === "Enabled";
      return !folder.isReadOnly && (isEqual || isVersioned) ? state : "outdated";
    },
  };
}

export async function isEmpty(store: Store<unknown>, bucket: string): Promise<boolean> {
  return (await allVersions(store, bucket).next()).done === true;
}

/** Describes the files of the versions. Returns nothing if the copy does not know all of them. */
async function describeStored(
  versions: readonly ListedVersionEntry[],
  listed: readonly ListedVersionEntry[],
  source: ImportSource,
): Promise<CopiedVersion[]> {
  const copied: CopiedVersion[] = [];
  if (versions.length !== listed.length) return [];
  for (const [index, version] of versions.entries()) {
    if (version.kind === "marker") copied.push({ kind: "marker", info: version.marker });
    else {
      using object = await source.open(version.object);
      const { parts } = object;
      // The copy of an encrypted object may be plaintext, but its record describes the ciphertext.
      const record = listed[index];
      const info = record?.kind === "object" && record.object.meta.encryption
        ? record.object
        : object.info;
      const { encryption } = info.meta;
      if (encryption !== undefined && encryption.bytes === undefined) return [];
      copied.push({ kind: "object", info, parts, mtimeMs: fileOf(object).mtimeMs });
    }
  }
  return copied;
}
