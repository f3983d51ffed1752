/** Plans each task of one bucket, applies the step, and counts the result. A dry run only plans. */

import { MiB } from "../../base/limits.ts";
import { isPublic, markPublic } from "../../base/public_reasons.ts";
import { count } from "../../base/quantities.ts";
import { systemReason } from "../../base/start_error.ts";
import type { FolderEntry, Omission } from "../../store/folder_tree.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import type { Body } from "../../store/object_store.ts";
import { Account, type AccountItem } from "../../jobs/account.ts";
import { IMPORT_CONCURRENCY, Unsupported } from "../../jobs/import_contract.ts";
import {
  asProblem,
  chooseAttributes,
  concernsOneVersion,
  ContentCheck,
  ObjectDeleted,
} from "../import/source_content.ts";
import type { Step } from "./plan/plan_step.ts";
import type { Emit, RestoreAction, RestoreReport } from "./plan/restore_contract.ts";
import {
  type ObjectOffer,
  type OpenOffer,
  type Place,
  planPlace,
  type Task,
  type Writer,
} from "./plan/task.ts";
import { inTimeSlice } from "../../base/async/batch_slices.ts";
import { allSettled } from "../../base/async/concurrency.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { joinPhrases, type Phrase } from "../../base/marks.ts";
import type { ImportTotals } from "../import/import_report.ts";

export interface RestoreOptions {
  readonly bucket: string;
  readonly isDryRun?: boolean | undefined;
  readonly emit?: Emit | undefined;
  readonly account?: Account;
  /** An estimate of the size of all selected objects, including the unchanged ones. */
  readonly selectedBytes?: number | undefined;
  /** Whether a failure of the destination stops the restore, and not only one task. */
  readonly stopsOnError?: boolean;
  /** Whether the source is a running cluster, whose clients may delete objects. */
  readonly isBackup?: boolean | undefined;
  /** Whether the nearest source is on another server, so that each key costs a round trip. */
  readonly isRemote?: boolean | undefined;
}

const FLATTENED = "it was a symbolic link that the copy has not recorded, and becomes a plain file";
const PROGRESS_BYTES = 4 * MiB;
const PROGRESS_MS = 250;
/**
 * The keys in progress. Only some of them read from the source, and the others are
 * small objects that wait for a commit, which they share.
 */
const COMMITTING_MAX = 128;
/** The keys that read from another server. At most IMPORT_CONCURRENCY of them are large. */
const REMOTE_READS_MAX = 64;

export class Restore {
  readonly account: Account;
  readonly totals = {
    added: 0,
    replaced: 0,
    removed: 0,
    unchanged: 0,
    bytes: 0,
    newer: 0,
    older: 0,
    olderMs: 0,
  };
  readonly space = { addedBytes: 0, savedBytes: 0, largestBytes: 0 };
  readonly sources: Record<string, number> = {};
  /** The number of unchanged objects that got their tags or lock back. */
  updated = 0;
  /** Whether a source has offered any object or link. */
  isFound = false;
  hasWriteFailed = false;
  /** Whether the copy lacks a file's last change, or files that were never objects. */
  lacksContent = false;
  readonly #options: RestoreOptions;
  readonly #largeReads = new Semaphore(IMPORT_CONCURRENCY);
  #transferredBytes = 0;
  #unchangedBytes = 0;
  #reportedBytes = 0;
  #reportedMs = performance.now();
  #visitedKeys = 0;

  constructor(options: RestoreOptions) {
    this.#options = options;
    this.account = options.account ?? new Account();
  }

  /** Works on several keys concurrently, and on the tasks of each key in order. */
  run<Item>(
    writer: Writer,
    items: AsyncIterable<Item> | Iterable<Item>,
    tasksOf: (item: Item) => Promise<readonly Task[]> | readonly Task[],
  ): Promise<void> {
    const visit = async (item: Item, slot: Disposable): Promise<void> => {
      const tasks = await tasksOf(item);
      const isShared = tasks.length === 1;
      for (const task of tasks) await this.runTask(writer, task, isShared ? slot : undefined);
      this.#visitedKeys++;
      if (performance.now() - this.#reportedMs >= PROGRESS_MS) await this.#reportProgress();
    };
    return visitKeys(items, visit, this.#options.isRemote ? REMOTE_READS_MAX : IMPORT_CONCURRENCY);
  }

  /** Creates folders or links, and enters what the copy lacks or the destination cannot have. */
  async makeEntries({ makeEntries }: Writer, entries: readonly FolderEntry[]): Promise<void> {
    const { bucket, isDryRun } = this.#options;
    const recorded = entries.filter((it) => "outcome" in it);
    this.lacksContent ||= recorded.some(({ outcome }) => outcome === "leftOut");
    // No second run can return these, and a failure would keep the server from continuing its
    // copies.
    const omissions = recorded.map((it): Omission => ({ ...it, outcome: "notVerified" }));
    const wanted = entries.filter((it) => !("outcome" in it));
    const links = wanted.filter((it) => "target" in it);
    this.isFound ||= links.length > 0;
    if (makeEntries && links.length > 0) {
      const message = `the restore includes ${count(links.length, "symbolic link")}`;
      await this.#options.emit?.({ kind: "remark", message });
    }
    for (const { key } of makeEntries ? [] : links) {
      omissions.push({ key, outcome: "notVerified", reason: "a cluster has no symbolic links" });
    }
    const unset = isDryRun || wanted.length === 0 ? [] : await makeEntries?.(wanted) ?? [];
    for (const it of [...omissions, ...unset]) {
      this.account.add(it.outcome, `${bucket}/${it.key}`, it.reason, isPublic(it));
    }
  }

  addTo(totals: ImportTotals): void {
    const { added, replaced, unchanged, bytes } = this.totals;
    totals.imported += added + replaced;
    totals.importedBytes += bytes;
    totals.present += unchanged - this.updated;
    totals.updated += this.updated;
  }

  report(completeAsOf?: string): RestoreReport {
    return {
      ...this.totals,
      sources: this.sources,
      space: this.space,
      completeAsOf: this.account.exitCode === 0 && !this.lacksContent ? completeAsOf : undefined,
      account: this.account.toJSON(),
    };
  }

  async runTask(writer: Writer, task: Task, slot?: Disposable): Promise<void> {
    const { subject = `${this.#options.bucket}/${task.key}` } = task;
    let problem: Omit<AccountItem, "subject"> | undefined;
    for await (const offer of task.offers) {
      if (offer.kind === "missing") {
        problem ??= offer;
        break;
      }
      if (offer.kind === "object" && offer.file?.isLink && writer.makeEntries) return;
      let isUnreadable = false;
      const noteUnreadable = (error: unknown): never => {
        isUnreadable = true;
        if (offer.kind === "object") offer.onError?.(error);
        throw error;
      };
      try {
        if (offer.kind !== "object") return await this.#settle(writer, task, subject, offer);
        using _large = this.#options.isRemote && offer.info.size > INLINE_BODY_BYTES_MAX
          ? await this.#largeReads.acquire(1)
          : undefined;
        using object = await asProblem(offer.open()).catch(noteUnreadable);
        const wanted = { ...offer, ...object, file: chooseAttributes(offer.file, object) };
        const check = new ContentCheck(object);
        const isSmall = object.info.size <= INLINE_BODY_BYTES_MAX;
        const body = this.#transfer(check, noteUnreadable, isSmall ? slot : undefined);
        return await this.#settle(writer, task, subject, wanted, body, check);
      } catch (error) {
        if (this.#options.stopsOnError && !concernsOneVersion(error)) throw error;
        if (this.#options.isBackup && error instanceof ObjectDeleted) {
          return this.account.add("notVerified", subject, "it was deleted during the backup");
        }
        const outcome = error instanceof Unsupported ? "leftOut" : "failed";
        if (!isUnreadable || problem === undefined) {
          problem = { outcome, reason: systemReason(error) };
          if (isPublic(error)) markPublic(problem);
        }
        // This throws if the failure was the loss of the client.
        await this.#reportProgress();
        this.hasWriteFailed ||= !isUnreadable;
        if (!isUnreadable) break;
      }
    }
    if (!problem) return;
    const { outcome, reason: message, marks } = problem;
    this.account.add(outcome, subject, { message, marks }, isPublic(problem));
  }

  async #settle(
    writer: Writer,
    task: Task,
    subject: string,
    wanted: OpenOffer,
    body: Body = (async function* () {})(),
    check?: ContentCheck,
  ): Promise<void> {
    const place = await writer.inspect(wanted, task);
    const step = planPlace(wanted, place, task.policy);
    const isApplied = "saves" in step && !this.#options.isDryRun;
    const unset = isApplied && await place.apply?.(step, body, check);
    const doubts: (Phrase | undefined)[] = [step.doubt];
    if (step.action === "keep") this.totals.newer++;
    else doubts.push(wanted.doubt, place.doubt, unset || undefined, check?.doubt);
    if (wanted.kind === "object" && place.present === undefined && wanted.staleness) {
      doubts.push(wanted.staleness);
      this.lacksContent = true;
    }
    if (step.action === "unchanged" || step.action === "update") doubts.push(place.unproved);
    // A link that its folder's record names is made by `makeEntries`, and does not get here.
    const isFlattened = wanted.kind === "object" && wanted.file !== undefined &&
      wanted.info.meta.linkTarget !== undefined && writer.makeEntries !== undefined;
    if (isFlattened && "saves" in step && step.action !== "update") doubts.push(FLATTENED);
    if (doubts.some(Boolean)) {
      // The planner's doubt is public, because the planner knows no names.
      const reason = joinPhrases(doubts);
      this.account.add("notVerified", subject, reason, reason.message === step.doubt);
    } else if (isApplied || step.action === "unchanged") this.account.addVerified();
    this.isFound ||= wanted.kind === "object" || step.action === "remove";
    if (step.action === "remove") {
      this.totals.removed++;
      this.space.savedBytes += step.saves ? place.present?.size ?? 0 : 0;
      await this.#reportChange(task.key, "removed", place.displacesVersion);
    }
    if (wanted.kind === "object" && step.action !== "keep") await this.#count(wanted, place, step);
  }

  async #count(offer: ObjectOffer, place: Place, step: Step): Promise<void> {
    const { present, displacesVersion } = place;
    const { totals, space, sources } = this;
    const { url, olderMs, info: { key, size } } = offer;
    if (olderMs !== undefined) totals.older++;
    totals.olderMs = Math.max(totals.olderMs, olderMs ?? 0);
    if (step.action === "update") this.updated++;
    if (!("saves" in step) || step.action === "update") {
      this.#unchangedBytes += size;
      totals.unchanged++;
      return;
    }
    const action = present === undefined ? "added" : "replaced";
    const freedBytes = present === undefined || present.keptIn === "versions" ? 0 : present.size;
    totals[action]++;
    totals.bytes += size;
    sources[url] = (sources[url] ?? 0) + 1;
    space.addedBytes += size - freedBytes;
    space.savedBytes += step.saves ? freedBytes : 0;
    space.largestBytes = Math.max(space.largestBytes, Math.min(size, freedBytes));
    await this.#reportChange(key, action, displacesVersion && step.action !== "repair");
  }

  async #reportChange(key: string, action: RestoreAction, displacesVersion = false): Promise<void> {
    const event = { kind: "change", key, action } as const;
    await this.#options.emit?.(displacesVersion ? { ...event, displacesVersion } : event);
  }

  /** Releases the slot of a small object early, so that many of them share a commit. */
  async *#transfer(
    check: ContentCheck,
    onError: (error: unknown) => never,
    slot?: Disposable,
  ): Body {
    // A report throws after a cancellation, which must not count as a fault of the source.
    async function* read(): Body {
      try {
        yield* check.transfer();
      } catch (error) {
        onError(error);
      }
    }
    for await (const chunk of read()) {
      this.#transferredBytes += chunk.length;
      const isDue = this.#transferredBytes - this.#reportedBytes >= PROGRESS_BYTES;
      if (isDue) await this.#reportProgress();
      yield chunk;
    }
    slot?.[Symbol.dispose]();
  }

  async #reportProgress(): Promise<void> {
    this.#reportedBytes = this.#transferredBytes;
    this.#reportedMs = performance.now();
    const progress = { bytes: this.#reportedBytes, keys: this.#visitedKeys };
    const totalBytes = (this.#options.selectedBytes ?? Infinity) - this.#unchangedBytes;
    const total = totalBytes < Infinity && { totalBytes };
    await this.#options.emit?.({ kind: "progress", ...progress, ...total });
  }
}

/**
 * Visits several keys concurrently, because small objects are bound by I/O latency. A visit may
 * release its slot when it has read the source. An error closes the iterator, which ends all loops.
 */
export async function visitKeys<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  visit: (item: Item, slot: Disposable) => Promise<void>,
  readsMax: number = IMPORT_CONCURRENCY,
): Promise<void> {
  const slots = new Semaphore(readsMax);
  let hasFailed = false;
  const shared = (async function* () {
    yield* items;
  })();
  await allSettled(Array.from({ length: COMMITTING_MAX }, async () => {
    for await (const item of shared) {
      using slot = await slots.acquire(1);
      await inTimeSlice(async () => {
        // The keys that wait for a slot would otherwise each run into the same outage.
        if (!hasFailed) await visit(item, slot);
      }).catch((error) => {
        hasFailed = true;
        throw error;
      });
      if (hasFailed) return;
    }
  }));
}
