/**
 * `zs3 import`: copies one store into another, preserving bytes, metadata, ETags, timestamps, and
 * noncurrent versions with their ids. The source is never modified. An import can be interrupted at
 * any time, and running it again copies only the differences.
 */

import { isDeepStrictEqual } from "node:util";
import { allSettled } from "../../base/async/concurrency.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { S3Error } from "../../base/errors.ts";
import { oneLine } from "../../base/one_line.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import { count } from "../../base/quantities.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import type { KeyCheck } from "../../store/encryption/key_file.ts";
import { UNPROVEN } from "../../store/etag_hash.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type {
  Body,
  BucketInfo,
  ListedVersionEntry,
  ObjectInfo,
  VersionAddress,
} from "../../store/object_store.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import type { Account } from "../account.ts";
import { RemoteError } from "../remote/remote_error.ts";
import {
  IMPORT_CONCURRENCY,
  type ImportSink,
  type ImportSource,
  ImportStopped,
  type SourceObject,
  type Successor,
  Unsupported,
} from "./import_contract.ts";
import { matchListings } from "./import_leftovers.ts";
import {
  asProblem,
  ContentCheck,
  fileOf,
  findExpected,
  ObjectDeleted,
  ObjectProblem,
} from "./source_content.ts";

/** The settings and the outputs that all steps of one import share. */
export interface ImportRun {
  readonly account: Account;
  readonly bar: Pick<ProgressBar, "show" | "erase"> & { readonly isShown?: boolean };
  /** Prints a remark that concerns no item of the source. */
  readonly print: (line: string) => void;
  /** Whether to delete the versions that the source does not have. */
  readonly deletes: boolean;
  /** Whether to read every earlier copy, instead of trusting the hash that was stored with it. */
  readonly rereads?: boolean;
  /** Whether this is the backup of a running cluster, whose clients add and delete objects. */
  readonly isBackup?: boolean;
  /** The check for objects that are copied as ciphertext. */
  readonly checkKey?: KeyCheck | undefined;
}

/** The numbers of buckets and object versions, without the system bucket and its contents. */
export interface ImportTotals {
  buckets: number;
  imported: number;
  importedBytes: number;
  present: number;
  updated: number;
  deleted: number;
  /** The replaced or deleted objects whose content was saved. */
  preserved: number;
  /** The time of the manifest with which a restore was compared, if nothing is missing. */
  completeAsOf?: string | undefined;
  /** Whether the numbers describe the source, and nothing was imported. */
  isDryRun?: true;
}

const NO_TOTALS: Readonly<ImportTotals> = {
  buckets: 0,
  imported: 0,
  importedBytes: 0,
  present: 0,
  updated: 0,
  deleted: 0,
  preserved: 0,
};

/**
 * The keys in progress. Only IMPORT_CONCURRENCY of them read from the source, and the others are
 * small objects that wait for a commit, which they share.
 */
const COMMITTING_MAX = 128;

type State = Awaited<ReturnType<ImportSink["compare"]>>;

/** Imports all buckets, and enters each bucket, setting and version in the account. */
export async function importStore(
  source: ImportSource,
  sink: ImportSink,
  run: ImportRun,
): Promise<ImportTotals> {
  try {
    return await new Import(source, sink, run).importAll();
  } catch (cause) {
    if (!(cause instanceof RemoteError && cause.isRetryable)) throw cause;
    throw new ImportStopped(`${cause.message}. Run the command again to resume`, { cause });
  }
}

/** Prints and counts what an import into an empty store would copy. It reads no content. */
export async function previewImport(source: ImportSource, run: ImportRun): Promise<ImportTotals> {
  const totals: ImportTotals = { ...NO_TOTALS, isDryRun: true };
  for (const { name } of await source.listBuckets()) {
    if (name === SYSTEM_BUCKET) continue;
    const { objects, bytes } = await measure(source, name);
    run.print(`${name}: ${count(objects, "object")} of ${count(bytes, "byte")}`);
    totals.buckets++;
    totals.imported += objects;
    totals.importedBytes += bytes;
  }
  return totals;
}

/** Describes the work for `Account.summarize`. */
export function describeImport(totals: ImportTotals): string {
  const { buckets, imported, importedBytes, present, updated, deleted } = totals;
  const tallies = [
    [present, "already present"],
    [updated, "with new tags, ACL or lock"],
    [deleted, "deleted"],
  ] as const;
  const others = tallies.map(([number, what]) =>
    number === 0 ? "" : `, ${count(number, "object")} ${what}`
  ).join("");
  const verb = totals.isDryRun ? "would import up to" : "imported";
  return `${verb} ${count(imported, "object")} of ${count(importedBytes, "byte")} ` +
    `into ${count(buckets, "bucket")}${others}`;
}

class Import {
  readonly #source: ImportSource;
  readonly #sink: ImportSink;
  readonly #run: ImportRun;
  readonly #totals: ImportTotals = { ...NO_TOTALS };
  #bytesTotal = 0;
  /** The total size of the versions processed so far, including skipped ones. */
  #bytesDone = 0;

  constructor(source: ImportSource, sink: ImportSink, run: ImportRun) {
    this.#source = source;
    this.#sink = sink;
    this.#run = run;
  }

  async importAll(): Promise<ImportTotals> {
    const buckets = await this.#source.listBuckets();
    // The total costs a listing of the whole source, and only the bar needs it.
    for (const { name } of this.#run.bar.isShown === false ? [] : buckets) {
      this.#bytesTotal += (await measure(this.#source, name)).bytes;
    }
    for (const bucket of buckets) {
      await this.#importSettings(bucket);
      await this.#handleLeftovers(bucket.name, await this.#importKeys(bucket.name));
    }
    this.#run.bar.erase();
    for (const { name } of await this.#sink.listBuckets()) {
      if (name === SYSTEM_BUCKET || buckets.some((bucket) => bucket.name === name)) continue;
      this.#run.print(`${name}: this bucket is not in the source and was left unchanged`);
    }
    return this.#totals;
  }

  /** Creates the bucket, and verifies it and each of its settings by reading them back. */
  async #importSettings(bucket: BucketInfo): Promise<void> {
    const created = await this.#sink.createBucket(bucket);
    if (created === undefined) throw new ImportStopped(`${bucket.name} was deleted concurrently`);
    if (bucket.name === SYSTEM_BUCKET) return;
    this.#totals.buckets++;
    const stored = settingsOf(created);
    for (const [name, value] of Object.entries(settingsOf(bucket))) {
      if (value === undefined) continue;
      if (isDeepStrictEqual(value, stored[name])) this.#run.account.addVerified();
      else this.#run.account.add("failed", bucket.name, `its ${name} setting was not stored`);
    }
  }

  /**
   * Imports several keys concurrently, because small objects are bound by I/O latency. Returns the
   * number of listed versions.
   */
  async #importKeys(bucket: string): Promise<number> {
    let listed = 0;
    const failure = new AbortController();
    const slots = new Semaphore(IMPORT_CONCURRENCY);
    await visitAll(this.#source.listKeys(bucket), async (versions) => {
      listed += versions.length;
      using slot = await slots.acquire(1, failure.signal);
      const isSmall = versions.length === 1 &&
        versions.every((it) => sizeOf(it) <= INLINE_BODY_BYTES_MAX);
      await this.#importKey(versions.toReversed(), isSmall ? slot : undefined).catch((error) => {
        // The keys that wait for a slot would otherwise each run into the same outage.
        failure.abort(error);
        throw error;
      });
    }, COMMITTING_MAX);
    return listed;
  }

  /** Deletes or reports the versions that the source confirms it does not have. */
  async #handleLeftovers(bucket: string, listed: number): Promise<void> {
    const { account, bar, print, deletes, isBackup } = this.#run;
    let kept = 0;
    let shared = 0;
    const matches = matchListings(this.#source.listKeys(bucket), allVersions(this.#sink, bucket));
    for await (const { version, isMatched } of matches) {
      if (!isMatched && this.#source.isUnreadable?.(infoOf(version)) === true) continue;
      await this.#attempt(version, async () => {
        if (isMatched || await asProblem(this.#source.has(infoOf(version)))) shared++;
        else if (!deletes) kept++;
        else {
          await this.#preserve(infoOf(version));
          await this.#sink.delete(version);
          this.#totals.deleted++;
        }
      });
    }
    bar.erase();
    if (shared > listed && !isBackup) {
      const omitted = count(shared - listed, "version");
      account.add("leftOut", bucket, `the source's listing is incomplete: it omits ${omitted}`);
    }
    if (kept === 0) return;
    const what = `${count(kept, "version")} not in the source`;
    const remedy = isBackup
      ? "back up to a new directory to omit them"
      : "import with --delete to delete them";
    print(`${bucket}: kept ${what}: ${remedy}`);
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

  /**
   * Imports the versions of one key, oldest first, so that the last one ends up current. Releases
   * `slot` as soon as the content has been read.
   */
  async #importKey(
    listed: readonly ListedVersionEntry[],
    slot: Disposable | undefined,
  ): Promise<void> {
    const versions = await this.#describe(listed);
    await this.#sink.prepareKey?.(versions, listed, this.#source);
    const states: State[] = [];
    for (const version of versions) states.push(await this.#sink.compare(version));
    const newestPresent = states.findLastIndex((state) => state !== "missing");
    for (const [index, version] of versions.entries()) {
      await this.#attempt(version, async () => {
        const state = states[index] ?? "missing";
        const doubt = await this.#importVersion(version, state, index < newestPresent, slot);
        if (doubt === undefined) this.#run.account.addVerified();
        else this.#run.account.add("notVerified", nameOf(version), doubt);
      });
      this.#bytesDone += sizeOf(version);
      const done = { done: this.#bytesDone, total: this.#bytesTotal };
      this.#run.bar.show(done, oneLine(nameOf(version)));
    }
  }

  /** Returns the reason why the version is not verified, or undefined if it is. */
  async #importVersion(
    version: ListedVersionEntry,
    state: State,
    isSuperseded: boolean,
    slot: Disposable | undefined,
  ): Promise<string | undefined> {
    if (state === "outdated") return "kept the destination's object, because it is newer";
    if (state === "removed") {
      return "it was deleted or renamed, so it stays out. To recover it, run zs3 restore " +
        "BUCKET/KEY, and add --from and --to if you used --detached";
    }
    if (state === "readOnly") return "it is missing from a readonly folder, which was left alone";
    if (state === "missing" && isSuperseded) {
      throw new ObjectProblem(
        "newer versions were imported before it, and it would hide them: import into a new data directory",
      );
    }
    if (version.kind === "marker") {
      if (state !== "missing") return undefined;
      await this.#preserve(version.marker);
      await this.#sink.importMarker(version.marker);
      return undefined;
    }
    using object = await asProblem(this.#source.open(version.object));
    const { info, evidence } = object;
    if (object.parts?.length !== info.partCount) {
      throw new ObjectProblem("it changed during the import: run the import again");
    }
    if (state === "changed") await this.#sink.updateObject(version.object);
    const kept = state === "missing" ? undefined : await this.#recheck(object);
    const { hash } = kept ?? await this.#copy(object, slot);
    this.#count(info, kept === undefined ? "imported" : state === "same" ? "present" : "updated");
    if (evidence.kind !== "none") return await this.#run.checkKey?.(info.meta);
    return hash !== undefined && hash === evidence.candidate?.hash ? undefined : evidence.reason;
  }

  /** Stores the object unless it contradicts its evidence. */
  async #copy(object: SourceObject, slot: Disposable | undefined): Promise<ContentCheck> {
    const check = new ContentCheck(object);
    await this.#sink.importObject(
      object.info,
      object.parts,
      this.#transfer(object, check, slot),
      fileOf(object),
    );
    return check;
  }

  async *#transfer(object: SourceObject, check: ContentCheck, slot: Disposable | undefined): Body {
    const { info, info: { bucket, key }, evidence } = object;
    let passed = 0;
    for await (const chunk of check.pass(() => object.body())) {
      passed += chunk.length;
      yield chunk;
      const done = this.#bytesDone + passed;
      this.#run.bar.show({ done, total: this.#bytesTotal }, oneLine(`${bucket}/${key}`));
    }
    const readAgain = evidence.kind === "none" && check.hash !== evidence.candidate?.hash &&
      evidence.readAgain;
    if (readAgain && check.hash !== await new ContentCheck(object).drain(readAgain)) {
      throw new ObjectProblem("two transfers of its content differ: run the import again");
    }
    // The sink commits when this body ends, so a file that was edited during the transfer is saved.
    const hasContentOf = async (old: ObjectInfo): Promise<boolean> =>
      old.size === info.size &&
      check.hash ===
        await this.#hashCopy(object, { ...info, versionId: old.versionId }).catch(() => "");
    await this.#preserve(info, { info, hasContentOf });
    slot?.[Symbol.dispose]();
  }

  async #preserve(target: VersionAddress, successor?: Successor): Promise<void> {
    const path = await this.#sink.preserve?.(target, successor);
    if (path === undefined) return;
    if (target.bucket !== SYSTEM_BUCKET) this.#totals.preserved++;
    this.#run.print(oneLine(`${target.bucket}/${target.key}: its previous content is in ${path}`));
  }

  /** Hashes a version in the destination. Throws ObjectProblem if it contradicts the evidence. */
  async #hashCopy(object: SourceObject, version: ObjectInfo): Promise<string | undefined> {
    using copy = await asProblem(this.#sink.open(version));
    return await new ContentCheck(object).drain(() => copy.body());
  }

  /**
   * Compares an earlier copy with the source's evidence. An equal ETag, size and time prove
   * nothing, because the import copies them. Without `rereads`, the copy is read only if the hash
   * that was stored with it does not settle the question. Returns undefined if the copy must be
   * replaced.
   */
  async #recheck(object: SourceObject): Promise<Pick<ContentCheck, "hash"> | undefined> {
    const { info, evidence } = object;
    const expected = findExpected(object)?.hash;
    const { hash: recorded, isCurrent, hasSameMetadata } = await this.#sink.inspect(info);
    const reject = (reason: string) => {
      if (isCurrent) return undefined;
      throw new ObjectProblem(
        `an earlier import stored it, but ${reason}, and a noncurrent version cannot be replaced: import into a new data directory`,
      );
    };
    if (!hasSameMetadata) return reject("its metadata differs from the source's");
    if (recorded === expected && !this.#run.rereads) return { hash: recorded };
    if (recorded === UNPROVEN && info.meta.contentHash !== UNPROVEN && isCurrent) return undefined;
    if (expected === undefined && evidence.kind === "none") return { hash: undefined };
    // Without a value to compare with, only the source's bytes can confirm a suspect copy.
    const original = evidence.kind === "self" || (evidence.kind === "none" && recorded === UNPROVEN)
      ? await new ContentCheck(object).drain(() => object.body())
      : undefined;
    try {
      const hash = await this.#hashCopy(object, info);
      if (original === undefined || hash === original) return { hash };
    } catch (error) {
      if (!(error instanceof ObjectProblem)) throw error;
      return reject(error.message);
    }
    return reject("its content differs from the source's");
  }

  #count({ bucket, size }: ObjectInfo, total: "imported" | "present" | "updated"): void {
    if (bucket === SYSTEM_BUCKET) return;
    this.#totals[total]++;
    if (total === "imported") this.#totals.importedBytes += size;
  }

  /** Runs `work`, and enters a failure that affects only this version in the account. */
  async #attempt(version: ListedVersionEntry, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (error instanceof ObjectDeleted && this.#run.isBackup) {
        return this.#run.account.add(
          "notVerified",
          nameOf(version),
          "it was deleted during the backup",
        );
      }
      const isLocked = error instanceof S3Error && error.code === "AccessDenied";
      const isLeftOut = error instanceof Unsupported;
      if (!(error instanceof ObjectProblem || isLocked || isLeftOut)) throw error;
      this.#run.account.add(isLeftOut ? "leftOut" : "failed", nameOf(version), error.message);
    }
  }
}

/** Returns a bucket's settings by name. Every bucket has an ACL, which stands for the bucket. */
export function settingsOf(bucket: BucketInfo): Record<string, unknown> {
  const { acl, policy, cors, tags, versioning, settings } = bucket;
  return { acl, policy, cors, tags, versioning, ...settings };
}

/** Returns `bucket/key` for messages, with the timestamp unless this is the null version. */
export function nameOf(version: ListedVersionEntry): string {
  const { bucket, key, versionId = NULL_VERSION, modifiedMs } = infoOf(version);
  const name = `${bucket}/${key}`;
  return versionId === NULL_VERSION
    ? name
    : `${name} (version of ${new Date(modifiedMs).toISOString()})`;
}

/** Visits the items concurrently. An error closes the shared iterator, which ends all loops. */
export async function visitAll<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  visit: (item: Item) => Promise<void>,
  concurrency = IMPORT_CONCURRENCY,
): Promise<void> {
  const shared = (async function* () {
    yield* items;
  })();
  await allSettled(Array.from({ length: concurrency }, async () => {
    for await (const item of shared) await visit(item);
  }));
}

async function measure(
  source: ImportSource,
  bucket: string,
): Promise<{ objects: number; bytes: number }> {
  let [objects, bytes] = [0, 0];
  for await (const versions of source.listKeys(bucket)) {
    for (const version of versions.filter(({ kind }) => kind === "object")) {
      objects++;
      bytes += sizeOf(version);
    }
  }
  return { objects, bytes };
}

function sizeOf(version: ListedVersionEntry): number {
  return version.kind === "object" ? version.object.size : 0;
}
