/** Applies lifecycle rules in the background, in small batches. */

import { eachLimited, TimeSlice } from "../base/async/concurrency.ts";
import { isDenied } from "../base/disk/files.ts";
import { ignoreCodes, ignoreThrown, S3Error } from "../base/errors.ts";
import { blake3Hex } from "../base/hashes/blake3.ts";
import type { Log } from "../base/log.ts";
import {
  findRemovals,
  findUploadRule,
  hasTags,
  type LifecycleRule,
  listRulePrefixes,
  parseStoredLifecycle,
  type Removal,
} from "../store/rules/lifecycle.ts";
import { allUploads, allVersions, infoOf } from "../store/all_versions.ts";
import type { BucketInfo, ListedVersionEntry, ObjectStore } from "../store/object_store.ts";
import { versionIdOf } from "../store/version_id.ts";
import { type AgeOptions, type Ages, openAges } from "./clock/ages.ts";
import { COPY_CHECK_BATCH, type CopyCheck, type CopyChecks } from "./copy_check.ts";
import { changeSystemRecord, findRebuildable } from "./system_record.ts";
import type { Pass } from "./scheduler.ts";
import type { FileChanges } from "../store/key_index.ts";
import { admits, type DailyWindow } from "./daily_window.ts";

const LIFECYCLE_BATCH = 32; // the deletions between two checks that the rules are unchanged
const LIFECYCLE_CONCURRENCY = 4;
/**
 * The failed removals that end a run, as they must during an outage. Undeletable objects cause the
 * same errors, so a run also tolerates twice the failures of the last one, and soon gets past them.
 */
const FAILURES_MAX = 32;
/** The longest time for which an unchanged bucket is skipped because nothing in it can be due. */
const LOOKAHEAD_DAYS = 7;
const SHARED_RUN_KEYS_MIN = 10_000; // A run over fewer keys is cheap enough to repeat.

export interface LifecycleOptions extends AgeOptions {
  readonly store: ObjectStore;
  readonly log: Log;
  readonly dayMs: number;
  /** Keeps current versions until they are replicated. */
  readonly copies?: CopyChecks;
  /** Selects the buckets that this server is responsible for. In a cluster, one node is enough. */
  readonly isOwn?: (bucket: string) => boolean;
  /**
   * Limits the runs over a bucket to one a day, apart from the first after a start or a new rule.
   */
  readonly window?: DailyWindow | undefined;
  readonly fileChanges?: FileChanges | undefined;
  /** Whether to record the runs over large buckets, so that a restart or handover repeats none. */
  readonly isCluster?: boolean;
}

/** One run over a bucket. `text` is the stored configuration that `rules` was parsed from. */
interface BucketRun {
  readonly bucket: string;
  readonly rules: readonly LifecycleRule[];
  readonly text: string;
  readonly signal: AbortSignal;
  readonly readAges: () => Ages;
  /** Whether nothing could expire by age when the run started. */
  readonly wasHeld: boolean;
  /** Counts a removal by the named rule. */
  readonly count: (rule: string) => void;
  /** The number of expired objects that were kept until they are replicated. */
  held: number;
  /** The number of expired objects whose files the server's user may not delete. */
  denied: number;
  /** The number of failed removals. The run continues, and throws `firstError` at its end. */
  failures: number;
  firstError?: unknown;
  listedKeys: number;
  /** Whether anything will be due within `LOOKAHEAD_DAYS`. */
  isDueSoon: boolean;
}

/** The last complete run over a bucket. */
interface LastRun extends Pick<BucketRun, "isDueSoon"> {
  readonly rulesHash: string;
  readonly startedMs: number;
  readonly revision: number | undefined;
}

export class Lifecycle {
  readonly #options: LifecycleOptions;
  readonly #removed = new Map<string, number>();
  readonly #lastRuns = new Map<string, LastRun>();
  /** The number of failed removals in the last run, by bucket. */
  readonly #lastFailures = new Map<string, number>();

  constructor(options: LifecycleOptions) {
    this.#options = options;
  }

  /** The number of objects, versions and uploads removed since startup, by bucket. */
  get removed(): ReadonlyMap<string, number> {
    return this.#removed;
  }

  /** Removes everything that is due. */
  run(pass: Pass): Promise<void> {
    return pass.eachBucket((bucket) => this.#runOver(bucket, pass.signal));
  }

  async #runOver({ name, settings }: BucketInfo, signal: AbortSignal): Promise<void> {
    const { fileChanges, log, isOwn = () => true } = this.#options;
    const text = settings?.lifecycle;
    const rules = text === undefined ? [] : parseStoredLifecycle(text);
    if (text === undefined || !rules.some(({ isEnabled }) => isEnabled) || !isOwn(name)) return;
    const readAges = await openAges(this.#options, name);
    const { nowMs, isHeld: wasHeld } = readAges();
    const start = {
      // The end of a hold makes a run due, as a new rule does.
      rulesHash: blake3Hex(wasHeld ? `held ${text}` : text),
      startedMs: nowMs,
      revision: fileChanges?.revisionOf(name),
    };
    if (this.#isDue(name, start)) await this.#loadRun(name);
    const isDue = this.#isDue(name, start);
    const counts = new Map<string, number>();
    const count = (rule: string) => counts.set(rule, (counts.get(rule) ?? 0) + 1);
    const totals = { held: 0, denied: 0, listedKeys: 0, isDueSoon: false, failures: 0 };
    const run: BucketRun = {
      bucket: name,
      rules,
      text,
      signal,
      count,
      readAges,
      wasHeld,
      ...totals,
    };
    try {
      for (const prefix of isDue ? listRulePrefixes(rules) : []) {
        if (!signal.aborted) await this.#removeVersions(run, prefix);
      }
      const isComplete = run.held === 0 && run.failures === 0 && !signal.aborted &&
        readAges().isHeld === wasHeld;
      if (isDue && isComplete) await this.#saveRun(run, start);
      await this.#abortUploads(run);
      if (run.failures > 0) throw run.firstError;
    } finally {
      if (isDue) this.#lastFailures.set(name, run.failures);
      if (run.held > 0) log.notice(`lifecycle: ${run.held} kept in ${name} until replicated`);
      if (run.denied > 0) {
        log.notice(`lifecycle: ${run.denied} kept in ${name}: no permission to delete their files`);
      }
      for (const [rule, number] of counts) {
        this.#removed.set(name, (this.#removed.get(name) ?? 0) + number);
        log.notice(`lifecycle: ${number} removed from ${name} by the rule ${JSON.stringify(rule)}`);
      }
    }
  }

  async #loadRun(bucket: string): Promise<void> {
    const { store, window, isCluster } = this.#options;
    if (!isCluster || window === undefined) return;
    const record = await findRebuildable<LastRun>(store, `lifecycle/${bucket}`);
    if (record?.value) this.#lastRuns.set(bucket, record.value);
  }

  async #saveRun(
    { bucket, isDueSoon, listedKeys }: BucketRun,
    start: Omit<LastRun, "isDueSoon">,
  ): Promise<void> {
    const { store, window, isCluster } = this.#options;
    const last = { ...start, isDueSoon };
    this.#lastRuns.set(bucket, last);
    if (!isCluster || window === undefined || listedKeys < SHARED_RUN_KEYS_MIN) return;
    await changeSystemRecord(store, `lifecycle/${bucket}`, () => last, findRebuildable);
  }

  #isDue(bucket: string, { rulesHash, startedMs, revision }: Omit<LastRun, "isDueSoon">): boolean {
    const { window, dayMs } = this.#options;
    const last = this.#lastRuns.get(bucket);
    if (window === undefined || last?.rulesHash !== rulesHash || startedMs < last.startedMs) {
      return true;
    }
    const isQuiet = !last.isDueSoon && revision !== undefined && revision === last.revision;
    return admits(window, last.startedMs + (isQuiet ? (LOOKAHEAD_DAYS - 1) * dayMs : 1), startedMs);
  }

  async #removeVersions(run: BucketRun, prefix: string): Promise<void> {
    const { store, dayMs, copies } = this.#options;
    const { bucket, rules } = run;
    const due: Removal[] = [];
    const turn = new TimeSlice();
    const failuresMax = FAILURES_MAX + 2 * (this.#lastFailures.get(bucket) ?? 0);
    const noteFailure = (error: unknown): undefined => {
      run.firstError ??= error;
      if (++run.failures >= failuresMax || run.signal.aborted) throw error;
    };
    const removeDue = async () => {
      if (due.length === 0) return;
      // Hashing a file that was added by hand can queue it, so it must precede the check.
      const hashed: Removal[] = [];
      for (const removal of due.splice(0)) {
        if (run.signal.aborted) return;
        const version = await this.#findHashed(bucket, removal.version).catch(noteFailure);
        if (version !== undefined) hashed.push({ ...removal, version });
      }
      await using check = await copies?.open(bucket);
      while (hashed.length > 0 && !run.signal.aborted) {
        await this.#requireUnchangedRules(run);
        await eachLimited(hashed.splice(0, LIFECYCLE_BATCH), LIFECYCLE_CONCURRENCY, async (one) => {
          if (await this.#remove(run, one, check).catch(noteFailure)) run.count(one.rule);
        });
      }
    };
    for await (const versions of allVersions(store, bucket, { prefix, skipsHashing: true })) {
      if (run.signal.aborted) return;
      run.listedKeys++;
      const time = { ...run.readAges(), dayMs };
      // The run that follows a change of the hold is due anyway.
      if (time.isHeld !== run.wasHeld) return;
      due.push(...findRemovals(versions, rules, time));
      const nowMs = time.nowMs + LOOKAHEAD_DAYS * dayMs;
      run.isDueSoon ||= findRemovals(versions, rules, { ...time, nowMs }).length > 0;
      if (due.length >= COPY_CHECK_BATCH) await removeDue();
      if (turn.isOver) await turn.rest();
    }
    await removeDue();
  }

  /** Throws PreconditionFailed if any node has changed the rules since the run started. */
  async #requireUnchangedRules({ bucket, text }: BucketRun): Promise<void> {
    const found = await this.#options.store.findBucket(bucket);
    if (found?.settings?.lifecycle !== text) throw new S3Error("PreconditionFailed");
  }

  /**
   * Performs a removal. Returns false if the object is locked, is not replicated yet, or changed
   * after it was evaluated. Only current versions wait for their copies.
   */
  async #remove(run: BucketRun, removal: Removal, check: CopyCheck | undefined): Promise<boolean> {
    const { store } = this.#options;
    const { bucket } = run;
    try {
      const { version } = removal;
      if (!await this.#hasTags(run, removal)) return false;
      const isCurrent = removal.what !== "version" && version.kind === "object";
      if (isCurrent && await check?.findHold(version.object) !== undefined) {
        run.held++;
        return false;
      }
      // Asking the target may just have shown that the clock is wrong.
      if (!run.wasHeld && run.readAges().isHeld) return false;
      if (removal.what === "all") {
        // Oldest first, so that an interruption never makes a noncurrent version current.
        for (const entry of [version, ...removal.noncurrent].reverse()) {
          if (run.signal.aborted) return false;
          const target = { bucket, key: infoOf(entry).key, versionId: versionIdOf(infoOf(entry)) };
          await store.delete(target, { ifCurrent: infoOf(version) }, CAUSE);
        }
        return true;
      }
      if (removal.what === "newest" && version.kind === "object") {
        const { key, etag } = version.object;
        await store.delete({ bucket, key }, { ifMatch: etag, ifCurrent: version.object }, CAUSE);
        return true;
      }
      const { key, versionId } = infoOf(version);
      const condition = version.kind === "object" ? { ifNoncurrent: true } : { ifMarker: true };
      await store.delete({ bucket, key, versionId }, condition, CAUSE);
      return true;
    } catch (error) {
      if (error instanceof S3Error && isDenied(error.cause)) run.denied++;
      return ignoreChange(error) ?? false;
    }
  }

  /**
   * Adds the ETag to an object that was listed without one, so that only the files that are due are
   * read. Returns undefined if the object differs from the listed one.
   */
  async #findHashed(
    bucket: string,
    version: ListedVersionEntry,
  ): Promise<ListedVersionEntry | undefined> {
    if (version.kind === "marker" || version.object.etag !== "") return version;
    const { key, size, modifiedMs } = version.object;
    const object = await this.#options.store.head({ bucket, key, isBackground: true })
      .catch(ignoreChange);
    const isSame = object?.size === size && object.modifiedMs === modifiedMs;
    return isSame ? { ...version, object } : undefined;
  }

  /** Rechecks the rule's tag filter, because tags can change without changing the ETag or time. */
  async #hasTags({ bucket, rules }: BucketRun, { rule, version }: Removal): Promise<boolean> {
    const tags = rules.find(({ id }) => id === rule)?.filter.tags;
    if (tags === undefined || version.kind === "marker") return true;
    const { key, versionId } = version.object;
    const target = { bucket, key, versionId, isBackground: true };
    return hasTags(await this.#options.store.head(target), tags);
  }

  async #abortUploads({ bucket, rules, signal, count, readAges }: BucketRun): Promise<void> {
    const { store, dayMs } = this.#options;
    if (!rules.some(({ uploadDays }) => uploadDays !== undefined)) return;
    for await (const upload of allUploads(store, bucket)) {
      if (signal.aborted) return;
      const rule = findUploadRule(upload, rules, { ...readAges(), dayMs });
      if (rule === undefined) continue;
      const isDone = await store.abortUpload(upload).then(() => true, ignoreThrown(S3Error));
      if (isDone) count(rule);
    }
  }
}

const CAUSE = { by: "lifecycle" } as const;

const ignoreChange = ignoreCodes(
  "AccessDenied", // the version is locked, or its file is protected
  "NoSuchKey",
  "NoSuchVersion",
  "NoSuchBucket",
  "PreconditionFailed",
);
