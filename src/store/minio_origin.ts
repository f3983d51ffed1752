/**
 * The rules that keep the names of imported objects valid for MinIO's former clients. The import
 * marks each bucket that it creates with the setting `fromMinio`.
 */

import { LIMITS } from "../base/limits.ts";
import { infoOf } from "./all_versions.ts";
import type {
  BucketInfo,
  BucketSettings,
  KeyAddress,
  ObjectStore,
  VersionAddress,
  VersionPosition,
} from "./object_store.ts";
import { importedVersionId, isUuid, publicVersionId, versionIdOf } from "./version_id.ts";

/** The size of the first list page of a search. Most keys have only a few versions. */
const FIRST_PAGE = 16;
const END_OF_TIME_MS = Date.UTC(9999, 0);

/** The value of the setting `fromMinio`, as JSON. */
export interface MinioOrigin {
  /** MinIO's bucket policy, and the translation that was stored as the bucket's policy. */
  readonly policy?: { readonly source: string; readonly document: string } | undefined;
}

type Settings = Pick<ObjectStore, "knownSettings">;

/**
 * Marks a bucket that follows MinIO's access rules, and has no public ACL from earlier releases.
 */
export const MINIO_ACCESS = { minioAccess: "true" } as const satisfies BucketSettings;

/**
 * Returns whether a bucket follows MinIO's access rules. MinIO has no ownership controls, so
 * setting them is a deliberate choice of AWS's rules.
 */
export function followsMinio(settings: BucketSettings | undefined, replacesMinio = false): boolean {
  return settings?.ownership === undefined &&
    (replacesMinio || (settings?.minioAccess ?? settings?.fromMinio) !== undefined);
}

export function isFromMinio(store: Settings, bucket: string): boolean {
  return store.knownSettings(bucket)?.fromMinio !== undefined;
}

/**
 * Returns the target with the key under which the object is stored. If a key begins with a slash,
 * MinIO removes that slash and collapses repeated slashes, and so does an imported bucket.
 */
export function withStoredKey<T extends KeyAddress>(store: Settings, target: T): T {
  if (!target.key.startsWith("/") || !isFromMinio(store, target.bucket)) return target;
  const key = target.key.replace(/\/+/g, "/").slice(1);
  return key === "" ? target : { ...target, key };
}

/**
 * Returns the bucket's policy as its author wrote it, which for an imported one is MinIO's text.
 */
export function findPolicySource({ policy, settings }: BucketInfo): string | undefined {
  const origin: MinioOrigin = JSON.parse(settings?.fromMinio ?? "{}");
  return origin.policy?.document === policy ? origin.policy?.source : policy;
}

/**
 * Returns the target with MinIO's UUID replaced by the stored version id. An unknown UUID becomes
 * an id that no version has and that sorts after all others, so that a listing which resumes there
 * skips nothing.
 */
export function withStoredVersionId<T extends VersionAddress>(
  index: Pick<ObjectStore, "listVersions">,
  target: T,
): T | Promise<T> {
  const { versionId: uuid } = target;
  if (uuid === undefined || !isUuid(uuid)) return target;
  return findImportedVersion(index, target, uuid).then((found) => ({
    ...target,
    versionId: found ?? importedVersionId(END_OF_TIME_MS, 0, uuid),
  }));
}

/** Returns the stored id of the key's version that has MinIO's `uuid`, if there is one. */
async function findImportedVersion(
  index: Pick<ObjectStore, "listVersions">,
  { bucket, key }: KeyAddress,
  uuid: string,
): Promise<string | undefined> {
  let after: VersionPosition | undefined;
  let limit = FIRST_PAGE;
  do {
    const page = await index.listVersions(bucket, { prefix: key, delimiter: "", after, limit });
    for (const entry of page.entries) {
      if (entry.kind === "prefix") continue;
      const info = infoOf(entry);
      if (info.key !== key) return undefined;
      if (publicVersionId(versionIdOf(info)) === uuid) return info.versionId;
    }
    after = page.next;
    limit = LIMITS.listKeysMax;
  } while (after !== undefined);
  return undefined;
}
