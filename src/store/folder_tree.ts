/** Describes what the files of a single server have beyond their objects. */

import type { RecordedAccess } from "../base/disk/file_access.ts";
import type { KeyAddress, ObjectInfo } from "./object_store.ts";

export const USUAL_FILE_MODE = 0o644;
export const USUAL_FOLDER_MODE = 0o755;
/** Deno cannot read these attributes, so the files that have them cannot be named. */
export const UNSEEN_ATTRIBUTES = "a copy holds no extended attributes of the file system";
export const NO_LINKS_RECORDED = "the copy recorded no symbolic links at that time, so links to " +
  "files return as plain files, and other links are missing";

/** Selects the folders at and below the prefixes in `trees`, and those at the ones in `parents`. */
export interface FolderScope {
  readonly trees: readonly string[];
  readonly parents: readonly string[];
}

export type Owner = Readonly<Record<"uid" | "gid", number | null>>;

export interface FolderTree {
  /** Returns the `dir=` of a bucket that has one. */
  findServedFolder(
    bucket: string,
  ): { readonly path: string; readonly isReadOnly: boolean } | undefined;
  /** Throws the error with which the deletion of this bucket could fail once its objects are gone. */
  requireRemovable(bucket: string): Promise<void>;
  /**
   * Yields every folder, or those of `scope`. Throws if the bucket's directory is missing. It omits
   * the user and group of `owner`, which are by default those of this process.
   */
  listFolders(bucket: string, scope?: FolderScope, owner?: Owner): AsyncIterable<ListedFolder>;
  /**
   * Removes a folder and its subfolders whatever their access, unless they have a file. It also
   * keeps a folder with noncurrent versions, which may return and then need its protection.
   */
  removeFolder(bucket: string, prefix: string): Promise<void>;
  /**
   * Creates the missing directories of the folder `to` after those of `from`, with the access that
   * a rename would leave to them. Both keys end with a slash. It skips unreadable directories.
   */
  copyFolders(from: KeyAddress, to: KeyAddress): Promise<void>;
  /** Yields the entries below a folder, except for readable directories and the handled keys. */
  listOtherEntries(
    folder: KeyAddress,
    isHandled: (key: string) => boolean,
  ): AsyncIterable<OtherEntry>;
  /** Throws ObjectParentIsFile if a write of the key would, because a file is in its way. */
  requireFolderNames(target: KeyAddress): Promise<void>;
  /** Finds the symbolic links among these objects and in these folders, before they move. */
  trackLinks(bucket: string, keys: readonly string[]): Promise<MovingLinks>;
  /** Resolves when the files show all committed changes. */
  flush(): Promise<void>;
  /**
   * Returns a blob that is a hard link to the file of `from`, if that has the MD5 and can be
   * linked.
   */
  link(from: KeyAddress, md5: string): Promise<unknown>;
  /** Returns the file of a current version, unless the journal has yet to write it. */
  findPath(target: KeyAddress): Promise<string | undefined>;
  /** Returns whether zs3 has made the last change to the key's file, and has synced that change. */
  isSettled(target: KeyAddress): boolean;
  /** Returns the earlier date that a version's file has kept, or else the time of its write. */
  findMtime(info: ObjectInfo): number;
  /** Returns the keys of the other symbolic links through which a link leads to its target. */
  listInnerLinks(link: KeyAddress): Promise<readonly string[]>;
  /** Returns the hash of the file that was last removed by hand, if that was after `afterMs`. */
  findRemovedEtag(target: KeyAddress, afterMs: number): string | undefined;
  /** Returns whether the key is recorded or seems to have a file. A failed lookup shows no file. */
  mayExist(target: KeyAddress): Promise<boolean>;
  /** Returns the ctime of the entry that has the key's name, without following a link. */
  findChangedMs(target: KeyAddress): Promise<number | undefined>;
  /**
   * Passes on the keys below a prefix whose objects are later than `afterMs` or known to be
   * damaged, and returns the number of all objects there. It reads only the catalog.
   */
  findSuspects(
    bucket: string,
    prefix: string,
    afterMs: number,
    add: (key: string) => void,
  ): Promise<number>;
}

/** An entry that a move or a copy of a folder has left out. */
export interface OtherEntry {
  /** The entry's key or prefix, or else its path in the bucket. */
  readonly name: string;
  /** A clause that starts in lowercase. */
  readonly reason: string;
  /** Whether it belongs to the operating system, as `lost+found` does. */
  readonly isSystem?: true;
}

/** The symbolic links of a selection that is moving. */
export interface MovingLinks {
  /**
   * Notes that an object or a folder has moved, or has left the bucket if `to` is undefined. Each
   * link then leads to the same file as before, wherever both are now.
   */
  follow(from: string, to: string | undefined): Promise<void>;
  /** Returns the links that could not be rewritten, by their paths in the bucket. */
  listFaults(): readonly { readonly path: string; readonly reason: string }[];
}

/** An entry that a restore creates or names, and that is not an object. */
export type FolderEntry = Folder | Link | Omission;

/**
 * The parts of an entry's access besides its mode. The usual value of each is absent: the server's
 * user, the server's group if the parent has it too, and no ACL if the parent passes none on.
 * A folder with the usual mode has an empty default ACL if a new folder would get another mode.
 */
export type Grants = Omit<RecordedAccess, "mode">;

export interface Folder extends Grants {
  /** The prefix of the folder's keys, which is empty or ends with a slash. */
  readonly prefix: string;
  readonly mode: number | undefined;
}

/** A symbolic link. */
export interface Link {
  readonly key: string;
  readonly target: string;
  /** The time of the object that the link is served as, if it leads to a file in its bucket. */
  readonly modifiedMs?: number;
  /** Whether a restore replaces another link, or keeps any other entry. By default, it refuses. */
  readonly existing?: "replace" | "keep";
  /** Whether a restore removes the link instead of creating it. */
  readonly isUnwanted?: boolean;
}

/** Something that a copy does not hold, or that a restore could not set. */
export interface Omission {
  readonly key: string;
  /** "leftOut" if content is missing, and "notVerified" for an attribute, a pipe or a socket. */
  readonly outcome: "leftOut" | "notVerified";
  readonly reason: string;
}

export interface ListedFolder extends Folder {
  readonly mode: number;
  readonly isEmpty: boolean;
  readonly files: readonly FileAttributes[];
  /** The identities of the files that have several hard links, by key. */
  readonly sharedIds?: ReadonlyMap<string, string>;
  readonly extras?: readonly (Link | Omission)[] | undefined;
}

export interface FileAttributes extends Grants {
  readonly key: string;
  readonly mode: number;
  /** The object's `modifiedMs` and the file's modification time, if they differ. */
  readonly times?: readonly [number, number];
}

/** Returns the grants of an entry, without undefined fields. */
export function grantsOf({ gid, uid, acl, defaultAcl }: Grants): Grants {
  return {
    ...(gid !== undefined && { gid }),
    ...(uid !== undefined && { uid }),
    ...(acl !== undefined && { acl }),
    ...(defaultAcl !== undefined && { defaultAcl }),
  };
}

export function isInScope({ trees, parents }: FolderScope, prefix: string): boolean {
  return parents.includes(prefix) || trees.some((tree) => prefix.startsWith(tree));
}
