/** Extends the restore of a whole server to the folders and the surviving files of its buckets. */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { findObject } from "../../store/find_object.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type {
  BucketInfo,
  DeleteMarker,
  ListedVersionEntry,
  ObjectInfo,
} from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import { idAfter, NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import type {
  CopiedVersion,
  ImportDestination,
  ImportSink,
  ImportSource,
} from "../import/import_contract.ts";
import { fileOf } from "../import/source_content.ts";
import type { PastSource } from "../replication/past/past_source.ts";
import { subjectOfVersion } from "./folder_restore.ts";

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
 * was edited stays, whatever its time, because a copy can only trail the folder. A copy retains
 * every file that was ever deleted or renamed by hand, and a surviving folder gets none of them.
 */
export function keepSurvivors(
  sink: ImportSink,
  { store, files }: ImportDestination,
  pasts: ReadonlyMap<string, PastSource | undefined>,
): ImportSink {
  if (files === undefined) return sink;
  const survivors = new Set<string>();
  /** The versions that get a delete marker as soon as they are restored. */
  const toHide = new Set<string>();
  const wasRemoved = async (bucket: string, key: string): Promise<boolean> => {
    if (!survivors.has(bucket)) return false;
    // A copy without a past records no removals, so the folder is the only evidence.
    if (pasts.get(bucket)?.reachMs === undefined) return true;
    // This time selects the last recorded state, even if the new machine's clock is wrong.
    return (await pasts.get(bucket)?.find(key, Number.MAX_SAFE_INTEGER))?.kind === "absent";
  };
  return {
    ...sink,
    async createBucket(info) {
      const folder = files.findServed(info.name);
      if (folder !== undefined && !needsFilling(folder.path)) survivors.add(info.name);
      else if (folder?.isReadOnly === false) await beginFilling(folder.path);
      return await sink.createBucket(info);
    },
    async prepareKey(versions, listed, source) {
      if (!versions.some((version) => files.findServed(infoOf(version).bucket))) return;
      const latest = versions.at(-1);
      if (versions.length > 1 && latest?.kind === "object") {
        const { bucket, key } = latest.object;
        const isGone = !files.findServed(bucket)?.isReadOnly &&
          store.index.tree?.findPath({ bucket, key }) === undefined;
        // Omitting the version would expose its predecessor, and the copies could then drop it.
        if (isGone && await wasRemoved(bucket, key)) toHide.add(subjectOfVersion(latest.object));
      }
      // The import reports a version that cannot be opened.
      await files.adopt(await describeStored(versions, listed, source).catch(() => []));
    },
    async importObject(info, ...content) {
      const result = await sink.importObject(info, ...content);
      if (toHide.delete(subjectOfVersion(info))) await sink.importMarker(markerAfter(info));
      return result;
    },
    async compare(version) {
      const state = await sink.compare(version);
      const { bucket, key } = infoOf(version);
      const folder = files.findServed(bucket);
      if (state !== "missing" || folder === undefined || !version.isLatest) return state;
      if (toHide.has(subjectOfVersion(infoOf(version)))) return state;
      const current = await findObject(store, { bucket, key });
      if (current === undefined) {
        // An empty folder is a new disk, and failing to fill it must be an error.
        if (folder.isReadOnly && survivors.has(bucket)) return "readOnly";
        return version.kind === "object" && await wasRemoved(bucket, key) ? "removed" : state;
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

function markerAfter(info: ObjectInfo): DeleteMarker {
  const [id, modifiedMs] = [versionIdOf(info), Date.now()];
  const versionId = idAfter(modifiedMs, id === NULL_VERSION ? undefined : id, "0".repeat(12));
  return { bucket: info.bucket, key: info.key, modifiedMs, versionId };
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
