/** The requests, the events and the report of `zs3 restore`. */

import type { Marked } from "../../../base/marks.ts";
import { formatDuration } from "../../../base/quantities.ts";
import type { ReportStyle } from "../../../base/report_style.ts";
import type { Folder, Grants, Link } from "../../../store/folder_tree.ts";
import type { Body, KeyAddress, ObjectInfo } from "../../../store/object_store.ts";
import type { AccountReport } from "../../../jobs/account.ts";
import type { ExpectedHash } from "../../../jobs/import_contract.ts";

export interface Selection {
  readonly bucket: string;
  /** A key or a folder, or "" for the whole bucket. */
  readonly path: string;
  /** The time to return to, or undefined for the latest state of the copy. */
  readonly atMs?: number | undefined;
}

/** The options of a restore into a data directory. */
export interface ServerSelection {
  /** The time whose objects, users and settings become current again. */
  readonly atMs?: number | undefined;
  /** Whether the restored server gets no replication targets. */
  readonly isDetached?: boolean;
  readonly isDryRun?: boolean;
  /** Whether the served folders are those of the lost server, whose files must stay. */
  readonly isSuccession: boolean;
  /** Whether the files that were removed by hand stay out. */
  readonly omitsRemoved: boolean;
}

/** The body of `POST /_zs3/restore`. No field names a directory or a host. */
export interface FolderRequest extends Selection {
  /** The id of the only target to read. */
  readonly targetId?: string | undefined;
  readonly isDryRun: boolean;
  /** Whether the files that did not exist at `atMs` are removed. */
  readonly removes?: boolean | undefined;
  /** The only keys to restore. Each returns only if it is absent, and only as it was at `atMs`. */
  readonly undeletes?: ReadonlySet<string> | undefined;
  /** Whether the files are sent to the client instead of being restored in place. */
  readonly isDownload?: boolean;
  /** The least key that the client of a download lacks. */
  readonly resumeAt?: string | undefined;
}

/** The body of `POST /_zs3/restore/list`. */
export interface ListRequest extends Pick<FolderRequest, "bucket" | "path" | "targetId"> {
  /** The extent: one key, a folder with the names of its subfolders, or a whole tree. */
  readonly depth: "file" | "level" | "all";
  /** The time at which a subfolder must have had a file to be named. */
  readonly atMs?: number | undefined;
}

/** An entry in the history of a key. A deletion has no size. */
export interface PastState {
  readonly fromMs: number;
  /** The time with which a restore selects the state. */
  readonly atMs: number;
  readonly isLatest: boolean;
  /** The modification time of the content, and the last time at which the state was current. */
  readonly writtenMs?: number;
  readonly untilMs?: number | undefined;
  readonly size?: number;
  readonly type?: string;
  /** The version on the server. Content that only a copy has is named by `stateId` instead. */
  readonly versionId?: string;
  readonly stateId?: string | undefined;
  /** The file's next key, preceded by its bucket if that differs, or "" if it is unknown. */
  readonly movedTo?: string;
}

export type StateAddress = KeyAddress & { readonly stateId: string };

/** Transmits content. It rejects only if nothing was sent, so that another copy can be tried. */
export type SendState = (info: ObjectInfo, body: Body, mtimeMs: number) => Promise<void>;

export type RestoreAction = "added" | "replaced" | "removed" | "unchanged";

/** The numbers of files by their action. A dry run reports what a restore would do. */
export interface RestoreReport extends Readonly<Record<RestoreAction, number>> {
  readonly bytes: number;
  /** The keys on the server that no source has for that time, which are left alone. */
  readonly newer: number;
  /** The files whose nearest kept state precedes the selected time, and the largest distance. */
  readonly older: number;
  readonly olderMs: number;
  /** The growth of the destination, the size of what is saved, and the largest replaced file. */
  readonly space: Readonly<Record<"addedBytes" | "savedBytes" | "largestBytes", number>>;
  /** The numbers of added and replaced files, by the source of their content. */
  readonly sources: Readonly<Record<string, number>>;
  /** The time of the manifest with which the result was compared, if nothing is missing. */
  readonly completeAsOf: string | undefined;
  readonly account: AccountReport;
}

export interface PlainFile extends Grants {
  readonly key: string;
  readonly size: number;
  readonly mtimeMs: number;
  readonly mode: number | undefined;
  /** The hash of the plaintext, if it is known. */
  readonly expected: ExpectedHash | undefined;
}

export type DownloadEvent =
  | {
    readonly kind: "folders";
    readonly folders: readonly Folder[];
    readonly links?: readonly Link[];
  }
  | { readonly kind: "file"; readonly file: PlainFile }
  | { readonly kind: "bytes"; readonly key: string; readonly base64: string }
  | { readonly kind: "end"; readonly key: string; readonly isIntact: boolean };

export type RestoreEvent =
  | DownloadEvent
  | {
    readonly kind: "change";
    readonly key: string;
    readonly action: RestoreAction;
    /** Whether the key's noncurrent version "null" moves to `.replaced`. */
    readonly displacesVersion?: boolean;
  }
  | { readonly kind: "history"; readonly key: string; readonly states: readonly PastState[] }
  /** A subfolder whose keys a listing has skipped. */
  | { readonly kind: "subfolder"; readonly key: string }
  | { readonly kind: "listed" }
  | {
    readonly kind: "progress";
    /** The bytes that have been transferred, and an estimate of all that need a transfer. */
    readonly bytes: number;
    readonly totalBytes?: number;
    readonly keys?: number;
  }
  | ({ readonly kind: "remark" } & Marked)
  | { readonly kind: "error"; readonly message: string }
  | { readonly kind: "done"; readonly report: RestoreReport };

/** Delivers an event with backpressure. A rejection stops the restore. */
export type Emit = (event: RestoreEvent) => Promise<void>;

/** Returns whether the key is the selected file or is in the selected folder. */
export function isSelected(path: string, key: string): boolean {
  return path === "" || key === path || key.startsWith(path.endsWith("/") ? path : `${path}/`);
}

/** Formats a time so that `--at` accepts it. */
export function timeOf(ms: number): string {
  return new Date(ms).toISOString();
}

/** Says how far a restore has checked the copy, which can precede the state that it restored. */
export function describeCompleteness(asOf: string | undefined, atMs = Infinity): string[] {
  if (asOf === undefined) return [];
  const later = `the copy's later changes ${atMs === Infinity ? "" : "up to the requested time "}` +
    "are included too, but a missing new file would go unnoticed";
  return [`complete as of ${asOf}`, ...Date.parse(asOf) < atMs ? [later] : []];
}

/** Returns the short form of `describeCompleteness`, which a brief summary includes. */
export function noteCompleteness(style: ReportStyle, asOf?: string, atMs = Infinity): string {
  const ms = Date.parse(asOf ?? "");
  if (!(style.isBrief && ms < atMs)) return "";
  const later = atMs === Infinity ? "later changes" : "changes up to the requested time";
  return `checked for missing files up to ${style.time(ms)}; the copy's ${later} are included`;
}

/** Returns the clause of a summary that counts the files with an earlier state, if any. */
export function describeOlder(
  { older, olderMs }: Pick<RestoreReport, "older" | "olderMs">,
): string {
  return older ? `${older} older than asked by up to ${formatDuration(olderMs)}` : "";
}

export const RETURNS_REMOVED = "the target of a single bucket also returns the files that have " +
  "expired, were evicted, or were deleted or renamed by hand";
