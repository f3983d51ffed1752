/** Streams a shared folder as one ZIP file. Each file is an ordinary read through the link. */

import { Buffer } from "node:buffer";
import { pollIfDue } from "../../base/async/concurrency.ts";
import { invalidRequest, S3Error } from "../../base/errors.ts";
import type { Handler } from "../../base/http/http_port.ts";
import { KiB, LIMITS } from "../../base/limits.ts";
import type { ListPosition } from "../../store/object_store.ts";
import { isFolderPath } from "../auth/shared_link.ts";
import { Reply } from "../protocol/reply.ts";
import { FILE_TIME } from "../s3/file_times.ts";
import type { Exchange } from "../s3/request_log.ts";
import { encodeKey, type Missing, zipHeaders, zipReply } from "../s3/zip/zip_reply.ts";
import type { ServerState } from "../server_state.ts";
import {
  findIndex,
  folderNameOf,
  type LinkCall,
  listSharedFolder,
  pathOfEntry,
} from "./read_shared.ts";

export interface ZipVisit {
  readonly call: LinkCall;
  readonly folder: string;
  /** The path of the folder's URL, with the token. */
  readonly rawPath: string;
  /** The server's own request handler. */
  readonly handle: Handler;
}

interface Tree {
  /** The files and the subfolders at every depth. */
  readonly keys: readonly string[];
  /** The subfolders that could not be listed. */
  readonly missing: readonly Missing[];
}

/** The memory of an entry apart from its key, most of which is its central directory record. */
const ENTRY_BYTES = 88;
/** The unit in which a listing reserves memory as it grows. */
const STEP_BYTES = 64 * KiB;

/** Visitors share the memory of anonymous clients, and do not use up that of the signer. */
const VISITOR = { kind: "anonymous" } as const;

/** Throws InvalidRequest, before the download starts, if the folder exceeds a ZIP file's limits. */
export async function answerFolderZip(
  { memory, services: { log } }: ServerState,
  exchange: Exchange,
  { call, folder, rawPath, handle }: ZipVisit,
): Promise<Reply> {
  exchange.progress.operation = "DownloadZip";
  using reservation = new DisposableStack();
  const reserveStep = async () => void reservation.use(await memory.take(STEP_BYTES, VISITOR));
  const { keys, missing } = await listTree(call, folder, reserveStep);
  const name = `${folderNameOf(call.caller.link.bucket, folder)}.zip`;
  if (call.request.method === "HEAD") return new Reply(null, { headers: zipHeaders(name) });
  const targetOf = (key: string): string | undefined =>
    isFolderPath(key)
      ? undefined
      : `${rawPath}${encodeKey(key.slice(folder.length))}?${FILE_TIME}=true`;
  const timeZone = Temporal.Now.timeZoneId();
  const contents = { name, prefix: folder, keys, targetOf, missing, timeZone };
  return zipReply(contents, { exchange, handle, log, reservation: reservation.move() });
}

/** Lists each subfolder on its own, so that a policy can deny it as it would deny its page. */
async function listTree(
  call: LinkCall,
  root: string,
  reserveStep: () => Promise<void>,
): Promise<Tree> {
  const keys: string[] = [];
  const missing: Missing[] = [];
  const folders = [root];
  let bytes = 0;
  let reservedBytes = 0;
  for (const folder of folders) {
    try {
      for await (const key of listFolder(call, folder)) {
        keys.push(key);
        if (isFolderPath(key)) folders.push(key);
        bytes += Buffer.byteLength(key) + ENTRY_BYTES;
        if (keys.length > LIMITS.zipEntriesMax || bytes > LIMITS.zipManifestBytesMax) {
          throw tooLarge();
        }
        for (; reservedBytes < bytes; reservedBytes += STEP_BYTES) await reserveStep();
      }
    } catch (error) {
      const code = error instanceof S3Error && folder !== root ? error.code : undefined;
      if (code !== "AccessDenied" && code !== "NoSuchKey") throw error;
      missing.push([folder, code]);
    }
  }
  return { keys, missing };
}

/**
 * Yields the files and the direct subfolders of a folder, without its own marker. A folder with an
 * index page yields only that page, because the link shows no list of such a folder.
 */
async function* listFolder(call: LinkCall, folder: string): AsyncGenerator<string> {
  await pollIfDue();
  const index = await findIndex(call, folder);
  if (index !== undefined) return yield index;
  let after: ListPosition | undefined;
  do {
    await pollIfDue();
    const page = await listSharedFolder(call, folder, after);
    yield* page.entries.map(pathOfEntry).filter((path) => path !== folder);
    after = page.next;
  } while (after !== undefined);
}

function tooLarge(): S3Error {
  return invalidRequest(
    "This folder has too many files for one ZIP file. Download its subfolders one at a time.",
  );
}
