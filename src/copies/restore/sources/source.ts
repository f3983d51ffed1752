/** One copy of a bucket during a restore. It is opened on first use, and knows what it may lack. */

import { storedBytesOf } from "../../../store/etag_hash.ts";
import type { FolderTree } from "../../../store/folder_tree.ts";
import { LIMITS } from "../../../base/limits.ts";
import { compose, markFlag, markTime, type Phrase } from "../../../base/marks.ts";
import { isPublic, markPublic } from "../../../base/public_reasons.ts";
import { count, formatDuration } from "../../../base/quantities.ts";
import { shell } from "../../../base/shell.ts";
import { systemReason } from "../../../base/start_error.ts";
import { Account, type AccountItem, toReason } from "../../../jobs/account.ts";
import { Unsupported } from "../../../jobs/import_contract.ts";
import { RemoteError } from "../../remote/remote_error.ts";
import {
  attributesAt,
  type BucketPast,
  type Folders,
  isInGap,
} from "../../replication/past/bucket_past.ts";
import type {
  CopyReader,
  KeptObject,
  KeptState,
  KeyReader,
} from "../../replication/past/copy_reader.ts";
import type { KeyState, StateAt } from "../../replication/past/key_past.ts";
import type { CopiedObject } from "../../replication/past/past_storage.ts";
import type { Wanted } from "../plan/plan_step.ts";
import { isSelected, type Selection, timeOf } from "../plan/restore_contract.ts";
import type { ObjectOffer, Offer } from "../plan/task.ts";
import type { UnsentChanges } from "./unsent_changes.ts";

/** A mirror or an S3 target. */
export interface Copy {
  readonly url: string;
  /** The selected changes that the copy lacks. Only a running server knows them. */
  readonly unsent?: UnsentChanges;
  open(cleanup: AsyncDisposableStack): Promise<CheckedReader>;
  /** Receives the first keys that the copy has failed to supply, with the reasons. */
  readonly onLosses?: (reasons: ReadonlyMap<string, string>) => Promise<void>;
}

export interface CheckedReader extends CopyReader {
  /** The folder in which a backup keeps deleted and replaced files. No restore reads it. */
  readonly keptFolder?: string;
  /** Whether the copy offers expired and evicted objects as if the server still had them. */
  readonly returnsRemoved?: true;
  /** The files of a backup, which has no record of its folders. */
  readonly tree?: FolderTree | undefined;
  /**
   * Enters the selected items that the copy should have but lacks, or at least those with these
   * keys. Returns the manifest's time.
   */
  check?(account: Account, keys?: ReadonlySet<string>): Promise<string | undefined>;
  /** Enters the attributes that the opened objects lack, because they may not be read. */
  enterOmissions?(account: Account): void;
}

const UNCERTAIN = "the copy was not notified of every change at that time, or the " +
  "server's clock was uncertain, so files may be missing, extra or from another time";

export class Source implements AsyncDisposable {
  readonly url: string;
  /** The problems that the check and the listing have found, by subject. */
  readonly gaps = new Map<string, AccountItem[]>();
  reader: CheckedReader | undefined;
  /** The error that has made the whole copy unusable. */
  outage: unknown;
  completeAsOf: string | undefined;
  readonly #copy: Copy;
  readonly #selection: Selection;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #losses = new Map<string, string>();
  #opening: Promise<unknown> | undefined;
  #checking: Promise<void> | undefined;
  #searching: Promise<void> | undefined;
  #mayLackRecords = false;

  constructor(copy: Copy, selection: Selection) {
    this.url = copy.url;
    this.#copy = copy;
    this.#selection = selection;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cleanup.disposeAsync();
    for (const { outcome, subject, reason } of this.gaps.values().flatMap((items) => items)) {
      if (outcome === "failed") {
        this.#noteLoss(subject.slice(this.#selection.bucket.length + 1), reason);
      }
    }
    if (this.#losses.size > 0) await this.#copy.onLosses?.(this.#losses);
  }

  get isReached(): boolean {
    return (this.reader?.reachMs ?? Infinity) <= (this.#selection.atMs ?? Infinity);
  }

  /** Whether a key that the copy neither lists nor misses did not exist. */
  get knowsAllKeys(): boolean {
    const hasDoubt = this.gaps.has(this.#selection.bucket) || this.#findDoubt() !== undefined;
    return this.outage === undefined && this.isReached && !hasDoubt;
  }

  /** The record of the folders, if it and the queue account for every change on the disk. */
  get watchedFolders(): Folders | undefined {
    return this.#copy.unsent?.isWatched ? this.reader?.record?.folders : undefined;
  }

  /** Returns undefined if the copy is down. */
  async open(): Promise<CheckedReader | undefined> {
    await (this.#opening ??= this.#copy.open(this.#cleanup)
      .then((reader) => this.reader = reader, (error) => this.outage = error));
    return this.outage === undefined ? this.reader : undefined;
  }

  /** Checks the copy, and yields the selected keys, including those that it has yet to receive. */
  async *listKeys(reader: CheckedReader): AsyncGenerator<KeyReader> {
    const { bucket, path, atMs } = this.#selection;
    const onDamaged = (name: string): void => {
      const subject = `${bucket} (${name})`;
      this.gaps.set(subject, [{ outcome: "failed", subject, reason: "this record is damaged" }]);
    };
    try {
      await (this.#checking ??= this.#check(reader));
      const unsent = atMs === undefined ? undefined : this.#copy.unsent?.keys;
      for (const key of unsent?.keys() ?? []) yield await reader.openKey(key);
      for await (const found of reader.listKeys(path, onDamaged)) {
        if (this.outage !== undefined) return;
        if (isSelected(path, found.key) && !unsent?.has(found.key)) yield found;
      }
    } catch (error) {
      this.outage = error;
    }
  }

  /**
   * Passes on the keys with a recorded or unsent change after the selected time. Returns false if
   * other keys may have changed without getting a later time.
   */
  async findChanged(reader: CheckedReader, add: (key: string) => void): Promise<boolean> {
    const { path, atMs } = this.#selection;
    const { unsent } = this.#copy;
    if (atMs === undefined || !unsent?.isRecorded || !reader.record?.keepMs) return false;
    return await this.#unlessDown(async () => {
      await (this.#searching ??= this.#findLostRecords());
      if (!this.knowsAllKeys || this.gaps.size > 0) return false;
      unsent.pending.keys().forEach((key) => add(key));
      for await (const key of reader.listChanged(path, atMs, unsent.isListed)) add(key);
      return true;
    });
  }

  /** Returns whether the copy has lost nothing of these keys, or else of the whole selection. */
  hasAll(reader: CheckedReader, keys?: ReadonlySet<string>): Promise<boolean> {
    return this.#unlessDown(async () => {
      if (keys === undefined) await (this.#checking ??= this.#check(reader));
      else {
        // After a loss, the restore lists all keys, and that check reports it.
        const account = new Account();
        this.completeAsOf = await reader.check?.(account, keys);
        if (account.toJSON().items.length > 0) return false;
      }
      return this.knowsAllKeys && this.gaps.size === 0;
    });
  }

  /** Returns the key's state at the selected time, with the limits of what the copy knows. */
  async offerState(found: KeyReader): Promise<Offer> {
    const { bucket, atMs = Infinity } = this.#selection;
    const { keys, hasOthers } = (atMs < Infinity && this.#copy.unsent) || {};
    const unsent = keys?.get(found.key);
    if (unsent?.isDeleted) return { kind: "absent" };
    const state = await found.at(atMs).catch((error) => this.explain(error, found.key));
    if (state.kind === "missing") return state;
    // A key that has lost its record looks like a new one, or like an old one that was copied late.
    await (this.#searching ??= this.#findLostRecords());
    if (state.disputed && state.kind !== "object") {
      return {
        kind: "missing",
        outcome: "notVerified",
        ...toReason(explainDisputed(state.disputed)),
      };
    }
    if (state.kind === "object") {
      const isSent = unsent === undefined || state.info.modifiedMs >= unsent.lastMs;
      const knownMs = state.knownMs ?? (isSent ? undefined : unsent.firstMs - 1);
      const offer = this.offerObject({ ...state, knownMs }, atMs);
      const missedMs = atMs === Infinity ? await this.#findMissedMs(found, state) : undefined;
      if (missedMs !== undefined && !this.#isLastRemoved(found.key, state, missedMs)) {
        const staleness = compose(
          `${this.url} has not received its change of `,
          markTime(missedMs),
          ", so this is its earlier content",
        );
        return { ...offer, staleness };
      }
      const hasLosses = this.#mayLackRecords ||
        this.gaps.get(bucket)?.some(({ outcome }) => outcome === "failed");
      const isUnproved = hasOthers || hasLosses || !this.isReached ||
        this.gaps.has(`${bucket}/${found.key}`);
      return isUnproved && !state.hasEnded && knownMs === undefined
        ? { ...offer, knownMs: 0 }
        : offer;
    }
    if (state.kind === "notKept") return this.explainNotKept(state, atMs);
    if (unsent !== undefined) {
      return { kind: "missing", outcome: "leftOut", reason: `it has not reached ${this.url} yet` };
    }
    const isProved = this.knowsAllKeys && !this.gaps.has(`${bucket}/${found.key}`);
    return isProved ? state : { kind: "absent", knownMs: 0 };
  }

  /** Offers an object with the attributes that its file had at that time. */
  offerObject(
    { info, open, knownMs, disputed, lost }:
      & CopiedObject
      & Pick<KeptObject, "lost">
      & Pick<KeptState, "disputed">
      & Pick<Wanted, "knownMs">,
    atMs: number,
  ): ObjectOffer {
    const { record, tree } = this.reader ?? {};
    const recorded = attributesAt(record?.folders, info, knownMs ?? atMs, lost);
    const file = tree && !record ? { ...recorded, mtimeMs: tree.findMtime(info) } : recorded;
    const onError = (error: unknown): void => void this.explain(error, info.key);
    const offer = { kind: "object", url: this.url, info, open, file, onError } as const;
    if (disputed !== undefined) return { ...offer, knownMs, doubt: explainDisputed(disputed) };
    if (knownMs === undefined) return { ...offer, doubt: file.doubt };
    const olderMs = Math.ceil((atMs - knownMs) / 1000) * 1000 || 1000;
    const doubt = compose(
      "its nearest kept state is from ",
      markTime(knownMs),
      `, which is ${formatDuration(olderMs)} older than asked`,
    );
    return { ...offer, knownMs, olderMs, doubt };
  }

  /** Describes a key that has no kept content from that time or before. */
  explainNotKept({ contentMs, isUncertain }: StateAt & { kind: "notKept" }, atMs: number): Offer {
    const remedy = contentMs === undefined ? "" : shell`: try --at=${timeOf(contentMs)}`;
    const isBeforeCopy = atMs < (this.reader?.record?.sinceMs ?? 0);
    const cause = isUncertain
      ? "its state at that time is uncertain, because it appeared at an unknown time"
      : this.reader?.keptFolder !== undefined
      ? `it is newer than that time: look for its earlier content in ${this.reader.keptFolder}`
      : isBeforeCopy
      ? "the copy began after that time, and the file is new or was changed since"
      : "its state at that time is no longer kept";
    return {
      kind: "missing",
      outcome: isUncertain ? "notVerified" : "leftOut",
      reason: cause + remedy,
    };
  }

  /** Converts the failure to read one key, and notes whether the whole copy is down. */
  explain(error: unknown, key?: string): Offer & { kind: "missing" } {
    if (error instanceof RemoteError && error.isRetryable) this.outage ??= error;
    const outcome = error instanceof Unsupported ? "leftOut" : "failed";
    const reason = systemReason(error);
    if (key && outcome === "failed" && this.outage === undefined) this.#noteLoss(key, reason);
    const offer = { kind: "missing", outcome, reason } as const;
    return isPublic(error) ? markPublic(offer) : offer;
  }

  /** Returns the losses of records that concern this time, or the reason why there may be some. */
  async checkRecords(atMs: number): Promise<AccountItem[]> {
    const { reader, url } = this;
    const { bucket, path } = this.#selection;
    if (!reader?.record?.keepMs) return [];
    const { sinceMs = Infinity, records = [], shortfall } = await reader.findLosses(path) ?? {};
    const lost = records.filter(([key]) => isSelected(path, key));
    const items = lost.map(([key, changedMs]): AccountItem => ({
      outcome: changedMs > atMs ? "failed" : "notVerified",
      subject: `${bucket}/${key}`,
      reason: `${url} has lost the record of its past, so its state at that time is unknown`,
    }));
    const explain = (cause: string): string =>
      `${url} ${cause}, so files may be missing or keep later content`;
    for (const folder of shortfall && atMs < shortfall.untilMs ? shortfall.folders : []) {
      // A file or a deeper folder was counted with the first two levels of its path.
      if (!isSelected(path, folder) && folder !== /^([^/]*\/){0,2}/.exec(path)?.[0]) continue;
      const reason = explain("has lost records of this folder's past");
      items.push({ outcome: "failed", subject: `${bucket}/${folder}`, reason });
    }
    // A time beyond the copy's reach is reported anyway.
    if (sinceMs <= atMs || atMs < (reader.reachMs ?? 0)) return items;
    const reason = explain("cannot prove that it has all records of that time");
    return [...items, { outcome: "notVerified", subject: bucket, reason }];
  }

  /** Returns the time of a write that followed the copy's latest content, if one is known. */
  async #findMissedMs(found: KeyReader, latest: KeptObject): Promise<number | undefined> {
    const writtenMs = this.#copy.unsent?.keys.get(found.key)?.writtenMs ?? 0;
    if (writtenMs > latest.info.modifiedMs) return writtenMs;
    if (!latest.isLost) return undefined;
    // The record leaves the time uncovered in which the file had content that was never copied.
    const [removal, ...earlier] = await found.listStates();
    const { untilMs = Infinity } = earlier.find(({ id }) => id === latest.stateId) ?? {};
    return untilMs < (removal?.fromMs ?? 0) ? untilMs : undefined;
  }

  /** Returns whether the missed changes have left the same bytes, as an earlier restore does. */
  #isLastRemoved(key: string, { info }: KeptObject, missedMs: number): boolean {
    const etag = this.#copy.unsent?.findRemovedEtag?.(key, missedMs);
    return etag !== undefined && etag === storedBytesOf(info).etag;
  }

  #unlessDown(ask: () => Promise<boolean>): Promise<boolean> {
    return ask().catch((error) => {
      this.outage = error;
      return false;
    });
  }

  #noteLoss(key: string, reason: string): void {
    if (this.#losses.size < LIMITS.checkProblemsMax) this.#losses.set(key, reason);
  }

  async #check(reader: CheckedReader): Promise<void> {
    const { bucket, path } = this.#selection;
    const account = new Account();
    const doubt = this.#findDoubt();
    this.completeAsOf = await reader.check?.(account);
    await (this.#searching ??= this.#findLostRecords());
    const { items: named, failed, notVerified, leftOut } = account.toJSON();
    const items = [...named];
    const others = failed + notVerified + leftOut - named.length;
    // Without a running server, nothing else names the files that a first copy has not reached.
    const isShort = !reader.isComplete && path === "" && this.#copy.unsent === undefined;
    const outcome = isShort ? "leftOut" : "notVerified";
    if (doubt !== undefined) items.push({ outcome, subject: bucket, ...toReason(doubt) });
    if (others > 0) {
      const reason = `${this.url} lacks ${count(others, "more item")}`;
      items.push({ outcome: failed > 0 ? "failed" : "notVerified", subject: bucket, reason });
    }
    for (const item of items) this.gaps.getOrInsert(item.subject, []).push(item);
  }

  async #findLostRecords(): Promise<void> {
    const { bucket, atMs } = this.#selection;
    for (const item of atMs === undefined ? [] : await this.checkRecords(atMs)) {
      this.#mayLackRecords ||= item.subject === bucket || item.subject.endsWith("/");
      this.gaps.getOrInsert(item.subject, []).push(item);
    }
  }

  #findDoubt(): Phrase | undefined {
    const { url, unsent } = this.#copy;
    const { record, isComplete } = this.reader ?? {};
    if (!isComplete) return "its first copy had not finished, so files may be missing";
    if (unsent?.hasOthers) return `${url} is behind, so files may be missing or outdated`;
    if (unsent?.isPartial) return `${url} has only some prefixes, so files may be missing`;
    return explainGap(record, this.#selection.atMs ?? Infinity);
  }
}

/** Returns the reason why the copy may have missed changes at that time, if there is one. */
function explainGap(record: BucketPast | undefined, atMs: number): Phrase | undefined {
  if (record === undefined || !isInGap(record, atMs)) return undefined;
  const { completeMs = 0 } = record.coverage ?? {};
  if (atMs < record.sinceMs || atMs >= completeMs) return UNCERTAIN;
  return compose(
    "its first copy was still running at that time, and finished at ",
    markTime(completeMs),
    ", so files that were changed before then may be missing or from another time",
  );
}

function explainDisputed({ fromMs, clockMs = fromMs }: KeyState): Phrase {
  const cause = compose("the server's clock was wrong, so its change dated ", markTime(clockMs));
  return compose(
    cause,
    " may have come before that time: use ",
    markFlag(shell`--at=${timeOf(fromMs)}`),
    " to include that change",
  );
}
