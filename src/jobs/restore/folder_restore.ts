/**
 * Restores the selected keys from the nearest source that has them. The sources and the check of
 * their content are those of an import. A key that one source lacks or has damaged is left to the
 * next, and only what no source can supply is a problem.
 */

import { MiB } from "../../base/limits.ts";
import { systemReason } from "../../base/start_error.ts";
import type { PastEntry, PastSource } from "../replication/past/past_source.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import type { Body, DeleteMarker, ObjectInfo, VersionAddress } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import { isMadeAfter, NULL_VERSION, versionIdOf } from "../../store/version_id.ts";
import { Account } from "../account.ts";
import { ImportStopped, type SourceObject } from "../import/import_contract.ts";
import { visitAll } from "../import/import_store.ts";
import { asProblem, ContentCheck } from "../import/source_content.ts";
import { storeSource } from "../import/store_sink.ts";
import { RemoteError } from "../remote/remote_error.ts";
import { readVersions } from "../replication/local_keys.ts";
import { explainNotKept } from "../replication/server/history_source.ts";
import { KeyLedger } from "./key_ledger.ts";
import type {
  CheckCopy,
  Copy,
  Emit,
  FolderRequest,
  RestoreOutput,
  RestoreReport,
} from "./restore_contract.ts";

export interface FolderRestoreOptions {
  readonly request: FolderRequest;
  readonly output: RestoreOutput;
  readonly emit: Emit;
  /** The account of a larger job that this restore is part of. */
  readonly account?: Account;
  /** The server's store, if the bucket's own versions are a source. */
  readonly versions?: Store<unknown> | undefined;
  /** Lists the versions to fetch, if the server knows them. Otherwise the copies decide. */
  readonly listWanted?: () => Iterable<VersionAddress>;
}

interface Origin extends Pick<Copy, "url" | "unsent"> {
  /** The reason why an object from this source may not be the one of the selected time. */
  readonly doubt?: string | undefined;
}

/** The facts that a copy contributes to the choice of a local version. */
interface CopiedState extends Pick<Origin, "doubt"> {
  readonly info?: ObjectInfo;
  readonly file?: SourceObject["file"];
  /** The time of a known change to the key. Versions from before it are outdated. */
  readonly changedMs?: number;
}

export const UNCERTAIN =
  "the copy was not notified of every change at that time, so files may be missing or extra";
const LOCAL_VERSIONS = "local versions";
const UNCONFIRMED = "no copy confirms the local versions of that time, which omit versions " +
  "that were deleted or changed by hand";
const PROGRESS_BYTES = 4 * MiB;

/** Returns whether the key is the selected file or is in the selected folder. */
export function isSelected(path: string, key: string): boolean {
  return path === "" || key === path || key.startsWith(path.endsWith("/") ? path : `${path}/`);
}

/** Returns the name under which a refill reports one version of a key. */
export function subjectOfVersion(info: VersionAddress): string {
  const id = versionIdOf(info);
  return `${info.bucket}/${info.key}${id === NULL_VERSION ? "" : ` (version ${id})`}`;
}

export class FolderRestore implements Disposable {
  readonly ledger = new KeyLedger();
  readonly #options: FolderRestoreOptions;
  readonly #account: Account;
  readonly #totals = { added: 0, replaced: 0, unchanged: 0, bytes: 0, newer: 0 };
  readonly #sources: Record<string, number> = {};
  #transferredBytes = 0;
  #reportedBytes = 0;
  #isFound = false;
  /** Whether a complete copy has listed the keys of the selected time. */
  #isListed = false;
  #completeAsOf: string | undefined;

  constructor(options: FolderRestoreOptions) {
    this.#options = options;
    this.#account = options.account ?? new Account();
  }

  [Symbol.dispose](): void {
    this.ledger[Symbol.dispose]();
  }

  /**
   * Reads the copies in their order, except that those come last whose past does not reach the
   * selected time. Returns whether all of them could be read to the end.
   */
  async readCopies(copies: readonly Copy[]): Promise<boolean> {
    const { request: { bucket, path, atMs = Infinity }, versions } = this.#options;
    const reaches = new Map<Copy, number>();
    const outages = new Map<string, string>();
    const queue = [...copies];
    for (const copy of queue) {
      await copy.read(async (source, check) => {
        const { reachMs = Infinity } = source;
        if (reachMs <= atMs || reaches.has(copy)) await this.#readCopy(copy, source, check);
        else queue.push(copy);
        reaches.set(copy, reachMs);
      }).catch((error) => outages.set(copy.url, systemReason(error)));
      await this.#reportProgress();
    }
    for (const [url, reason] of outages) {
      const outcome = outages.size === copies.length ? "failed" : "notVerified";
      this.#account.add(outcome, url, `this copy could not be read: ${reason}`);
    }
    const reachMs = Math.min(...reaches.values());
    if (reaches.size > 0 && reachMs > atMs) {
      const reach = reachMs === Infinity ? "keep no past" : `reach back to ${timeOf(reachMs)}`;
      const reason = `its copies ${reach}, so files may be missing or have later content`;
      // If the selection is one file and that was found, nothing can be missing.
      const isFound = !path.endsWith("/") && this.ledger.stateOf(`${bucket}/${path}`) === "settled";
      this.#account.add(
        versions !== undefined || isFound ? "notVerified" : "leftOut",
        bucket,
        reason,
      );
    } else if (copies.length === 0) this.#account.add("notVerified", bucket, UNCONFIRMED);
    return outages.size === 0;
  }

  /** Visits the server's keys that no copy has listed. */
  async readLocalKeys(store: Store<unknown>): Promise<void> {
    const { bucket, path } = this.#options.request;
    const keys = allVersions(store, bucket, { prefix: path, skipsHashing: true });
    await visitAll(keys, async ([current]) => {
      if (current === undefined) return;
      const { key } = infoOf(current);
      const isUnseen = (): boolean => this.ledger.stateOf(`${bucket}/${key}`) === "unseen";
      if (!isSelected(path, key) || !isUnseen()) return;
      // If a complete copy did not list the key, it was absent, even if it has an older version.
      if (!this.#isListed) await this.#restoreLocal(key, {});
      if (isUnseen() && current.kind === "object") this.#totals.newer++;
    });
  }

  /** Enters the problems that no source has resolved. Call it once. */
  finish({ mayBeEmpty = false } = {}): RestoreReport {
    const { request: { bucket, path, atMs }, listWanted } = this.#options;
    for (const { outcome, subject, reason } of this.ledger.listProblems()) {
      this.#account.add(outcome, subject, reason);
    }
    if (!this.#isFound && !mayBeEmpty && listWanted === undefined && this.#account.exitCode === 0) {
      const reason = atMs === undefined
        ? "no copy has it now: check the name, or use --at for an earlier time"
        : "no copy has it for that time: check the name and the time";
      this.#account.add("failed", `${bucket}/${path}`, reason);
    }
    return {
      ...this.#totals,
      sources: this.#sources,
      completeAsOf: this.#account.exitCode === 0 ? this.#completeAsOf : undefined,
      account: this.#account.toJSON(),
    };
  }

  async #readCopy(copy: Copy, source: PastSource, check?: CheckCopy): Promise<void> {
    const { request, output, listWanted } = this.#options;
    const { bucket, path, atMs = Infinity, isDryRun } = request;
    // The enclosing folders count too, because their permissions protect the files.
    const folders = source.listFolders("", atMs)
      .filter(({ prefix }) => isSelected(path, prefix) || path.startsWith(prefix));
    this.#isFound ||= folders.some(({ prefix }) => prefix !== "" && isSelected(path, prefix));
    if (!isDryRun) await output.makeFolders(folders);
    if (listWanted !== undefined) {
      return await visitAll(listWanted(), async (version) => {
        const subject = subjectOfVersion(version);
        if (this.ledger.stateOf(subject) === "settled") return;
        await this.#visit(
          copy,
          await source.findVersion(version.key, versionIdOf(version)),
          subject,
        );
      });
    }
    // Without a time, nothing is replaced, and the latest copied state is the wanted one.
    const unsent = atMs === Infinity ? undefined : copy.unsent;
    for (const [key, { firstMs, lastMs, isDeleted }] of unsent?.keys ?? []) {
      if (isDeleted) continue;
      await this.#restoreLocal(key, { changedMs: lastMs });
      const reason = `its state at that time has not reached ${copy.url}: try --at=${
        timeOf(firstMs - 1)
      }`;
      this.ledger.defer({ outcome: "leftOut", subject: `${bucket}/${key}`, reason });
    }
    await visitAll(source.list(path, atMs), async (entry) => {
      if (unsent?.keys.has(entry.key)) return;
      const subject = `${bucket}/${entry.key}`;
      // For times before its recorded past, a copy relies on file times. Other copies take priority.
      const isOverruled = (source.reachMs ?? Infinity) > atMs && this.#isDecided(subject);
      if (isSelected(path, entry.key) && !isOverruled) await this.#visit(copy, entry, subject);
    });
    await this.#checkCopy(copy, source, check);
  }

  /** Returns whether a copy has found that the key was absent, or that its state is not kept. */
  #isDecided(subject: string): boolean {
    const state = this.ledger.stateOf(subject);
    return state === "leftOut" || (state === "unseen" && this.#isListed);
  }

  /** Defers what the copy lacks. One complete copy settles the doubts about the whole bucket. */
  async #checkCopy(
    { url, unsent }: Copy,
    source: PastSource,
    check?: CheckCopy,
  ): Promise<void> {
    const { bucket, atMs } = this.#options.request;
    const account = new Account();
    const enter = account.add.bind(account);
    // An account retains only its first items, but the ledger needs all of them.
    account.add = (outcome, subject, reason) => {
      if (this.ledger.stateOf(subject) !== "settled" || subject === bucket) {
        enter(outcome, subject, reason);
      }
      this.ledger.defer({ outcome, subject, reason });
    };
    if (!source.isComplete) {
      account.add(
        "notVerified",
        bucket,
        "its first copy had not finished, so files may be missing",
      );
    } else if (unsent?.hasOthers) {
      account.add("notVerified", bucket, `${url} is behind, so files may be missing or outdated`);
    } else if (unsent?.isPartial) {
      account.add("notVerified", bucket, `${url} has only some prefixes, so files may be missing`);
    } else if (atMs !== undefined && source.isUncertain(atMs)) {
      account.add("notVerified", bucket, UNCERTAIN);
    }
    const completeAsOf = await check?.(account);
    if (account.counts.notVerified > 0) return;
    const isReached = (source.reachMs ?? Infinity) <= (atMs ?? Infinity);
    if (isReached) this.#completeAsOf ??= completeAsOf;
    this.#isListed ||= isReached;
    this.ledger.settle(bucket);
  }

  async #visit(copy: Copy, entry: PastEntry, subject: string): Promise<void> {
    if (entry.kind === "present") {
      const { key, info, mtimeMs, mode, doubt } = entry;
      const file = { mtimeMs, mode };
      await this.#restoreLocal(key, { info, file, doubt });
      await this.#attempt(
        { ...copy, doubt },
        subject,
        async () => ({ ...await entry.open(), file }),
      );
    } else if (entry.kind === "failed") {
      this.ledger.defer({ outcome: "failed", subject, reason: entry.reason });
    } else if (entry.kind === "notKept") {
      if (entry.nearestMs !== undefined && !entry.isUncertain) {
        await this.#restoreLocal(entry.key, { changedMs: entry.nearestMs + 1, doubt: UNCONFIRMED });
      }
      this.ledger.defer({ outcome: "leftOut", subject, reason: explainNotKept(entry) });
    }
  }

  /**
   * Restores the local version of the selected time, unless the copy knows a later one. An edit by
   * hand and a permanent deletion both leave a gap in the local versions.
   */
  async #restoreLocal(
    key: string,
    { info: copied, file, changedMs, doubt }: CopiedState,
  ): Promise<void> {
    const { versions: store, request: { bucket, atMs } } = this.#options;
    if (store === undefined || atMs === undefined) return;
    const version = (await readVersions(store, { bucket, key }, true)).values()
      .find(({ info }) => existedAt(info, atMs));
    if (version?.kind !== "object") return;
    const { info } = version;
    if (changedMs !== undefined && existedAt(info, changedMs - 1)) return;
    const isLater = versionIdOf(info) !== NULL_VERSION &&
      info.modifiedMs > (copied?.modifiedMs ?? 0);
    if (copied !== undefined && copied.etag !== info.etag && !isLater) return;
    await this.#attempt({ url: LOCAL_VERSIONS, doubt }, `${bucket}/${key}`, async () => ({
      ...await storeSource(store).open(info),
      file: copied?.etag === info.etag ? file : undefined,
    }));
  }

  async #attempt(
    origin: Origin,
    subject: string,
    open: () => Promise<SourceObject>,
  ): Promise<void> {
    if (this.ledger.stateOf(subject) === "settled") return;
    try {
      using object = await asProblem(open());
      await this.#restore(origin, subject, object);
    } catch (error) {
      this.ledger.defer({ outcome: "failed", subject, reason: systemReason(error) });
      const isOutage = error instanceof RemoteError && error.isRetryable;
      if (isOutage || error instanceof ImportStopped) throw error;
      // This throws if the failure was the loss of the client.
      await this.#reportProgress();
    }
  }

  async #restore(origin: Origin, subject: string, object: SourceObject): Promise<void> {
    const { url, unsent } = origin;
    const { request: { isDryRun }, output, emit } = this.#options;
    const { info: { key, size }, evidence } = object;
    const step = await output.plan(object, unsent?.hasOthers);
    if (step === undefined) return;
    const addToAccount = (doubt = origin.doubt ?? step.doubt): void =>
      doubt === undefined
        ? this.#account.addVerified()
        : this.#account.add("notVerified", subject, doubt);
    if (step.action === "unchanged") addToAccount();
    else if (step.action === "kept") this.#totals.newer++;
    else {
      if (!isDryRun) {
        const check = new ContentCheck(object);
        await step.write(this.#withProgress(check.pass(() => object.body())));
        const isUnproved = evidence.kind === "none" && check.hash !== evidence.candidate?.hash;
        addToAccount(isUnproved ? evidence.reason : undefined);
      }
      this.#totals.bytes += size;
      this.#sources[url] = (this.#sources[url] ?? 0) + 1;
      await emit({ kind: "change", key, action: step.action });
    }
    if (step.action !== "kept") this.#totals[step.action]++;
    this.#isFound = true;
    this.ledger.settle(subject);
  }

  async *#withProgress(body: Body): Body {
    for await (const chunk of body) {
      this.#transferredBytes += chunk.length;
      if (this.#transferredBytes - this.#reportedBytes >= PROGRESS_BYTES) {
        await this.#reportProgress();
      }
      yield chunk;
    }
  }

  #reportProgress(): Promise<void> {
    this.#reportedBytes = this.#transferredBytes;
    return this.#options.emit({ kind: "progress", bytes: this.#reportedBytes });
  }
}

function existedAt(info: ObjectInfo | DeleteMarker, atMs: number): boolean {
  const id = versionIdOf(info);
  return id === NULL_VERSION ? info.modifiedMs <= atMs : !isMadeAfter(id, atMs);
}

export function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}
