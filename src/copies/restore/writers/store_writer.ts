/** Applies the steps of a restore to one bucket of a store. */

import { S3Error } from "../../../base/errors.ts";
import { BlobGone } from "../../../store/blobs.ts";
import { identify } from "../../../store/damaged_objects.ts";
import type { KeyCheck } from "../../../store/encryption/key_file.ts";
import { hashStateOf, UNPROVEN } from "../../../store/etag_hash.ts";
import { findObject } from "../../../store/find_object.ts";
import type {
  Body,
  BucketInfo,
  KeyAddress,
  ObjectInfo,
  ObjectMeta,
  VersionAddress,
  WriteCondition,
} from "../../../store/object_store.ts";
import { type FinishBlob, WrongHash } from "../../../store/restore.ts";
import { withMeta } from "../../../store/rules/changes.ts";
import { isExcludedFromVersioning } from "../../../store/rules/versioning_exclusions.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { ImportDestination, Preserve, SourceObject } from "../../../jobs/import_contract.ts";
import { ContentCheck, fileOf, findExpected, ObjectProblem } from "../../import/source_content.ts";
import {
  canRepair,
  changesOf,
  findGaps,
  hasSameContent,
  hasSameFields,
} from "./compare_records.ts";
import { type Change, type Present, writeIdOf } from "../plan/plan_step.ts";
import type { OpenOffer, Place, Task, Writer } from "../plan/task.ts";
import { formatAcl, isSameAccess, limitAccess } from "../../../base/disk/acl.ts";
import { completeAccess } from "../../../base/disk/file_access.ts";
import { queryAccess, queryStat } from "../../../base/disk/disk_queries.ts";
import { markPublic } from "../../../base/public_reasons.ts";

export interface StoreWriterOptions
  extends Pick<ImportDestination, "store" | "files" | "requireWritable"> {
  readonly bucket: BucketInfo;
  readonly preserve: Preserve;
  readonly checkKey?: KeyCheck | undefined;
  /** Whether a recorded hash stands for the local bytes, which are then not read. */
  readonly trustsRecords?: boolean;
}

type Original = Exclude<OpenOffer, { kind: "absent" }>;
type Write = (finish: FinishBlob<unknown> | undefined) => Promise<void>;

/** The resolution of modification times on FAT, which is the coarsest. */
const MTIME_STEP_MS = 2_000;

export class StoreWriter implements Writer {
  readonly makeEntries: Writer["makeEntries"];
  readonly #options: StoreWriterOptions;

  constructor(options: StoreWriterOptions) {
    const { files, bucket: { name } } = options;
    this.#options = options;
    this.makeEntries = files && ((entries) => files.makeFolders(name, entries));
  }

  async inspect(wanted: OpenOffer, task: Task): Promise<Place> {
    const object = wanted.kind === "object" ? wanted : undefined;
    const place = wanted.kind === "absent" || task.policy.originals === undefined
      ? await this.#inspectCurrent(object, task)
      : await this.#inspectOriginal(wanted, task);
    if (!object?.hasChangedMetadata) return place;
    const doubts = [place.doubt, "the target has changed its headers or user metadata"];
    return { ...place, doubt: doubts.filter(Boolean).join("; ") };
  }

  /** Saves and deletes a version. Throws S3Error if it is locked. */
  async deleteVersion({ bucket, key, versionId = NULL_VERSION }: VersionAddress): Promise<void> {
    await this.#options.preserve({ bucket, key, versionId });
    await this.#options.store.delete({ bucket, key, versionId });
  }

  async #inspectCurrent(object: SourceObject | undefined, task: Task): Promise<Place> {
    const { store, bucket, trustsRecords } = this.#options;
    const { key, policy } = task;
    const address = { bucket: bucket.name, key, isBackground: true };
    // Proving an absence is slow, and the condition of the write does that anyway.
    const isFree = object !== undefined && await store.index.tree?.mayExist(address) === false;
    const old = isFree ? undefined : await findObject(store, address);
    const apply: Place["apply"] = (change, body) =>
      this.#change(address, object, old, change, body);
    const displacesVersion = mayHideNull(bucket, key, old) &&
      (await store.index.find({ ...address, versionId: NULL_VERSION }))?.kind === "object";
    if (old === undefined) return { apply, displacesVersion };
    const hasContent = object !== undefined && hasSameContent(old, object.info);
    const isReplaceable = object === undefined ? policy.removes : policy.existing === "replace";
    const isVersioned = bucket.versioning === "Enabled" && !isExcludedFromVersioning(bucket, key);
    const isCopied = isReplaceable && !isVersioned && !hasContent && await task.isCopied?.(old);
    const { lacksAttributes, doubt } = isReplaceable
      ? await this.#compareFile(old, object?.file)
      : {};
    // Damage that no record shows may be the reason for the restore.
    const isRead = !trustsRecords && (object !== undefined || isReplaceable);
    const present: Present = {
      modifiedMs: old.modifiedMs,
      size: old.size,
      acl: old.meta.acl,
      hasContent,
      lacksAttributes,
      isDamaged: isRead && await this.#showsDamage(store.verify(address)),
      isRepairable: object && canRepair(old, object.info),
      lacksMetadata: object &&
        !hasSameFields(old.meta, object.info.meta, ["headers", "user", "tags"]),
      keptIn: isVersioned ? "versions" : isCopied ? "copy" : undefined,
    };
    return { present, doubt, apply, displacesVersion };
  }

  async #inspectOriginal(wanted: Original, { policy }: Task): Promise<Place> {
    const { store, checkKey } = this.#options;
    const { info, info: { bucket, key } } = wanted;
    const find = (versionId?: string) => store.index.find({ bucket, key, versionId });
    const id = versionIdOf(info);
    const isMatch = policy.existing === "match";
    const hasVersions = this.#options.bucket.versioning !== undefined || id !== NULL_VERSION;
    // Proving an absence is slow, and `preserve` does that before the commit anyway.
    const isFree = !hasVersions && await store.index.tree?.mayExist(info) === false;
    const current = isFree ? undefined : await find();
    const own = !hasVersions || (current && versionIdOf(current.info) === id)
      ? current
      : await find(id);
    const isOwn = own !== undefined && writeIdOf(own.info) === writeIdOf(info);
    const found = isOwn ? own : current;
    const old = found?.kind === "object" ? found.info : undefined;
    const object = wanted.kind === "object" ? wanted : undefined;
    const doubt = object?.info.meta.encryption?.bytes && await checkKey?.(object.info.meta);
    const patch = old && object && (isMatch ? changesOf : findGaps)(old.meta, object.info.meta);
    const lacksMetadata = isOwn && Object.keys(patch ?? {}).length > 0;
    const apply: Place["apply"] = async (change, body, check) => {
      // This also precedes a write, because it refuses to weaken a lock.
      if (lacksMetadata && patch) {
        await store.update({ bucket, key, versionId: old?.versionId }, patch);
      }
      if (change.action !== "update") {
        return await this.#putOriginal(wanted, old, change, body, check);
      }
    };
    if (found === undefined) return { apply, doubt };
    const isNoncurrent = found !== current;
    const hasContent = old?.etag === object?.info.etag && old?.size === object?.info.size &&
      !(isMatch && old && object &&
        !hasSameFields(old.meta, object.info.meta, ["headers", "user"]));
    const isRead = isMatch
      ? isOwn && hasContent
      : hasContent || !policy.originals?.has(writeIdOf(found.info));
    const reading = isRead && old && object &&
      (hasContent
        ? this.#compareBytes(old, object, !isNoncurrent)
        : store.verify(old).then(() => undefined));
    const isDamaged = reading && await this.#showsDamage(reading);
    const present: Present = {
      versionId: found.info.versionId,
      modifiedMs: found.info.modifiedMs,
      isMarker: !old,
      size: old?.size ?? 0,
      acl: old?.meta.acl,
      hasContent,
      lacksMetadata,
      isDamaged,
      isNoncurrent,
    };
    return { present, apply, doubt, unproved: reading && !isDamaged ? await reading : undefined };
  }

  /**
   * Throws if the local bytes contradict the source, and returns a reason if nothing confirms them.
   * An equal ETag, size and time prove nothing, because they were copied.
   */
  async #compareBytes(
    old: ObjectInfo,
    object: SourceObject,
    isCurrent: boolean,
  ): Promise<string | undefined> {
    const { store, trustsRecords } = this.#options;
    const { info, evidence } = object;
    const recorded = hashStateOf(old);
    const isTrusted = trustsRecords && !await store.isDamaged(old);
    if (isTrusted && recorded === findExpected(object)?.hash) return undefined;
    if (isCurrent && recorded === UNPROVEN && info.meta.contentHash !== UNPROVEN) {
      throw new WrongHash();
    }
    if (evidence.kind === "none" && !isTrusted) await store.verify(old);
    if (evidence.kind === "none" && !evidence.candidate) return evidence.reason;
    const { hash, doubt } = await this.#readLocal(old, object);
    // Without a value to compare with, only the source's bytes can confirm a suspect copy.
    const isSuspect = evidence.kind === "self" ||
      (evidence.kind === "none" && recorded === UNPROVEN);
    if (isSuspect && hash !== await new ContentCheck(object).drain(() => object.body())) {
      throw new WrongHash();
    }
    return doubt;
  }

  /** Hashes a local version in the source's form. Throws if it contradicts the evidence. */
  async #readLocal(old: ObjectInfo, object: SourceObject): Promise<ContentCheck> {
    const { store } = this.#options;
    const check = new ContentCheck(object);
    const isStored = object.info.meta.encryption?.bytes !== undefined;
    using local = await store[isStored ? "openStored" : "open"]({ ...old, isBackground: true });
    await check.drain(() => local.body());
    return check;
  }

  /** Rethrows the error of a disk that is unavailable, which says nothing about the bytes. */
  #showsDamage(reading: Promise<unknown>): Promise<boolean> {
    return reading.then(() => false, (error) => {
      const isUnavailable = [error, error?.cause].some((it) => it?.code === "ServiceUnavailable");
      if (isUnavailable && this.#options.files) throw error;
      return true;
    });
  }

  async #compareFile(
    old: ObjectInfo,
    file: SourceObject["file"],
  ): Promise<Pick<Present, "lacksAttributes"> & Pick<Place, "doubt">> {
    const path = await this.#options.store.index.tree?.findPath(old);
    if (path === undefined || file?.mode === undefined) return {};
    const stat = await queryStat(path);
    const access = await queryAccess(path);
    const lacksTime = stat && Math.abs(stat.mtimeMs - file.mtimeMs) > MTIME_STEP_MS;
    if (access === undefined) return { lacksAttributes: lacksTime };
    // A write grants new rights only to the owner.
    const { mode, acl } = completeAccess(file, access);
    const wanted = { ...access, mode: mode & 0o777 | 0o400, acl };
    const granted = limitAccess(wanted, access);
    const lacksAttributes = lacksTime || (access.mode & 0o777) !== granted.mode ||
      access.acl !== granted.acl;
    if (isSameAccess(granted, wanted)) return { lacksAttributes };
    const [name, command, was, is] = wanted.acl === undefined
      ? ["mode", "chmod", wanted.mode.toString(8), granted.mode.toString(8)]
      : ["ACL", "setfacl", formatAcl(wanted), formatAcl(granted)];
    const doubt = `its ${name} was ${was} but is ${is}, because a restore grants other users no ` +
      `new rights: use ${command} if they should have them`;
    return { lacksAttributes, doubt };
  }

  /** Changes the current object, unless a client has changed it since it was inspected. */
  async #change(
    address: KeyAddress,
    object: SourceObject | undefined,
    old: ObjectInfo | undefined,
    { action, saves, acl }: Change,
    body: Body,
  ): Promise<string | void> {
    const { store, bucket, preserve } = this.#options;
    const successor = object && { info: object.info, hasContentOf: () => Promise.resolve(false) };
    const save = async (target: VersionAddress = address): Promise<void> => {
      const mayHideOne = bucket.versioning === "Suspended" || mayHideNull(bucket, address.key, old);
      if (saves || mayHideOne) await preserve(target, successor);
    };
    const condition: WriteCondition = old === undefined
      ? { ifAbsent: true }
      : { ifMatch: old.etag, ifMatchModifiedMs: old.modifiedMs };
    try {
      if (object === undefined) {
        await save().then(() => store.delete(address, condition, { by: "restore" }));
        return;
      }
      const isStored = object.info.meta.encryption?.bytes !== undefined;
      if (action === "repair" && old !== undefined) {
        const path = await store.index.tree?.findPath(old);
        const { mtimeMs } = (path && await queryStat(path)) || fileOf(object);
        const replace: Write = (finish) =>
          store.replaceBytes(old, body, () => save(old), isStored, finish);
        return await this.#withFile(address, { mtimeMs, mode: undefined }, replace);
      }
      // The new version gets the bucket's default retention.
      const { lock: _, ...meta } = await this.#metaOf(object.info, acl);
      const saving = followedBy(body, save);
      const rewrite: Write = (finish) =>
        store.rewrite(withMeta(object.info, meta), object.parts, saving, condition, finish);
      return await this.#withFile(address, fileOf(object), rewrite);
    } catch (cause) {
      const isRace = cause instanceof BlobGone ||
        (cause instanceof S3Error && ["PreconditionFailed", "NoSuchKey"].includes(cause.code));
      if (!isRace) throw cause;
      const reason = "it was left alone, because it changed during the restore";
      throw markPublic(new ObjectProblem(reason, { cause }));
    }
  }

  async #putOriginal(
    wanted: Original,
    old: ObjectInfo | undefined,
    { saves, acl }: Change,
    body: Body,
    check: ContentCheck | undefined,
  ): Promise<string | void> {
    const { store, bucket, preserve } = this.#options;
    if (wanted.kind === "marker") {
      await preserve(wanted.info);
      return await store.restoreMarker(wanted.info);
    }
    if (wanted.parts?.length !== wanted.info.partCount) {
      throw new ObjectProblem("it changed during the import: run the import again");
    }
    const id = versionIdOf(wanted.info);
    const versionId = bucket.versioning === undefined && id === NULL_VERSION ? undefined : id;
    const meta = await this.#metaOf(wanted.info, acl);
    const arrivedMs = wanted.keepsAge ? undefined : Date.now();
    const info = { ...wanted.info, versionId, meta, arrivedMs };
    // This write has no condition, so an object that the plan has not seen is compared or saved.
    const hasContentOf = async (now: ObjectInfo): Promise<boolean> => {
      if (!saves && old !== undefined && identify(now) === identify(old)) return true;
      if (now.size !== info.size) return false;
      return await this.#readLocal(now, wanted).then((it) => it.hash === check?.hash, () => false);
    };
    const saving = followedBy(body, () => preserve(info, { info, hasContentOf }));
    const restore: Write = (finish) => store.restore(info, wanted.parts, saving, undefined, finish);
    return await this.#withFile(info, fileOf(wanted), restore);
  }

  /** Chooses the default master key for a plaintext whose own key is not available. */
  async #metaOf({ meta }: ObjectInfo, acl = meta.acl): Promise<ObjectMeta> {
    const { encryption } = meta;
    const lacksKey = encryption?.keyId && !encryption.bytes && await this.#options.checkKey?.(meta);
    return { ...meta, acl, ...(lacksKey && { encryption: { ...encryption, keyId: "" } }) };
  }

  /** Runs a write that gives the file its attributes, and returns those that it could not set. */
  async #withFile(
    address: KeyAddress,
    file: NonNullable<SourceObject["file"]>,
    write: Write,
  ): Promise<string | undefined> {
    const { files, requireWritable } = this.#options;
    await requireWritable?.(address);
    let unset: string | undefined;
    await write(files && ((blob) => files.withAttributes(blob, address, file, (it) => unset = it)));
    return unset;
  }
}

/** Returns whether a write of the key would destroy a noncurrent null version, if there is one. */
function mayHideNull(bucket: BucketInfo, key: string, current: ObjectInfo | undefined): boolean {
  if (current !== undefined && versionIdOf(current) === NULL_VERSION) return false;
  return bucket.versioning === "Suspended" || isExcludedFromVersioning(bucket, key);
}

/** Runs `last` when the body has been verified, and before the store commits it. */
async function* followedBy(body: Body, last: () => Promise<unknown>): Body {
  yield* body;
  await last();
}
