/** The presets for a file or a folder: in place, and as plain files. */

import { ScratchSet } from "../../base/disk/scratch_set.ts";
import { compose, markCommand, type Marked } from "../../base/marks.ts";
import { shell } from "../../base/shell.ts";
import { NO_LINKS_RECORDED, UNSEEN_ATTRIBUTES } from "../../store/folder_tree.ts";
import type { Store } from "../../store/store.ts";
import { LATEST_MS, predatesLinks } from "../replication/past/bucket_past.ts";
import type { Policy } from "./plan/plan_step.ts";
import {
  type Emit,
  type FolderRequest,
  type RestoreReport,
  RETURNS_REMOVED,
} from "./plan/restore_contract.ts";
import type { Offer, Task, Writer } from "./plan/task.ts";
import { RemovedFiles } from "./removed_files.ts";
import { withRemovedFolders } from "./removed_folders.ts";
import { Restore } from "./restore.ts";
import { RestoredTree } from "./restored_tree.ts";
import type { ListedKey, Sources } from "./sources/sources.ts";
import { PLAIN_FILES } from "./writers/plain_writer.ts";

export interface PathRestore {
  readonly request: FolderRequest;
  readonly sources: Sources;
  readonly writer: Writer;
  /** The store of a running server, whose other keys are visited too. */
  readonly store?: Store<unknown> | undefined;
  readonly emit?: Emit;
  /** An estimate of the size of the selection, for the progress. */
  readonly selectedBytes?: number | undefined;
  /** Returns the file name that a key gets while a directory has taken its own. */
  readonly findAlias?: ((key: string) => Promise<string | undefined>) | undefined;
  /** Selects the keys that the caller may read. The others are neither restored nor counted. */
  readonly admits?: ((key: string) => Promise<boolean>) | undefined;
  /** Whether the bucket's versions are the only source, and count as its complete history. */
  readonly trustsVersions?: boolean | undefined;
}

/** One restore in progress. */
interface Run extends PathRestore {
  readonly restore: Restore;
  readonly policy: Policy;
  readonly tree: RestoredTree;
  /** The files that stay out because they were removed, if the restore leaves such files out. */
  readonly omitted: RemovedFiles | undefined;
}

/**
 * Runs the tasks of the selected keys, in the order folders, writes, removals and links. The report
 * includes the work that `begun` has already done.
 */
export async function restorePath(options: PathRestore, begun?: Restore): Promise<RestoreReport> {
  const run = planRun(options, begun);
  const { request: { bucket, removes, isDryRun, isDownload }, restore, tree, writer, emit } = run;
  if (removes && !isDownload) await tree.listLinksOnDisk();
  using unwanted = removes && !isDryRun ? new ScratchSet() : undefined;
  const { displaced, isOneFile } = await writeFiles(run, unwanted);
  const removalOf = (key: string): Task[] => [taskOf(run, { key, readers: new Map() })];
  await restore.run(writer, unwanted?.values() ?? [], removalOf);
  countSkipped(run);
  // These files come last, because the removal of later files may free their names.
  await restore.run(withAliasDoubts(run), displaced, (listed) => [taskOf(run, listed)]);
  if (!isOneFile) await remarkOnRecords(run);
  if (isDryRun && mayReturnRemoved(run)) await emit?.({ kind: "remark", message: RETURNS_REMOVED });
  await tree.makeLinks();
  for (const message of run.omitted?.describe(bucket) ?? []) {
    await emit?.({ kind: "remark", message });
  }
  return finish(run, isOneFile);
}

function planRun(options: PathRestore, begun: Restore | undefined): Run {
  const { request, emit, selectedBytes, sources: { isRemote } } = options;
  const { bucket, path, atMs = Infinity, isDryRun, isDownload, removes = false } = request;
  const restore = begun ?? new Restore({ bucket, isDryRun, emit, selectedBytes, isRemote });
  const existing = request.undeletes ? "untouched" : atMs === Infinity ? "keep" : "replace";
  const policy: Policy = isDownload ? PLAIN_FILES : { existing, atMs, removes };
  // A whole bucket in another directory replaces a disk, so it gets the tree as it last was.
  const omitsRemoved = isDownload && path === "" && atMs === Infinity;
  const treeMs = omitsRemoved ? LATEST_MS : atMs;
  const tree = new RestoredTree({ ...options, restore, policy, treeMs });
  const omitted = omitsRemoved ? new RemovedFiles() : undefined;
  return { ...options, restore, policy, tree, omitted };
}

/**
 * Writes the folders and files, and adds the keys that must be removed to `unwanted`. Returns the
 * keys whose names a directory has taken, and whether the path names a single file.
 */
async function writeFiles(
  run: Run,
  unwanted: ScratchSet | undefined,
): Promise<{ displaced: ListedKey[]; isOneFile: boolean }> {
  const { request: { path, isDownload }, sources, store, writer, restore, tree } = run;
  const keys = sources.listKeys(({ record }) => tree.applyRecord(record), store, !isDownload);
  const files = run.omitted
    ? withRemovedFolders(writer, restore, () => tree.recorded ?? {})
    : writer;
  const displaced: ListedKey[] = [];
  let isOneFile = false;
  await restore.run(files, keys, async (listed) => {
    const { key } = listed;
    if (run.request.undeletes?.has(key) === false) return [];
    if (await run.admits?.(key) === false) return [];
    isOneFile ||= key === path && !path.endsWith("/");
    if (tree.wasLinkCreatedLater(key)) return [];
    if (await omitIfRemoved(run, listed) || await tree.claimAsLink(listed)) return [];
    if (await run.findAlias?.(key) === undefined) {
      return [deferRemoval(taskOf(run, listed), unwanted)];
    }
    displaced.push(listed);
    return [];
  });
  return { displaced, isOneFile };
}

function taskOf({ sources, policy, trustsVersions, tree }: Run, listed: ListedKey): Task {
  const task = sources.taskOf(listed, policy);
  return trustsVersions ? { ...task, offers: trustAbsences(task) } : tree.makeWayForLink(task);
}

/** Returns whether the restore leaves the key out as a removed file, and reports it if so. */
async function omitIfRemoved(
  { request, restore, omitted }: Run,
  listed: ListedKey,
): Promise<boolean> {
  if (omitted === undefined || !await isLost(listed).catch(() => false)) return false;
  const name = `${request.bucket}/${listed.key}`;
  if (await isExplained(listed).catch(() => false)) omitted.add(listed.key);
  else restore.account.add("notVerified", name, explainRemoved(name));
  return true;
}

/** Counts the keys that the listing skipped as unchanged, unless the caller may not read all. */
function countSkipped({ restore, sources, admits }: Run): void {
  if (admits === undefined) restore.totals.unchanged += sources.skipped;
  restore.isFound ||= sources.skipped > 0;
}

/** Returns a writer that reports each new file which gets another name on disk. */
function withAliasDoubts({ request: { isDryRun, removes }, writer, findAlias }: Run): Writer {
  return {
    makeEntries: writer.makeEntries,
    async inspect(wanted, task) {
      const place = await writer.inspect(wanted, task);
      const isWritten = wanted.kind === "object" && place.present === undefined;
      const alias = isWritten && !(isDryRun && removes) && await findAlias?.(task.key);
      return alias ? { ...place, doubt: explainAlias(alias) } : place;
    },
  };
}

/** Says what the copies do not record about folders. */
async function remarkOnRecords({ request, sources, emit }: Run): Promise<void> {
  const records = sources.all.flatMap(({ reader }) => reader ? [reader.record] : []);
  if (records.some((record) => record?.folders)) {
    await emit?.({ kind: "remark", message: UNSEEN_ATTRIBUTES });
  }
  if (predatesLinks(records[0], request.atMs ?? Infinity)) {
    await emit?.({ kind: "remark", message: NO_LINKS_RECORDED });
  }
}

function mayReturnRemoved({ sources, restore }: Run): boolean {
  return restore.totals.added > 0 &&
    sources.all.some(({ url, reader }) => reader?.returnsRemoved && url in restore.sources);
}

/** Enters what the copies lack, fails if the path matched nothing, and returns the report. */
function finish(run: Run, isOneFile: boolean): RestoreReport {
  const { request: { bucket, path, atMs = Infinity }, sources, restore, tree } = run;
  const completeAsOf = run.trustsVersions
    ? undefined
    : sources.finish(restore.account, isOneFile && restore.isFound);
  if (!restore.isFound && !tree.hasFolder && restore.account.exitCode === 0) {
    const reason = atMs === Infinity
      ? "the copy does not have it now: check the name, or use --at for an earlier time"
      : "no copy has it for that time: check the name and the time";
    restore.account.add("failed", `${bucket}/${path}`, reason, true);
  }
  return restore.report(completeAsOf);
}

export function explainAlias(alias: string): string {
  return `it is now a directory, so the file is named ${alias} on disk`;
}

export function explainRemoved(name: string): Marked {
  const command = markCommand(shell`zs3 restore ${name}`);
  return compose("it was removed earlier, so it stays out: ", command, " recovers it");
}

async function isLost({ readers }: ListedKey): Promise<boolean> {
  const [found] = readers.values();
  const state = await found?.at(Infinity);
  return state?.kind === "object" && state.isLost === true;
}

/** Returns whether the server has seen the removal of a lost file. */
async function isExplained({ readers }: ListedKey): Promise<boolean> {
  const [found] = readers.values();
  return found !== undefined && !(await found.listVersions(Infinity)).isUnexplained;
}

/** Adds the key to `unwanted` instead of removing it, so that an interruption loses no file. */
function deferRemoval(task: Task, unwanted: ScratchSet | undefined): Task {
  async function* offers(): AsyncGenerator<Offer> {
    for await (const it of task.offers) {
      if (it.kind === "absent" && it.knownMs === undefined) {
        unwanted?.add(task.key);
        return;
      }
      yield it;
    }
  }
  return unwanted === undefined ? task : { ...task, offers: offers() };
}

async function* trustAbsences({ offers }: Task): AsyncGenerator<Offer> {
  for await (const it of offers) yield it.kind === "absent" ? { kind: "absent" } : it;
}
