/** Restores without a running server. Only this file asks which kind of copy `--from` names. */

import { diskFiles } from "../../base/disk/files.ts";
import { StartError } from "../../base/start_error.ts";
import { overlaps } from "../../jobs/replication/mirror/mirror_identity.ts";
import { FolderRestore } from "../../jobs/restore/folder_restore.ts";
import { plainOutput } from "../../jobs/restore/plain_output.ts";
import type { Emit, FolderRequest, RestoreReport } from "../../jobs/restore/restore_contract.ts";
import { openMasterKeys } from "../../store/encryption/key_file.ts";
import { isDirectory } from "../../store/rules/replication_targets.ts";
import type { NamedCopy } from "./destination.ts";
import { makePlainFolders, planPlainFile } from "./plain_files.ts";
import { readMirror, restoreMirror } from "./restore_mirror.ts";
import { readRemote, restoreRemote } from "./restore_remote.ts";

/** Both functions throw StartError if the copy cannot be used. */
interface CopyKind {
  /** Restores one bucket, or the whole server, into a data directory. */
  readonly restore: typeof restoreRemote;
  /** Opens one bucket as of the selected time. */
  readonly read: typeof readRemote;
  /** The directory of a local copy, which has its own master keys. */
  readonly path?: string;
}

export function kindOf({ target }: NamedCopy): CopyKind {
  return isDirectory(target)
    ? { restore: restoreMirror, read: readMirror, path: target.url }
    : { restore: restoreRemote, read: readRemote };
}

/** Writes the selected keys as plain files below `to`. */
export async function restoreFiles(
  copy: NamedCopy,
  to: string,
  request: FolderRequest,
  emit: Emit,
): Promise<RestoreReport> {
  const { config: { dataDir, encryptionKeys }, target: { url } } = copy;
  const { read, path } = kindOf(copy);
  if (path !== undefined && overlaps(path, to)) {
    throw new StartError("--from and --to must be separate directories");
  }
  const output = plainOutput({
    planFile: (file) => planPlainFile(to, file),
    makeFolders: (folders) => makePlainFolders(to, folders),
  }, openMasterKeys(path ?? dataDir, encryptionKeys, diskFiles));
  using restore = new FolderRestore({ request, output, emit });
  await restore.readCopies([{ url, read: (use) => read(copy, request, use) }]);
  return restore.finish();
}
