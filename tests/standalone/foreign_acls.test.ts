/** Tests the ACLs that only other file systems have, with a stand-in for those systems. */

import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { DAY_MS } from "../../src/base/quantities.ts";
import { ServerClock } from "../../src/jobs/clock/server_clock.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { describeLostAcls } from "../../src/standalone/files/foreign_acls.ts";
import { BUCKET, put } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

for (const isCopied of [true, false]) {
  const name = `an overwrite gains no reader if an NFSv4 ACL is ${isCopied ? "set" : "refused"}`;
  Deno.test(name, { ignore: Deno.build.os === "windows" }, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const path = `${temp.path}/photos`;
    for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
    Deno.writeTextFileSync(`${path}/key`, "old");
    Deno.chmodSync(`${path}/key`, 0o664);
    // As on a real server, a chmod replaces the ACL.
    const withAcl = new Set([Deno.statSync(`${path}/key`).ino]);
    const files = {
      ...diskFiles,
      setMode(at: string, mode: number) {
        withAcl.delete(Deno.statSync(at).ino);
        diskFiles.setMode(at, mode);
      },
      copyForeignAcls(_from: string, to: string) {
        if (isCopied) withAcl.add(Deno.statSync(to).ino);
        return [{ kind: "NFSv4", isCopied }];
      },
    };
    const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
    await using store = await openFileStore({ dataDir, folders, files, durability: "relaxed" });
    await put(store, "key", "new");
    const { ino, mode } = Deno.statSync(`${path}/key`);
    assertEquals([withAcl.has(ino), mode & 0o777], isCopied ? [true, 0o664] : [false, 0o600]);
    const notes = describeLostAcls(diskFiles, dataDir).join();
    assertMatch(notes, isCopied ? /^$/ : /photos lose their NFSv4 ACL.*photos\/key$/);

    // The note lasts its 30 days although the clock is set forward by a year.
    const time = { elapsedMs: 0, leadMs: 0 };
    const now = () => Date.now() + time.elapsedMs + time.leadMs;
    await using clock = new ServerClock({ timers: { now, elapsed: () => time.elapsedMs } });
    time.leadMs = 365 * DAY_MS;
    const notesAfter = (days: number) => {
      time.elapsedMs = days * DAY_MS;
      return describeLostAcls(diskFiles, dataDir, clock.readAges()).join();
    };
    assertEquals([0, 29, 31].map(notesAfter), [notes, notes, ""]);
  });
}
