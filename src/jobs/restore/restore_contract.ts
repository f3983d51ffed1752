/** The requests, the events and the report of `zs3 restore`. */

import type { Body } from "../../store/object_store.ts";
import type { Account, AccountReport } from "../account.ts";
import type { ExpectedHash, Folder, SourceObject } from "../import/import_contract.ts";
import type { PastSource } from "../replication/past/past_source.ts";

export interface Selection {
  readonly bucket: string;
  /** A key or a folder, or "" for the whole bucket. */
  readonly path: string;
  /** The time to return to, or undefined for the latest state of the copy. */
  readonly atMs?: number | undefined;
}

/** The options of a restore into a data directory. */
export interface ServerSelection {
  /** The time since which deletions and changes of users and settings are undone. */
  readonly beforeMs?: number | undefined;
  /** The time whose objects become current again. */
  readonly atMs?: number | undefined;
  /** Whether the restored server gets no replication targets. */
  readonly isDetached?: boolean;
  readonly isDryRun?: boolean;
  /** Whether the served folders are those of the lost server, whose files must stay. */
  readonly isSuccession: boolean;
  /** Whether the files that were removed by hand stay out. `replication restore` returns them. */
  readonly omitsRemoved: boolean;
}

/** The body of `POST /_zs3/restore`. No field names a directory or a host. */
export interface FolderRequest extends Selection {
  /** The id of the only target to read. */
  readonly targetId?: string | undefined;
  readonly isDryRun: boolean;
  /** Whether the files are sent to the client instead of being restored in place. */
  readonly isDownload?: boolean;
  /** The least key that the client of a download lacks. */
  readonly resumeAt?: string | undefined;
}

export type RestoreAction = "added" | "replaced" | "unchanged";

/** The numbers of files by their action. A dry run reports what a restore would do. */
export interface RestoreReport extends Readonly<Record<RestoreAction, number>> {
  readonly bytes: number;
  /** The keys on the server that no source has for that time, which are left alone. */
  readonly newer: number;
  /** The numbers of added and replaced files, by the source of their content. */
  readonly sources: Readonly<Record<string, number>>;
  /** The time of the manifest with which the result was compared, if nothing is missing. */
  readonly completeAsOf: string | undefined;
  readonly account: AccountReport;
}

export interface PlainFile {
  readonly key: string;
  readonly size: number;
  readonly mtimeMs: number;
  readonly mode: number | undefined;
  /** The hash of the plaintext, if it is known. */
  readonly expected: ExpectedHash | undefined;
}

export type DownloadEvent =
  | { readonly kind: "folders"; readonly folders: readonly Folder[] }
  | { readonly kind: "file"; readonly file: PlainFile }
  | { readonly kind: "bytes"; readonly key: string; readonly base64: string }
  | { readonly kind: "end"; readonly key: string; readonly isIntact: boolean };

export type RestoreEvent =
  | DownloadEvent
  | { readonly kind: "change"; readonly key: string; readonly action: RestoreAction }
  | { readonly kind: "progress"; readonly bytes: number }
  | { readonly kind: "remark"; readonly message: string }
  | { readonly kind: "error"; readonly message: string }
  | { readonly kind: "done"; readonly report: RestoreReport };

/** Delivers an event with backpressure. A rejection stops the restore. */
export type Emit = (event: RestoreEvent) => Promise<void>;

/** A mirror or an S3 target, as of the selected time. */
export interface Copy {
  readonly url: string;
  /** The selected changes that the copy lacks. Only a running server knows them. */
  readonly unsent?: UnsentChanges;
  /** Opens the source for the duration of `use`. */
  read(use: UseCopy): Promise<void>;
}

export interface UnsentChanges {
  /** The keys with unsent changes. The limits of the queue bound their number. */
  readonly keys: ReadonlyMap<string, UnsentKey>;
  /** Whether the copy may also lack changes whose keys or times are unknown. */
  readonly hasOthers: boolean;
  /** Whether the target's rules exclude some of the selected keys. */
  readonly isPartial: boolean;
}

export interface UnsentKey {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly isDeleted: boolean;
}

export type UseCopy = (source: PastSource, check?: CheckCopy) => Promise<void>;

/** Enters the selected keys that a copy should have but lacks. Returns the manifest's time. */
export type CheckCopy = (account: Account) => Promise<string | undefined>;

/** The place that a restore writes to. */
export interface RestoreOutput {
  /** Creates the folders that are missing. It is called before their files are written. */
  makeFolders(folders: readonly Folder[]): Promise<void>;
  /**
   * Decides about an object without changing anything. Returns undefined if it is not wanted.
   * `mayBeStale` means that its copy has missed changes to unknown keys.
   */
  plan(object: SourceObject, mayBeStale?: boolean): Promise<Step | undefined>;
}

/** "kept" means that a different object stays in place. */
export type Step =
  & ({ readonly action: "unchanged" } | { readonly action: "kept" } | WriteStep)
  & {
    /** The reason why the result differs from the selected state, although its content is right. */
    readonly doubt?: string | undefined;
  };

interface WriteStep {
  readonly action: "added" | "replaced";
  /** Stores the content, or nothing if the body throws. */
  write(body: Body): Promise<void>;
}
