/**
 * `zs3 import`: copies one store into another, preserving bytes, metadata, ETags, timestamps, and
 * noncurrent versions with their ids. The source is never modified. An import can be interrupted at
 * any time, and running it again copies only the differences.
 */

import { S3Error } from "../../base/errors.ts";
import { encryptedSize } from "../../store/encryption/chunk_format.ts";
import { EtagHash, findContentHash } from "../../store/etag_hash.ts";
import type {
  Body,
  BucketInfo,
  ListedVersionEntry,
  ObjectInfo,
  ObjectPart,
  OpenObject,
  VersionTarget,
} from "../../store/object_store.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { count } from "../../base/quantities.ts";
import { oneLine } from "../../base/one_line.ts";
import {
  IMPORT_CONCURRENCY,
  type ImportSink,
  type ImportSource,
  ImportStopped,
} from "./import_contract.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import { findLeftovers } from "./import_leftovers.ts";
import { systemReason } from "../../base/start_error.ts";

export interface ImportOptions {
  /** Whether to delete the versions that the source does not have. */
  readonly deletes: boolean;
}

/**
 * Imports all buckets, and prints each problem and a summary. Returns the exit code: 0 if
 * everything was imported, and otherwise 1.
 */
export async function importStore(
  source: ImportSource,
  sink: ImportSink,
  bar: Pick<ProgressBar, "show" | "erase">,
  print: (line: string) => void,
  options: ImportOptions = { deletes: false },
): Promise<number> {
  return await new Import(source, sink, bar, print, options).run();
}

/** A failure that affects one version and does not abort the import. */
class ObjectProblem extends Error {}
class WrongBytes extends ObjectProblem {}

class Import {
  readonly #source: ImportSource;
  readonly #sink: ImportSink;
  readonly #bar: Pick<ProgressBar, "show" | "erase">;
  readonly #print: (line: string) => void;
  readonly #options: ImportOptions;
  #bytesTotal = 0;
  /** The total size of the versions processed so far, including skipped ones. */
  #bytesDone = 0;
  #imported = 0;
  #importedBytes = 0;
  #unchanged = 0;
  #updated = 0;
  #deleted = 0;
  #problems = 0;

  constructor(
    source: ImportSource,
    sink: ImportSink,
    bar: Pick<ProgressBar, "show" | "erase">,
    print: (line: string) => void,
    options: ImportOptions,
  ) {
    this.#options = options;
    this.#source = source;
    this.#sink = sink;
    this.#bar = bar;
    this.#print = print;
  }

  async run(): Promise<number> {
    const buckets = await this.#source.listBuckets();
    for (const { name } of buckets) {
      for await (const versions of allVersions(this.#source, name)) {
        for (const version of versions) this.#bytesTotal += sizeOf(version);
      }
    }
    for (const bucket of buckets) await this.#importBucket(bucket);
    this.#bar.erase();
    for (const { name } of await this.#sink.listBuckets()) {
      if (name === SYSTEM_BUCKET || buckets.some((bucket) => bucket.name === name)) continue;
      this.#print(`${name}: this bucket is not in the source and was left unchanged`);
    }
    this.#print(this.#summary(buckets.filter(({ name }) => name !== SYSTEM_BUCKET).length));
    return this.#problems + (this.#source.problems ?? 0) === 0 ? 0 : 1;
  }

  /** Imports several keys concurrently, because small objects are bound by I/O latency. */
  async #importBucket(bucket: BucketInfo): Promise<void> {
    await this.#sink.createBucket(bucket);
    const keys = allVersions(this.#source, bucket.name);
    const importNext = async () => {
      // An error in one loop closes the shared generator, which ends the other loops too.
      for await (const versions of keys) {
        await this.#importKey(await this.#describe(versions.reverse()));
      }
    };
    const outcomes = await Promise.allSettled(
      Array.from({ length: IMPORT_CONCURRENCY }, importNext),
    );
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
    await this.#handleLeftovers(bucket.name);
  }

  /** Deletes or reports the versions that exist only in the destination. */
  async #handleLeftovers(bucket: string): Promise<void> {
    let kept = 0;
    for await (const version of findLeftovers(this.#source, this.#sink, bucket)) {
      if (this.#source.isUnreadable?.(infoOf(version)) === true) continue;
      if (!this.#options.deletes) kept++;
      else if (await this.#attempt(version, () => this.#sink.delete(version))) this.#deleted++;
    }
    if (kept === 0) return;
    this.#bar.erase();
    const what = `${count(kept, "version")} not in the source`;
    this.#print(`${bucket}: kept ${what}: import with --delete to delete them`);
  }

  /** Returns the versions with their metadata, and reports those that cannot be described. */
  async #describe(listed: readonly ListedVersionEntry[]): Promise<readonly ListedVersionEntry[]> {
    const describe = this.#source.describe?.bind(this.#source);
    if (describe === undefined) return listed;
    const versions: ListedVersionEntry[] = [];
    for (const version of listed) {
      await this.#attempt(version, async () => {
        if (version.kind === "marker") versions.push(version);
        else versions.push({ ...version, object: await asProblem(describe(version.object)) });
      });
    }
    return versions;
  }

  /** Imports the versions of one key, oldest first, so that the last one ends up current. */
  async #importKey(versions: readonly ListedVersionEntry[]): Promise<void> {
    const states: Awaited<ReturnType<ImportSink["compare"]>>[] = [];
    for (const version of versions) states.push(await this.#sink.compare(version));
    const newestPresent = states.findLastIndex((state) => state !== "missing");
    for (const [index, version] of versions.entries()) {
      const state = states[index] ?? "missing";
      await this.#attempt(
        version,
        () => this.#importVersion(version, state, index < newestPresent),
      );
      this.#bytesDone += sizeOf(version);
      const done = { done: this.#bytesDone, total: this.#bytesTotal };
      this.#bar.show(done, oneLine(nameOf(version)));
    }
  }

  async #importVersion(
    version: ListedVersionEntry,
    state: Awaited<ReturnType<ImportSink["compare"]>>,
    isSuperseded: boolean,
  ): Promise<void> {
    if (version.kind === "marker") {
      if (state === "missing") await this.#sink.importMarker(version.marker);
    } else if (state === "same") {
      if (version.object.bucket !== SYSTEM_BUCKET) this.#unchanged++;
    } else if (state === "changed") {
      await this.#sink.updateObject(version.object);
      this.#updated++;
    } else if (isSuperseded) {
      throw new ObjectProblem(
        "newer versions were imported before it, and it would hide them: import into a new data directory",
      );
    } else {
      await this.#copy(version.object);
    }
  }

  /**
   * Runs `work` and returns whether it succeeded. A failure that affects only this version is
   * reported instead of thrown.
   */
  async #attempt(version: ListedVersionEntry, work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      const isLocked = error instanceof S3Error && error.code === "AccessDenied";
      if (!(error instanceof ObjectProblem || isLocked)) throw error;
      this.#problems++;
      this.#bar.erase();
      this.#print(oneLine(`${nameOf(version)}: ${error.message}`));
      return false;
    }
  }

  async #copy(target: VersionTarget): Promise<void> {
    try {
      await this.#copyByEtag(target);
    } catch (error) {
      if (!(error instanceof WrongBytes)) throw error;
      const { openProven = () => Promise.resolve(undefined) } = this.#source;
      using object = await asProblem(openProven.call(this.#source, target));
      if (object === undefined) throw error;
      await this.#sink.importObject(object.info, undefined, readAll(object));
      this.#count(object.info);
    }
  }

  async #copyByEtag(target: VersionTarget): Promise<void> {
    using object = await asProblem(this.#source.open(target));
    const { info } = object;
    const parts = info.partCount === undefined
      ? undefined
      : await asProblem(this.#source.findParts(target));
    if (parts?.length !== info.partCount) {
      throw new ObjectProblem("it changed during the import: run the import again");
    }
    await this.#sink.importObject(info, parts, this.#verifiedBody(object, parts));
    this.#count(info);
  }

  #count({ bucket, size }: ObjectInfo): void {
    if (bucket === SYSTEM_BUCKET) return;
    this.#imported++;
    this.#importedBytes += size;
  }

  /**
   * Yields the body, and throws WrongBytes at the end if it does not match the size or the ETag.
   */
  async *#verifiedBody(object: OpenObject, parts: readonly ObjectPart[] | undefined): Body {
    const { bucket, key, meta: { encryption } } = object.info;
    const { size } = encryption?.bytes?.stored ?? object.info;
    const hash = new EtagHash(
      parts?.map((part) => encryption?.bytes ? encryptedSize(part.size) : part.size),
    );
    // The ETag of an object that another server has decrypted is not a hash of the plaintext.
    const isDecrypted = encryption !== undefined && encryption.bytes === undefined;
    const expected = isDecrypted ? undefined : findContentHash(object.info);
    let passed = 0;
    for await (const chunk of readAll(object)) {
      hash.update(chunk);
      passed += chunk.length;
      yield chunk;
      const done = this.#bytesDone + passed;
      this.#bar.show({ done, total: this.#bytesTotal }, oneLine(`${bucket}/${key}`));
    }
    if (passed !== size || (expected !== undefined && hash.digest() !== expected)) {
      throw new WrongBytes("its content is corrupt");
    }
  }

  #summary(buckets: number): string {
    const total = this.#problems + (this.#source.problems ?? 0);
    const problems = total === 0 ? "no problems" : count(total, "problem");
    const tallies = [
      [this.#unchanged, "already present"],
      [this.#updated, "with new tags, ACL or lock"],
      [this.#deleted, "deleted"],
    ] as const;
    const others = tallies.map(([number, what]) =>
      number === 0 ? "" : `, ${count(number, "object")} ${what}`
    ).join("");
    return `imported ${count(this.#imported, "object")} of ${count(this.#importedBytes, "byte")} ` +
      `into ${count(buckets, "bucket")}${others}: ${problems}`;
  }
}

/** Returns `bucket/key` for messages, with the timestamp unless this is the null version. */
function nameOf(version: ListedVersionEntry): string {
  const { bucket, key, versionId = NULL_VERSION, modifiedMs } = infoOf(version);
  const name = `${bucket}/${key}`;
  return versionId === NULL_VERSION
    ? name
    : `${name} (version of ${new Date(modifiedMs).toISOString()})`;
}

function sizeOf(version: ListedVersionEntry): number {
  return version.kind === "object" ? version.object.size : 0;
}

async function* readAll(object: OpenObject): Body {
  try {
    const body = object.body();
    if (body instanceof Uint8Array) yield body;
    else yield* body;
  } catch (error) {
    throw toProblem(error);
  }
}

async function asProblem<T>(reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (error) {
    throw toProblem(error);
  }
}

function toProblem(error: unknown): Error {
  if (error instanceof ImportStopped) return error;
  const isGone = error instanceof S3Error && error.code === "NoSuchKey";
  return new ObjectProblem(
    isGone ? "it was deleted during the import" : `it can't be read: ${systemReason(error)}`,
    { cause: error },
  );
}
