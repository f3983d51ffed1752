/** Mounts a small file system for a test, on machines that permit it. */

import { TempDir } from "../temp_dir.ts";
import { skipUnlessRequired } from "../clients/tools.ts";

/** The file system type. exfat is case-insensitive. */
export type DiskKind = "tmpfs" | "ext4" | "exfat" | "btrfs";

export const BTRFS_MIB_MIN = 120;

export class SmallDisk implements AsyncDisposable {
  readonly #temp: TempDir;

  private constructor(temp: TempDir) {
    this.#temp = temp;
  }

  /**
   * Mounts a new file system, with additional mount options unless it is a tmpfs. Throws with the
   * tool's output on failure. With `resuid`, ext4 reserves a fifth of its blocks for that user.
   */
  static async mount(kind: DiskKind, sizeMiB: number, ...options: string[]): Promise<SmallDisk> {
    const temp = await TempDir.make();
    const disk = new SmallDisk(temp);
    try {
      await Deno.mkdir(disk.path);
      if (kind === "tmpfs") {
        await run("mount", ["-t", "tmpfs", "-o", `size=${sizeMiB}m`, "zs3-test", disk.path]);
      } else {
        const image = `${temp.path}/image`;
        await run("truncate", ["-s", `${sizeMiB}M`, image]);
        const reserved = options.some((option) => option.startsWith("resuid=")) ? "20" : "0";
        if (kind === "ext4") await run("mkfs.ext4", ["-q", "-m", reserved, image]);
        else await run(`mkfs.${kind}`, [image]);
        await run("mount", [
          "-t",
          kind === "exfat" ? "exfat-fuse" : kind,
          "-o",
          ["loop", ...options].join(),
          image,
          disk.path,
        ]);
      }
    } catch (error) {
      await temp[Symbol.asyncDispose]();
      throw error;
    }
    return disk;
  }

  get path(): string {
    return `${this.#temp.path}/disk`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Unmounts lazily, because a process that was just killed may still have files open.
    await run("umount", ["-l", this.path]);
    await this.#temp[Symbol.asyncDispose]();
  }
}

/** Returns whether this kind of disk can be mounted. If not, prints why its tests are skipped. */
export async function isMountable(kind: DiskKind): Promise<boolean> {
  try {
    await using _disk = await SmallDisk.mount(kind, kind === "btrfs" ? BTRFS_MIB_MIN : 16);
    return true;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    skipUnlessRequired(`no ${kind} disk: ${reason}`);
    return false;
  }
}

async function run(program: string, words: readonly string[]): Promise<void> {
  const command = new Deno.Command(program, { args: [...words], stdin: "null" });
  const { code, stderr } = await command.output();
  if (code === 0) return;
  throw new Error(`${program} ended with ${code}: ${new TextDecoder().decode(stderr).trim()}`);
}
