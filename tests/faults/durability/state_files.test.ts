/** Tests that marks, records and restored files are durable when their writers return. */

import { assert, assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { serveCalls } from "../../../src/base/disk/disk_program.ts";
import { callsFor } from "../../../src/base/disk/disk.ts";
import { readOnlyFiles } from "../../../src/base/disk/read_only_files.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { FolderSyncs } from "../../../src/base/disk/folder_syncs.ts";
import { replaceFile } from "../../../src/base/disk/small_files.ts";
import { timeSyncs } from "../../../src/cli/doctor/sync_speed.ts";
import { setCompleteMs } from "../../../src/copies/replication/mirror/complete_times.ts";
import { setIncomplete } from "../../../src/copies/replication/mirror/incomplete_buckets.ts";
import { MirrorDirectory } from "../../../src/copies/replication/mirror/mirror_directory.ts";
import { createMirror, endMirror } from "../../../src/copies/replication/mirror/mirror_identity.ts";
import { MirrorPast } from "../../../src/copies/replication/mirror/mirror_past.ts";
import { MirrorReceipt } from "../../../src/copies/replication/mirror/mirror_receipt.ts";
import { claimFolder } from "../../../src/copies/restore/served_folders.ts";
import { DropCount } from "../../../src/jobs/quotas/drop_count.ts";
import { markDataDir } from "../../../src/server/deployments/required_data_dir.ts";
import { unfinishedImportsOf } from "../../../src/server/deployments/unfinished_imports.ts";
import { makePlainEntries, placePlainFile } from "../../../src/server/recovery/plain_files.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { saveReplacedContent } from "../../../src/standalone/journal/replaced_content.ts";
import { DurableView } from "../../support/disks/durable_view.ts";

const BYTES = Uint8Array.of(1, 2, 3);

/** Each writer takes a directory with an empty `.index`, and returns the steps that change it. */
const WRITERS: Record<string, (path: string) => (() => unknown)[]> = {
  "a small state file": (path) =>
    ["old", "new"].map((text) => () => replaceFile(diskFiles, `${path}/file`, text)),
  "a file beside a read-only folder": (
    path,
  ) => [() => replaceFile(readOnlyFiles(diskFiles, () => false), `${path}/file`, "text")],
  "the marker of a data directory": (path) => [() => markDataDir({ dataDirMarker: `${path}/m` })],
  "the count of a recorder's drops": (path) => {
    const count = new DropCount({ dropsPath: `${path}/count`, timers: systemTimers });
    return [1, 2].map((size) => () => count.add([{ size, modifiedMs: 1 }], () => true));
  },
  "the list of unfinished imports": (path) =>
    ["add", "remove"].map((change) => () => unfinishedImportsOf(path)[change]("zs3 import")),
  "the time at which a mirror was complete": (path) =>
    [1, undefined].map((timeMs) => () => setCompleteMs(diskFiles, path, "bucket", timeMs)),
  "the mark of an incomplete mirror": (path) =>
    [true, false].map((isSet) => () => setIncomplete(diskFiles, path, "bucket", isSet)),
  "a record of a mirror's past": (path) => {
    const past = new MirrorPast({ files: diskFiles }, path, { name: "bucket", createdMs: 1 });
    return [() => past.write("pasts/a", BYTES)];
  },
  "the mark of a folder that is being restored": (path) => {
    const files = { findServed: () => ({ path: `${path}/.index`, isReadOnly: false }) };
    return [() => claimFolder({ files }, "bucket")];
  },
  "a restored plain file": (path) =>
    ["a", "x/y/b"].map((key) => async () => {
      const place = await placePlainFile(`${path}/new/to`, { key, size: 3, mtimeMs: 1000 });
      await place.apply({}, [BYTES]);
    }),
  "a restored link": (path) => [() => makePlainEntries(path, [{ key: "x/link", target: "a" }])],
};

for (const [name, listSteps] of Object.entries(WRITERS)) {
  Deno.test(`${name} is durable`, async () => {
    await using disk = await DurableView.make(".index");
    for (const step of listSteps(disk.path)) {
      await step();
      assert(disk.synced.splice(0).length > 0);
      disk.assertDurable();
      assertEquals(disk.torn, []);
    }
  });
}

Deno.test("the creation and the end of a mirror are durable", async () => {
  await using disk = await DurableView.make("data/.index");
  await createMirror({ dataDir: `${disk.path}/data`, folders: [] }, `${disk.path}/mirror`);
  disk.assertDurable();
  assert(await endMirror(`${disk.path}/mirror`));
  disk.assertDurable();
});

Deno.test("a mirror's receipt is durable even with relaxed durability", async () => {
  await using disk = await DurableView.make();
  await using store = await openFileStore({ dataDir: disk.path, durability: "relaxed" });
  const receipt = new MirrorReceipt({ store, dataDir: disk.path, path: "/mirror" });
  await receipt.update("first", {});
  await store.index.tree.flush();
  disk.syncAll();
  await receipt.update("second", {});
  for (const path of [".zs3", ".index/catalog.db-wal"]) disk.assertDurable(`${disk.path}/${path}`);
});

Deno.test("the probe of a new mirror reaches its disk", async () => {
  await using disk = await DurableView.make();
  const openStore = () => directory.probe().then(() => new AsyncDisposableStack());
  const directory = new MirrorDirectory({ path: disk.path, log: { notice() {} }, openStore });
  await directory.open();
  await directory.close();
  assertEquals(disk.synced, [disk.path]);
});

Deno.test("the losing side of a conflict is durable once the returned paths are synced", async () => {
  await using disk = await DurableView.make();
  const found = { path: `${disk.path}/a`, stat: { mtimeMs: 1, size: 3 } };
  Deno.writeFileSync(found.path, BYTES);
  const entry = { bucket: "bucket", key: "a", action: "write", mtime: 1, seq: 1, body: BYTES };
  const parts = {
    catalog: { read: { findObject() {} } },
    tree: { dataDir: disk.path },
    files: { ...diskFiles, link: () => false },
    onFault() {},
  };
  for (const winner of ["file", "entry"]) {
    await Promise.all(saveReplacedContent(entry, { found, winner }, parts).map(diskFiles.sync));
    disk.assertDurable(`${disk.path}/.replaced`);
  }
});

Deno.test("a disk's thread syncs a file as a part of copying it", async () => {
  await using disk = await DurableView.make();
  const from = `${disk.path}/from`;
  const to = `${disk.path}/to`;
  Deno.writeFileSync(from, BYTES);
  await serveCalls(callsFor(to), () => {})({ data: [1, [0, "copyFile", from, to]] });
  assertEquals(disk.synced, [to]);
});

Deno.test("a folder that changes during its fsync is synced again", async () => {
  await using disk = await DurableView.make();
  const syncs = new FolderSyncs(diskFiles);
  const earlier = syncs.sync(disk.path);
  Deno.mkdirSync(`${disk.path}/new`);
  await Promise.all([earlier, syncs.sync(disk.path)]);
  disk.assertDurable();
});

Deno.test("each time that doctor measures is that of an fsync", async () => {
  await using disk = await DurableView.make();
  assert(timeSyncs(`${disk.path}/probe`).length <= disk.synced.length);
});
