/** The disks of a machine, which can be unplugged and swapped. */

import { existsSync } from "node:fs";
import { runTool } from "../../support/clients/tools.ts";
import { Mount } from "../../support/disks/mount.ts";

export interface Disk {
  /** A tmpfs loses its files when it is unplugged. */
  readonly kind: "tmpfs" | "ext4" | "exfat";
  /** The mount point, relative to the machine's root. Several disks may have the same. */
  readonly at: string;
  readonly sizeMiB: number;
  /** Whether an ext4 disk has inodes of 128 bytes, which have no room for a creation time. */
  readonly lacksCreationTimes?: boolean;
  /** Whether an ext4 disk was formatted a day before the others, which share their second. */
  readonly isOlder?: boolean;
}

const FORMATTED_SECONDS = 1_700_000_000;

export class Disks implements AsyncDisposable {
  readonly #root: string;
  readonly #disks: Readonly<Record<string, Disk>>;
  readonly #mounts = new Map<string, Mount>();

  constructor(root: string, disks: Readonly<Record<string, Disk>>) {
    this.#root = root;
    this.#disks = disks;
  }

  /** Mounts a disk, and formats it the first time. Creates the mount point if necessary. */
  async plug(name: string): Promise<void> {
    const disk = this.#disks[name];
    const image = `${this.#root}/${name}.img`;
    const path = `${this.#root}/${disk.at}`;
    if (disk.kind !== "tmpfs" && !existsSync(image)) await format(image, disk);
    Deno.mkdirSync(path, { recursive: true });
    const words = {
      tmpfs: ["-t", "tmpfs", "-o", `mode=755,size=${disk.sizeMiB}m`, "zs3-test"],
      ext4: ["-o", "loop", image],
      exfat: ["-t", "exfat-fuse", "-o", "loop", image],
    }[disk.kind];
    this.#mounts.set(name, await Mount.at(path, words));
  }

  /** Unmounts a disk, even if the server has files open on it. */
  async unplug(name: string): Promise<void> {
    const mount = this.#mounts.get(name);
    if (mount === undefined) throw new Error(`the disk ${name} is not plugged in`);
    this.#mounts.delete(name);
    await mount[Symbol.asyncDispose]();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const name of [...this.#mounts.keys()].reverse()) await this.unplug(name);
  }
}

async function format(image: string, disk: Disk): Promise<void> {
  Deno.writeFileSync(image, new Uint8Array());
  Deno.truncateSync(image, disk.sizeMiB * 1024 * 1024);
  const inodeBytes = disk.lacksCreationTimes ? 128 : 256;
  const ext4Flags = `-q -m0 -b4096 -O^has_journal -I${inodeBytes} -N2000`.split(" ");
  await runTool({ path: `mkfs.${disk.kind}` }, [...disk.kind === "ext4" ? ext4Flags : [], image], {
    environment: { E2FSPROGS_FAKE_TIME: `${FORMATTED_SECONDS - (disk.isOlder ? 86_400 : 0)}` },
  });
}
