/**
 * Presents MinIO's drives as an import source. They are never modified, and MinIO does not need to
 * be installed.
 */

import { mapValues } from "../../../base/json.ts";
import { LRUCache } from "lru-cache";
import { isUnreadable } from "../../../base/disk/files.ts";
import { systemReason } from "../../../base/start_error.ts";
import { messageOf, S3Error } from "../../../base/errors.ts";
import { readObjectMeta } from "../../../api/s3/objects/object_meta.ts";
import { isHeaderValue, toHeaderText } from "../../../base/http/header_text.ts";
import { allVersions, infoOf as entryInfo } from "../../../store/all_versions.ts";
import { compareUtf8, isOperatorBucketName, objectId } from "../../../store/names.ts";
import type {
  BucketInfo,
  ListedVersionEntry,
  ObjectInfo,
  ObjectPart,
  ObjectStore,
  Target,
  VersionEntry,
  VersionPage,
  VersionQuery,
  VersionTarget,
} from "../../../store/object_store.ts";
import { importedVersionId, NULL_VERSION, toUuid, withoutUuid } from "../../../store/version_id.ts";
import {
  IMPORT_CONCURRENCY,
  type ImportSource,
  type SourceObject,
} from "../../../jobs/import/import_contract.ts";
import type { Account } from "../../../jobs/account.ts";
import { readBucket } from "./bucket_settings.ts";
import { findChecksum } from "../../../jobs/minio_drives/checksum.ts";
import {
  type FoundObject,
  type Layout,
  type OnSkipped,
  orMissing,
} from "../../../jobs/minio_drives/layout.ts";
import type { Secrets } from "./system_json.ts";
import { type MinioUsers, readUsers } from "./users.ts";
import {
  type MinioMarker,
  type ObjectMetadata,
  UnknownFormat,
} from "../../../jobs/minio_drives/xl_meta.ts";

interface Found {
  readonly entry: ListedVersionEntry;
  readonly version: FoundObject | MinioMarker;
}

/** Enters a note of the form `subject: reason` in the account, as left out. */
export function leaveOut(account: Account, note: string): void {
  const [subject = "", ...reason] = note.split(": ");
  account.add("leftOut", subject, reason.join(": "));
}

export class MinioDir implements ImportSource {
  /** One line for each listed key that has a version which is known to be unreadable. */
  readonly obstacles = new Set<string>();
  readonly #layout: Layout;
  readonly #onNote: (note: string) => void;
  readonly #buckets = new Map<string, BucketInfo>();
  /** The sorted keys of the most recently listed bucket. */
  #listed: { readonly bucket: string; readonly keys: readonly string[] } | undefined;
  /** The buckets that do not get the setting `fromMinio`. See `adaptTo`. */
  readonly #unmarked = new Set<string>();
  /** The versions of the keys being copied, so that each version does not reread all of them. */
  readonly #opened = new LRUCache<string, Found[]>({ max: IMPORT_CONCURRENCY });

  readonly #notes = new Set<string>();
  /** The unreadable objects, as `bucket/key`. */
  readonly #unreadable = new Set<string>();
  /** The unreadable directories, as `bucket/path/`. */
  readonly #unreadableFolders = new Set<string>();

  /** `onNote` is called once for each item that cannot be imported. */
  constructor(layout: Layout, onNote: (note: string) => void) {
    this.#layout = layout;
    this.#onNote = onNote;
  }

  #note(text: string): void {
    if (this.#notes.has(text)) return;
    this.#notes.add(text);
    this.#onNote(text);
  }

  async listBuckets(): Promise<readonly BucketInfo[]> {
    const folders = await this.#layout.buckets((name, reason) => this.#note(`${name}: ${reason}`));
    this.#buckets.clear();
    for (const name of [...folders.keys()].sort()) {
      if (!isOperatorBucketName(name)) {
        this.#note(`${name}: the bucket is not imported, because its name is invalid in zs3`);
        continue;
      }
      const bucket = await readBucket(this.#layout, name, (note) => this.#note(note));
      const createdMs = bucket.createdMs ?? folders.get(name) ?? 0;
      const { fromMinio: _, ...unmarked } = bucket.settings ?? {};
      const settings = this.#unmarked.has(name) ? unmarked : bucket.settings;
      this.#buckets.set(name, { ...bucket, createdMs, settings });
    }
    return [...this.#buckets.values()];
  }

  /**
   * Finds the destination's buckets that have objects but not the setting `fromMinio`. They keep
   * zs3's rules for names: their keys may begin with a slash, and an earlier release may have
   * imported their versions under ids without the UUID, which must not be imported again.
   */
  async adaptTo(destination: Pick<ObjectStore, "listBuckets" | "listVersions">): Promise<void> {
    const query = { prefix: "", delimiter: "", after: undefined, limit: 1 };
    for (const { name, settings } of await destination.listBuckets()) {
      if (settings?.fromMinio !== undefined) continue;
      const { entries } = await destination.listVersions(name, query);
      if (entries.length > 0) this.#unmarked.add(name);
    }
  }

  listKeys(bucket: string): AsyncIterable<readonly ListedVersionEntry[]> {
    return allVersions(this, bucket);
  }

  async has({ bucket, key, versionId }: VersionTarget): Promise<boolean> {
    const found = await orMissing(this.#find(bucket, key)) ?? [];
    return found.some(({ entry }) => entryInfo(entry).versionId === versionId);
  }

  /**
   * Lists versions without splitting a key across pages. Prefixes are not supported, because an
   * import reads every key.
   */
  async listVersions(
    bucket: string,
    { after, limit }: Pick<VersionQuery, "after" | "limit">,
  ): Promise<VersionPage> {
    const keys = await this.#keysOf(bucket);
    const entries: VersionEntry[] = [];
    const from = after === undefined ? 0 : firstAfter(keys, after.key);
    for (const [index, key] of keys.slice(from).entries()) {
      if (entries.length >= limit) {
        const last = keys[from + index - 1] ?? "";
        return { entries, next: { key: last, versionId: undefined } };
      }
      entries.push(...await this.#list(bucket, key));
    }
    return { entries, next: undefined };
  }

  /** Returns the versions of a key. Reports an unreadable key and returns no versions for it. */
  async #list(bucket: string, key: string): Promise<VersionEntry[]> {
    try {
      const found = await this.#find(bucket, key);
      for (const { version } of found) {
        if (version.kind === "marker" || version.obstacle === undefined) continue;
        this.obstacles.add(`${bucket}/${key}: ${version.obstacle}`);
      }
      return found.map(({ entry }) => entry);
    } catch (error) {
      const isGone = error instanceof Deno.errors.NotFound;
      if (!isGone && !(error instanceof UnknownFormat) && !isUnreadable(error)) throw error;
      this.#note(`${bucket}/${key}: ${isGone ? whyMissing(key) : systemReason(error)}`);
      this.#unreadable.add(`${bucket}/${key}`);
      return [];
    }
  }

  async readUsers(secrets: Secrets): Promise<MinioUsers> {
    return await readUsers(this.#layout, secrets, (note) => this.#note(note));
  }

  isUnreadable({ bucket, key }: Target): boolean {
    const name = `${bucket}/${key}`;
    // In the xl format an object is itself a directory.
    return this.#unreadable.has(name) ||
      this.#unreadableFolders.values().some((folder) => `${name}/`.startsWith(folder));
  }

  async open(target: VersionTarget): Promise<SourceObject> {
    const { info, version } = await this.#require(target);
    const { read, readProven } = version;
    // With `--no-compat`, MinIO gives a single-part object a random ETag.
    const isRandom = readProven !== undefined && info.partCount === 1;
    const isPlaceholder = info.partCount === undefined && info.etag.includes("-");
    return {
      info,
      parts: this.#partsOf(info, version),
      evidence: isRandom
        ? { kind: "self" }
        : isPlaceholder
        ? { kind: "none", reason: "MinIO has no hash of it" }
        : { kind: "hash", hash: info.etag },
      body: isRandom ? readProven : read,
      [Symbol.dispose]: () => {},
    };
  }

  #partsOf(info: ObjectInfo, version: FoundObject): ObjectPart[] | undefined {
    if (info.partCount === undefined) return undefined;
    const { parts: checksums = [] } = checksumOf(version) ?? {};
    return version.parts.map(({ number, size }, index) => {
      const checksum = checksums[index];
      return checksum === undefined ? { number, size } : { number, size, checksum };
    });
  }

  async #require(target: VersionTarget): Promise<{ info: ObjectInfo; version: FoundObject }> {
    const name = objectId(target.bucket, target.key);
    const versions = this.#opened.get(name) ?? await this.#find(target.bucket, target.key);
    this.#opened.set(name, versions);
    const found = versions.find(({ entry }) =>
      entry.kind === "object" && entry.object.versionId === target.versionId
    );
    if (found?.entry.kind !== "object" || found.version.kind !== "object") {
      throw new S3Error("NoSuchKey");
    }
    const { obstacle } = found.version;
    if (obstacle !== undefined) throw new Error(obstacle);
    return { info: found.entry.object, version: found.version };
  }

  /** Returns all versions of the key, newest first. */
  async #find(bucket: string, key: string): Promise<Found[]> {
    const versions = await this.#layout.find(bucket, key);
    const isVersioned = this.#buckets.get(bucket)?.versioning !== undefined;
    return versions.map((version): Found => {
      const { modifiedMs } = version;
      const versionId = this.#unmarked.has(bucket) ? withoutUuid(idOf(version)) : idOf(version);
      const isLatest = false;
      return {
        version,
        entry: version.kind === "marker"
          ? { kind: "marker", marker: { bucket, key, versionId, modifiedMs }, isLatest }
          : {
            kind: "object",
            object: {
              ...infoOf(bucket, key, version, isVersioned ? versionId : undefined),
              meta: {
                ...this.#metaOf(`${bucket}/${key}`, version),
                ...(version.encryption && { encryption: version.encryption }),
              },
            },
            isLatest,
          },
      };
    });
  }

  /**
   * Converts an object's metadata. If S3 would reject the metadata, reports that and retains only
   * the content type and the checksum.
   */
  #metaOf(name: string, version: ObjectMetadata): ObjectInfo["meta"] {
    const { headers } = version;
    const { checksum } = checksumOf(version) ?? {};
    const { etag: _, ...sent } = Object.fromEntries(headers);
    const read = (fields: Readonly<Record<string, string>>) =>
      readObjectMeta(
        new Map(Object.entries(fields).filter(([, value]) => value !== "")),
        headers.get("content-encoding") || undefined,
      );
    try {
      const meta = { ...read(mapValues(sent, toHeaderText)), ...(checksum && { checksum }) };
      // A released legal hold is reported as OFF, unlike one that was never set.
      const isReleased = headers.get("x-amz-object-lock-legal-hold") === "OFF";
      return isReleased ? { ...meta, lock: { ...meta.lock, isHeld: false } } : meta;
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      this.#note(`${name}: its metadata cannot be imported: ${messageOf(error)}`);
      const type = toHeaderText(headers.get("content-type") ?? "");
      const bare = read(isHeaderValue(type) ? { "content-type": type } : {});
      return { ...bare, ...(checksum && { checksum }) };
    }
  }

  async #keysOf(bucket: string): Promise<readonly string[]> {
    if (this.#listed?.bucket !== bucket) {
      const keys: string[] = [];
      const onSkipped: OnSkipped = (path, reason) => {
        this.#note(`${bucket}/${path}: ${reason}`);
        if (path === "" || path.endsWith("/")) this.#unreadableFolders.add(`${bucket}/${path}`);
      };
      for await (const key of this.#layout.keys(bucket, onSkipped)) keys.push(key);
      this.#listed = { bucket, keys: keys.sort(compareUtf8) };
    }
    return this.#listed.keys;
  }
}

function checksumOf({ checksums }: ObjectMetadata): ReturnType<typeof findChecksum> {
  return checksums === undefined ? undefined : findChecksum(checksums);
}

function infoOf(
  bucket: string,
  key: string,
  { headers, parts, isMultipart, modifiedMs }: ObjectMetadata,
  versionId: string | undefined,
): Omit<ObjectInfo, "meta"> {
  const etag = headers.get("etag") ?? "";
  return {
    bucket,
    key,
    size: parts.reduce((sum, part) => sum + part.size, 0),
    etag: /^[\w-]+$/.test(etag) ? etag : "", // An empty ETag fails verification.
    modifiedMs,
    partCount: isMultipart ? parts.length : undefined,
    versionId,
  };
}

function idOf({ id, modifiedMs, moreNs }: Omit<MinioMarker, "kind">): string {
  return id === "null" ? NULL_VERSION : importedVersionId(modifiedMs, moreNs, toUuid(id));
}

function firstAfter(keys: readonly string[], key: string): number {
  let [low, high] = [0, keys.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareUtf8(keys[middle] ?? "", key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

function whyMissing(key: string): string {
  return key.includes("\ufffd")
    ? "its name is not valid UTF-8"
    : "it was deleted during the import";
}
