/** Opens a mirror's directory with the standalone engine, on the main thread or in a worker. */

import { SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { makePrivate, PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import type { Files } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Log } from "../../base/log.ts";
import type { Mirroring } from "../../copies/replication/mirror/mirror_site.ts";
import { openFileStore } from "../../standalone/file_store.ts";
import type { Config } from "../config/config.ts";

/** Returns the options of `MirrorDirectory` that all mirrors share. */
export function directorySettings(
  { dataDir, buckets, encryptionKeys }: Config,
  log: Pick<Log, "notice">,
  usesMd5Thread: boolean,
): Mirroring {
  const exposed = new Set<string>();
  const warnOnce = (path: string): void => {
    if (exposed.has(path)) return;
    exposed.add(path);
    log.notice(
      `other users can read the mirror ${path}, because zs3 cannot change its permissions: ` +
        "mount its disk for the server's user with umask=077",
    );
  };
  return {
    dataDir: resolveAbsolute(dataDir),
    folders: buckets.flatMap(({ folder }) => folder?.path ?? []),
    // A change leaves the queue only when it is durable, whatever the server's own durability.
    openStore: (path, files) =>
      openFileStore({
        dataDir: path,
        files: protectMirror(path, files, warnOnce),
        durability: "strict",
        encryptionKeys,
        usesMd5Thread,
        // The readers of a mirror compare the hashes themselves.
        verifiesReads: false,
        savesSums: false,
      }),
  };
}

/**
 * Closes a mirror to other users, because its files lack the permissions of their sources. The
 * directory itself may belong to another user, so each bucket in it is closed too. Returns the file
 * operations that create new buckets in that way.
 */
function protectMirror(path: string, files: Files, onExposed: (path: string) => void): Files {
  const open = files.readDirectorySync(path)
    .filter(({ name }) => !SYSTEM_FOLDERS.has(name) && !makePrivate(files, `${path}/${name}`));
  if (!makePrivate(files, files.realPath(path) ?? path) && open.length > 0) onExposed(path);
  return {
    ...files,
    makeDirectory: (at, mode) =>
      files.makeDirectory(at, parentOf(at) === path ? PRIVATE_FOLDER : mode),
  };
}
