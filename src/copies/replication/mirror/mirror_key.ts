/**
 * Makes all versions of one key in a mirror match the source. Objects are transferred as an import
 * transfers them: as stored, with their ids and times, and checked against their recorded hashes.
 */

import { Buffer } from "node:buffer";
import { S3Error } from "../../../base/errors.ts";
import { recycleChunks } from "../../../base/http/chunk_stream.ts";
import { findContentHash, storedBytesOf, withHashState } from "../../../store/etag_hash.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";
import type { Version } from "../../../store/model.ts";
import type { Body, KeyAddress, ObjectInfo, OpenObject } from "../../../store/object_store.ts";
import { WrongHash } from "../../../store/restore.ts";
import { withMeta } from "../../../store/rules/changes.ts";
import type { Store } from "../../../store/store.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import { sourceChanged, sourceDamaged } from "../../remote/source_bytes.ts";
import { readVersions, type Versions } from "../format/local_keys.ts";
import type { KeyChange } from "../past/next_key_past.ts";
import type { CopyOptions } from "../targets/destination.ts";
import { addressOf, compareVersion, currentId, withoutBlob } from "./compare_versions.ts";
import type { MirrorContents } from "./mirror_contents.ts";
import { areIntact, readMd5 } from "./stored_versions.ts";

export interface KeyMirroring extends Omit<CopyOptions, "keeping"> {
  readonly source: Store<unknown>;
  readonly mirror: MirrorContents;
  readonly isVersioned: boolean;
  /** Runs before any change, with the object that will be current. */
  readonly keep?: ((change: KeyChange) => Promise<void>) | undefined;
  /** Waits until the object may be copied. The result is disposed of afterwards. */
  readonly admit?: (info: ObjectInfo) => Promise<Disposable | undefined>;
  /** Returns the body of an object. Nothing is read until the body is iterated. */
  readonly read: (object: OpenObject) => Body;
}

/** Throws the first failure, but only after it has copied the versions that it can. */
export async function mirrorKey(address: KeyAddress, options: KeyMirroring): Promise<CopyResult> {
  const { source, mirror, isVersioned, isDeleted = () => false, isResend } = options;
  const versions = await readVersions(source, { ...address, pinned: options.pinned }, isVersioned);
  const copies = await mirror.readVersions(address, isVersioned);
  const [current] = versions.values();
  const next = current?.kind === "object" ? current.info : undefined;
  await options.keep?.({
    isNew: copies.size === 0,
    key: address.key,
    next,
    isDestructive: versions.size > 0 || copies.values().some(isDeleted),
    sparesVersions: isVersioned && versions.size === 0 &&
      copies.values().some((copy) => copy.kind === "object" && !isDeleted(copy)),
  });
  const missing: Version[] = [];
  for (const [id, version] of versions) {
    const copy = copies.get(id);
    const state = compareVersion(version, copy);
    if (state === "missing" || (isResend && !await mirror.areIntact([withoutBlob(version)]))) {
      missing.unshift(version);
    } else if (state === "changed") await updateMetadata(mirror, version, copy);
  }
  const failures: unknown[] = [];
  let bytes = 0;
  for (const version of await planAdditions(missing, versions, failures, options)) {
    await addVersion(version, options).then((size) => bytes += size, (e) => failures.push(e));
  }
  if (failures.length > 0) throw failures[0];
  // Deletions come last, so that a failed copy never leaves the mirror without the key.
  for (const [id, copy] of [...copies].toReversed()) {
    // A marker has no content to lose, but in an absent key it still hides the remaining versions.
    const isSpare = copy.kind === "marker" && versions.size > 0;
    if (versions.has(id) || !(isSpare || isDeleted(copy))) continue;
    if (await source.index.find(addressOf(copy)) === undefined) await remove(mirror, copy);
  }
  if (current === undefined) return { outcome: "gone", bytes };
  const isHidden = isVersioned &&
    currentId(await mirror.readVersions(address, false)) !== currentId(versions);
  // Another version can be current in the mirror if its deletion was not allowed, or if a repair
  // was interrupted. Adding the source's current version again makes it current.
  if (isHidden) bytes += await addVersion(current, options);
  return { outcome: missing.length > 0 || isHidden ? "copied" : "unchanged", bytes };
}

/** Deletes the selected versions of a key, by default all. */
export async function removeVersions(
  mirror: MirrorContents,
  address: KeyAddress,
  isDeleted = (_: Version) => true,
): Promise<void> {
  const copies = await mirror.readVersions(address, true);
  for (const copy of [...copies.values()].filter(isDeleted).reverse()) await remove(mirror, copy);
}

/** Yields the object's bytes for a standalone store. `pace` receives the size of each chunk. */
export async function* bodyOf(object: OpenObject, pace?: (bytes: number) => Promise<void>): Body {
  const body = object.body();
  let passed = 0;
  for await (const chunk of body instanceof Uint8Array ? [body] : body) {
    await pace?.(chunk.length);
    yield chunk;
    passed += chunk.length;
    // The store copies the chunks of a large body, so one buffer can serve them all.
    if (passed > INLINE_BODY_BYTES_MAX && body instanceof ReadableStream) {
      recycleChunks(body, "reuse");
    }
  }
}

/**
 * Returns the versions to add, oldest first. Each becomes current when it is added, so a gap in the
 * history is followed by the current version. A gap that the source cannot fill is a failure.
 */
async function planAdditions(
  missing: readonly Version[],
  versions: Versions,
  failures: unknown[],
  { source, mirror }: KeyMirroring,
): Promise<readonly Version[]> {
  const wanted = new Set(missing);
  const all = [...versions.values()].toReversed();
  const end = all.findLastIndex((version) => !wanted.has(version)) + 1;
  const gaps = all.slice(0, end).filter((version) => wanted.has(version));
  for (const gap of gaps) {
    // Other versions sort by their ids, but the null version is placed above all existing ones.
    const isNull = versionIdOf(gap.info) === NULL_VERSION;
    const displaced = isNull ? all.slice(all.indexOf(gap), end) : [];
    const following = [...displaced, ...all.slice(-1)].filter((version) => !wanted.has(version));
    if (!await areIntact(source, [gap, ...following])) {
      wanted.delete(gap);
      failures.push(sourceDamaged());
      continue;
    }
    for (const version of following) wanted.add(version);
    for (const version of displaced) await remove(mirror, version);
  }
  return all.filter((version) => wanted.has(version));
}

/** Returns the number of bytes copied. */
async function addVersion(version: Version, options: KeyMirroring): Promise<number> {
  const { source, mirror, admit, read } = options;
  if (version.kind === "marker") return await mirror.addMarker(version.info).then(() => 0);
  try {
    using _admitted = await admit?.(version.info);
    const address = { ...addressOf(version), pinned: options.pinned };
    if (await linkMoved(version.info, options)) return 0;
    const isMultipart = version.info.partCount !== undefined;
    const parts = isMultipart ? await source.findParts(address) : undefined;
    using object = await source.openStored(address);
    const { info } = object;
    const isReplaced = compareVersion(version, { kind: "object", info }) === "missing";
    // A key that is overwritten constantly must still be copied, so a plain object may be newer.
    const isPlain = !options.isVersioned && !isMultipart && info.partCount === undefined &&
      info.meta.encryption?.keyId === version.info.meta.encryption?.keyId;
    if (isReplaced && !isPlain) throw sourceChanged();
    // A small body travels to the mirror's worker with the call, which saves two round trips.
    const body = storedBytesOf(info).size > INLINE_BODY_BYTES_MAX
      ? read(object)
      : Buffer.concat(await Array.fromAsync(read(object)));
    await mirror.addObject(info, parts, body, findContentHash(info));
    return info.size;
  } catch (error) {
    if (error instanceof WrongHash) throw sourceDamaged();
    const isGone = error instanceof S3Error &&
      ["NoSuchKey", "NoSuchVersion", "MethodNotAllowed"].includes(error.code);
    throw isGone ? sourceChanged() : error;
  }
}

/** Adds a moved file as a hard link to its copy under an earlier key. Returns whether it did. */
async function linkMoved(
  info: ObjectInfo,
  { source, mirror, isResend }: KeyMirroring,
): Promise<boolean> {
  const { bucket, size, partCount } = info;
  if (isResend || partCount) return false;
  let md5 = findContentHash(info);
  for (const key of source.index.moves?.listOldKeys(info) ?? []) {
    const [old] = (await mirror.readVersions({ bucket, key }, false)).values();
    if (old?.kind !== "object" || old.info.size !== size) continue;
    md5 ??= await readMd5(source, info);
    const hashed = withMeta(info, withHashState(info, md5));
    if (await mirror.addLink(hashed, old.info, md5)) return true;
  }
  return false;
}

async function updateMetadata(
  mirror: MirrorContents,
  version: Version,
  copy: Version | undefined,
): Promise<void> {
  if (version.kind !== "object" || copy?.kind !== "object") return;
  const { contentHash: _, ...meta } = version.info.meta;
  const { contentHash } = copy.info.meta;
  const linkTarget = meta.linkTarget ?? copy.info.meta.linkTarget;
  const own = {
    ...(contentHash && { contentHash }),
    ...(linkTarget !== undefined && { linkTarget }),
  };
  const update = withMeta(copy.info, { ...meta, ...own });
  await mirror.applyChange(addressOf(copy), { update });
}

function remove(mirror: MirrorContents, copy: Version): Promise<void> {
  return mirror.applyChange(addressOf(copy), { remove: versionIdOf(copy.info) });
}
