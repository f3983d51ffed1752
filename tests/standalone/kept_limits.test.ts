import { assertEquals } from "@std/assert";
import { DAY_MS } from "../../src/base/quantities.ts";
import {
  KEPT_CATALOG,
  type KeptTime,
  stampOf,
} from "../../src/standalone/maintenance/kept_folder.ts";
import { limitOf, selectKept, withEmptied } from "../../src/standalone/maintenance/kept_limits.ts";

const GB = 1e9;

/** Simulates ten nightly backups of files with these sizes in GB, and returns the kept paths. */
function remaining(
  diskGB: number,
  disk: "the server's" | "another",
  filesOn: (night: number) => Record<string, number>,
): string[] {
  const bytesOn = (night: number) => Object.values(filesOn(night)).reduce((a, b) => a + b, 0) * GB;
  let times: KeptTime[] = [];
  for (let night = 1; night < 10; night++) {
    const files = Object.entries(filesOn(night - 1)).filter(([path]) => !(path in filesOn(night)))
      .map(([path, size]) => fileOf(path, size * GB));
    times.push({ stamp: stampOf(night * DAY_MS), backupBytes: bytesOn(night - 1), files });
    const limit = limitOf(times, {
      backupBytes: bytesOn(night),
      freeBytes: diskGB * GB - bytesOn(night),
      isServerDisk: disk === "the server's",
    });
    const kept = selectKept(times, limit);
    times = times.map((time) => ({ ...time, files: time.files.filter((it) => kept.has(it)) }))
      .filter(({ files }) => files.length > 0);
  }
  return times.flatMap(({ files }) => files.map(({ path }) => path));
}

function fileOf(path: string, size: number) {
  const mtimeMs = path.startsWith("dump") ? DAY_MS : 0;
  const stat = { kind: "file", size, mtimeMs, dev: 0, ino: 0 } as const;
  return { from: path, path, stat, hash: undefined };
}

Deno.test("nightly dumps get a share of the free space, and displace no document", () => {
  const files = (night: number) => ({
    [`dump${night}`]: 8,
    [night ? "final" : "draft"]: 0.01,
    rest: 10,
  });
  assertEquals(remaining(100, "the server's", files), ["draft", "dump8"]);
  assertEquals(remaining(40, "another", files), ["draft", "dump7", "dump8"]);
  assertEquals(remaining(Infinity, "another", files).length, 1 + 4, "twice the backup's size");
});

Deno.test("nightly dumps do not displace the rest of an unfinished copy", () => {
  const files = (night: number) => ({ [`dump${night}`]: 5, ...(night === 0 && { a: 15, b: 15 }) });
  assertEquals(remaining(100, "the server's", files), ["a", "b", "dump8"]);
  assertEquals(remaining(41, "another", files), ["a", "b", "dump8"]);
});

Deno.test("garbage in place of all files leaves the good ones on another disk", () => {
  assertEquals(remaining(100, "another", (night) => night ? { bad: 30 } : { good: 30 }), ["good"]);
  const files = (night: number) => ({ [night ? "bad" : "good"]: 45, [`dump${night}`]: 0.1 });
  assertEquals(remaining(100, "another", files)[0], "good", "more than half of the free space");
});

Deno.test("nightly dumps displace no overwritten photos while another disk has room", () => {
  const files = (night: number) => ({ [night ? "bad" : "good"]: 30, [`dump${night}`]: 3 });
  assertEquals(remaining(100, "another", files)[0], "good");
});

Deno.test("nightly dumps leave a tenth of another disk's free space to other programs", () => {
  const files = (night: number) => ({ [`dump${night}`]: 10, rest: 30 });
  assertEquals(remaining(100, "another", files).length, 5);
});

Deno.test("a clean-up of the server's disk makes room for uploads", () => {
  assertEquals(remaining(100, "the server's", (night) => night ? {} : { a: 40, b: 45 }), ["a"]);
});

Deno.test("no file is kept without the catalog of its time", () => {
  const files = [fileOf("/b/secret", 1), fileOf("/.index/catalog.db", 5)];
  const times = [{ stamp: stampOf(0), backupBytes: 6, files }];
  assertEquals([4, 6].map((bytes) => selectKept(times, () => bytes).size), [0, 2]);
});

/**
 * Returns what stays of the files, oldest time first, when 100 GB are free on the server's disk.
 */
function keptOfEmptied(...losses: Record<string, number>[]): string[] {
  const times = losses.map((sizes, night) => ({
    stamp: stampOf(night * DAY_MS),
    backupBytes: 0,
    emptied: ["photos"],
    files: Object.entries(sizes).map(([path, size]) => fileOf(path, size * GB)),
  }));
  const disk = { backupBytes: 30 * GB, freeBytes: 100 * GB, isServerDisk: true };
  const kept = withEmptied(times, selectKept(times, limitOf(times, disk)), disk);
  return [...kept].map(({ path }) => path).sort();
}

Deno.test("an emptied bucket's encrypted files stay with their catalog", () => {
  const kept = keptOfEmptied({ "/photos/a": 20, [KEPT_CATALOG]: 1 }, { "/other/b": 10 });
  assertEquals(kept, [KEPT_CATALOG, "/other/b", "/photos/a"]);
});

Deno.test("smaller removals do not displace the files that their bucket has lost", () => {
  const dumps = [1, 2, 3].map((night) => ({ [`/photos/dump${night}`]: 6 }));
  assertEquals(keptOfEmptied({ "/photos/a": 20 }, ...dumps), ["/photos/a", "/photos/dump3"]);
});
