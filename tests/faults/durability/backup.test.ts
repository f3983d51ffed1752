/** Tests that a backup is durable before it replaces the earlier one. */

import { assertEquals } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { openDiskContent } from "../../../src/cluster/peers/records/disk_content.ts";
import { BackupFiles } from "../../../src/jobs/maintenance/backup_files.ts";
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
import { runInProcess } from "../../support/programs/run_in_process.ts";

const BYTES = Uint8Array.of(1, 2, 3);

/** Makes a backup as on another disk. It must be durable before the earlier one is deleted. */
async function backUp(disk: DurableView): Promise<void> {
  const to = `${disk.path}/backup`;
  const { link } = diskFiles;
  const { remove } = Deno;
  diskFiles.link = () => false;
  Deno.remove = (path, options) => {
    if (path.startsWith(`${to}.zs3-replaced`)) disk.assertDurable(to);
    return remove(path, options);
  };
  try {
    const flags = [`--data-dir=${disk.path}/data`, `--to=${to}`];
    const { code, output } = await runInProcess(["backup", ...flags]);
    assertEquals(code, 0, output);
  } finally {
    diskFiles.link = link;
    Deno.remove = remove;
  }
  disk.assertDurable(to);
}

Deno.test("a single server's backup is durable", async () => {
  await using disk = await DurableView.make("data");
  await using store = await openFileStore({ dataDir: `${disk.path}/data`, durability: "relaxed" });
  await createBucket(store, BUCKET);
  await put(store, "deleted/a", "deleted");
  await store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const text of ["first", "second"]) await put(store, "x/y/a", text);
  await put(store, "with sums", new Uint8Array(2 ** 20));
  await put(store, "secret", "text", { encryption: { kind: "AES256" } });
  await putPart(store, await createUpload(store, "b"), 1, "part");
  await store.index.tree.flush();
  await backUp(disk);
  await store.delete({ ...at("deleted/a"), versionId: "null" });
  await store.index.tree.flush();
  await backUp(disk);
  const [{ name }] = Deno.readDirSync(`${disk.path}/backup/.missing`);
  assertEquals(
    Deno.readTextFileSync(`${disk.path}/backup/.missing/${name}/${BUCKET}/deleted/a`),
    "deleted",
  );
});

Deno.test("a reflink in a backup is durable", async () => {
  await using disk = await DurableView.make();
  const placing = new BackupFiles(diskFiles, {}, () => true);
  await placing.write(BYTES, `${disk.path}/a`, 1000);
  await placing.place(`${disk.path}/a`, `${disk.path}/b`, 1000, { mayLink: false });
  await diskFiles.sync(disk.path);
  disk.assertDurable();
});

Deno.test("a node's backup is durable", async () => {
  await using disk = await DurableView.make("data");
  const dataDir = `${disk.path}/data`;
  Deno.writeTextFileSync(`${dataDir}/.node_id`, `${"a".repeat(40)}\n`);
  await using content = await openDiskContent({ dataDir, durability: "relaxed" });
  await content.blocks.write(blake3Hex(BYTES), BYTES);
  await backUp(disk);
});

Deno.test("an object that a backup takes from the journal is durable", async () => {
  await using disk = await DurableView.make();
  await new BackupFiles(diskFiles, {}).write(BYTES, `${disk.path}/a`, 1000);
  await diskFiles.sync(disk.path);
  disk.assertDurable();
});
