/** Writes earlier states into the bucket of a running server, as ordinary new writes. */

import { diskFiles } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { findContentHash } from "../../store/etag_hash.ts";
import { findObject } from "../../store/find_object.ts";
import type { Body, KeyAddress, ObjectInfo, WriteCondition } from "../../store/object_store.ts";
import { withMeta } from "../../store/rules/changes.ts";
import { isExcludedFromVersioning } from "../../store/rules/versioning_exclusions.ts";
import type { Folder, ImportDestination, SourceObject } from "../import/import_contract.ts";
import { fileOf, ObjectProblem } from "../import/source_content.ts";
import { hasSameFields } from "../import/store_sink.ts";
import type { RestoreOutput, Selection, Step } from "./restore_contract.ts";

/** The resolution of modification times on FAT, which is the coarsest. */
const MTIME_STEP_MS = 2_000;

interface AttributeComparison {
  /** Whether a write would leave the file's time and mode as they are. */
  readonly isSame: boolean;
  /** The modes, if a write would withhold some of the wanted rights. */
  readonly narrowed?: NarrowedMode;
}

interface NarrowedMode {
  readonly wanted: number;
  readonly granted: number;
}

export class InPlace implements RestoreOutput {
  /** The path of one of the saved files, if any content was saved. */
  savedPath: string | undefined;
  readonly #destination: ImportDestination;
  readonly #selection: Selection;
  readonly #grantsAccess: boolean;
  /** The keys that a client wrote during the restore, which no later source may replace either. */
  readonly #contested = new Set<string>();

  /** Without `grantsAccess`, a file never gets rights that the one which it replaces lacks. */
  constructor(destination: ImportDestination, selection: Selection, { grantsAccess = false } = {}) {
    this.#grantsAccess = grantsAccess;
    this.#destination = destination;
    this.#selection = selection;
  }

  async makeFolders(folders: readonly Folder[]): Promise<void> {
    await this.#destination.files?.makeFolders(this.#selection.bucket, folders);
  }

  async plan(object: SourceObject, mayBeStale = false): Promise<Step | undefined> {
    const { store } = this.#destination;
    const { info, info: { bucket, key } } = object;
    if (this.#contested.has(key)) return undefined;
    const address = { bucket, key, isBackground: true };
    const old = await findObject(store, address);
    const write = (body: Body): Promise<void> => this.#write(object, old, body);
    if (old === undefined) return { action: "added", write };
    const isEqual = hasSameContent(old, info) && await this.#isIntact(old);
    if (this.#selection.atMs === undefined) return { action: isEqual ? "unchanged" : "kept" };
    const mayBeWanted = old.modifiedMs <= this.#selection.atMs && !hasSameContent(old, info);
    if (mayBeStale && mayBeWanted && await this.#isIntact(old)) {
      throw new ObjectProblem(
        "it was left alone, because it dates from before that time and the copy is behind: " +
          "wait until the copy is current, or use --to",
      );
    }
    const hasNewMeta = old.modifiedMs > this.#selection.atMs &&
      !hasSameFields(old.meta, info.meta, ["headers", "user", "tags"]);
    const { isSame, narrowed } = this.#compareAttributes(old, object);
    if (narrowed !== undefined && this.#grantsAccess) {
      const grant = (): Promise<void> => this.#setMode(address, narrowed.wanted);
      return { action: "replaced", write: (body) => write(body).then(grant) };
    }
    const doubt = narrowed && explainNarrowed(narrowed);
    return isEqual && !hasNewMeta && isSame
      ? { action: "unchanged", doubt }
      : { action: "replaced", write, doubt };
  }

  #compareAttributes(old: ObjectInfo, { file }: SourceObject): AttributeComparison {
    const path = this.#destination.store.index.tree?.findPath(old);
    if (path === undefined || file?.mode === undefined) return { isSame: true };
    const [stat, access] = [diskFiles.stat(path), diskFiles.findAccess(path)];
    const hasTime = !stat || Math.abs(stat.mtimeMs - file.mtimeMs) <= MTIME_STEP_MS;
    if (access === undefined) return { isSame: hasTime };
    // A write grants new rights only to the owner.
    const wanted = file.mode & 0o777 | 0o400;
    const granted = wanted & (access.mode | 0o700);
    const isSame = hasTime && (access.mode & 0o777) === granted;
    return granted === wanted ? { isSame } : { isSame, narrowed: { wanted, granted } };
  }

  async #setMode(address: KeyAddress, mode: number): Promise<void> {
    const { tree } = this.#destination.store.index;
    await tree?.flush();
    const path = tree?.findPath(address);
    if (path !== undefined) diskFiles.setMode(path, mode);
  }

  /** Reads the object, because damage that no record shows may be the reason for the restore. */
  #isIntact({ bucket, key }: ObjectInfo): Promise<boolean> {
    return this.#destination.store.verify({ bucket, key }).then(() => true, () => false);
  }

  async #write(object: SourceObject, old: ObjectInfo | undefined, body: Body): Promise<void> {
    const { store, files } = this.#destination;
    const { info, parts } = object;
    const finish = files && ((blob: unknown) => files.withAttributes(blob, info, fileOf(object)));
    // The new version gets the bucket's default retention, and access that was revoked stays so.
    const { lock: _, ...meta } = info.meta;
    const acl = old?.meta.acl ?? meta.acl;
    const condition: WriteCondition = old === undefined
      ? { ifAbsent: true }
      : { ifMatch: old.etag, ifMatchModifiedMs: old.modifiedMs };
    const restored = withMeta(info, { ...meta, acl });
    try {
      await store.rewrite(restored, parts, this.#thenSave(body, info), condition, finish);
    } catch (cause) {
      const isRace = cause instanceof S3Error &&
        ["PreconditionFailed", "NoSuchKey"].includes(cause.code);
      if (!isRace) throw cause;
      this.#contested.add(info.key);
      throw new ObjectProblem("it was left alone, because it changed during the restore", {
        cause,
      });
    }
  }

  /** Saves what the write will overwrite, once the body has been verified. */
  async *#thenSave(body: Body, info: ObjectInfo): Body {
    yield* body;
    const { store, sink } = this.#destination;
    const { bucket, key } = info;
    const found = await store.findBucket(bucket);
    if (found?.versioning === "Enabled" && !isExcludedFromVersioning(found, key)) return;
    const successor = { info, hasContentOf: () => Promise.resolve(false) };
    this.savedPath = await sink.preserve?.({ bucket, key }, successor) ?? this.savedPath;
  }
}

function explainNarrowed({ wanted, granted }: NarrowedMode): string {
  return `its mode was ${wanted.toString(8)} but is ${granted.toString(8)}, because a restore ` +
    "grants other users no new rights: use chmod if they should have them";
}

function hasSameContent(old: ObjectInfo, info: ObjectInfo): boolean {
  const [ours, theirs] = [old, info].map((it) =>
    it.meta.encryption ? it.etag : findContentHash(it)
  );
  return old.size === info.size && (ours && theirs ? ours === theirs : old.etag === info.etag);
}
