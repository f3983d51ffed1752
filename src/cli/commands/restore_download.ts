/** Receives the files of `zs3 restore --to` from a server, which never learns the directory. */

import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { systemReason } from "../../base/start_error.ts";
import { Account } from "../../jobs/account.ts";
import type {
  Emit,
  FolderRequest,
  PlainFile,
  RestoreReport,
} from "../../jobs/restore/restore_contract.ts";
import { makePlainFolders, planPlainFile } from "../../server/restore/plain_files.ts";
import { compareUtf8 } from "../../store/names.ts";

type AskServer = (request: FolderRequest, emit: Emit) => Promise<RestoreReport>;

interface Arrival {
  readonly writer: WritableStreamDefaultWriter<Uint8Array>;
  /** The reason why the file was not written, or undefined if it was. */
  readonly failure: Promise<string | undefined>;
}

export async function download(
  to: string,
  selection: FolderRequest,
  emit: Emit,
  ask: AskServer,
): Promise<RestoreReport> {
  const request = { ...selection, isDownload: true };
  const resumeAt = await findResumeKey(to, request, ask);
  if (request.isDryRun) return await ask({ ...request, resumeAt }, emit);
  const arrivals = new Map<string, Arrival>();
  const local = new Account();
  try {
    const report = await ask({ ...request, resumeAt }, async (event) => {
      if (event.kind === "folders") return await makePlainFolders(to, event.folders);
      if (event.kind === "file") return void arrivals.set(event.file.key, receive(to, event.file));
      if (event.kind !== "bytes" && event.kind !== "end") return await emit(event);
      const arrival = arrivals.get(event.key);
      if (event.kind === "bytes") {
        return await arrival?.writer.write(Uint8Array.fromBase64(event.base64)).catch(ignore);
      }
      arrivals.delete(event.key);
      const failure = arrival && await end(arrival, event.isIntact);
      if (failure && event.isIntact) local.add("failed", `${request.bucket}/${event.key}`, failure);
    });
    return withFailures(report, local);
  } finally {
    for (const arrival of arrivals.values()) await end(arrival, false);
  }
}

/** Verifies the files of an earlier run, and returns the key from which files are needed. */
async function findResumeKey(to: string, request: FolderRequest, ask: AskServer): Promise<string> {
  if (diskFiles.stat(resolveAbsolute(to)) === undefined) return "";
  let lacking: string | undefined;
  let last = "";
  const { account } = await ask({ ...request, isDryRun: true }, async (event) => {
    if (event.kind !== "file") return;
    const { key } = event.file;
    if (compareUtf8(key, last) > 0) last = key;
    if (lacking !== undefined && compareUtf8(key, lacking) > 0) return;
    if ((await planPlainFile(to, event.file).catch(ignore))?.action !== "unchanged") lacking = key;
  });
  // A key that this run has missed could otherwise pass for a file that is present.
  if (account.failed + account.leftOut > 0) return "";
  return lacking ?? `${last}\0`;
}

function receive(to: string, file: PlainFile): Arrival {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const failure = planPlainFile(to, file)
    .then((step) => "write" in step ? step.write(readable) : undefined)
    .then(ignore, systemReason)
    .finally(() => readable.cancel().catch(ignore));
  return { writer: writable.getWriter(), failure };
}

async function end({ writer, failure }: Arrival, isIntact: boolean): Promise<string | undefined> {
  await (isIntact ? writer.close() : writer.abort(new Error("the transfer failed"))).catch(ignore);
  return await failure;
}

/** Corrects the server's report, which counts every file that it has sent. */
function withFailures(report: RestoreReport, local: Account): RestoreReport {
  const { failed, items } = local.toJSON();
  const { account } = report;
  return {
    ...report,
    added: report.added - failed,
    completeAsOf: failed === 0 ? report.completeAsOf : undefined,
    account: {
      ...account,
      verified: Math.max(0, account.verified - failed),
      failed: account.failed + failed,
      items: [...account.items, ...items],
    },
  };
}

/** Discards an outcome that `Arrival.failure` or the next run reports. */
function ignore(): undefined {}
