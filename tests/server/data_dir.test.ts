import { assertEquals, assertRejects } from "@std/assert";
import {
  findImportSource,
  findMinioFormat,
  isPeerDataDir,
  prepareDataDir,
} from "../../src/server/deployments/data_dir.ts";
import { StartError } from "../../src/base/start_error.ts";
import { openDiskContent } from "../../src/cluster/peers/records/disk_content.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

async function makeStandalone(dataDir: string): Promise<void> {
  await Deno.mkdir(dataDir, { recursive: true });
  await using _store = await openFileStore({ dataDir, durability: "relaxed" });
}

async function makeNodes(dataDir: string): Promise<void> {
  await Deno.mkdir(dataDir, { recursive: true });
  await using _content = await openDiskContent({ dataDir, durability: "relaxed" });
}

Deno.test("a node's data directory is recognized by the files of its store", async () => {
  await using temp = await TempDir.make();
  await makeStandalone(`${temp.path}/standalone`);
  await makeNodes(`${temp.path}/node`);
  assertEquals(await isPeerDataDir(temp.path), false);
  assertEquals(await isPeerDataDir(`${temp.path}/standalone`), false);
  assertEquals(await isPeerDataDir(`${temp.path}/node`), true);
});

Deno.test(
  "an import accepts a standalone data directory that does not overlap the target",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const path = temp.path;
    await makeStandalone(`${path}/old`);
    await makeStandalone(`${path}/old/nested`);
    for (const name of ["folder/photos", "new", "old/new"]) {
      await Deno.mkdir(`${path}/${name}`, { recursive: true });
    }
    await Deno.symlink(`${path}/old`, `${path}/link`);
    assertEquals(await findImportSource(`${path}/old`, `${path}/new`), `${path}/old`);
    assertEquals(await findImportSource(`${path}/link`, `${path}/new`), `${path}/old`);
    const refused: readonly (readonly [from: string, target: string])[] = [
      ["none", "new"],
      ["folder", "new"],
      ["old", "old"],
      ["link", "old"],
      ["old", "old/new"],
      ["old/nested", "old"],
    ];
    for (const [from, target] of refused) {
      const find = () => findImportSource(`${path}/${from}`, `${path}/${target}`);
      await assertRejects(find, StartError, undefined, `${from} into ${target}`);
    }
  },
);

Deno.test("a MinIO data directory is rejected unless its objects are plain files", async () => {
  await using temp = await TempDir.make();
  const formatFile = `${temp.path}/.minio.sys/format.json`;
  await Deno.mkdir(`${temp.path}/.minio.sys`);
  for (const format of ["xl", "xl-single"]) {
    await Deno.writeTextFile(formatFile, `{"version":"1","format":"${format}","id":"a"}`);
    await assertRejects(() => prepareDataDir(temp.path), StartError, "holds MinIO's data");
  }
  assertEquals([...Deno.readDirSync(temp.path)].map(({ name }) => name), [".minio.sys"]);
  await Deno.writeTextFile(formatFile, '{"version":"1","format":"fs","id":"a"}');
  assertEquals(await prepareDataDir(temp.path), temp.path);
});

Deno.test("both MinIO formats are detected until zs3 has used the directory", async () => {
  await using temp = await TempDir.make();
  const path = temp.path;
  await Deno.mkdir(`${path}/old/.minio.sys`, { recursive: true });
  const find = () => findImportSource(`${path}/old`, `${path}/new`);
  await assertRejects(find, StartError, "not a data directory");
  for (const [format, found] of [["xl-single", "xl"], ["fs", "fs"]] as const) {
    await Deno.writeTextFile(`${path}/old/.minio.sys/format.json`, `{"format":"${format}"}`);
    assertEquals([await find(), await findMinioFormat(`${path}/old`)], [`${path}/old`, found]);
  }
  await makeStandalone(`${path}/old`);
  assertEquals(await findMinioFormat(`${path}/old`), undefined);
});

Deno.test("the error for a data directory that is a file says so", async () => {
  await using temp = await TempDir.make();
  const file = `${temp.path}/file`;
  await Deno.writeTextFile(file, "");
  for (const path of [file, `${file}/data`]) {
    await assertRejects(() => prepareDataDir(path), StartError, "a file is in its path");
  }
});

Deno.test("the error for an unwritable data directory includes the uid", POSIX_ONLY, async () => {
  await using temp = await TempDir.make();
  const { makeTempFile } = Deno; // The failure is simulated, because root can write everywhere.
  Deno.makeTempFile = () => Promise.reject(new Deno.errors.PermissionDenied("Permission denied"));
  try {
    const message = `is not writable by user ${Deno.uid()}: Permission denied`;
    await assertRejects(() => prepareDataDir(temp.path), StartError, message);
  } finally {
    Deno.makeTempFile = makeTempFile;
  }
});
