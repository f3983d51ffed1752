/** Receives the files of `zs3 restore --to` from a server, which never learns the directory. */

import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { systemReason } from "../../base/start_error.ts";
import { Account, type AccountItem } from "../../jobs/account.ts";
import type {
  Emit,
  FolderRequest,
  PlainFile,
  RestoreReport,
} from "../../copies/restore/plan/restore_contract.ts";
import { compareUtf8 } from "../../store/names.ts";
import { planPlace } from "../../copies/restore/plan/task.ts";
import { PLAIN_FILES } from "../../copies/restore/writers/plain_writer.ts";
import {
  fillFolders,
  makePlainEntries,
  measurePlainFile,
  placePlainFile,
} from "../../server/recovery/plain_files.ts";
import { requireSpace } from "../../copies/restore/writers/require_space.ts";

type AskServer = (request: FolderRequest, emit: Emit) => Promise<RestoreReport>;

/** The files that have arrived, and are being synced while the next ones arrive. */
const FINISHING_MAX = 64;

interface Arrival {
  readonly writer: WritableStreamDefaultWriter<Uint8Array>;
  /** The problem with the file, or undefined if it was written as recorded. */
  readonly failure: Promise<Omit<AccountItem, "subject"> | undefined>;
}

export async function download(
  to: string,
  selection: FolderRequest,
  emit: Emit,
  ask: AskServer,
): Promise<RestoreReport> {
  const request = { ...selection, isDownload: true };
  const { resumeAt, totalBytes } = await planDownload(to, request, ask);
  if (request.isDryRun) return await ask({ ...request, resumeAt }, emit);
  using _folders = fillFolders(to);
  const arrivals = new Map<string, Arrival>();
  const local = new Account();
  /** The arrivals that have ended, by key and oldest first. */
  const finishing = new Map<string, Promise<void>>();
  const finish = async (key: string, arrival: Arrival, isIntact: boolean): Promise<void> => {
    const failure = await end(arrival, isIntact);
    if (failure && isIntact) local.add(failure.outcome, `${request.bucket}/${key}`, failure.reason);
    finishing.delete(key);
  };
  try {
    const report = await ask({ ...request, resumeAt }, async (event) => {
      if (event.kind === "folders") {
        await Promise.all(finishing.values()); // A link must not appear in the path of a write.
        for (const it of await makePlainEntries(to, [...event.folders, ...event.links ?? []])) {
          local.add(it.outcome, `${request.bucket}/${it.key}`, it.reason);
        }
        return;
      }
      if (event.kind === "progress") return await emit({ ...event, totalBytes });
      if (event.kind === "file") {
        await finishing.get(event.file.key); // The next copy follows one that was damaged.
        arrivals.set(event.file.key, receive(to, event.file));
        return;
      }
      if (event.kind !== "bytes" && event.kind !== "end") return await emit(event);
      const arrival = arrivals.get(event.key);
      if (event.kind === "bytes") {
        return await arrival?.writer.write(Uint8Array.fromBase64(event.base64)).catch(ignore);
      }
      arrivals.delete(event.key);
      if (arrival) finishing.set(event.key, finish(event.key, arrival, event.isIntact));
      if (finishing.size >= FINISHING_MAX) await finishing.values().next().value;
    });
    await Promise.all(finishing.values());
    return withFailures(report, local);
  } finally {
    for (const arrival of arrivals.values()) await end(arrival, false);
    await Promise.all(finishing.values());
  }
}

/** Checks the space and the files of an earlier run. `resumeAt` is the first needed key. */
async function planDownload(
  to: string,
  request: FolderRequest,
  ask: AskServer,
): Promise<{ resumeAt: string; totalBytes: number }> {
  let lacking: string | undefined;
  let last = "";
  let bytes = 0;
  const isNew = diskFiles.stat(resolveAbsolute(to)) === undefined;
  const { account } = await ask({ ...request, isDryRun: true }, async (event) => {
    if (event.kind !== "file") return;
    const { key } = event.file;
    bytes += isNew ? event.file.size : measurePlainFile(to, event.file);
    if (isNew) return;
    if (compareUtf8(key, last) > 0) last = key;
    if (lacking !== undefined && compareUtf8(key, lacking) > 0) return;
    if (!(await placePlainFile(to, event.file).catch(ignore))?.present?.hasContent) lacking = key;
  });
  await requireSpace([[to, bytes]], "or use another --to");
  // A key that this run has missed could otherwise pass for a file that is present.
  const isFromStart = account.failed + account.leftOut > 0 || isNew;
  return { resumeAt: isFromStart ? "" : lacking ?? `${last}\0`, totalBytes: bytes };
}

function receive(to: string, file: PlainFile): Arrival {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const failure = placePlainFile(to, file)
    .then(async (place) => {
      const wanted = { kind: "object", info: { modifiedMs: file.mtimeMs } } as const;
      const step = planPlace(wanted, place, PLAIN_FILES);
      const reason = "saves" in step && await place.apply?.(step, readable);
      return reason ? { outcome: "notVerified", reason } as const : undefined;
    })
    .catch((error) => ({ outcome: "failed", reason: systemReason(error) } as const))
    .finally(() => readable.cancel().catch(ignore));
  return { writer: writable.getWriter(), failure };
}

async function end({ writer, failure }: Arrival, isIntact: boolean): Arrival["failure"] {
  await (isIntact ? writer.close() : writer.abort(new Error("the transfer failed"))).catch(ignore);
  return await failure;
}

/** Corrects the server's report, which counts every file that it has sent. */
function withFailures(report: RestoreReport, local: Account): RestoreReport {
  const { failed, leftOut, notVerified, items } = local.toJSON();
  const { account } = report;
  return {
    ...report,
    added: report.added - failed,
    completeAsOf: local.exitCode === 0 ? report.completeAsOf : undefined,
    account: {
      leftOut: account.leftOut + leftOut,
      notVerified: account.notVerified + notVerified,
      verified: Math.max(0, account.verified - failed - notVerified),
      failed: account.failed + failed,
      items: [...account.items, ...items],
    },
  };
}

/** Discards an outcome that `Arrival.failure` or the next run reports. */
function ignore(): undefined {}
