/** Extends the restore of a whole server to the folders and the surviving files of its buckets. */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { findObject } from "../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo, ListedVersionEntry } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type {
  CopiedVersion,
  ImportDestination,
  ImportSink,
  ImportSource,
} from "../import/import_contract.ts";
import { fileOf } from "../import/source_content.ts";

/** The file that distinguishes a partly restored folder from a surviving one. No key maps to it. */
const FILLING = "%~restoring";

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

/**
 * Gives the files in served folders their records back instead of writing them again. A file that
 * was edited stays, whatever its time, because a copy can only trail the folder.
 */
export function keepSurvivors(sink: ImportSink, destination: ImportDestination): ImportSink {
  const { store, files } = destination;
  if (files === undefined) return sink;
  const survivors = new Set<string>();
  return {
    ...sink,
    async createBucket(info) {
      const folder = files.findServed(info.name);
      if (hasSurvived(destination, info.name)) survivors.add(info.name);
      else if (folder?.isReadOnly === false) await beginFilling(folder.path);
      return await sink.createBucket(info);
    },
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
      // An empty folder is a new disk, and failing to fill it must be an error.
      if (current === undefined) {
        return folder.isReadOnly && survivors.has(bucket) ? "readOnly" : state;
      }
      const isEqual = version.kind === "object" && version.object.etag === current.etag;
      const isVersioned = (await store.findBucket(bucket))?.versioning === "Enabled";
      return !folder.isReadOnly && (isEqual || isVersioned) ? state : "outdated";
    },
  };
}

/** Returns whether the bucket's folder has its own files. Call it before the bucket is restored. */
export function hasSurvived({ files }: ImportDestination, bucket: string): boolean {
  const folder = files?.findServed(bucket);
  return folder !== undefined && !needsFilling(folder.path);
}

export async function isEmpty(store: Store<unknown>, bucket: string): Promise<boolean> {
  return (await allVersions(store, bucket).next()).done === true;
}

/** Returns whether the folder is empty, or a restore has begun to fill it and has not succeeded. */
export function needsFilling(path: string): boolean {
  return !hasFiles(path) || diskFiles.stat(`${path}/${FILLING}`) !== undefined;
}

/** Records that the served folders are complete. */
export async function endFilling({ store, files }: ImportDestination): Promise<void> {
  for (const { name } of await store.listBuckets()) {
    const folder = files?.findServed(name);
    if (folder?.isReadOnly === false) diskFiles.remove(`${folder.path}/${FILLING}`);
  }
}

async function beginFilling(path: string): Promise<void> {
  if (diskFiles.stat(path) === undefined || diskFiles.stat(`${path}/${FILLING}`)) return;
  diskFiles.create(`${path}/${FILLING}`).close();
  await diskFiles.sync(path);
}

/** Ignores the folders of the system, and those of zs3, whose names start with `%~`. */
function hasFiles(path: string): boolean {
  return diskFiles.readDirectorySync(path).some(({ name }) =>
    !SYSTEM_FOLDERS.has(name) && !name.startsWith("%~")
  );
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
