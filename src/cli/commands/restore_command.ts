/** `zs3 restore`: gets back a file, a folder, a disk or the whole server. */

import { resolveLinks } from "../../base/disk/fstab.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { oneLine } from "../../base/one_line.ts";
import { ProgressBar } from "../../base/progress_bar.ts";
import { count } from "../../base/quantities.ts";
import { EXACT_STYLE, formatLocalTime } from "../../base/report_style.ts";
import { StartError } from "../../base/start_error.ts";
import { Account } from "../../jobs/account.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";
import { idOfName } from "../../copies/replication/targets/target_store.ts";
import {
  describeCompleteness,
  describeOlder,
  type Emit,
  type FolderRequest,
  noteCompleteness,
  type RestoreEvent,
  type RestoreReport,
  timeOf,
} from "../../copies/restore/plan/restore_contract.ts";
import { describeRestore } from "../../copies/restore_job.ts";
import type { UserJobStatus } from "../../jobs/user_job.ts";
import type { Config } from "../../server/config/config.ts";
import type { RestoreConfig } from "../../server/config/restore.ts";
import { pathToKey } from "../../standalone/files/key_path.ts";
import { UNSEEN_ATTRIBUTES } from "../../store/folder_tree.ts";
import type { Transfer } from "../print.ts";
import { callAdminEndpoint, postCommand, streamAdminEndpoint } from "./admin_client.ts";
import { explainEarlyTime } from "./past_start.ts";
import { listStates } from "./restore_list.ts";
import { withOutageRetries } from "../../copies/remote/outage_retries.ts";
import { ProgressView } from "../../base/progress_view.ts";

/** The number of changes that are listed before the question. `--dry-run` lists all. */
const PREVIEW_LINES_MAX = 20;
/** The code with which a shell reports SIGINT. */
const INTERRUPTED_EXIT_CODE = 130;
const VERBS = { added: "add", replaced: "replace", removed: "remove", unchanged: "keep" };

/** Returns the exit code. */
export async function runRestoreCommand(transfer: Transfer): Promise<number> {
  const { config, config: { wholeServer, isConfirmed }, style } = transfer;
  const restore = config.restore && await locate(config, config.restore);
  if (restore?.isListing) return await listStates(transfer, restore);
  if (restore?.isCanceling) return await cancel(transfer, restore);
  const { atMs } = restore ?? wholeServer ?? {};
  if (atMs !== undefined && style?.isBrief) {
    // The summary of a file or a folder has the time, and precedes the question.
    if (restore === undefined) transfer.print(`--at means ${style.time(atMs)}`);
  } else if (atMs !== undefined && !config.check.isJson) {
    transfer.print(`--at means ${formatLocalTime(atMs)} in local time, which is ${timeOf(atMs)}`);
  }
  if (restore === undefined) {
    const { isDetached, isDryRun } = wholeServer ?? {};
    // A copy cannot show whether its server is alive, because an idle server writes nothing.
    if (!isDetached && !isDryRun && !isConfirmed) {
      requireConsent(
        config,
        "The restored server takes the copies away from the original one. Is that server gone?",
        "the restored server would take over the copies, so add --yes if the original server " +
          "is gone, or --detached for a trial",
      );
    }
    return await (await import("../import/restore_into.ts")).restoreInto(transfer, undefined);
  }
  using view = new RestoreView(transfer, restore);
  if (restore.to === undefined && !restore.isDryRun && !isConfirmed) {
    const plan = await run(config, { ...restore, isDryRun: true }, view.follow(PREVIEW_LINES_MAX));
    const code = view.printReport(plan, true);
    if (Deno.stdin.isTerminal() && await explainEarlyTime(transfer, restore, plan)) return code;
    requireConsent(config, "Restore?", "add --yes to restore without a question");
  }
  const isJob = restore.to === undefined && !restore.isDryRun;
  using _interrupt = isJob ? explainInterrupt(transfer) : undefined;
  const report = await run(config, restore, view.follow(restore.isDryRun ? Infinity : 0));
  const code = view.printReport(report, restore.isDryRun);
  await explainEarlyTime(transfer, restore, report);
  return code;
}

/** Returns 1 if there was nothing to cancel, or if a restore has not stopped yet. */
async function cancel(
  { config, print }: Transfer,
  { bucket, path }: RestoreConfig,
): Promise<number> {
  const { jobs } = await postCommand<{ jobs: UserJobStatus[] }>(config, "restore/cancel", {
    bucket,
    path,
  });
  if (config.check.isJson) print(JSON.stringify({ jobs }));
  else if (jobs.length === 0) print(oneLine(`there is no restore of ${bucket}/${path} to cancel`));
  else for (const job of jobs) print(describeRestore(job).message);
  return jobs.length > 0 && jobs.every(({ state }) => state !== "running") ? 0 : 1;
}

/** Converts a path on disk to its bucket and key. The file need not exist. */
async function locate(config: Config, restore: RestoreConfig): Promise<RestoreConfig> {
  if (restore.file === undefined) return restore;
  const file = resolveAbsolute(restore.file);
  const directories = await callAdminEndpoint(config, "GET", "/_zs3/restore/directories");
  for (const resolve of [resolveAbsolute, resolveLinks]) {
    for (const [bucket, directory] of Object.entries(directories)) {
      const inner = resolve(file);
      const root = resolve(String(directory));
      if (!`${inner}/`.startsWith(`${root}/`)) continue;
      const path = inner === root ? "" : pathToKey(inner.slice(root.length + 1))?.key;
      if (path !== undefined) return { ...restore, bucket, path };
    }
  }
  throw new StartError(`the server does not serve ${file}: name it as BUCKET/PATH`);
}

/** Tells a user who presses Ctrl-C that this does not stop the server's job. */
function explainInterrupt({ log }: Transfer): Disposable {
  const listener = (): never => {
    log.notice("the server continues the restore: see zs3 status, or stop it with --cancel");
    Deno.exit(INTERRUPTED_EXIT_CODE);
  };
  Deno.addSignalListener("SIGINT", listener);
  return { [Symbol.dispose]: () => Deno.removeSignalListener("SIGINT", listener) };
}

/** Asks on a terminal. Throws StartError with the remedy unless the user agrees. */
function requireConsent({ check: { isJson } }: Config, question: string, remedy: string): void {
  if (!isJson && Deno.stdin.isTerminal() && confirm(question)) return;
  throw new StartError(`nothing was changed: ${remedy}`);
}

async function run(config: Config, restore: RestoreConfig, emit: Emit): Promise<RestoreReport> {
  const { bucket, path, atMs, isDryRun, removes, from, to } = restore;
  const request = { bucket, path, atMs, isDryRun, removes, targetId: from && idOfName(from) };
  if (to === undefined) return await askServer(config, request, emit);
  if (config.remote !== undefined) {
    const { isInUse, requireSeparate, restoreFiles } = await import(
      "../../server/recovery/restore.ts"
    );
    const remark = (message: string): Promise<void> => emit({ kind: "remark", message });
    const copy = { config, target: withOutageRetries(config.remote.target, remark) };
    requireSeparate(copy, to);
    // A busy server never closes its mirror, so only that server can read it.
    const isServed = isInUse(copy) && await isServersTarget(config, request);
    if (!isServed) return await restoreFiles(copy, to, request, emit);
  }
  const { download } = await import("./restore_download.ts");
  return await download(to, request, emit, (...call) => askServer(config, ...call));
}

/** Returns false if no server answers, or if it refuses the credentials. */
async function isServersTarget(
  config: Config,
  { bucket, targetId }: FolderRequest,
): Promise<boolean> {
  try {
    const path = `/_zs3/replication?bucket=${bucket}`;
    const { targets } = await callAdminEndpoint<{ targets: TargetReport[] }>(config, "GET", path);
    return targets.some(({ id }) => id === targetId);
  } catch (error) {
    if (error instanceof StartError) return false;
    throw error;
  }
}

async function askServer(
  config: Config,
  request: FolderRequest,
  emit: Emit,
): Promise<RestoreReport> {
  const body = JSON.stringify(request);
  let report: RestoreReport | undefined;
  for await (const event of streamAdminEndpoint<RestoreEvent>(config, "/_zs3/restore", body)) {
    if (event.kind === "done") report = event.report;
    if (event.kind === "error") throw new StartError(oneLine(event.message));
    await emit(event);
  }
  if (report !== undefined) return report;
  throw new StartError("the server stopped during the restore: run the command again to resume");
}

/** Prints the changes, the progress and the result. */
class RestoreView implements Disposable {
  readonly #transfer: Transfer;
  readonly #restore: RestoreConfig;
  readonly #bar = new ProgressBar(Deno.stderr);
  readonly #startedMs = Date.now();

  constructor(transfer: Transfer, restore: RestoreConfig) {
    this.#transfer = transfer;
    this.#restore = restore;
  }

  [Symbol.dispose](): void {
    this.#bar.erase();
  }

  /** Returns the receiver of one run's events, which lists up to `linesMax` changes. */
  follow(linesMax: number): Emit {
    const { config: { check: { isJson } }, log, style } = this.#transfer;
    const view = new ProgressView(this.#bar, isJson ? undefined : (line) => log.notice(line));
    const omitted = style?.isBrief ? UNSEEN_ATTRIBUTES : undefined;
    let files = 0;
    let keys = 0;
    return (event) => {
      if (event.kind === "remark" && event.message !== omitted) this.#print(event.message);
      if (event.kind === "change" && files++ < linesMax) {
        this.#print(`${VERBS[event.action]} ${this.#restore.bucket}/${event.key}`);
      }
      if (event.kind === "progress") {
        keys = event.keys ?? keys;
        view.show(`${count(keys, "key")} checked, ${files} changed`, event.bytes, event.totalBytes);
      }
      return Promise.resolve();
    };
  }

  /** Returns the exit code. */
  printReport(report: RestoreReport, isDryRun: boolean): number {
    const { added, replaced, removed, unchanged, newer, bytes, sources } = report;
    const { atMs } = this.#restore;
    const { style = EXACT_STYLE } = this.#transfer;
    const at = atMs === undefined ? undefined : new Date(atMs).toISOString();
    const account = new Account(undefined, report.account);
    this.#bar.erase();
    if (this.#transfer.config.check.isJson) {
      this.#transfer.print(JSON.stringify({ ...report, at, isDryRun }));
      return account.exitCode;
    }
    const printer = new Account((line) => this.#print(line));
    for (const item of report.account.items) printer.add(item.outcome, item.subject, item.reason);
    const urls = Object.keys(sources);
    const from = style.isBrief && urls.length === 1 ? ` from ${urls[0]}` : "";
    for (const [url, files] of from ? [] : Object.entries(sources)) {
      this.#print(`${isDryRun ? "would read" : "read"} ${count(files, "file")} from ${url}`);
    }
    if (at === undefined && added + replaced === 0) {
      this.#print(
        "to get back files that were deleted or overwritten, add --at with an earlier time",
      );
    }
    const completeness = describeCompleteness(report.completeAsOf, atMs);
    if (!style.isBrief) completeness.forEach((line) => this.#print(line));
    const verb = isDryRun ? "would restore" : "restored";
    const amount = style.amount(added + replaced, "file", bytes);
    const asOf = atMs === undefined ? "" : ` as of ${style.time(atMs)}`;
    // A copy that is complete up to the start of this command needs no caveat.
    const isCurrent = Date.parse(report.completeAsOf ?? "") >= this.#startedMs;
    const details = style.details(
      [added, "added"],
      [replaced, "replaced"],
      removed ? [removed, "removed"] : undefined,
      [unchanged, "unchanged"],
      [newer, "newer left alone"],
      describeOlder(report),
      isCurrent ? undefined : noteCompleteness(style, report.completeAsOf, atMs),
    );
    this.#print(account.summarize(`${verb} ${amount}${from}${asOf}${details}`, style));
    return account.exitCode;
  }

  /** With `--json`, lines go to standard error. */
  #print(line: string): void {
    const { config, log, print } = this.#transfer;
    this.#bar.erase();
    if (config.check.isJson) log.notice(oneLine(line));
    else print(oneLine(line));
  }
}
