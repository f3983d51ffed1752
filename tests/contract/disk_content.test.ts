/** Runs the ContentStore contract on disk, in both durability modes and on several disks. */

import { existsSync } from "node:fs";
import { openDiskContent } from "../../src/cluster/peers/records/disk_content.ts";
import { contentStoreSuite } from "./content_store_suite.ts";

for (const [durability, disks] of [["strict", 1], ["relaxed", 1], ["relaxed", 3]] as const) {
  contentStoreSuite(`DiskContent, ${durability}, ${disks} disks`, async () => {
    const dataDir = await Deno.makeTempDir({ prefix: "zs3-suite-" });
    const onFault = (what: string, error: unknown) => {
      throw new Error(what, { cause: error });
    };
    const added = Array.from({ length: disks - 1 }, () => Deno.makeTempDirSync({ dir: dataDir }));
    const dirs = [dataDir, ...added];
    const blockDirs = disks > 1 ? dirs : undefined;
    const open = () => openDiskContent({ dataDir, durability, blockDirs, onFault });
    const pathOf = (hash: string) =>
      dirs.map((dir) => `${dir}/.cas/${hash.slice(0, 2)}/${hash}.blob`).find(existsSync);
    let store = await open();
    return {
      get store() {
        return store;
      },
      async reopen() {
        await store[Symbol.asyncDispose]();
        store = await open();
      },
      damageBlock(hash) {
        const bytes = Deno.readFileSync(pathOf(hash));
        const middle = bytes.length >>> 1;
        bytes.set([(bytes[middle] ?? 0) ^ 1], middle);
        Deno.writeFileSync(pathOf(hash), bytes);
      },
      loseBlock: (hash) => Deno.removeSync(pathOf(hash)),
      async [Symbol.asyncDispose]() {
        await store[Symbol.asyncDispose]();
        await Deno.remove(dataDir, { recursive: true });
      },
    };
  });
}
