/** Creates, validates and identifies a data directory before a store opens it. */

import {
  catalogPath,
  clusterPath,
  databaseIdPath,
  refuseOverlap,
} from "../../base/disk/data_dir.ts";
import { isDiskFull, isMissing } from "../../base/disk/files.ts";
import { realPath } from "../../base/disk/system_paths.ts";
import { shell } from "../../base/shell.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { findUnmountedReason } from "../../base/disk/fstab.ts";
import { makeTopDirectory } from "../../base/disk/top_directory.ts";

/**
 * Creates the directory if it is missing, and returns its absolute path. Throws StartError if it
 * cannot be created, is not writable, or holds data in MinIO's format. Leaves no files behind.
 */
export async function prepareDataDir(dataDir: string): Promise<string> {
  // The files of MinIO's "xl" format cannot be served as objects. Its older "fs" format has plain
  // files and is accepted, as is any directory that zs3 has already used.
  if (await findMinioFormat(dataDir) === "xl") {
    throw new StartError(
      `the data directory ${dataDir} holds MinIO's data in a format that zs3 cannot serve: convert it with zs3 import ` +
        shell`--from=${dataDir} --data-dir=NEW (MinIO does not need to run)`,
    );
  }
  const unmounted = findUnmountedReason(dataDir);
  if (unmounted !== undefined) throw new StartError(unmounted);
  try {
    await makeTopDirectory(dataDir);
    await Deno.makeTempFile({ dir: dataDir, prefix: ".zs3-probe-" }).then(
      (probe) => Deno.remove(probe),
      (error) => isDiskFull(error) || Promise.reject(error), // A full disk can still be read.
    );
    return await realPath(dataDir);
  } catch (error) {
    if (error instanceof Deno.errors.AlreadyExists || error instanceof Deno.errors.NotADirectory) {
      throw dataDirError(dataDir, "cannot be created: a file is in its path", error);
    }
    // The message names the uid, which is hard to find out in a container and often differs from
    // the owner of a mounted host directory.
    const isDenied = error instanceof Deno.errors.PermissionDenied && Deno.uid() !== null;
    const who = isDenied ? ` by user ${Deno.uid()}` : "";
    throw dataDirError(dataDir, `is not writable${who}: ${systemReason(error)}`, error);
  }
}

/**
 * Returns MinIO's storage format, or undefined if the directory is not MinIO's or already has a zs3
 * catalog.
 */
export async function findMinioFormat(dataDir: string): Promise<"xl" | "fs" | undefined> {
  const text = await Deno.readTextFile(`${dataDir}/.minio.sys/format.json`).catch(() => "");
  const [, format] = /"format"\s*:\s*"(xl|fs)/.exec(text) ?? [];
  if (format === undefined || await exists(catalogPath(dataDir))) return undefined;
  return format === "xl" ? "xl" : "fs";
}

/** Returns the absolute path of an existing zs3 data directory, or throws StartError. */
export async function findDataDir(dataDir: string, flag = "--data-dir"): Promise<string> {
  const path = await resolveDataDir(dataDir);
  if (await isDataDir(path)) return path;
  throw new StartError(`${dataDir} is not a zs3 data directory: check ${flag}`);
}

/** Returns whether a store of any deployment has been created in the directory. */
export async function isDataDir(path: string): Promise<boolean> {
  const files = [catalogPath(path), clusterPath(path), databaseIdPath(path)];
  return (await Promise.all(files.map(exists))).includes(true);
}

/**
 * Returns whether the data directory holds only blocks, whose metadata is in the `--index`
 * database.
 */
export async function hasOnlyBlocks(dataDir: string): Promise<boolean> {
  return await exists(databaseIdPath(dataDir));
}

/** Returns whether the data directory belongs to a node of a peer cluster. */
export async function isPeerDataDir(dataDir: string): Promise<boolean> {
  return await exists(clusterPath(dataDir));
}

/**
 * Returns the absolute path of an import source. Throws StartError if it is not a data directory of
 * zs3 or MinIO, or if the source and the target overlap.
 */
export async function findImportSource(from: string, target: string | undefined): Promise<string> {
  const source = await resolveDataDir(from);
  refuseOverlap(source, target);
  const isKnown = await isPeerDataDir(source) || await exists(catalogPath(source)) ||
    await findMinioFormat(source) !== undefined;
  if (isKnown) return source;
  throw new StartError(`${from} is not a data directory of zs3 or MinIO: nothing was imported`);
}

function resolveDataDir(dataDir: string): Promise<string> {
  return realPath(dataDir).catch((error) => {
    throw dataDirError(dataDir, `can't be read: ${systemReason(error)}`, error);
  });
}

export function dataDirError(dataDir: string, problem: string, cause: unknown): StartError {
  return new StartError(`the data directory ${dataDir} ${problem}`, { cause });
}

/** Returns whether the path exists. A dangling symbolic link counts as existing. */
export async function exists(path: string): Promise<boolean> {
  try {
    await Deno.lstat(path);
    return true;
  } catch (error) {
    if (isMissing(error)) return false;
    throw error;
  }
}
