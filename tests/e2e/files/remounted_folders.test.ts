/** Tests readonly folders on FUSE, whose inode numbers change at each mount. */

import { assert, assertEquals } from "@std/assert";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { mayMount } from "../../support/disks/mount.ts";
import { isMountable } from "../../support/disks/small_disk.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { Program } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = ["a", "b", "c", "d", "e"];
const REFUSED = "ServiceUnavailable";
/**
 * The distance between the inode numbers that the folder gets in consecutive mounts. It is large,
 * because a file gets a new number whenever the kernel has dropped it from its cache.
 */
const INODES_PER_MOUNT = 200;
const ignore = !await mayMount() || !findTool("mergerfs") || !findTool("rsync") ||
  !await isMountable("exfat");

/** The commands that create a disk and mount it. Both number inodes in the order of lookups. */
const DISKS = {
  mergerfs: { make: "mkdir disk", mount: "mergerfs -o minfreespace=0 $PWD/disk mount" },
  exFAT: {
    make: "truncate -s 16M disk; mkfs.exfat disk",
    mount: "mount -t exfat-fuse -o loop disk mount",
  },
};

function test(kind: string, name: string, run: (serveAfter) => Promise<void>): void {
  Deno.test(`a readonly folder on ${kind} ${name}`, { ignore }, async () => {
    expectFaults(/directory is missing/);
    await using temp = await TempDir.make();
    const shell = (script: string) => runTool({ path: "sh" }, ["-ec", script], { cwd: temp.path });
    await shell(`mkdir mount; ${DISKS[kind].make}`);
    const inodes = new Set();
    /** Mounts the disk again, runs the script in it, and returns what a server then lists. */
    const serveAfter = async (script: string) => {
      await shell(DISKS[kind].mount);
      try {
        await shell(`cd mount; touch $(seq 0 ${INODES_PER_MOUNT * inodes.size}); ${script}`);
        const flags = [`--buckets=photos:dir=${temp.path}/mount/photos:readonly`];
        await using program = await Program.start({ dataDir: `${temp.path}/data`, flags });
        using client = new ObjectClient(program);
        const listed = await client.list("photos").catch(({ name }) => name);
        await program.stop();
        const { ino } = Deno.statSync(`${temp.path}/mount/photos`);
        assert(!inodes.has(ino), "the inode number must have changed");
        inodes.add(ino);
        return listed;
      } finally {
        await shell("umount mount");
      }
    };
    const fill = `for key in ${KEYS.join(" ")}; do echo text >photos/$key; done`;
    assertEquals(await serveAfter(`mkdir photos; ${fill}; touch -d 2020-01-01 photos/*`), KEYS);
    await run(serveAfter);
  });
}

const COPY = "mv photos old; cp -r --preserve=timestamps old photos";

test("mergerfs", "survives a remount, but its copy must be complete", async (serveAfter) => {
  assertEquals(await serveAfter("rm photos/a"), ["b", "c", "d", "e"]);
  // A pool that lacks one of its disks looks like this.
  assertEquals(await serveAfter("mv photos/c photos/d ."), REFUSED);
  assertEquals(await serveAfter("mv c d photos"), ["b", "c", "d", "e"]);
  const listedMs = Date.now();
  await until(() => Date.now() > listedMs + 1_100, "a later change time");
  assertEquals(await serveAfter(`${COPY}; rm photos/e`), REFUSED);
});

test("mergerfs", "is not mistaken for its old rsync copy", async (serveAfter) => {
  await serveAfter("rsync -a photos/ old; for key in a f g; do echo TEXT >photos/$key; done");
  assertEquals(await serveAfter("mv photos right; mv old photos"), REFUSED);
  assertEquals(await serveAfter("mv photos old; mv right photos"), [...KEYS, "f", "g"]);
});

test("exFAT", "survives a remount, but is not an unfinished copy", async (serveAfter) => {
  assertEquals(await serveAfter("rm photos/a"), ["b", "c", "d", "e"]);
  assertEquals(await serveAfter(`${COPY}; rm photos/d photos/e`), REFUSED);
  assertEquals(await serveAfter("cp --preserve=timestamps old/d photos; touch photos/e"), REFUSED);
});
