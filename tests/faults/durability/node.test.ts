/** Tests that the files of a cluster node are durable when their writers return. */

import { assert, assertEquals } from "@std/assert";
import { repairInline } from "../../../src/cluster/peers/maintenance/inline_repair.ts";
import { nodeIntegrity } from "../../../src/server/deployments/node_maintenance.ts";
import { systemRandom } from "../../../src/base/async/clock.ts";
import { RunMarks } from "../../../src/cluster/peers/membership/marks.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { openDatabase } from "../../../src/base/disk/database.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { writeMarker } from "../../../src/cluster/blocks/disks/disk_list.ts";
import { Ledger, openLedgerFile } from "../../../src/cluster/blocks/ledger/ledger.ts";
import { openDiskContent } from "../../../src/cluster/peers/records/disk_content.ts";
import { DurableView } from "../../support/disks/durable_view.ts";

/** The values of `PRAGMA synchronous`. */
const NORMAL = 1;
const FULL = 2;
const BYTES = Uint8Array.of(1, 2, 3);

Deno.test("a node's records and blocks are durable", async () => {
  await using disk = await DurableView.make();
  const beforeDisks = () => assert(disk.hasDurableName(`${disk.path}/.index/cluster.db-wal`));
  await using content = await openDiskContent({
    dataDir: disk.path,
    durability: "strict",
    beforeDisks,
  });
  await content.blocks.write(blake3Hex(BYTES), BYTES);
  disk.assertDurable(`${disk.path}/.cas`);
  assertEquals(disk.torn, []);
});

Deno.test("the folders of an extra disk are durable before it takes blocks", async () => {
  await using disk = await DurableView.make("data", "extra");
  const dataDir = `${disk.path}/data`;
  const extra = `${disk.path}/extra`;
  // The model cannot see the thread of an extra disk.
  const sync = (path: string) =>
    Deno.open(path).then((file) => file.sync().finally(() => file.close()));
  const options = { dataDir, blockDirs: [extra], files: { ...diskFiles, sync } };
  await using _content = await openDiskContent({ ...options, durability: "strict" });
  disk.assertDurable(`${extra}/.cas`);
});

Deno.test("SQLite syncs the checkpoints of the records, the index of blocks and the ledger", async () => {
  await using disk = await DurableView.make();
  const opened = [];
  const open = (path: string) => opened[opened.push(openDatabase(path)) - 1];
  const options = { dataDir: disk.path, durability: "strict", openDatabase: open };
  await using _content = await openDiskContent(options);
  using ledger = openLedgerFile(disk.path);
  const levelOf = (database) => database.prepare("PRAGMA synchronous").get().synchronous;
  assertEquals([...opened, ledger].map(levelOf), [NORMAL, NORMAL, NORMAL]);
  new Ledger(ledger, systemTimers);
  assertEquals(levelOf(ledger), NORMAL);
});

Deno.test("the marker of a disk is durable", async () => {
  await using disk = await DurableView.make();
  await writeMarker({ path: disk.path, id: "disk" }, "node", diskFiles);
  disk.assertDurable();
  assertEquals(disk.torn, []);
});

Deno.test("the ledger commits its mark of buffered leases with an fsync", async () => {
  await using disk = await DurableView.make(".index");
  using database = openLedgerFile(disk.path);
  database.exec(`
    CREATE TEMP TABLE levels(level);
    CREATE TEMP TRIGGER marked AFTER UPDATE ON state WHEN new.hasBufferedLeases > 0
    BEGIN INSERT INTO levels SELECT synchronous FROM pragma_synchronous; END`);
  new Ledger(database, systemTimers);
  assertEquals(database.prepare("SELECT level FROM levels").get().level, FULL);
});

Deno.test("a damaged block is copied aside before it is dropped", async () => {
  await using disk = await DurableView.make();
  const files = { ...diskFiles, link: () => false };
  const hash = blake3Hex(BYTES);
  await using content = await openDiskContent({ dataDir: disk.path, durability: "strict", files });
  await content.blocks.write(hash, BYTES);
  Deno.writeTextFileSync(`${disk.path}/.cas/${hash.slice(0, 2)}/${hash}.blob`, "bad");
  assertEquals(await content.blocks.read(hash), undefined);
  const aside = `${disk.path}/.damaged/${hash}.blob`;
  assertEquals([Deno.readTextFileSync(aside), disk.synced.includes(aside)], ["bad", true]);
  assert(disk.hasDurableName(aside));
});

Deno.test("a node shows its mark only when that is stored", async () => {
  const stored = Promise.withResolvers();
  const marks = new RunMarks({ getValue() {}, setValue: () => stored.promise }, systemRandom);
  const advancing = marks.advance();
  const shown = () => marks.countsFor("a".repeat(40))[0];
  assertEquals(shown(), 0);
  stored.resolve();
  await advancing;
  assertEquals(shown(), 1);
});

Deno.test("damaged inline bytes are durable before a repair replaces them", async () => {
  await using disk = await DurableView.make();
  const folder = `${disk.path}/.damaged/bucket`;
  Deno.mkdirSync(folder, { recursive: true });
  const data = {
    size: 3,
    etag: "5289df737df57326fcdd22597afb1fac",
    time: 1,
    meta: "{}",
  };
  const own = {
    kind: "object",
    bucket: "bucket",
    key: "a",
    data,
    patches: {},
    inline: BYTES.toReversed(),
  };
  const records = { find: () => own, scan: () => [], rewriteInline: () => disk.assertDurable() };
  const copies = { records, fetchCopies: () => [{ inline: BYTES }] };
  assert(await repairInline(copies, { ...own, modifiedMs: 1 }, () => `${folder}/a`));
  const integrity = nodeIntegrity({ node: { exchange: {} }, dataDir: disk.path });
  await integrity.keepAside({ blob: own }, () => `${folder}/b`);
  disk.assertDurable();
  for (const name of "ab") assertEquals(Deno.readFileSync(`${folder}/${name}`), own.inline);
});
