/** A slow disk: ext4 on a loop device, over a FUSE file to which nbdkit adds delays. */

import { existsSync } from "node:fs";
import { runTool } from "../../tests/support/clients/tools.ts";
import { Child } from "../harness/child.ts";
import { requireProgram } from "../harness/peers.ts";

export interface DiskModel {
  readonly name: string;
  readonly title: string;
  /** The delay of every read and write. */
  readonly delayMs: number;
  readonly concurrency: number;
}

export interface SlowDisk {
  readonly path: string;
  /** Empties the kernel's caches of the disk, which must not be in use. */
  remount(): Promise<void>;
}

export const DISK_MODELS: readonly DiskModel[] = [
  { name: "network", title: "Network volume", delayMs: 2, concurrency: 32 },
  { name: "hard", title: "Hard disk", delayMs: 8, concurrency: 1 },
];

/** Mounts an empty disk at `${dir}/data`, until `stack` is disposed. */
export async function mountSlowDisk(
  { delayMs, concurrency }: DiskModel,
  dir: string,
  stack: AsyncDisposableStack,
): Promise<SlowDisk> {
  const image = `${dir}/image`;
  const fuse = `${dir}/fuse`;
  const path = `${dir}/data`;
  for (const directory of [fuse, path]) await Deno.mkdir(directory);
  await execute("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "8G");
  const words = [
    ...[(await requireProgram("nbdfuse")).path, `${fuse}/image`, "--command"],
    ...[
      (await requireProgram("nbdkit")).path,
      "-s",
      "--exit-with-parent",
      `--threads=${concurrency}`,
    ],
    ...["--filter=delay", "--filter=fua", "file", image, "fuamode=discard"],
    ...[`rdelay=${delayMs}ms`, `wdelay=${delayMs}ms`],
  ];
  await stack.use(new Child({ words, dir: `${dir}/nbd` })).waitFor(() =>
    existsSync(`${fuse}/image`) || undefined
  );
  stack.defer(async () => void await execute("umount", "--lazy", fuse));
  const device = await execute("losetup", "--find", "--show", "--direct-io=on", `${fuse}/image`);
  stack.defer(async () => void await execute("losetup", "--detach", device));
  await execute("mount", device, path);
  stack.defer(async () => void await execute("umount", path));
  await Deno.remove(`${path}/lost+found`); // Some servers would take it for a bucket.
  return {
    path,
    async remount() {
      await execute("umount", path);
      await execute("mount", device, path);
    },
  };
}

async function execute(program: string, ...words: string[]): Promise<string> {
  return (await runTool(await requireProgram(program), words)).stdout.trim();
}
