/** Tests that a backup is durable before it replaces the earlier one. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { beginBackup, finishBackup } from "../../../src/cli/commands/backup_directory.ts";
import { openDiskContent } from "../../../src/cluster/peers/records/disk_content.ts";
import { BackupFiles } from "../../../src/jobs/maintenance/backup.ts";
import * as node from "../../../src/server/deployments/node_maintenance.ts";
import * as standalone from "../../../src/server/deployments/standalone_maintenance.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import {
  at,
  BUCKET,
  createBucket,
  createUpload,
  put,
  putPart,
} from "../../contract/object_store/support.ts";
import { DurableView } from "../../support/disks/durable_view.ts";

const BYTES = Uint8Array.of(1, 2, 3);
const watch = { progress() {}, pace() {}, problem: (...words) => assertEquals(words, []) };

/** Makes a backup as on another disk, and checks it before and after it gets its name. */
async function backUp(disk: DurableView, { backup }, databaseName: string): Promise<void> {
  const [source, files] = [`${disk.path}/data`, { ...diskFiles, link: () => false }];
  using folder = await beginBackup(`${disk.path}/backup`, source);
  await backup({ ...folder, source, files, watch, placing: new BackupFiles(files, watch) });
  const { remove } = Deno;
  Deno.remove = (path, options) => {
    if (options?.recursive) disk.assertDurable(folder.path);
    return remove(path, options);
  };
  await finishBackup(folder, source, databaseName).finally(() => Deno.remove = remove);
  disk.assertDurable(folder.path);
}

Deno.test("a single server's backup is durable", async () => {
  await using disk = await DurableView.make("data");
  await using store = await openFileStore({ dataDir: `${disk.path}/data`, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await put(store, "deleted/a", "deleted");
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const text of ["first", "second"]) await put(store, "x/y/a", text);
  await put(store, "secret", "text", { encryption: { kind: "AES256" } });
  await putPart(store, await createUpload(store, "b"), 1, "part");
  await store.index.tree.flush();
  await backUp(disk, standalone, "catalog.db");
  await store.delete({ ...at("deleted/a"), versionId: "null" });
  await store.index.tree.flush();
  await backUp(disk, standalone, "catalog.db");
});

Deno.test("a node's backup is durable", async () => {
  await using disk = await DurableView.make("data");
  const dataDir = `${disk.path}/data`;
  Deno.writeTextFileSync(`${dataDir}/.node_id`, `${"a".repeat(40)}\n`);
  await using content = await openDiskContent({ dataDir, durability: "relaxed" });
  await content.blocks.write(blake3Hex(BYTES), BYTES);
  await backUp(disk, node, "cluster.db");
});

Deno.test("an object that a backup takes from the journal is durable", async () => {
  await using disk = await DurableView.make();
  await new BackupFiles(diskFiles, watch).write(BYTES, `${disk.path}/a`, 1000);
  await diskFiles.sync(disk.path);
  disk.assertDurable();
});
