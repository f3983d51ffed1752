/** Implements `--run-as`: a process that starts as root continues as an ordinary user. */

import { lchownSync } from "node:fs";
import process from "node:process";
import { realPath } from "../base/disk/system_paths.ts";
import { makeTopDirectory } from "../base/disk/top_directory.ts";
import { StartError, systemReason } from "../base/start_error.ts";
import type { Config } from "../server/config/config.ts";
import type { SystemUser } from "../server/config/flags/values.ts";
import { pathExists } from "../server/config/paths.ts";
import { MINIO_VOLUME_FOLDER } from "../server/config/minio/volume_folder.ts";
import { isMinioVolume } from "../server/deployments/minio_volume.ts";
import { readTls, type TlsFiles } from "../server/ports/tls_files.ts";

/** The user `nonroot` of the image. */
const DEFAULT_USER: SystemUser = { uid: 65_532, gid: 65_532 };

/**
 * Switches the user if the process is root, and returns the configuration to continue with. Throws
 * StartError if the switch fails.
 */
export async function switchUser(config: Config): Promise<Config> {
  const { command, dataDir, dataDirUse, runAs, tls } = config;
  if (runAs === undefined || Deno.uid() !== 0 || dataDirUse === undefined) return config;
  const isMinio = await isMinioVolume(dataDir);
  const folder = isMinio ? `${dataDir}/${MINIO_VOLUME_FOLDER}` : dataDir;
  const user = runAs === "owner"
    ? await findOwner([folder, `${dataDir}/.minio.sys`, dataDir])
    : runAs;
  if (user.uid === 0) return config;
  // A private key is often readable only by root.
  const preloaded: TlsFiles | undefined = tls && command === "serve"
    ? { ...tls, pem: readTls(tls) }
    : tls;
  try {
    if (dataDirUse === "creates") await prepareFolder(folder, user);
    process.setgid?.(user.gid);
    process.setuid?.(user.uid);
    if (Deno.uid() !== user.uid) throw new Error("this system cannot switch users");
  } catch (cause) {
    throw new StartError(
      `cannot hand ${folder} to user ${user.uid} and switch to that user: ${
        systemReason(cause)
      }. ` +
        "Start zs3 as the directory's owner (docker run --user), or set ZS3_RUN_AS=0:0 to stay root",
      { cause },
    );
  }
  return { ...config, tls: preloaded, warnings: [...config.warnings, ...groupWarnings(user)] };
}

/**
 * Names the supplementary groups that remain, because Deno has no setgroups(2). The image's entry
 * point replaces root's groups with that of `DEFAULT_USER`, which grants nothing of root's.
 */
function groupWarnings({ uid, gid }: SystemUser): string[] {
  const groups = process.getgroups?.().filter((id) => id !== gid && id !== DEFAULT_USER.gid) ?? [];
  if (groups.length === 0) return [];
  return [
    `--run-as cannot drop root's supplementary groups (${groups.join(", ")}), so zs3 can serve ` +
    `files that user ${uid} may not read. Start it with: setpriv --clear-groups zs3`,
  ];
}

/** Returns the owner of the first path that exists and does not belong to root. */
async function findOwner(paths: readonly string[]): Promise<SystemUser> {
  for (const path of paths) {
    const { uid, gid } = await Deno.stat(path).catch(() => ({ uid: 0, gid: 0 }));
    if (uid) return { uid, gid: gid || DEFAULT_USER.gid };
  }
  return DEFAULT_USER;
}

async function prepareFolder(folder: string, user: SystemUser): Promise<void> {
  await makeTopDirectory(folder);
  const path = await realPath(folder);
  if (path === "/") throw new Error("it is the root directory");
  // This is a MinIO volume that an earlier zs3 has served in place. Its files keep their owner.
  if (pathExists(`${path}/.minio.sys`)) return;
  handOver(path, user);
}

/**
 * Gives the user the entries that belong to root, such as a bucket that `mkdir` has just made. It
 * skips symbolic links, MinIO volumes, and directories of other users, so a later start reads only
 * the top level. A directory changes its owner last, so that an interrupted run can resume.
 */
function handOver(folder: string, user: SystemUser): void {
  for (const { name } of Deno.readDirSync(folder)) {
    const path = `${folder}/${name}`;
    const { uid, isDirectory, isFile } = Deno.lstatSync(path);
    if (uid !== 0) continue;
    if (isFile) lchownSync(path, user.uid, user.gid);
    else if (isDirectory && !pathExists(`${path}/.minio.sys`)) handOver(path, user);
  }
  if (Deno.lstatSync(folder).uid === 0) lchownSync(folder, user.uid, user.gid);
}
