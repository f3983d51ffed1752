/** Reads this server's keys with their versions, which replication handles one key at a time. */

import { LIMITS } from "../../../base/limits.ts";
import { allObjects, allVersions, infoOf } from "../../../store/all_versions.ts";
import type { Version } from "../../../store/model.ts";
import { compareUtf8, isKey } from "../../../store/names.ts";
import type {
  KeyAddress,
  ListedVersionEntry,
  ObjectInfo,
  ObjectStore,
  VersionAddress,
  VersionQuery,
} from "../../../store/object_store.ts";
import {
  commonPrefix,
  findRule,
  holdsVersions,
  type ReplicationTarget,
} from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import { versionIdOf } from "../../../store/version_id.ts";

/**
 * The sizes of the list pages that read one key's versions. A listing by prefix also returns longer
 * keys, and most keys have few versions, so the first page is small.
 */
const FIRST_PAGE = 4;
const LATER_PAGES = 256;

/** The versions of a key by id, newest first. */
export type Versions = ReadonlyMap<string, Version>;

/** A key, with those of its versions that a target must hold. */
export interface LocalKey {
  readonly key: string;
  readonly versions: Versions;
}

/** Yields the keys that the target's rules cover, in order. */
export async function* listLocalKeys(
  store: Store<unknown>,
  { bucket, target }: { readonly bucket: string; readonly target: ReplicationTarget },
  after?: string,
): AsyncGenerator<LocalKey> {
  const list = holdsVersions(target) ? listVersionedKeys : listCurrentKeys;
  for await (const local of list(store, bucket, { prefix: commonPrefix(target), after })) {
    if (findRule(target, local.key) !== undefined) yield local;
  }
}

interface KeyQuery {
  readonly prefix: string;
  readonly after: string | undefined;
}

export async function* listVersionedKeys(
  store: Store<unknown>,
  bucket: string,
  { prefix, after }: KeyQuery,
): AsyncGenerator<LocalKey> {
  const query = { prefix, after: after ? { key: after, versionId: undefined } : undefined };
  for await (const entries of allVersions(store, bucket, query)) {
    if (entries[0]) yield { key: infoOf(entries[0]).key, versions: toVersions(entries) };
  }
}

async function* listCurrentKeys(
  store: Store<unknown>,
  bucket: string,
  query: KeyQuery,
): AsyncGenerator<LocalKey> {
  for await (const info of allObjects(store, bucket, query)) yield toLocalKey(info);
}

/**
 * Returns the `keys` that may not exist on this server. It reads one list page and drops the keys
 * that the page contains, which saves a lookup for each. The caller must look up the remaining
 * ones.
 */
export async function withoutListed(
  store: Store<unknown>,
  bucket: string,
  prefix: string,
  keys: readonly string[],
): Promise<readonly string[]> {
  const [key] = keys.filter(isKey).sort(compareUtf8);
  if (key === undefined) return keys;
  const limit = Math.min(keys.length, LIMITS.listKeysMax);
  const query = { prefix, delimiter: "", limit, skipsHashing: true };
  const { entries } = await store.list(bucket, { ...query, after: { kind: "key", key } });
  const listed = new Set(entries.flatMap((it) => it.kind === "object" ? it.object.key : []));
  return keys.filter((it) => !listed.has(it));
}

/** Returns the key whose current version is `info`, followed by the others among `versions`. */
export function toLocalKey(info: ObjectInfo, versions: Versions = new Map()): LocalKey {
  const id = versionIdOf(info);
  const others = versions.entries().filter(([other]) => other !== id);
  return { key: info.key, versions: new Map([[id, { kind: "object", info }], ...others]) };
}

/** Returns the total size of a key's versions. */
export function sizeOf({ versions }: LocalKey): number {
  return versions.values().reduce((sum, it) => sum + (it.kind === "object" ? it.info.size : 0), 0);
}

/**
 * Returns all versions of a key if `isVersioned`, or else only the newest one. The pinned version
 * takes the place of the current one, if that is a longer state of its file.
 */
export async function readVersions(
  store: Store<unknown>,
  { bucket, key, pinned }: Pick<VersionAddress, "bucket" | "key" | "pinned">,
  isVersioned: boolean,
): Promise<Versions> {
  if (!isVersioned) {
    const current = await store.index.find({ bucket, key, pinned });
    return new Map(current && [[versionIdOf(current.info), current]]);
  }
  const all = await readAllVersions(store, { bucket, key });
  const [current, ...older] = all;
  const { info } = current?.[1].kind === "object" ? current[1] : {};
  if (pinned === undefined || info === undefined || info.size <= pinned.info.size) return all;
  const found = await store.index.find({ bucket, key, pinned });
  return found?.info === pinned.info ? new Map([[versionIdOf(found.info), found], ...older]) : all;
}

export async function readAllVersions(
  store: Pick<ObjectStore, "listVersions">,
  { bucket, key }: KeyAddress,
): Promise<Versions> {
  const entries: ListedVersionEntry[] = [];
  let after: VersionQuery["after"];
  do {
    const limit = after === undefined ? FIRST_PAGE : LATER_PAGES;
    const page = await store.listVersions(bucket, { prefix: key, delimiter: "", after, limit });
    after = page.next;
    for (const entry of page.entries) {
      if (entry.kind !== "prefix" && infoOf(entry).key === key) entries.push(entry);
      else after = undefined;
    }
  } while (after !== undefined);
  return toVersions(entries);
}

function toVersions(entries: readonly ListedVersionEntry[]): Versions {
  const currentFirst = entries.toSorted((a, b) => Number(b.isLatest) - Number(a.isLatest));
  return new Map(currentFirst.map((entry): [string, Version] => [
    versionIdOf(infoOf(entry)),
    entry.kind === "object"
      ? { kind: "object", info: entry.object }
      : { kind: "marker", info: entry.marker },
  ]));
}
