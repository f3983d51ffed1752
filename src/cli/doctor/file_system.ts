/** Identifies the file system of a directory and assesses its durability. */

import { statfsSync } from "node:fs";
import { isWithin } from "../../base/disk/paths.ts";
import { about, type Finding } from "./finding.ts";

export interface FileSystem {
  /** The Linux file system type, or undefined if it is unknown. */
  readonly name: string | undefined;
  /** The mount options, or undefined if /proc cannot be read. */
  readonly options: string | undefined;
  /** Whether the file system is journaled or copy-on-write, or undefined if that is unknown. */
  readonly isJournaled: boolean | undefined;
  /** Whether the device is rotational, or undefined if that is unknown. */
  readonly isRotating: boolean | undefined;
}

/** File system names by their statfs(2) type. ext2, ext3 and ext4 share one number. */
const MAGIC: Readonly<Record<number, string>> = {
  0xef53: "ext",
  0x58465342: "xfs",
  0x9123683e: "btrfs",
  0x2fc12fc1: "zfs",
  0xf2f52010: "f2fs",
  0xca451a4e: "bcachefs",
  0x01021994: "tmpfs",
  0x858458f6: "ramfs",
  0x794c7630: "overlay",
  0x6969: "nfs",
  0xff534d42: "cifs",
  0xfe534d42: "smb2",
  0x01021997: "9p",
  0x65735546: "fuse",
  0x00c36400: "ceph",
  0x4d44: "vfat",
  0x2011bab0: "exfat",
  0x7366746e: "ntfs3",
  0xf15f: "ecryptfs",
};

/** File systems that keep files in memory. */
export const IN_MEMORY: readonly string[] = ["tmpfs", "ramfs"];
const NETWORK = ["nfs", "nfs4", "cifs", "smb2", "smb3", "9p", "ceph", "virtiofs"];
const WITHOUT_JOURNAL = ["vfat", "exfat", "ext2", "msdos"];
/** Copy-on-write, log-structured and journaling file systems. */
const SAFE_BY_DESIGN = ["xfs", "btrfs", "zfs", "f2fs", "bcachefs", "ext3", "apfs", "ntfs3"];

/** Identifies the file system from /proc, and falls back to statfs if /proc is unavailable. */
export async function findFileSystem(folder: string): Promise<FileSystem> {
  const mount = findMountOf(await readSystemFile("/proc/self/mountinfo") ?? "", folder);
  if (mount === undefined) {
    const name = Deno.build.os === "linux" ? MAGIC[statfsSync(folder).type] : undefined;
    return { name, options: undefined, isJournaled: journalOf(name), isRotating: undefined };
  }
  const { name, options, source, device } = mount;
  const isJournaled = name === "ext4"
    ? await hasJournal(source.replace(/^.*\//, ""))
    : journalOf(name);
  // Virtual disks claim to be rotational by default, whatever the underlying device is.
  const isRotating = /^\/dev\/x?vd/.test(source) ? undefined : await isRotational(device);
  return { name, options, isJournaled, isRotating };
}

export function judgeFileSystem({ name, options, isJournaled, isRotating }: FileSystem): Finding {
  const { ok, note, bad } = about("file system");
  if (name === undefined) return note(`not known on ${Deno.build.os}`);
  const disk = isRotating === undefined ? "" : `, ${isRotating ? "" : "non-"}rotational disk`;
  const text = `${name}${options === undefined ? "" : ` (${options})`}${disk}`;
  if (IN_MEMORY.includes(name)) return bad(`${text}: in memory, so all data is lost at a restart`);
  if (name === "overlay") return note(`${text}: deleted with the container, so use a volume`);
  if (NETWORK.includes(name) || name.startsWith("fuse")) {
    return note(`${text}: durability and locking depend on the file server or FUSE driver`);
  }
  if (options?.split(",").some((option) => option === "nobarrier" || option === "barrier=0")) {
    return bad(`${text}: without barriers a power cut can lose acknowledged writes`);
  }
  if (isJournaled === false) return note(`${text}: no journal, expect fsck after a power cut`);
  const known = isJournaled ? `${text}, journaled` : `${text}, journal unknown`;
  if (options !== undefined) return isJournaled ? ok(known) : note(known);
  const advice = "check with findmnt that they do not include nobarrier";
  return note(`${known}, mount options unknown: ${advice}`);
}

function journalOf(name = ""): boolean | undefined {
  if (SAFE_BY_DESIGN.includes(name)) return true;
  return WITHOUT_JOURNAL.includes(name) ? false : undefined;
}

export interface Mount {
  readonly device: string;
  readonly point: string;
  readonly name: string;
  readonly source: string;
  readonly options: string;
}

/**
 * Returns the deepest mount that contains `path`. If several mounts share a mount point, the last
 * one wins. See proc_pid_mountinfo(5) for the format of `table`.
 */
export function findMountOf(table: string, path: string): Mount | undefined {
  let found: Mount | undefined;
  for (const line of table.split("\n")) {
    const [left = "", right = ""] = line.split(" - ");
    const [, , device = "", , point = "", options = ""] = left.split(" ").map(unescapeMount);
    const [name = "", source = "", superOptions = ""] = right.split(" ").map(unescapeMount);
    if (name === "" || !isWithin(point, path) || point.length < (found?.point.length ?? 0)) {
      continue;
    }
    const own = superOptions.split(",").filter((option) =>
      /^(no)?barrier|^data=|^sync$/.test(option)
    );
    found = { device, point, name, source, options: [options, ...own].join(",") };
  }
  return found;
}

/** Decodes octal escapes, such as \040 for a space. */
function unescapeMount(text: string): string {
  return text.replace(/\\([0-7]{3})/g, (_, digits) => String.fromCharCode(parseInt(digits, 8)));
}

async function hasJournal(device: string): Promise<boolean | undefined> {
  try {
    for await (const { name } of Deno.readDir("/proc/fs/jbd2")) {
      if (name.replace(/-\d+$/, "") === device) return true;
    }
    return false;
  } catch (error) {
    // If the directory is missing, no ext4 file system on this machine has a journal.
    return error instanceof Deno.errors.NotFound ? false : undefined;
  }
}

/**
 * Returns whether the device is rotational. For a partition, `queue` is in the parent directory.
 */
async function isRotational(device: string): Promise<boolean | undefined> {
  for (const queue of ["queue", "../queue"]) {
    const text = await readSystemFile(`/sys/dev/block/${device}/${queue}/rotational`);
    if (text !== undefined) return text.trim() === "1";
  }
  return undefined;
}

/**
 * Returns the file's text, or undefined if it cannot be read. Deno requires `--allow-all` for /proc
 * and /sys.
 */
export async function readSystemFile(path: string): Promise<string | undefined> {
  return await Deno.readTextFile(path).catch(() => undefined);
}
