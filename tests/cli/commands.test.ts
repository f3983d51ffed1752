import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { createBuckets } from "../../src/server/buckets.ts";
import {
  type CheckOptions,
  type CheckReport,
  checkStore,
} from "../../src/cli/commands/check_command.ts";
import { CHECK_SAVE_INTERVAL_MS, CheckStateFile } from "../../src/jobs/maintenance/check_state.ts";
import { ReadRateLimiter } from "../../src/base/async/read_rate_limiter.ts";
import { systemClock } from "../../src/base/async/clock.ts";
import type { CheckPoint, CheckSummary, CheckWatch } from "../../src/jobs/maintenance/check.ts";
import { TempDir } from "../support/temp_dir.ts";
import { printIndex } from "../../src/cli/commands/index_command.ts";
import { barText, ProgressBar } from "../../src/base/progress_bar.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { openMemoryStore } from "../support/stores/memory_store.ts";
import { publicPolicy } from "../../src/store/rules/public_policy.ts";
import type { BucketInfo, ObjectInfo, ObjectMeta } from "../../src/store/object_store.ts";
import { systemTimers } from "../../src/base/async/timers.ts";

const META: ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };
const SUMMARY: CheckSummary = {
  kind: "files",
  buckets: 1,
  objects: 2,
  bytes: 3000,
  unreadBytes: 0,
  unrecorded: 0,
};

class FakeScreen {
  text = "";
  readonly #isTerminal: boolean;
  constructor(isTerminal: boolean) {
    this.#isTerminal = isTerminal;
  }
  isTerminal(): boolean {
    return this.#isTerminal;
  }
  writeSync(bytes: Uint8Array): number {
    this.text += new TextDecoder().decode(bytes);
    return bytes.length;
  }
}

interface CheckOutcome {
  readonly code: number;
  readonly screen: string;
  readonly lines: string[];
  readonly reports: CheckReport[];
}

const STATE_PATH = "check.json";

async function check(
  isTerminal: boolean,
  work: (watch: CheckWatch, from: CheckPoint | undefined) => void | Promise<void>,
  options: Partial<CheckOptions> & { readonly summary?: CheckSummary } = {},
): Promise<CheckOutcome> {
  await using temp = await TempDir.make();
  const screen = new FakeScreen(isTerminal);
  const lines: string[] = [];
  const reports: CheckReport[] = [];
  const store = {
    check: async (watch: CheckWatch, from: CheckPoint | undefined) => {
      await work(watch, from);
      return options.summary ?? SUMMARY;
    },
  };
  const code = await checkStore(store, {
    bar: new ProgressBar(screen),
    print: (line) => lines.push(line),
    pace: new ReadRateLimiter(Infinity, systemTimers),
    clock: systemClock,
    state: new CheckStateFile(`${temp.path}/${STATE_PATH}`),
    stop: new AbortController().signal,
    dataDir: "/data",
    isRepair: false,
    isRestart: false,
    isJson: false,
    writeReport: (text) => Promise.resolve(void reports.push(JSON.parse(text))),
    ...options,
  });
  return { code, screen: screen.text, lines, reports };
}

const CHANGED = {
  kind: "changed",
  subject: "b/k",
  what: "the bytes have changed",
  isRepaired: true,
} as const;
const MISSING = {
  kind: "missing",
  subject: "b",
  what: "the folder is gone",
  isRepaired: false,
} as const;

Deno.test("check reports a sound store", async () => {
  const { code, screen, lines, reports } = await check(
    true,
    (watch) => watch.progress(1, 2, "b/k"),
  );
  assertEquals(code, 0);
  assertEquals(lines, [
    "checked 2 objects of 3000 bytes in 1 bucket: no problems (0 verified, 0 not verified, 0 left out, 0 failed)",
  ]);
  assertEquals(screen, "\r[###############---------------]  50% b/k\x1b[K\r\x1b[K");
  const { started, ended, ...report } = reports[0] ?? { started: "", ended: "" };
  assertEquals(started <= ended, true);
  assertEquals(report, {
    format: 1,
    dataDir: "/data",
    isRepair: false,
    isComplete: true,
    isSound: true,
    summary: SUMMARY,
    account: { verified: 0, notVerified: 0, leftOut: 0, failed: 0, items: [] },
    problemCount: 0,
    repairedCount: 0,
    problems: [],
  });
});

Deno.test("check prints, counts and reports problems", async () => {
  const { code, lines, reports } = await check(false, (watch) => {
    watch.problem(CHANGED);
    watch.problem(MISSING);
  });
  assertEquals(code, 1);
  assertEquals(lines, [
    "b/k: the bytes have changed (repaired)",
    "b/k: not verified: nothing proves that the repair restored its data",
    "b: the folder is gone",
    "checked 2 objects of 3000 bytes in 1 bucket, and repaired 1 problem: 1 problem (0 verified, 1 not verified, 0 left out, 1 failed)",
  ]);
  const { isSound, problemCount, repairedCount, problems } = reports[0] ?? {};
  assertEquals({ isSound, problemCount, repairedCount, problems }, {
    isSound: false,
    problemCount: 2,
    repairedCount: 1,
    problems: [CHANGED, MISSING],
  });
});

Deno.test("check --json prints only the report", async () => {
  const { screen, lines, reports } = await check(true, (watch) => {
    watch.progress(1, 2, "b/k");
    watch.problem(MISSING);
  }, { isJson: true });
  assertEquals([screen, JSON.parse(lines.join("\n"))], ["\r\x1b[K", reports[0]]);
});

Deno.test("an interrupted check resumes from its checkpoint", async () => {
  await using temp = await TempDir.make();
  const state = new CheckStateFile(`${temp.path}/state`);
  const stop = new AbortController();
  const point = { place: ["b", "rows", "k"], counts: { objects: 1 } };
  const interrupted = await check(false, async (watch, from) => {
    assertEquals(from, undefined);
    watch.problem(MISSING);
    watch.verified();
    watch.passed(point);
    // The next check finds these again, so they must not be saved.
    watch.verified();
    watch.problem({ ...MISSING, subject: "c" });
    stop.abort();
    await watch.pace(1);
  }, { state, stop: stop.signal });
  assertEquals([interrupted.code, interrupted.lines], [1, [
    "b: the folder is gone",
    "c: the folder is gone",
    "interrupted (so far 2 verified, 0 not verified, 0 left out, 2 failed): the next check resumes here",
  ]]);
  assertEquals(interrupted.reports[0]?.isComplete, false);

  let from: CheckPoint | undefined;
  const note = (_: CheckWatch, given: CheckPoint | undefined) => void (from = given);
  await check(false, note, { state: new CheckStateFile(`${temp.path}/copy`) });
  assertEquals(from, undefined);
  await Deno.copyFile(`${temp.path}/state`, `${temp.path}/copy`);
  const repairing = { state: new CheckStateFile(`${temp.path}/copy`), isRepair: true };
  await check(false, note, repairing);
  assertEquals(from, undefined, "one that repairs doesn't go on with one that doesn't");

  const resumed = await check(false, note, { state });
  assertEquals([from, resumed.code], [point, 1]);
  assertMatch(resumed.lines[0] ?? "", /^resuming the check that began at 2.*Z/);
  assertEquals(resumed.lines.slice(1), [
    "b: the folder is gone",
    "checked 2 objects of 3000 bytes in 1 bucket: 1 problem (1 verified, 0 not verified, 0 left out, 1 failed)",
  ]);
  await check(false, note, { state });
  assertEquals(from, undefined, "what has ended is over");
});

Deno.test("check --restart starts over", async () => {
  await using temp = await TempDir.make();
  const state = new CheckStateFile(`${temp.path}/state`);
  let nowMs = 0;
  const clock = { now: () => nowMs += CHECK_SAVE_INTERVAL_MS };
  const dies = (watch: CheckWatch) => {
    watch.passed({ place: ["b"], counts: {} });
    throw new Error("killed");
  };
  await assertRejects(() => check(false, dies, { state, clock }), Error, "killed");
  const froms: unknown[] = [];
  const note = (_: CheckWatch, from: CheckPoint | undefined) => void froms.push(from?.place);
  await assertRejects(() => check(false, dies, { state, clock }), Error, "killed");
  await check(false, note, { state, isRestart: true });
  await assertRejects(() => check(false, dies, { state, clock }), Error, "killed");
  await check(false, note, { state });
  assertEquals(froms, [undefined, ["b"]]);
});

Deno.test("check ignores an invalid state file", async () => {
  await using temp = await TempDir.make();
  for (const text of ["", "{", '{"format":0,"point":{"place":["b"],"counts":{}}}']) {
    await Deno.writeTextFile(`${temp.path}/state`, text);
    const state = new CheckStateFile(`${temp.path}/state`);
    const { code } = await check(false, (_, from) => assertEquals(from, undefined), { state });
    assertEquals(code, 0);
  }
});

Deno.test("check limits its read rate, and idle time earns no credit", async () => {
  let nowMs = 1000;
  const pace = new ReadRateLimiter(1_000_000, {
    ...systemTimers,
    elapsed: () => nowMs,
    after(ms, callback) {
      nowMs += ms;
      queueMicrotask(callback);
      return () => {};
    },
  });
  const { signal } = new AbortController();
  for (let n = 0; n < 100; n++) await pace.spend(50_000, signal);
  assertEquals(nowMs, 6000);
  nowMs += 60_000;
  for (let n = 0; n < 100; n++) await pace.spend(5_000, signal);
  assertEquals(nowMs, 66_500);
});

Deno.test("check reports blocks and records for a cluster node", async () => {
  const summaries: readonly (readonly [blocksElsewhere: number, line: string])[] = [
    [0, "checked 1 block of 20 bytes and 3 records: no problems"],
    [
      2,
      "checked 1 block of 20 bytes and 3 records, which refer to 2 blocks that this node " +
      "doesn't hold: no problems",
    ],
  ];
  for (const [blocksElsewhere, line] of summaries) {
    const summary = { kind: "content", blocks: 1, bytes: 20, records: 3, blocksElsewhere } as const;
    assertEquals((await check(false, () => {}, { summary })).lines, [
      `${line} (0 verified, 0 not verified, 0 left out, 0 failed)`,
    ]);
  }
});

Deno.test("check draws no progress bar unless stdout is a terminal", async () => {
  const { screen } = await check(false, (watch) => watch.progress(1, 2, "b/k"));
  assertEquals(screen, "");
});

Deno.test("the progress bar stays between 0 and 100%", () => {
  assertEquals(barText({ done: 0, total: 0 }, "x"), `[${"#".repeat(30)}] 100% x`);
  assertEquals(barText({ done: 5, total: 1 }, "x"), `[${"#".repeat(30)}] 100% x`);
  assertEquals(barText({ done: 999, total: 1000 }, "x"), `[${"#".repeat(29)}-]  99% x`);
});

Deno.test("index lists every object of every bucket in byte order, across list pages", async () => {
  const store = await openMemoryStore();
  for (const bucket of ["zoo", "abc"]) {
    await store.createBucket(bucket, { owner: undefined, acl: "private" });
  }
  const body = async function* () {
    yield await Promise.resolve(new TextEncoder().encode("hello"));
  };
  const keys = Array.from({ length: 1001 }, (_, i) => `k${String(i).padStart(5, "0")}`);
  for (const key of keys) {
    await store.put({
      bucket: "abc",
      key,
      body: body(),
      finalize: () => META,
    });
  }
  await store.put({ bucket: "zoo", key: "ä", body: body(), finalize: () => META });
  const lines: string[] = [];
  await printIndex(store, (line) => lines.push(line));
  const md5 = "5d41402abc4b2a76b9719d911017c592";
  assertEquals(lines, [...keys.map((key) => `abc/${key} → ${md5}, 5`), `zoo/ä → ${md5}, 5`]);
});

Deno.test("index prints hashes where they are known", async () => {
  const store = await openMemoryStore();
  await store.createBucket("abc", { owner: undefined, acl: "private" });
  const body = async function* () {
    yield await Promise.resolve(new TextEncoder().encode("hello"));
  };
  for (const key of ["a", "b"]) {
    await store.put({ bucket: "abc", key, body: body(), finalize: () => META });
  }
  const lines: string[] = [];
  const findHash = ({ bucket, key, size }: ObjectInfo) =>
    key === "a" ? `${bucket}-${key}-${size}` : undefined;
  await printIndex(store, (line) => lines.push(line), { findHash });
  assertEquals(lines, ["abc/a → abc-a-5, 5", "abc/b → 5d41402abc4b2a76b9719d911017c592, 5"]);
});

Deno.test("--buckets creates missing buckets and sets the access of existing ones", async () => {
  const store = await openMemoryStore();
  await store.createBucket("old", { owner: "someone", acl: "public-read" });
  const words = ["--buckets=old,new:public", "--acl=reader:r-1:12345678,admin:boss:12345678"];
  await createBuckets(store, parseConfig(words, {}));
  await createBuckets(store, parseConfig(words, {}));
  const isPublic = ({ name, policy }: BucketInfo) => policy === publicPolicy(name);
  const buckets = (await store.listBuckets()).map((bucket) => {
    return [bucket.name, bucket.owner, bucket.acl, isPublic(bucket)];
  });
  assertEquals(buckets, [
    ["new", "boss", "private", true],
    ["old", "someone", "private", false],
  ]);
  await createBuckets(store, parseConfig(["--buckets=new,old:public"], {}));
  assertEquals((await store.listBuckets()).map(isPublic), [false, true]);
  await store.updateBucket("old", { policy: "another" });
  await createBuckets(store, parseConfig(["--buckets=old"], {}));
  assertEquals((await store.findBucket("old"))?.policy, "another");
});

Deno.test("--buckets with :public keeps a custom policy, and says so", async () => {
  const store = await openMemoryStore();
  const notices = [];
  const start = () =>
    createBuckets(store, parseConfig(["--buckets=site:public"], {}), {
      notice: (text) => notices.push(text),
    });
  await start();
  await start();
  assertEquals(notices, []);
  await store.updateBucket("site", { policy: "narrower" });
  await start();
  assertEquals((await store.findBucket("site"))?.policy, "narrower");
  assertMatch(notices.join(), /site keeps its own policy/);
  await store.updateBucket("site", { policy: null });
  await start();
  assertEquals((await store.findBucket("site"))?.policy, publicPolicy("site"));
});
