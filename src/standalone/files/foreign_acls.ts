/**
 * Carries the ACLs of NFSv4, ZFS, Synology and Samba over to the file that replaces theirs, and
 * records the folders in which that is impossible. The record is a file, because a disk's
 * worker makes it, and because it must outlast a restart.
 */

import type { ForeignAclKind } from "../../base/disk/acl_calls.ts";
import { PRIVATE_FOLDER, succeeds } from "../../base/disk/file_access.ts";
import type { Files } from "../../base/disk/files.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import { statePath } from "../../base/disk/state_names.ts";
import { oneLine } from "../../base/one_line.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { Ages } from "../../jobs/clock/ages.ts";
import type { FileTree } from "./file_tree.ts";

/** The last file of a bucket that has lost an ACL. */
interface LostAcl {
  readonly kind: ForeignAclKind;
  readonly folder: string;
  readonly path: string;
}

const REPORTED_MS = 30 * DAY_MS;

/**
 * Gives the new file at `to` the foreign ACLs of the file at `from`, and returns whether there are
 * any. Call this after setting the mode, because a chmod changes or removes such an ACL.
 */
export function keepForeignAcls(tree: FileTree, bucket: string, from: string, to: string): boolean {
  const { files } = tree;
  const copies = files.copyForeignAcls(from, to);
  for (const { kind, isCopied, isModeSafe } of copies) {
    if (isCopied) continue;
    // Samba has an ACL on every file and falls back to the mode, so that must not lock users out.
    if (kind !== "Samba" && !isModeSafe) succeeds(() => files.setMode(to, 0o600));
    const lost: LostAcl = { kind, folder: tree.bucketPath(bucket), path: from };
    succeeds(() => {
      files.makeDirectory(recordsOf(tree.dataDir), PRIVATE_FOLDER);
      stateFile(files, tree.dataDir, "lost_acls/BUCKET.json", bucket).save(lost);
    });
  }
  return copies.length > 0;
}

/**
 * Returns a note for each bucket in which a replaced file has recently lost an ACL. Without `ages`,
 * the clock is trusted.
 */
export function describeLostAcls(files: Files, dataDir: string, ages?: Ages): string[] {
  const { nowMs = Date.now(), ageFrom = (ms: number) => ms } = ages ?? {};
  return files.readDirectorySync(recordsOf(dataDir)).flatMap(({ name }) => {
    if (!name.endsWith(".json")) return [];
    const bucket = name.slice(0, -".json".length);
    const record = stateFile<LostAcl>(files, dataDir, "lost_acls/BUCKET.json", bucket);
    const isRecent = nowMs - ageFrom(files.stat(record.path)?.mtimeMs ?? 0) < REPORTED_MS;
    const lost = isRecent ? record.find() : undefined;
    if (!lost) return [];
    const effect = lost.kind === "Samba"
      ? "because only root may set it. Samba then goes by the file's mode and POSIX ACL"
      : "because the server may not keep their group or set the ACL. They can get mode 600 instead";
    return oneLine(
      `files that are replaced in ${lost.folder} lose their ${lost.kind} ACL, ${effect}. ` +
        `The last one was ${lost.path}`,
    );
  });
}

function recordsOf(dataDir: string): string {
  return statePath(dataDir, "lost_acls");
}
