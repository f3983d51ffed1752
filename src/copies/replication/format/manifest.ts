/**
 * Stores the manifest of a bucket, which lists the versions that existed at one time. It consists
 * of sorted pages and a root, which are named by their SHA-256. The encrypted state names the root,
 * so the target cannot alter a manifest unnoticed. formats.md has the format.
 */

import { hash } from "node:crypto";
import { crc32 } from "node:zlib";
import { DAY_MS } from "../../../base/quantities.ts";
import type { Version } from "../../../store/model.ts";
import { compareUtf8 } from "../../../store/names.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import { versionIdOf } from "../../../store/version_id.ts";
import { originalOf, originOf } from "../../remote/marker.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { LocalKey } from "./local_keys.ts";
import { bucketFolderOf, isPlain } from "./key_history.ts";
import {
  damaged,
  decodeDocument,
  deleteBytes,
  encodeDocument,
  findBytes,
  putBytes,
} from "./reserved_objects.ts";

export interface ManifestName {
  /** The time at which the listing began. */
  readonly timeMs: number;
  /** The hash of the root. An empty bucket has no root. */
  readonly hash?: string | undefined;
}

export interface ManifestEntry {
  readonly key: string;
  /** The versions, newest first. */
  readonly versions: readonly ManifestVersion[];
  /** Whether the ordinary copy alone does not restore the key. */
  readonly needsHistory?: true;
}

/** A delete marker has no size and no ETag. */
export type ManifestVersion = readonly [
  id: string,
  modifiedMs: number,
  size?: number,
  etag?: string,
];

export interface ManifestDraft {
  readonly timeMs: number;
  /** The keys, in order. */
  readonly keys: AsyncIterable<LocalKey>;
  /** The time for which the target keeps the past, if it does. */
  readonly keepMs?: number | undefined;
}

interface ManifestRoot {
  readonly pages: readonly (readonly [lastKey: string, hash: string])[];
}

/** The hash of a key decides whether it ends a page, so that a new key changes only one page. */
const PAGE_KEYS_MEAN = 1000;
const PAGE_VERSIONS_MAX = 4000;
const KEPT_MS_MIN = 30 * DAY_MS;
const ROOT_NAME = /^(\d+)-([0-9a-f]{64})$/;

/** The manifests of one bucket. Every method throws RemoteError. */
export class Manifests {
  readonly #root: RemoteBucket;
  readonly #path: string;

  /** `root` is the server-wide target. */
  constructor(root: RemoteBucket, bucket: Pick<BucketInfo, "name" | "createdMs">) {
    this.#root = root;
    this.#path = `${bucketFolderOf(bucket.name, originOf(bucket))}manifest/`;
  }

  /** Sends the pages that the target lacks and then the root, and deletes expired manifests. */
  async write({ timeMs, keys, keepMs = 0 }: ManifestDraft): Promise<ManifestName> {
    const etags = new Map<string, string>();
    for await (const { key, etag } of this.#root.list(this.#path)) {
      etags.set(key.slice(this.#path.length), etag);
    }
    const put = async (start: string, document: unknown): Promise<string> => {
      const bytes = encodeDocument(document);
      const digest = hash("sha256", bytes);
      // The ETag of an encrypted page says nothing about its content.
      const isStored = this.#root.isSealed
        ? etags.has(start + digest) && await this.#find(start + digest) !== undefined
        : etags.get(start + digest) === hash("md5", bytes);
      if (!isStored) await putBytes(this.#root, this.#path + start + digest, bytes);
      etags.delete(start + digest);
      return digest;
    };
    const pages: ManifestRoot["pages"][number][] = [];
    for await (const page of inPages(keys)) {
      pages.push([page.at(-1)?.key ?? "", await put("", page)]);
    }
    const rootHash = pages.length === 0 ? undefined : await put(`${timeMs}-`, { pages });
    for (const name of etags.keys()) {
      // A manifest from a clock that was ahead would be chosen when its time comes.
      const isAhead = ROOT_NAME.test(name) && parseInt(name) > timeMs + DAY_MS;
      if (isAhead && etags.delete(name)) await deleteBytes(this.#root, this.#path + name);
    }
    await this.#expire(new Set(etags.keys()), timeMs - Math.max(keepMs, KEPT_MS_MIN));
    return { timeMs, hash: rootHash };
  }

  /** Lists the manifests that have a root, oldest first. */
  async list(): Promise<ManifestName[]> {
    const names: ManifestName[] = [];
    for await (const { key } of this.#root.list(this.#path)) {
      const [, time, hash] = ROOT_NAME.exec(key.slice(this.#path.length)) ?? [];
      if (hash !== undefined) names.push({ timeMs: Number(time), hash });
    }
    return names.sort((a, b) => a.timeMs - b.timeMs);
  }

  /** Yields the entries under a prefix, and reads only their pages. Throws Damaged. */
  async *read(manifest: ManifestName, prefix = ""): AsyncGenerator<ManifestEntry[]> {
    for (const [lastKey, name] of await this.listPages(manifest)) {
      if (compareUtf8(lastKey, prefix) < 0) continue;
      yield (await this.readPage(name)).filter(({ key }) => key.startsWith(prefix));
      if (!lastKey.startsWith(prefix)) return;
    }
  }

  /** Yields the entries of these keys, and reads only their pages. Throws Damaged. */
  async *readKeys(
    manifest: ManifestName,
    keys: ReadonlySet<string>,
  ): AsyncGenerator<ManifestEntry[]> {
    const unread = [...keys].sort(compareUtf8);
    for (const [lastKey, name] of await this.listPages(manifest)) {
      const next = unread.findIndex((key) => compareUtf8(key, lastKey) > 0);
      if (unread.splice(0, next < 0 ? Infinity : next).length === 0) continue;
      yield (await this.readPage(name)).filter(({ key }) => keys.has(key));
    }
  }

  /** Returns the pages in the order of their keys. Throws Damaged. */
  async listPages({ timeMs, hash }: ManifestName): Promise<ManifestRoot["pages"]> {
    return hash === undefined ? [] : (await this.#require<ManifestRoot>(`${timeMs}-${hash}`)).pages;
  }

  /** Throws Damaged. */
  readPage(hash: string): Promise<ManifestEntry[]> {
    return this.#require(hash);
  }

  /** Deletes the objects among `others` that no restore of a time since `sinceMs` reads. */
  async #expire(others: Set<string>, sinceMs: number): Promise<void> {
    const roots = [...others].filter((name) => ROOT_NAME.test(name))
      .sort((a, b) => parseInt(a) - parseInt(b));
    const firstKept = roots.findLastIndex((name) => parseInt(name) < sinceMs);
    if (firstKept <= 0) return;
    for (const name of roots.slice(firstKept)) {
      others.delete(name);
      for (const [, page] of (await this.#find<ManifestRoot>(name))?.pages ?? []) {
        others.delete(page);
      }
    }
    for (const name of others) await deleteBytes(this.#root, this.#path + name);
  }

  async #find<Value>(name: string): Promise<Value | undefined> {
    const bytes = await findBytes(this.#root, this.#path + name);
    return bytes && name.endsWith(hash("sha256", bytes)) ? decodeDocument<Value>(bytes) : undefined;
  }

  async #require<Value>(name: string): Promise<Value> {
    return await this.#find<Value>(name) ?? Promise.reject(damaged(this.#path + name));
  }
}

async function* inPages(keys: AsyncIterable<LocalKey>): AsyncGenerator<ManifestEntry[]> {
  let page: ManifestEntry[] = [];
  let versions = 0;
  for await (const local of keys) {
    page.push(entryOf(local));
    versions += local.versions.size;
    if (versions < PAGE_VERSIONS_MAX && crc32(local.key) % PAGE_KEYS_MEAN !== 0) continue;
    yield page;
    page = [];
    versions = 0;
  }
  if (page.length > 0) yield page;
}

export function toManifestVersion({ kind, info }: Version): ManifestVersion {
  return kind === "marker"
    ? [versionIdOf(info), info.modifiedMs]
    : [versionIdOf(info), info.modifiedMs, info.size, originalOf(info, "").etag];
}

function entryOf({ key, versions }: LocalKey): ManifestEntry {
  return {
    key,
    versions: [...versions.values()].map(toManifestVersion),
    ...(!isPlain([...versions.values()]) && { needsHistory: true }),
  };
}
