/** Reads the versions of one key, and compares them with their copies in a mirror. */

import { isDeepStrictEqual } from "node:util";
import { infoOf } from "../../../store/all_versions.ts";
import { findContentHash } from "../../../store/etag_hash.ts";
import type { Version } from "../../../store/model.ts";
import type {
  ListedVersionEntry,
  ObjectInfo,
  Target,
  VersionQuery,
  VersionTarget,
} from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import { versionIdOf } from "../../../store/version_id.ts";

/** The first page is small, because the listing continues with the keys that follow. */
const FIRST_PAGE = 4;
const LATER_PAGES = 256;

/** The versions of a key by id, newest first. */
export type Versions = ReadonlyMap<string, Version>;

export async function readVersions(
  store: Store<unknown>,
  { bucket, key }: Target,
  isVersioned: boolean,
): Promise<Versions> {
  if (!isVersioned) {
    const current = await store.index.find({ bucket, key });
    return new Map(current && [[versionIdOf(current.info), current]]);
  }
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

export function toVersions(entries: readonly ListedVersionEntry[]): Versions {
  const currentFirst = entries.toSorted((a, b) => Number(b.isLatest) - Number(a.isLatest));
  return new Map(currentFirst.map((entry): [string, Version] => [
    versionIdOf(infoOf(entry)),
    entry.kind === "object"
      ? { kind: "object", info: entry.object }
      : { kind: "marker", info: entry.marker },
  ]));
}

export function targetOf({ info }: Version): VersionTarget {
  return { bucket: info.bucket, key: info.key, versionId: versionIdOf(info) };
}

/** Returns "changed" if only the metadata differs, and "missing" if the copy is another write. */
export function compareVersion(
  version: Version,
  copy: Version | undefined,
): "same" | "changed" | "missing" {
  if (copy?.kind !== version.kind || copy.info.modifiedMs !== version.info.modifiedMs) {
    return "missing";
  }
  if (version.kind === "marker" || copy.kind === "marker") return "same";
  if (!hasSameBytes(version.info, copy.info)) return "missing";
  const [ours, theirs] = [version, copy].map(({ info }) => ({ ...info.meta, contentHash: "" }));
  return isDeepStrictEqual(ours, theirs) ? "same" : "changed";
}

/**
 * Compares the ETag, size, hash and encryption. Only the copy may have a hash, if the source has
 * not yet hashed a file that was added by hand.
 */
export function hasSameBytes(info: ObjectInfo, copy: ObjectInfo): boolean {
  const hash = findContentHash(info);
  return info.etag === copy.etag && info.size === copy.size &&
    (hash === undefined || hash === findContentHash(copy)) &&
    isDeepStrictEqual(info.meta.encryption, copy.meta.encryption);
}

/** Returns why the mirror lacks something of the source, or undefined if it lacks nothing. */
export function findGap(versions: Versions, copies: Versions): string | undefined {
  for (const [id, version] of versions) {
    const state = compareVersion(version, copies.get(id));
    if (state === "same") continue;
    const subject = id === currentId(versions) ? "the current version" : `the version ${id}`;
    return state === "missing"
      ? `the mirror does not have ${subject}`
      : `the metadata of ${subject} differs`;
  }
  const isCurrentSame = versions.size === 0 || currentId(versions) === currentId(copies);
  return isCurrentSame ? undefined : "another version is current in the mirror";
}

export function currentId(versions: Versions): string | undefined {
  return versions.keys().next().value;
}
