/** Describes what the files of a single server have beyond their objects. */

import type { KeyAddress } from "./object_store.ts";

export const USUAL_FILE_MODE = 0o644;
export const USUAL_FOLDER_MODE = 0o755;

export interface FolderTree {
  /** Returns the `dir=` of a bucket that has one. */
  findServedFolder(
    bucket: string,
  ): { readonly path: string; readonly isReadOnly: boolean } | undefined;
  /** Yields every readable folder. Throws if the bucket's directory is missing. */
  listFolders(bucket: string): AsyncIterable<ListedFolder>;
  /** Resolves when the files show all committed changes. */
  flush(): Promise<void>;
  /** Returns the file of a current version, unless the journal has yet to write it. */
  findPath(target: KeyAddress): string | undefined;
}

export interface ListedFolder {
  /** The prefix of the folder's keys, which is empty or ends with a slash. */
  readonly prefix: string;
  readonly mode: number;
  readonly isEmpty: boolean;
  readonly files: readonly FileAttributes[];
}

export interface FileAttributes {
  readonly key: string;
  readonly mode: number;
  /** The object's `modifiedMs` and the file's modification time, if they differ. */
  readonly times?: readonly [number, number];
}
