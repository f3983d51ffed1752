// Tags: slow, own-process

/** Tests the cases of expiry that an ordinary year does not have, on a simulated clock. */

import { existsSync } from "node:fs";
import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { ReadRateLimiter } from "../../../src/base/async/read_rate_limiter.ts";
import { deleteBytes } from "../../../src/copies/replication/format/reserved_objects.ts";
import { MirrorDestination } from "../../../src/copies/replication/mirror/mirror_destination.ts";
import { MirrorPast } from "../../../src/copies/replication/mirror/mirror_past.ts";
import { ProgressWriter } from "../../../src/copies/replication/targets/progress.ts";
import { Drills } from "../../../src/copies/replication/verify/drills.ts";
import { FolderWatches } from "../../../src/standalone/objects/folder_watches.ts";
import { DAY, HOUR, openAgingCopies } from "../../support/copies/aging_copies.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { settleReleasedCopies } from "../../support/copies/past_copies.ts";
import { Program } from "../../support/programs/program.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { openRemote } from "../../support/copies/remote_targets.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf } from "../../support/copies/whole_server.ts";

const BYTES = 100_000;
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const main = await findRelease("0.5.0");

const put = ({ server }, path: string, text = path) => server.must("PUT", path, text.padEnd(BYTES));

/** Returns the number of objects in the mirror and on S3, including earlier ones. */
async function countContent(world, bucket = "photos"): Promise<number[]> {
  return (await world.listStored(bucket)).map((all) =>
    all.filter(({ size }) => size === BYTES).length
  );
}

async function untilHeld(world, bucket: string): Promise<void> {
  const isAsked = ({ remedy }) => remedy.includes(`replication accept ${bucket} --only=`);
  await world.until(({ problemDetails }) => problemDetails.some(isAsked), `a hold of ${bucket}`);
}

/** Accepts the next unexplained removal in a bucket, and returns the command's output. */
async function acceptRemoval(world, bucket: string): Promise<string> {
  await untilHeld(world, bucket);
  return await world.run("accept", bucket);
}

function untilContent(world, counts: number[], bucket?: string) {
  return world.until(
    async () => `${await countContent(world, bucket)}` === `${counts}`,
    `${counts} objects`,
  );
}

Deno.test(
  "the copies of 0.5.0 keep their removals until they are switched",
  { ignore: !main },
  async () => {
    await using world = await openAgingCopies();
    const { dataDir, folder, clock } = world;
    for (const key of ["kept", "deleted", "removed"]) {
      await Deno.writeTextFile(
        `${folder}/${key}`,
        key.padEnd(BYTES),
      );
    }
    {
      const environment = {
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      };
      await using old = await Program.start({
        main,
        dataDir,
        environment,
        flags: [`--buckets=photos:dir=${folder}`, "--threads=1"],
      });
      const server = world.server = { ...clientOf(old.url), [Symbol.asyncDispose]() {} };
      await server.must("PUT", "/project");
      await put(world, "/project/plan");
      await world.add();
      await settleReleasedCopies(server);
      for (const path of ["/photos/deleted", "/project/plan"]) await server.must("DELETE", path);
      await Deno.remove(`${folder}/removed`);
      await world.notice("removed");
      await settleReleasedCopies(server);
      await server.must("DELETE", "/project");
      await old.stop();
    }
    await world.start();
    await world.add("--keep=30d");
    await world.until(
      (it) => it.serverTargets.every(({ past }) => past.deletedBuckets.length),
      "a count",
    );
    await world.settle();
    clock.advance(40 * DAY);
    await untilContent(world, [2, 3]);
    await world.until(
      async () =>
        /100 kB, run zs3 replication expire --all[^]*up to 30\d kB/.test(await world.run("status")),
      "the advice",
    );
    await untilContent(world, [0, 1], "project");
    await world.settle();
    await world.run("verify", "--all", "--read");
    await world.run("expire", "--all");
    await untilContent(world, [1, 1]);
    await untilContent(world, [0, 0], "project");
    await world.until(
      (it) => it.serverTargets.every(({ past }) => past.deletedBuckets.length === 0),
      "the end of the bucket's expiry",
    );
    await world.settle();
    await world.run("verify", "--all", "--read");
  },
);

Deno.test("deleted versions expire, and an unseen removal only after an answer", async () => {
  await using world = await openAgingCopies();
  await world.start();
  const { must } = world.server;
  await must("PUT", "/docs");
  await must("PUT", "/docs?versioning", VERSIONING);
  const { headers } = await put(world, "/docs/a", "first");
  for (const path of ["/docs/a", "/docs/b", "/photos/unseen"]) await put(world, path);
  await world.add();
  await world.settle();
  await must("DELETE", `/docs/a?versionId=${headers.get("x-amz-version-id")}`);
  await must("DELETE", "/docs/b");
  await world.settle();
  await world.run("remove", "--all");
  await must("DELETE", "/photos/unseen");
  await world.add();
  await world.settle();
  world.clock.advance(32 * DAY);
  await world.settle("unexplained-removal");
  await untilContent(world, [2, 2], "docs");
  assertEquals(await countContent(world), [1, 1]);
  for (const _copy of world.copies) await acceptRemoval(world, "photos");
  await untilContent(world, [0, 0]);
  await world.settle();
  await world.run("verify", "--all", "--read");
});

Deno.test("a copy that was taken over expires removals, and asks about foreign objects", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await put(world, "/photos/foreign");
  await world.add();
  await world.settle();
  await world.stop();
  for (const path of [world.dataDir, world.mirror, `${world.folder}/foreign`]) {
    await Deno.remove(path, { recursive: true });
  }
  await world.start();
  await world.add("--take-over");
  await put(world, "/photos/own").then(() => world.settle());
  await world.server.must("DELETE", "/photos/own").then(() => world.settle());
  const listKeys = async () =>
    (await world.listRemote()).map(({ key }) => key).filter((key) => key.startsWith("photos/"));
  world.clock.advance(32 * DAY);
  await world.until(({ problems }) => /did not see/.test(problems), "a question");
  assert((await listKeys()).includes("photos/foreign"));
  await world.until(async () => {
    await world.run("accept");
    return (await listKeys()).length === 0;
  }, "the expiry");
});

Deno.test("verify --read finds that a mirror has lost the record of a key", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add();
  for (const text of ["good", "garbage"]) {
    await put(world, "/photos/a", text);
    await world.settle();
  }
  const [files] = await world.listStored("photos");
  await Deno.remove(`${world.mirror}/${files.find(({ key }) => key.includes("/past/")).key}`);
  const { code, output } = await world.server.replication(
    world.target,
    "verify",
    "--all",
    "--read",
  );
  assert(code === 1 && /^different: a at .*has lost the record of this key/m.test(output), output);
  assert(!output.includes("--delete-extra"), output);
  const accepted = await world.run("verify", "--all", "--accept-losses");
  assertMatch(accepted, /^accepted the loss of the past of a at /m);
  await world.run("verify", "--all", "--read");
  // The content that the lost record named may exist nowhere else.
  assertEquals(await countContent(world), [2, 2]);
});

Deno.test("adding a target again changes only what is named", async () => {
  await using world = await openAgingCopies();
  await world.start();
  const add = async (...flags: string[]) => {
    const { target } = JSON.parse(
      await world.run("add", "--all", `--to=${world.copies[1]}`, "--json", ...flags),
    );
    return [target.copiesDeletions, target.bytesPerSecond, target.keepMs / DAY];
  };
  await add("--deletions", "--bandwidth=1M", "--keep=1y");
  assertEquals(await add(), [true, 1 << 20, 366]);
  assertEquals(await add("--deletions=false", "--bandwidth=off"), [false, undefined, 366]);
  await add("--keep=forever");
  assertMatch(await world.run("list"), /kept forever/);
  assertMatch(await world.run("expire", "--all"), /nothing to expire/);
  assertMatch(await world.run("status"), /keeps the past forever/);
  const { confirm } = globalThis;
  const answers = [false, true];
  world.stack.defer(() => {
    globalThis.confirm = confirm;
    delete Deno.stdin.isTerminal;
  });
  Deno.stdin.isTerminal = () => true;
  globalThis.confirm = () => answers.shift();
  const shorten = (...flags) => world.run("add", "--all", `--to=${world.copies[1]}`, ...flags);
  await world.until((it) => it.serverTargets[0].past.reachesBackTo, "the start of the past");
  assertNotMatch(await shorten("--keep=1y"), /deletes/);
  await shorten("--keep=forever");
  await world.until((it) => it.serverTargets[0].past.reachesBackTo, "the reach of the past");
  world.clock.advance(3 * DAY);
  await assertRejects(() => shorten("--keep=2d"), Error, "nothing was changed");
  assertMatch(await world.run("status"), /keeps the past forever/);
  assertMatch(await shorten("--keep=2d"), /is kept for 2 days/);
  assertMatch(await shorten("--keep=1h", "--yes"), /is kept for 1 hour[^]*provider can read/);
});

Deno.test("the total of a copy includes a bucket that was excluded later", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await put(world, "/photos/a");
  await world.add();
  await world.settle();
  await world.add("--exclude=photos");
  const isCounted = ({ buckets, past }) =>
    buckets + past.deletedBuckets.length === 0 && past.storedBytes > BYTES;
  await world.until(({ serverTargets }) => serverTargets.every(isCounted), "both totals");
});

Deno.test("a bucket that was deleted while its copy kept no past expires after an answer", async () => {
  await using world = await openAgingCopies();
  await world.start();
  for (const bucket of ["project", "older"]) {
    await world.server.must("PUT", `/${bucket}`);
    await put(world, `/${bucket}/plan`);
  }
  await put(world, "/photos/excluded");
  await world.add("--keep=off");
  await world.settle();
  await world.until(() => existsSync(`${world.mirror}/.index/complete-older.json`), "its time");
  await world.run("remove", "--all");
  for (const path of ["/project/plan", "/project", "/older/plan", "/older"]) {
    await world.server.must("DELETE", path);
  }
  // Release 0.4.0 wrote no record of a bucket's past.
  await Deno.remove(`${world.mirror}/.past/older`, { recursive: true });
  await world.add("--keep=30d", "--exclude=photos");
  const isCounted = ({ past }) =>
    past.deletedBuckets.length === 2 && Math.floor(past.storedBytes / BYTES) === 3;
  await world.until(({ serverTargets }) => serverTargets.every(isCounted), "both totals");
  world.clock.advance(32 * DAY);
  await world.settle("unexplained-removal", "unexplained-removal");
  for (const bucket of ["project", "older"]) {
    assertEquals(await countContent(world, bucket), [1, 1]);
    for (const _copy of world.copies) await acceptRemoval(world, bucket);
    await world.until(async () => (await world.listStored(bucket)).flat().length === 0, bucket);
  }
  assertEquals(await countContent(world), [1, 1]);
});

for (const flags of [[], ["--encrypt"]]) {
  Deno.test(`a bucket's unsent deletions explain only their own objects [${flags}]`, async () => {
    await using world = await openAgingCopies();
    await world.start();
    const { must } = world.server;
    const add = async () => {
      await world.run("add", "--all", `--to=${world.mirror}`);
      await world.run("add", "--all", `--to=${world.copies[1]}`, ...flags);
      await world.settle();
    };
    const buckets = ["/plain", "/versioned", "/partly"];
    for (const bucket of buckets) await must("PUT", bucket);
    for (const bucket of buckets.slice(1)) await must("PUT", `${bucket}?versioning`, VERSIONING);
    const paths = [];
    for (const bucket of [...buckets, ...buckets]) {
      const id = (await put(world, `${bucket}/a`)).headers.get("x-amz-version-id");
      paths.push(`${bucket}/a${id ? `?versionId=${id}` : ""}`);
    }
    await add();
    // Adding an encrypted copy again would need its recovery key.
    const hasUnseen = flags.length === 0;
    if (hasUnseen) {
      await world.run("remove", "--all", `--to=${world.copies[1]}`);
      await must("DELETE", paths.pop()).then(add);
    }
    world.target.faults.add(() => Promise.resolve(errorReply(503, "ServiceUnavailable")));
    for (const path of [...paths, ...buckets]) await must("DELETE", path);
    const untilDeleted = (counts: string) =>
      world.until(
        (it) => it.serverTargets.map(({ past }) => past.deletedBuckets.length).join() === counts,
        `${counts} deleted buckets`,
      );
    await untilDeleted("3,0");
    await world.stop();
    world.target.faults.clear();
    await world.start();
    await untilDeleted("3,3");
    world.clock.advance(32 * DAY);
    if (hasUnseen) {
      await untilDeleted("0,1");
      await acceptRemoval(world, "partly");
    }
    await untilDeleted("0,0");
    await world.settle();
  });
}

Deno.test("an answer covers only the copy that its question named", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.server.must("PUT", "/docs");
  await put(world, "/docs/plan");
  await world.add();
  await world.settle();
  await world.run("remove", "--all");
  for (const path of ["/docs/plan", "/docs"]) await world.server.must("DELETE", path);
  await world.add();
  const isCounted = ({ past }) => past.deletedBuckets.length === 1;
  await world.until(({ serverTargets }) => serverTargets.every(isCounted), "both totals");
  world.clock.advance(32 * DAY);
  const first = await acceptRemoval(world, "docs");
  assertMatch(first, /objects of the deleted bucket docs/);
  const other = first.includes(world.mirror) ? 1 : 0;
  const { problems } = await world.settle("unexplained-removal");
  assert(problems.some((text) => text.includes(`only ${world.copies[other]} `)), problems.join());
  assertEquals((await countContent(world, "docs"))[other], 1);
  await acceptRemoval(world, "docs");
  await untilContent(world, [0, 0], "docs");
});

Deno.test("a folder that zs3 did not write to a mirror is counted, and never expires", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add();
  await world.settle();
  await world.stop();
  await Deno.mkdir(`${world.mirror}/photos-old`);
  await Deno.writeTextFile(`${world.mirror}/photos-old/a`, "a".padEnd(BYTES));
  await world.start();
  const { serverTargets: [{ past }] } = await world.until(
    ({ serverTargets: [{ past }] }) => past.storedBytes >= BYTES,
    "the mirror's total",
  );
  assertEquals([past.deletedBuckets, past.otherBytes], [[], BYTES]);
});

Deno.test("a restore is not verified where the clock was behind after a stop", async () => {
  await using world = await openAgingCopies();
  const { clock } = world;
  const restart = async (wrongMs: number, stopMs: number) => {
    await world.stop();
    clock.wrongMs = wrongMs;
    clock.advance(stopMs);
    await world.start();
    await settle();
  };
  const settle = () => world.settle(...clock.wrongMs < 0 ? ["clock-behind"] : []);
  const write = async (text: string) => {
    await put(world, "/photos/a", text).then(settle);
    clock.advance(HOUR);
    return clock.now() - HOUR / 2;
  };
  await world.start();
  await world.add();
  await world.settle();
  const firstMs = await write("first");
  await restart(-10 * DAY, DAY);
  const misdatedMs = await write("misdated");
  await restart(0, 0);
  const lastMs = await write("last");
  await world.settle();
  for (const from of world.copies) {
    const { output } = await world.tryRestore(from, "photos", misdatedMs);
    assertMatch(output, /not verified[^]*clock was uncertain/);
    for (const [atMs, a] of [[firstMs, "first"], [lastMs, "last"]]) {
      const { output, files } = await world.tryRestore(from, "photos", atMs);
      assertEquals(files, { a });
      assertNotMatch(output, /uncertain/);
    }
  }
});

Deno.test("an overwrite under a clock that is behind is undone, and its key is named", async () => {
  await using world = await openAgingCopies();
  const { clock } = world;
  await world.start();
  for (const key of "ab") await put(world, `/photos/${key}`, "good");
  await world.add();
  await world.settle();
  clock.advance(3 * HOUR);
  const atMs = clock.now() - HOUR / 4;
  for (const wrongMs of [-HOUR, 0]) {
    await world.stop();
    clock.wrongMs = wrongMs;
    await world.start();
    if (wrongMs < 0) await put(world, "/photos/a", "garbage");
    await world.settle(...wrongMs < 0 ? ["clock-behind"] : []);
  }
  for (const from of world.copies) {
    const { output, files } = await world.tryRestore(from, "photos", atMs);
    assertEquals(files, { a: "good", b: "good" });
    assertEquals(output.match(/^\S+(?=: not verified: the server's clock was wrong)/gm), [
      "photos/a",
    ]);
    assertEquals(await world.restore(from, "photos", clock.now()), { a: "garbage", b: "good" });
  }
});

Deno.test("a copy is current only after the reported changes, or as of a time", async () => {
  await using world = await openAgingCopies();
  const { countReports } = FolderWatches.prototype;
  world.stack.defer(() => void (FolderWatches.prototype.countReports = countReports));
  let watches: FolderWatches;
  const readReports = () => watches.countReports("photos");
  FolderWatches.prototype.countReports = function (bucket, prefix) {
    if (bucket === "photos") watches = this;
    return countReports.call(this, bucket, prefix);
  };
  await world.start();
  await world.add();
  const isWatched = ({ state, currentAsOf }) => state === "current" && currentAsOf === undefined;
  using files = new DisposableStack();
  for (const text of ["new", "edited"]) {
    await world.until(({ replication }) => replication.every(isWatched), "the watch");
    // The next listing must not trust this one, and the file stays open, as a log does.
    await world.server.must("GET", "/photos");
    const before = readReports();
    const file = files.use(Deno.openSync(`${world.folder}/a`, { write: true, create: true }));
    file.writeSync(new TextEncoder().encode(text));
    await until(() => readReports() > before, "the watcher's report");
    await world.settle();
    assertEquals(await Deno.readTextFile(`${world.mirror}/photos/a`), text);
  }
  // Many requests pause the watch.
  await world.until(async () => {
    watches.noteChange("photos");
    await world.settle();
    return /^photos: current as of 20/m.test(await world.run("status"));
  }, "the time of the last search");
});

Deno.test("only the changes that a rule covers keep a copy from being current", async () => {
  await using world = await openAgingCopies();
  const { countReports } = FolderWatches.prototype;
  world.stack.defer(() => void (FolderWatches.prototype.countReports = countReports));
  let readReports: (prefix: string) => number;
  FolderWatches.prototype.countReports = function (bucket, prefix) {
    if (bucket === "photos") readReports = (prefix) => countReports.call(this, bucket, prefix);
    return countReports.call(this, bucket, prefix);
  };
  const append = (key: string) =>
    Deno.writeTextFileSync(`${world.folder}/${key}`, "line", { append: true });
  await Deno.mkdir(`${world.folder}/a/b`, { recursive: true });
  for (const key of ["a/log", "a/b/file"]) append(key);
  await world.start();
  await world.run("add", "photos", `--to=${world.mirror}`, "--prefix=a/b/");
  const isWatched = ({ state, currentAsOf }) => state === "current" && currentAsOf === undefined;
  /** Repeats a change until the watcher has reported it for the prefix. */
  const change = async (prefix: string, edit: () => void) => {
    await world.until(({ replication }) => replication.every(isWatched), "the watch");
    const before = readReports(prefix);
    await until(() => (edit(), readReports(prefix) > before), "the watcher's report");
  };
  await change("", () => append("a/log"));
  const coveredReports = readReports("a/b/");
  // The state is briefly "copying" while a search reads the mode of the enclosing folder.
  await until(async () => {
    await change("", () => append("a/log"));
    return (await world.server.status()).replication[0].state === "current";
  }, "a current copy right after an uncovered change");
  assertEquals(readReports("a/b/"), coveredReports);
  await change("a/b/", () => append("a/b/file"));
  await change("a/b/", () => Deno.chmodSync(`${world.folder}/a`, 0o750));
});

Deno.test("the totals follow a move, and count what a mass change holds", async () => {
  await using world = await openAgingCopies();
  await world.start();
  const keys = Array.from({ length: 20 }, (_, at) => `${at}`);
  for (const key of keys) await world.writeFile(`a/${key}`, key.padEnd(BYTES));
  await world.add();
  await world.settle();
  const hasFiles = ({ serverTargets }, field: string, counts: number[]) =>
    world.copies.every((url, at) =>
      Math.floor(serverTargets.find((it) => it.url === url).past[field] / BYTES) === counts[at]
    );
  await world.until((it) => hasFiles(it, "storedBytes", [20, 20]), "the first totals");
  await Deno.rename(`${world.folder}/a`, `${world.folder}/b`);
  await world.notice("a/0");
  await world.until(
    (it) => hasFiles(it, "storedBytes", [20, 40]) && hasFiles(it, "bytes", [0, 20]),
    "the totals after the move",
  );
  for (const key of keys) await put(world, `/photos/b/${key}`);
  await world.settle("mass-change");
  await untilHeld(world, "photos");
  const output = await world.run("add", "--all", `--to=${world.mirror}`, "--keep=off");
  assertMatch(output, /let its past expire again, .*: zs3 replication accept photos/);
  await world.settle("mass-change");
  assertMatch(
    await world.run("status"),
    /keeps no history of replaced or deleted files, but still has \d+ earlier objects of 2/,
  );
  await world.run("accept");
  await world.until(
    async () => /keeps no history of replaced or deleted files$/m.test(await world.run("status")),
    "the expiry",
  );
});

Deno.test("a moved file keeps its old name in a copy until the new one has arrived", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.writeFile("old/file", "content");
  await world.add();
  await world.settle();
  let isRefusing = true;
  world.target.faults.add(async (request, next) =>
    // The history would hold an object whose ordinary copy alone is refused.
    isRefusing && request.method === "PUT" && /new\/file$|\/versions\//.test(request.key)
      ? errorReply(400, "InvalidArgument")
      : await next(request)
  );
  const restore = async () => {
    const { output, files } = await world.tryRestore(world.copies[1], "photos");
    assertMatch(output, /restored 1 file/);
    return files;
  };
  await Deno.rename(`${world.folder}/old`, `${world.folder}/new`);
  await world.notice("old/file");
  await world.until(
    ({ replication }) =>
      replication.every((it) => it.backlog === 0) && replication.some((it) => it.failedObjects > 0),
    "the failure",
  );
  assertEquals(await restore(), { "old/file": "content" });
  isRefusing = false;
  await world.settle();
  assertEquals(await restore(), { "new/file": "content" });
});

Deno.test("verify passes while keys are written and deleted", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add("--deletions");
  await world.settle();
  let isDone = false;
  const change = (key: string, round: number) =>
    round % 3 === 2
      ? world.server.must("DELETE", `/photos/${key}`)
      : world.server.must("PUT", `/photos/${key}`, `${round}`);
  const writing = (async () => {
    for (let round = 0; !isDone; round++) {
      await Promise.all(["a", "b", "c"].map((key, at) => change(key, round + at)));
      // Writers that outpace the copies make each verification wait ten seconds for the queue.
      await until(async () => {
        const { replication } = await world.server.status();
        return isDone || replication.every(({ backlog }) => backlog < 6);
      }, "a short queue");
    }
  })();
  try {
    for (let round = 0; round < 8; round++) await world.run("verify", "--all");
  } finally {
    isDone = true;
    await writing;
  }
});

Deno.test("verify leaves the keys of a slow queue unverified", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add("--deletions");
  for (const key of "ab") await put(world, `/photos/${key}`);
  await world.settle();
  const gate = Promise.withResolvers<void>();
  world.target.faults.add(async (request, next) => {
    if (/PUT|DELETE/.test(request.method) && request.key.includes("photos/")) await gate.promise;
    return await next(request);
  });
  const ticking = setInterval(() => world.clock.advance(1000), 100);
  try {
    await put(world, "/photos/a", "changed");
    await world.server.must("DELETE", "/photos/b");
    const output = await world.run("verify", "--all", `--to=${world.copies[1]}`);
    // The verified item is the saved state of the server.
    assertMatch(output, /^a: not verified[^]*^b: not verified[^]*\(1 verified, 2 not verified/m);
  } finally {
    clearInterval(ticking);
    gate.resolve();
  }
});

Deno.test("--bandwidth limits the verification of a mirror's past", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add();
  await put(world, "/photos/a").then(() => world.settle());
  await world.server.must("DELETE", "/photos/a").then(() => world.settle());
  await world.run("add", "--all", `--to=${world.mirror}`, "--bandwidth=1M");
  await world.settle();
  const { spend } = ReadRateLimiter.prototype;
  world.stack.defer(() => void (ReadRateLimiter.prototype.spend = spend));
  const spent = [];
  ReadRateLimiter.prototype.spend = (bytes) => Promise.resolve(void spent.push(bytes));
  await world.run("verify", "--all", "--read");
  // A drill may read the same state.
  assertEquals(new Set(spent), new Set([BYTES]));
});

const ignore = !await mayMount();
for (const isRemoved of [false, true]) {
  Deno.test(
    `a full mirror can be freed${isRemoved ? " after its removal" : ""}`,
    { ignore },
    async () => {
      await using world = await openAgingCopies();
      const to = `--to=${world.mirror}`;
      await Deno.mkdir(world.mirror);
      world.stack.use(await Mount.at(world.mirror, ["-t", "tmpfs", "-o", "size=96m", "zs3-test"]));
      await world.start();
      await world.run("add", "--all", to);
      const settle = () =>
        world.until(
          (it) => it.serverTargets[0].state === "current" && it.problems.length === 0,
          "a current mirror",
        );
      const write = (text: string) => world.server.must("PUT", "/photos/a", text.padEnd(8 << 20));
      for (const text of "abcd") await write(text).then(settle);
      await world.stop();
      await Deno.writeFile(`${world.mirror}/.filler`, new Uint8Array(96 << 20)).catch(() => {});
      await world.start();
      await write("last");
      await world.until(({ problems }) => /cannot be written/.test(problems), "an alert");
      world.clock.advance(2 * HOUR);
      if (isRemoved) await world.run("remove", "--all");
      // A copy without a past has no earlier states for a drill to read.
      const drill = isRemoved ? { problems: [] } : await drillDuringExpiry(world);
      await world.run("add", "--all", to, isRemoved ? "--keep=off" : "--keep=1h");
      await world.until(() => drill.problems, "a drill during the expiry");
      assertNotMatch(drill.problems.join(), /failed a restore drill/);
      await settle();
      await world.run("verify", "--all", "--read", "--delete-extra");
    },
  );
}

/**
 * Runs a drill after the mirror has deleted its next expired state, and before the key's record
 * says so. Returns an object that then receives the server's problems.
 */
async function drillDuringExpiry(world): Promise<{ problems?: string[] }> {
  const { update } = Drills.prototype;
  const { discard } = MirrorPast.prototype;
  const restore = () => {
    Drills.prototype.update = update;
    MirrorPast.prototype.discard = discard;
  };
  world.stack.defer(restore);
  let runDue;
  Drills.prototype.update = function (active) {
    runDue = () => update.call(this, active);
    return runDue();
  };
  await until(() => runDue !== undefined, "the schedule of the drills");
  const result = {};
  MirrorPast.prototype.discard = async function (saved) {
    restore();
    await discard.call(this, saved);
    await runDue(); // An earlier drill may still be running.
    world.clock.advance(8 * DAY);
    await runDue();
    result.problems = (await world.server.status()).problems;
  };
  return result;
}

Deno.test("an expiry that finds its mirror unplugged stores no new horizon", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.run("add", "--all", `--to=${world.mirror}`, "--keep=1h");
  for (const text of ["first", "second"]) {
    await put(world, "/photos/a", text);
    await world.until((it) => it.serverTargets[0].state === "current", "a current mirror");
  }
  await Deno.rename(world.mirror, `${world.mirror}.away`);
  await world.until(({ problems }) => problems.length > 0, "an alert");
  const { makeRoom } = MirrorDestination.prototype;
  world.stack.defer(() => MirrorDestination.prototype.makeRoom = makeRoom);
  let attempts = 0;
  MirrorDestination.prototype.makeRoom = function (...values) {
    return makeRoom.apply(this, values).finally(() => attempts++);
  };
  const { save } = ProgressWriter.prototype;
  world.stack.defer(() => ProgressWriter.prototype.save = save);
  const horizons = new Set();
  ProgressWriter.prototype.save = function (progress) {
    if (progress.past?.objects > 0) horizons.add(progress.past.horizonMs);
    return save.call(this, progress);
  };
  world.clock.advance(2 * HOUR);
  await world.until(() => attempts >= 3 && horizons.size > 0, "three attempts to expire");
  assertEquals(horizons.size, 1);
});

Deno.test("an expired key is no loss while the newest manifest still lists it", async () => {
  await using world = await openAgingCopies();
  await world.start();
  for (const key of "ab") await put(world, `/photos/${key}`, key);
  await world.add();
  await world.settle();
  world.target.faults.add(async (request, next) =>
    request.method === "PUT" && request.key.includes("/manifest")
      ? errorReply(403, "AccessDenied")
      : await next(request)
  );
  await world.server.must("DELETE", "/photos/a").then(() => world.settle());
  world.clock.advance(32 * DAY);
  await world.until(
    async () => !(await world.listRemote()).some(({ key }) => key.includes("/past/")),
    "the expiry of the record",
  );
  await world.until(({ replication }) => !replication.some(world.clock.isUpkeepDue), "its count");
  assertEquals(await world.restore(world.copies[1], "photos", world.clock.now()), { b: "b" });
});

Deno.test("an expiry that stops after deleting a copy leaves no history behind", async () => {
  await using world = await openAgingCopies();
  await world.start();
  await world.add();
  await put(world, "/photos/a").then(() => world.settle());
  await world.server.must("DELETE", "/photos/a").then(() => world.settle());
  let refusals = 0;
  world.target.faults.add(async (request, next) =>
    request.method === "DELETE" && request.key.includes("/keys/") && ++refusals
      ? errorReply(403, "AccessDenied")
      : await next(request)
  );
  world.clock.advance(32 * DAY);
  await world.until(() => refusals > 0, "a refused deletion");
  await world.stop();
  world.target.faults.clear();
  await world.start();
  const count = async (part: string) =>
    (await world.listRemote()).filter(({ key }) => key.includes(part)).length;
  await world.until(async () => await count("/past/") === 0, "the expiry of the record");
  assertEquals(await count("/keys/"), 0);
});

for (const isStopped of [true, false]) {
  Deno.test(`verify reports a past that was lost ${isStopped ? "in a stop" : "in use"}`, async () => {
    await using world = await openAgingCopies();
    await world.start();
    await world.add();
    for (const text of "ab") await put(world, "/photos/x/file", text).then(() => world.settle());
    await world.run("verify", "--all", "--read");
    if (isStopped) await world.stop();
    await Deno.remove(`${world.mirror}/.past`, { recursive: true });
    using remote = openRemote(world.target.direct, "copy");
    for (const { key } of await world.listRemote()) {
      if (/\/(past|versions|folders)\b/.test(key)) await deleteBytes(remote, key);
    }
    if (isStopped) await world.start();
    const assertLost = async () => {
      for (const to of world.copies) {
        const words = ["verify", "--all", "--read", `--to=${to}`];
        const { code, output } = await world.server.replication(world.target, ...words);
        assertEquals(code, 1, output);
        assertMatch(output, /has lost the manifest of its past/);
      }
    };
    await assertLost();
    // Neither the next manifest nor the next drill hides the loss.
    await put(world, "/photos/other");
    world.clock.advance(8 * DAY);
    await world.settle("drill-failed", "drill-failed");
    await assertLost();
    await world.run("verify", "--all", "--read", "--delete-extra");
    await put(world, "/photos/other", "edited");
    await world.settle();
    await world.run("verify", "--all", "--read");
  });
}

Deno.test("--delete-extra frees a mirror that has filled itself", { ignore }, async () => {
  await using world = await openAgingCopies();
  await Deno.mkdir(world.mirror);
  world.stack.use(await Mount.at(world.mirror, ["-t", "tmpfs", "-o", "size=48m", "zs3-test"]));
  await world.start();
  await world.run("add", "--all", `--to=${world.mirror}`, "--keep=off");
  const settle = () =>
    world.until(
      (it) => it.serverTargets[0].state === "current" && it.problems.length === 0,
      "a current mirror",
    );
  await world.writeFile("old", "old".padEnd(30 << 20)).then(settle);
  await Deno.remove(`${world.folder}/old`);
  for (let index = 0; index < 22; index++) {
    await world.writeFile(`${index}`, `${index}`.padEnd(1 << 20));
  }
  await world.until(({ problems }) => /space|full|cannot be written/.test(problems), "an alert");
  const { output } = await world.server.replication(
    world.target,
    "verify",
    "--all",
    "--delete-extra",
  );
  assertMatch(output, /deleted: old/);
  await settle();
  await world.run("verify", "--all", "--read");
});
