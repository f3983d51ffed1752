/** Tests the verification and the table of `deno task bench copies`. */

import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { requireFiles, writeFiles } from "../../bench/copies/files.ts";
import { copiesTable } from "../../bench/copies/table.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { SeededRandom } from "../support/seed.ts";

Deno.test("a missing, changed or extra file fails a job", POSIX_ONLY, () => {
  using stack = new DisposableStack();
  const dir = stack.adopt(Deno.makeTempDirSync(), (it) => Deno.removeSync(it, { recursive: true }));
  const { hashes } = writeFiles(dir, 3, 100, new SeededRandom(1));
  requireFiles(dir, hashes);
  assertThrows(() => requireFiles(dir, new Map()), Error, "is unexpected");
  Deno.writeTextFileSync(`${dir}/0/0/1.bin`, "other");
  assertThrows(() => requireFiles(dir, hashes), Error, "1.bin is unexpected, or has wrong bytes");
  Deno.removeSync(`${dir}/0/0/1.bin`);
  assertThrows(() => requireFiles(dir, hashes), Error, "has 2 of 3 files");
});

Deno.test("a job is compared with rsync and restic by the time for one file in its round", () => {
  const sample = (seconds, files = 500) => ({ files, seconds, cpuSeconds: 1 });
  const rounds = {
    rsync: [1, 4].map((seconds) => ({ "500 files: rsync-copy": sample(seconds) })),
    restic: [1, 1].map((seconds) => ({ "500 files: restic-backup": sample(seconds) })),
    zs3: [2, 4].map((seconds) => ({
      "500 files: mirror-copy": sample(seconds),
      "500 files: plain-upload": sample(seconds, 100),
    })),
  };
  const [, , ...rows] = copiesTable({ rounds }).replace(/ +/g, " ").trimEnd().split("\n");
  assertMatch(rows[0], /`rsync -a --fsync` \| 2\.5 \|/);
  assertEquals(rows.slice(1), [
    "| 500 | Mirror: first copy | 3 | 2 | | 1.50 (1.00 to 2.00) | 3.00 (2.00 to 4.00) |",
    "| 100 | Off-site: uploads of 8 KiB | 3 | 10 | | 7.50 (5.00 to 10.00) | |",
  ]);
});
