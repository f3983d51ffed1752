import type { BackupRequest } from "./backup.ts";
import type { BackupFiles } from "./backup_files.ts";

/** One run of `zs3 backup`, which fills the directory `target`. */
export interface BackupJob extends BackupRequest {
  readonly target: string;
  /** Whether the source is a mirror, whose times of arrival can be missing or outdated. */
  readonly isFromMirror?: boolean;
  readonly placing: BackupFiles;
}
