/** Runs a server on a full btrfs disk, where even an overwrite needs space. */

import { assert, assertEquals } from "@std/assert";
import { holdBallast } from "../../src/base/disk/ballast.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { BTRFS_MIB_MIN, isMountable, SmallDisk } from "../support/disks/small_disk.ts";
import { expectFaults } from "../support/internal_errors.ts";
import { Program } from "../support/programs/program.ts";

const ignore = !await isMountable("btrfs");
const KEYS = Array.from({ length: 12 }, (_, n) => `clip${n}`);
/** Every third object is large enough to have piece sums. */
const bodyOf = (key) => key.padEnd(16).repeat(KEYS.indexOf(key) % 3 === 0 ? 20_000 : 1);

function run(program: string, ...args: string[]): void {
  assert(new Deno.Command(program, { args }).outputSync().success, program);
}

/** Takes all free space. The sync makes the next write to every mapped page a new one. */
function fill(path: string): void {
  using file = Deno.openSync(`${path}/runaway.log`, { append: true, create: true });
  for (const size of [1 << 20, 4096, 4096]) {
    try {
      for (;;) file.writeSync(new Uint8Array(size));
    } catch (error) {
      if (error.code !== "ENOSPC") throw error;
    }
    run("sync", "-f", path);
  }
}

Deno.test(
  "reads and deletions work on a full btrfs disk, also after a restart",
  { ignore },
  async () => {
    expectFaults(/StorageFull|ENOSPC|disk is full|No space left|disk I\/O error/);
    await using disk = await SmallDisk.mount("btrfs", BTRFS_MIB_MIN);
    const dataDir = `${disk.path}/data`;
    const start = () => Program.start({ dataDir, flags: ["--buckets=rec"] });
    const kept = [...KEYS];
    const assertReads = async (client) => {
      for (const key of kept) assert(await client.get("rec", key) === bodyOf(key), key);
      assertEquals(await client.list("rec"), kept.toSorted());
    };
    {
      await using program = await start();
      using client = new ObjectClient(program);
      for (const key of KEYS) assertEquals(await client.put("rec", key, bodyOf(key)), "ok");
      await program.stop();
    }
    // An earlier release or a command can leave such files, which have copy-on-write.
    for (const name of ["catalog", "sums"]) {
      Deno.writeFileSync(`${dataDir}/.index/${name}.db-shm`, new Uint8Array(32_768));
    }
    for (const isFullAtStart of [false, true]) {
      if (isFullAtStart) {
        Deno.truncateSync(`${disk.path}/runaway.log`);
        run("sync", "-f", disk.path);
        await holdBallast(`${dataDir}/.index`, 0);
        fill(disk.path);
      }
      await using program = await start();
      using client = new ObjectClient(program);
      if (!isFullAtStart) await assertReads(client);
      fill(disk.path);
      await assertReads(client);
      assertEquals(await client.put("rec", "new", "x"), "StorageFull");
      for (const key of kept.splice(0, 3)) assertEquals(await client.delete("rec", key), "ok");
      fill(disk.path);
      await assertReads(client);
      await program.stop("SIGKILL");
    }
    // After a snapshot, even a marked file is copied on write.
    run("btrfs", "subvolume", "snapshot", "-r", disk.path, `${disk.path}/snapshot`);
    await using program = await start();
    using client = new ObjectClient(program);
    fill(disk.path);
    await assertReads(client);
  },
);
