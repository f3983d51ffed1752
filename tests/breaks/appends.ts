/** Breaks that lose the bytes of an append, or leave out one of its fsyncs. */

import type { Break } from "./breaks.ts";

const TESTS = "standalone/appends.test.ts";

export const APPENDS: readonly Break[] = [
  {
    name: "an append supersedes an entry whose bytes are not durable",
    file: "standalone/journal/append_order.ts",
    change: [
      "await settler.syncWritten(entry)",
      "await Promise.resolve(void (entry.written.isSynced = true))",
    ],
    caughtBy: [TESTS, "an entry is superseded only when its bytes are durable"],
  },
  {
    name: "an append syncs its predecessor only after the upload",
    file: "standalone/journal/append_order.ts",
    change: ["settler.syncWritten(entry).catch(() => {})", ""],
    caughtBy: [TESTS, "an entry is superseded only when its bytes are durable"],
  },
  {
    name: "an append does not take over the bytes of an unsynced one",
    file: "standalone/journal/append_order.ts",
    change: ["older.written?.isSynced || !isStrict", "true"],
    caughtBy: [TESTS, "complete a file with none of 300 new bytes"],
  },
  {
    name: "an append does not sync another program's file",
    file: "standalone/objects/file_appender.ts",
    change: ["files.sync(path)", "Promise.resolve()"],
    caughtBy: [TESTS, "another program's file is durable"],
  },
  {
    name: "an append does not sync the folders of another program's file",
    file: "standalone/objects/file_appender.ts",
    change: ["tree.folderSyncs.sync(folder)", "Promise.resolve()"],
    caughtBy: [TESTS, "another program's file is durable"],
  },
  {
    name: "a backup does not sync its copy of an appended object",
    file: "standalone/maintenance/append_backup.ts",
    change: ["await target.sync();", ""],
    caughtBy: [TESTS, "a backup's copy of an unsettled append is durable"],
  },
];
