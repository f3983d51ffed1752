/**
 * Reads a key's xl.meta from every drive and decides which versions exist. The copies can differ,
 * because a drive may be damaged or may have been offline during a write or a deletion.
 */

import { isMissing } from "../../base/disk/files.ts";
import { type ErasureSet, isDeleted } from "./erasure_sets.ts";
import { type MinioMarker, type MinioObject, type MinioVersion, parseXlMeta } from "./xl_meta.ts";

export const META = "xl.meta";

export interface ShardedObject extends MinioObject {
  /** The drives that list this version, in the order of their shards. */
  readonly shards: readonly Shard[];
}

export interface Shard extends Pick<MinioObject, "shardIndex" | "inline"> {
  /** The directory that holds the part files. */
  readonly folder: string;
}

interface Copy {
  /** The directory that contains the xl.meta. */
  readonly folder: string;
  readonly version: MinioVersion;
}

/**
 * Returns the versions of the object at `path`, which is relative to a drive, newest first. If
 * there are none and some copy is unreadable, throws that copy's error.
 */
export async function readVersions(
  sets: readonly ErasureSet[],
  path: string,
): Promise<(ShardedObject | MinioMarker)[]> {
  const versions = (await Promise.all(sets.map((set) => readSet(set, path)))).flat();
  versions.sort((a, b) => b.modifiedMs - a.modifiedMs || b.moreNs - a.moreNs);
  // An id repeats while MinIO moves a version between pools, or if a null version was overwritten.
  const ids = new Set<string>();
  return versions.filter(({ id }) => !ids.has(id) && ids.add(id));
}

async function readSet(set: ErasureSet, path: string): Promise<(ShardedObject | MinioMarker)[]> {
  const errors: unknown[] = [];
  const copies = await Promise.all(set.drives.map(async (drive): Promise<Copy[]> => {
    const folder = `${drive}/${path}`;
    try {
      const versions = parseXlMeta(await Deno.readFile(`${folder}/${META}`));
      return versions.map((version) => ({ folder, version }));
    } catch (error) {
      if (!isMissing(error)) errors.push(error);
      return [];
    }
  }));
  const answered = set.drives.length - errors.length;
  const versions = Map.groupBy(copies.flat(), ({ version }) => identityOf(version)).values()
    .filter((same) => !isDeleted(set, answered - same.length)).flatMap(merge).toArray();
  if (versions.length === 0 && errors.length > 0 && !isDeleted(set, answered)) throw errors[0];
  return versions;
}

/** Identifies one write. Shards of different writes must never be combined. */
function identityOf(version: MinioVersion): string {
  const { kind, id, modifiedMs, moreNs } = version;
  return `${kind} ${id} ${modifiedMs} ${moreNs} ${kind === "object" ? version.folder : ""}`;
}

/** Combines the copies of a version. Tags and locks change in place, so the majority decides. */
function merge(copies: readonly Copy[]): (ShardedObject | MinioMarker)[] {
  const variants = Map.groupBy(copies, ({ version }) => metadataOf(version));
  const [[winner] = []] = [...variants.values()].sort((a, b) => b.length - a.length);
  if (winner?.version.kind !== "object") return winner === undefined ? [] : [winner.version];
  const shards = copies.flatMap(({ folder, version }) => {
    if (version.kind === "marker") return [];
    const { shardIndex, inline } = version;
    return [{ folder: `${folder}/${version.folder}`, shardIndex, inline }];
  });
  return [{ ...winner.version, shards: shards.sort((a, b) => a.shardIndex - b.shardIndex) }];
}

function metadataOf(version: MinioVersion): string {
  if (version.kind === "marker") return "";
  return JSON.stringify([[...version.headers].sort(), [...version.notes].sort()]);
}
