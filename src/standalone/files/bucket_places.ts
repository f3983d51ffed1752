/**
 * Locates the directories of buckets. A bucket is a subdirectory of the data directory, unless the
 * configuration names an existing folder for it. The server records those folders in
 * `.index/folders.json`, so that workers, `check` and `backup` need only the data directory.
 */

import { diskFiles, type Files, isMissing } from "../../base/disk/files.ts";
import { isWithin } from "../../base/disk/paths.ts";
import { readOnlyFiles } from "../../base/disk/read_only_files.ts";
import { isStoredBucketName } from "../../store/names.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import { unlessThrown } from "../../base/errors.ts";

/** The directory of a bucket. */
export interface BucketRoot {
  readonly files: Files;
  readonly bucket: string;
  /** The absolute path. */
  readonly path: string;
  /** Whether this is an existing folder that the configuration names. */
  readonly isServedFolder: boolean;
}

/** A folder outside the data directory that is served as a bucket. */
export interface ServedFolder {
  /** The absolute path, without symbolic links. */
  readonly path: string;
  readonly isReadOnly: boolean;
}

export type ServedFolders = ReadonlyMap<string, ServedFolder>;

export class BucketPlaces {
  /** The served folders, by bucket. */
  readonly folders: ServedFolders;
  readonly #dataDir: string;
  readonly #files: Files;

  constructor(files: Files, dataDir: string) {
    this.folders = readFolders(dataDir);
    this.#dataDir = dataDir;
    this.#files = files;
  }

  pathOf(bucket: string): string {
    return this.folders.get(bucket)?.path ?? `${this.#dataDir}/${bucket}`;
  }

  rootOf(bucket: string): BucketRoot {
    const isServedFolder = this.folders.has(bucket);
    return { files: this.#files, bucket, path: this.pathOf(bucket), isServedFolder };
  }

  isReadOnly(bucket: string): boolean {
    return this.folders.get(bucket)?.isReadOnly === true;
  }

  /** Returns the served folders, the directories that are buckets, and `recorded`, sorted. */
  list(recorded: readonly string[] = []): string[] {
    // The recorded names come first, because they are valid and already in order.
    const names = new Set([...recorded, ...this.folders.keys()]);
    for (const { name, kind } of this.#files.readDirectorySync(this.#dataDir)) {
      if (kind === "directory" && !names.has(name) && isStoredBucketName(name)) names.add(name);
    }
    return [...names].sort();
  }
}

/** Durably replaces the record of the served folders, unless it is up to date. */
export async function recordFolders(
  files: Files,
  dataDir: string,
  folders: ServedFolders,
): Promise<void> {
  const format = (all: ServedFolders): string => JSON.stringify(Object.fromEntries(all));
  const old = readFolders(dataDir);
  if (format(old) === format(folders)) return;
  const dropped = [...old].filter(([bucket]) => !folders.has(bucket));
  if (dropped.length > 0) {
    const former = new Map([...readFormerFolders(dataDir), ...dropped]);
    await stateFile(files, dataDir, "former_folders.json").saveText(`${format(former)}\n`);
  }
  await stateFile(files, dataDir, "folders.json").saveText(`${format(folders)}\n`);
}

/** Returns the folders that the settings once named, which only messages need. */
export function readFormerFolders(dataDir: string): ServedFolders {
  return unlessThrown(Error, () => readFolders(dataDir, "former_folders.json")) ?? new Map();
}

/** Returns a view of the file system that refuses every change in the read-only folders. */
export function protectFolders(files: Files, folders: ServedFolders): Files {
  const roots = [...folders.values()].flatMap(({ path, isReadOnly }) => isReadOnly ? path : []);
  const isProtected = (path: string): boolean => roots.some((root) => isWithin(root, path));
  return roots.length === 0 ? files : readOnlyFiles(files, isProtected);
}

function readFolders(
  dataDir: string,
  name: "folders.json" | "former_folders.json" = "folders.json",
): ServedFolders {
  const file = stateFile<Record<string, ServedFolder>>(diskFiles, dataDir, name);
  try {
    return new Map(Object.entries(file.parse()));
  } catch (cause) {
    if (isMissing(cause)) return new Map();
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new Error(`${file.path} is damaged: remove it, and start the server to recreate it`, {
      cause,
    });
  }
}
