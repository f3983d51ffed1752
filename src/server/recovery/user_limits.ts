/** Limits a restore to what its user may change, and its output to what that user may read. */

import { queryDetails } from "../../base/disk/disk_queries.ts";
import { parentsOf } from "../../base/disk/paths.ts";
import { messageOf, S3Error } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { oneLine } from "../../base/one_line.ts";
import { isPublic, markPublic } from "../../base/public_reasons.ts";
import { StartError } from "../../base/start_error.ts";
import type { AccountItem } from "../../jobs/account.ts";
import { ObjectProblem } from "../../copies/import/source_content.ts";
import type { CopyReader } from "../../copies/replication/past/copy_reader.ts";
import { EARLIER_FILES, withoutEarlier } from "../../copies/restore/earlier_states.ts";
import { type Viewer, withoutMoved } from "../../copies/restore/moved_states.ts";
import { mayUseCopy, type PastAccess } from "../../copies/restore/past_access.ts";
import { planStep } from "../../copies/restore/plan/plan_step.ts";
import type {
  Emit,
  FolderRequest,
  RestoreReport,
} from "../../copies/restore/plan/restore_contract.ts";
import type { Writer } from "../../copies/restore/plan/task.ts";
import type { Copy } from "../../copies/restore/sources/source.ts";
import type { Sources } from "../../copies/restore/sources/sources.ts";
import { keyToPath } from "../../standalone/files/key_path.ts";
import type { FolderEntry, Omission } from "../../store/folder_tree.ts";
import type { BucketInfo } from "../../store/object_store.ts";

const NO_READ = "the bucket policy denies reading it";
const NO_WRITE = "you may not write it";
const NO_REMOVAL = "you may not delete it";
const NO_LINK = "only the administrator can restore a symbolic link";
const NO_ROOM = "the bucket's quota is exceeded";
const ASK = "the administrator finds the reason in the server's log";
const OUTCOMES: Readonly<Record<AccountItem["outcome"], string>> = {
  failed: `it could not be restored: ${ASK}`,
  leftOut: `something is missing from it: ${ASK}`,
  notVerified: `it is not verified: ${ASK}`,
};

/** Withholds the states of moved files, and those from before a member's time. */
export function limitReader<Reader extends CopyReader>(reader: Reader, viewer: Viewer): Reader {
  return withoutEarlier(withoutMoved(reader, viewer), viewer);
}

/** Returns whether a copy has recorded the folder's removal before a member's time. */
export async function isEarlierFolder(
  sources: Sources,
  access: PastAccess,
  prefix: string,
): Promise<boolean> {
  const grantedMs = await access.findGrantedMs?.(prefix) ?? 0;
  return sources.all.some(({ reader }) => {
    const [last] = reader?.record?.folders?.[prefix] ?? [];
    return last?.content === "gone" && last.fromMs <= grantedMs;
  });
}

/** Treats a copy that the user may not read as unavailable, and limits the others. */
export function limitCopy(copy: Copy, bucket: BucketInfo, viewer: Viewer): Copy {
  const { access } = viewer;
  return {
    ...copy,
    async open(cleanup) {
      const reader = await copy.open(cleanup);
      if (mayUseCopy(access, bucket, reader)) {
        return limitReader(reader, { ...viewer, unsent: copy.unsent });
      }
      throw new Error("it holds an earlier bucket of this name");
    },
  };
}

/** Refuses and names each file of the administrator's download that the bucket policy denies. */
export function limitDownload(writer: Writer, access: PastAccess): Writer {
  return {
    ...writer,
    async inspect(wanted, task) {
      const isDenied = wanted.kind === "object" &&
        !(await access.mayRead(task.key) && await access.mayFollow(wanted.info.meta.linkTarget));
      if (isDenied) throw refusal(NO_READ);
      return await writer.inspect(wanted, task);
    },
  };
}

/**
 * Refuses each step that the user may not take. `root` is the bucket's directory, if it has one.
 * `isHidden` selects the folders that return only together with a file.
 */
export function limitWriter(
  writer: Writer,
  access: PastAccess,
  root: string | undefined,
  isHidden?: (prefix: string) => Promise<boolean>,
): Writer {
  if (access.isAdmin) return writer;
  const { makeEntries } = writer;
  /** The folders that are created only to protect a permitted file with their recorded mode. */
  const withheld = new Map<string, FolderEntry>();
  const foldersOf = (key: string): FolderEntry[] =>
    parentsOf(key).flatMap((parent) => withheld.get(`${parent}/`) ?? []);
  return {
    async inspect(wanted, task) {
      const place = await writer.inspect(wanted, task);
      const step = planStep(wanted, place.present, task.policy);
      if (!("saves" in step)) return place;
      if (wanted.kind !== "object") {
        if (await access.mayRemove(task.key)) return place;
        throw refusal(NO_REMOVAL);
      }
      const { acl, tags, linkTarget } = wanted.info.meta;
      if (linkTarget !== undefined) throw refusal(NO_LINK);
      if (!await access.mayWrite(task.key, { acl: step.acl ?? acl, tags })) {
        throw refusal(NO_WRITE);
      }
      const folders = foldersOf(task.key);
      return {
        ...place,
        async apply(...change) {
          const failure = folders.length > 0 &&
            (await makeEntries?.(folders))?.find(({ outcome }) => outcome === "leftOut");
          if (failure) throw new ObjectProblem(failure.reason);
          return await place.apply?.(...change).catch((error) => {
            const isFull = error instanceof S3Error &&
              error.code === "XMinioAdminBucketQuotaExceeded";
            throw isFull ? refusal(NO_ROOM) : error;
          });
        },
      };
    },
    makeEntries: makeEntries && (async (entries) => {
      const permitted = new Map<string, FolderEntry>();
      const refused: Omission[] = [];
      const refuse = (key: string, reason: string) =>
        refused.push(markPublic<Omission>({ key, outcome: "leftOut", reason }));
      for (const entry of entries) {
        if ("prefix" in entry) {
          const isPermitted = entry.prefix === "" ||
            (await access.mayWrite(entry.prefix) && !await isHidden?.(entry.prefix));
          (isPermitted ? permitted : withheld).set(entry.prefix, entry);
        } else if ("isUnwanted" in entry) {
          if (await access.mayRemove(entry.key)) permitted.set(entry.key, entry);
          else refuse(entry.key, NO_REMOVAL);
        } else if ("target" in entry && await access.mayRead(entry.key)) {
          // A link serves the present content of its target, which the user may not be able to
          // read.
          const found = await queryDetails(`${root}/${keyToPath(entry.key)}`);
          if (found?.target === entry.target) continue;
          refuse(entry.key, NO_LINK);
        }
      }
      const parents = new Set(permitted.keys().flatMap(foldersOf));
      return [...refused, ...await makeEntries([...parents, ...permitted.values()])];
    }),
  };
}

/** Runs a restore, and writes to the log what only the administrator may learn about it. */
export async function concealFrom(
  access: PastAccess,
  { bucket, path, isDryRun }: FolderRequest,
  log: Log,
  send: Emit,
  run: (emit: Emit) => Promise<RestoreReport>,
): Promise<RestoreReport> {
  if (access.isAdmin) return await run(send);
  const note = (text: string): void =>
    log.notice(oneLine(`a user's restore in ${bucket}: ${text}`));
  const report = await run(async (event) => {
    if (event.kind === "change") await send(event);
    else if (event.kind === "progress") await send({ kind: "progress", bytes: event.bytes });
    else if (event.kind === "remark" && !isDryRun) note(event.message);
  }).catch((error) => {
    if (isPublic(error)) throw error;
    note(messageOf(error));
    // The code alone names nothing, and tells the client whether to retry.
    if (error instanceof S3Error) throw new S3Error(error.code);
    throw new StartError(`the restore has failed: ${ASK}`);
  });
  const items: AccountItem[] = [];
  const counts: Record<AccountItem["outcome"], number> = { ...report.account };
  for (const item of report.account.items) {
    const { outcome, subject, reason } = item;
    const key = subject.startsWith(`${bucket}/`) ? subject.slice(bucket.length + 1) : "";
    if (key !== "" && key !== path && !await access.mayRead(key)) {
      counts[outcome]--;
    } else if (reason === EARLIER_FILES) {
      // One item without a name stands for all those files.
      if (items.some((it) => it.reason === reason)) continue;
      items.push({ outcome, subject: `${bucket}/${path}`, reason });
    } else if (isPublic(item)) {
      items.push(item);
    } else {
      note(`${subject}: ${reason}`);
      items.push({ outcome, subject: key ? subject : bucket, reason: OUTCOMES[outcome] });
    }
  }
  return { ...report, sources: {}, account: { ...report.account, ...counts, items } };
}

function refusal(reason: string): ObjectProblem {
  return markPublic(new ObjectProblem(reason));
}
