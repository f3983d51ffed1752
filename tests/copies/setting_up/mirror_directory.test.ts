/** Checks when a mirror's probe reaches the disk, and that its serial survives a crash. */

import { assertEquals, assertRejects, fail } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MirrorDirectory } from "../../../src/copies/replication/mirror/mirror_directory.ts";
import {
  advanceSerial,
  createMirror,
  requireOwnMirror,
} from "../../../src/copies/replication/mirror/mirror_identity.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a mirror is probed while it opens and closes, but not while it is idle", async () => {
  const opened = Promise.withResolvers();
  const closed = Promise.withResolvers();
  const isOpening = Promise.withResolvers();
  const directory = new MirrorDirectory({
    path: "/mirror",
    log: { notice() {} },
    async openStore() {
      isOpening.resolve();
      await opened.promise;
      return { [Symbol.asyncDispose]: () => closed.promise };
    },
  });
  const reachesDisk = async () => {
    const { sync } = diskFiles;
    let isSynced = false;
    diskFiles.sync = () => Promise.resolve(isSynced = true);
    await directory.probe().finally(() => diskFiles.sync = sync);
    return isSynced;
  };

  const seen = { idle: await reachesDisk() };
  const opening = directory.open();
  await isOpening.promise;
  seen.opening = await reachesDisk();
  opened.resolve();
  await opening;
  seen.open = await reachesDisk();
  const closing = directory.close();
  seen.closing = await reachesDisk();
  closed.resolve();
  await closing;
  seen.closed = await reachesDisk();
  assertEquals(seen, { idle: false, opening: true, open: true, closing: true, closed: false });
});

Deno.test("a crash between the writes of a serial raises no alarm, but a rollback does", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/mirror`;
  const source = { dataDir, folders: [] };
  Deno.mkdirSync(`${dataDir}/.index`, { recursive: true });
  await createMirror(source, path);
  const { rename } = diskFiles;
  // Each series of crashes starts from the state that the previous one has left.
  for (const writes of [0, 1, 2, 0, 2, 2, 1, 2]) {
    let left = writes;
    diskFiles.rename = (...paths) => left-- > 0 ? rename(...paths) : fail("the crash");
    await assertRejects(() =>
      advanceSerial(dataDir, path).finally(() => diskFiles.rename = rename)
    );
    await requireOwnMirror(source, path, undefined);
  }
  await advanceSerial(dataDir, path);
  const [{ name }] = Deno.readDirSync(`${dataDir}/.index`);
  const snapshot = Deno.readFileSync(`${dataDir}/.index/${name}`);
  await advanceSerial(dataDir, path);
  Deno.writeFileSync(`${dataDir}/.index/${name}`, snapshot);
  await assertRejects(() => requireOwnMirror(source, path, undefined), Error, "after a rollback");
});
