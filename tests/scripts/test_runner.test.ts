/** Tests how the runner selects, orders and times the test files. */

import { assert, assertEquals } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { splitTime } from "../../scripts/test_runner/recorded_times.ts";
import { findShare } from "../../scripts/test_runner/time_shares.ts";
import { chooseGroup, groupOf, GROUPS, SOURCES } from "../groups.ts";
import { planProcesses, TIERS } from "../tiers.ts";

const TESTS = new URL("..", import.meta.url);
const FILES = readdirSync(TESTS, { recursive: true, encoding: "utf8" })
  .map((file) => file.replaceAll("\\", "/")).filter((file) => file.endsWith(".test.ts"));

Deno.test("every prefix of a group selects a file that CI runs", () => {
  for (const [group, prefixes] of Object.entries(GROUPS)) {
    for (const prefix of prefixes) {
      const isSelected = (file) =>
        file.startsWith(prefix) && groupOf(file) === group && TIERS.all.includes(file);
      assert(FILES.some(isSelected), `${prefix} of ${group} selects nothing`);
    }
  }
});

Deno.test("the tier all has the quick tier, and every file that it lacks is in the soak tier", () => {
  const others = FILES.filter((file) => !TIERS.all.includes(file));
  assertEquals(others.filter((file) => TIERS.quick.includes(file)), []);
  assertEquals(others.filter((file) => !TIERS.soak.includes(file)), []);
});

Deno.test("the list for Windows and macOS names files of the tier all", () => {
  const list = Deno.readTextFileSync(new URL("../.ci/platform_tests.txt", TESTS));
  for (const path of list.trim().split(/\s+/)) {
    assert(TIERS.all.includes(path.replace(/^tests\//, "")), path);
  }
});

Deno.test("the changed paths choose the extra group, and otherwise all groups take turns", () => {
  const others = Object.keys(GROUPS).slice(1);
  const choices = (...paths) => [...new Set(others.map((_, turn) => chooseGroup(paths, turn)))];
  assertEquals(choices("src/console/a.ts", "README.md", "tests/store/a.test.ts"), ["browsers"]);
  assertEquals(choices("src/console/a.ts", "src/cluster/a.ts", "tests/network/a.ts"), ["clusters"]);
  assertEquals([choices(), choices("src/store/store.ts")], [others, others]);
  for (const [group, paths] of Object.entries(SOURCES)) {
    for (const path of paths) {
      assert(existsSync(new URL(`../${path}`, TESTS)), path);
      assertEquals(choices(path), [group]);
    }
  }
});

Deno.test("a file with an exhaustive variant is in the soak tier", () => {
  const hasVariant = (file) =>
    /\bIS_EXHAUSTIVE\b|_EXHAUSTIVE"|\/random_work\.ts"/
      .test(Deno.readTextFileSync(new URL(file, TESTS)));
  const others = FILES.filter((file) => !import.meta.url.endsWith(file));
  assertEquals(others.filter((file) => hasVariant(file) && !TIERS.soak.includes(file)), []);
});

Deno.test("the longest processes start first, and a long file shares its process with no other", () => {
  const [fuzz, kill, stalls] = ["fuzz", "kill", "stalls"].map((name) => `faults/${name}.test.ts`);
  const plan = (times) => planProcesses([fuzz, kill, stalls], TIERS.all, times);
  assertEquals(plan({ [fuzz]: 5, [kill]: 5, [stalls]: 100 }), [[stalls], [fuzz, kill]]);
  assertEquals(plan({}), [[fuzz, kill, stalls]]);
});

Deno.test("a slow file does not join the process of its folder's quick files", () => {
  const files = FILES.filter((file) => file.startsWith("copies/checking/"));
  const [quick] = planProcesses(files.filter(TIERS.quick.includes), TIERS.quick, {});
  assert(planProcesses(files, TIERS.all, {}).some((batch) => batch.join() === quick.join()));
});

Deno.test("the files of a process share the time in which it loaded them", () => {
  assertEquals(splitTime(["a", "b"], [2, 5], 10), { a: 4, b: 6 });
  assertEquals(splitTime(["a"], [], 10), { a: 10 });
});

Deno.test("a short soak gives equal shares, and starts no file that could not finish", () => {
  assertEquals([findShare(630, 10).seconds, findShare(570, 9).seconds], [60, 60]);
  assertEquals(findShare(100, 50).seconds, 15);
  assertEquals(findShare(40, 1), undefined);
});

Deno.test("a file that overruns its share by 15 minutes fails, unless the soak ends first", () => {
  assertEquals(findShare(1830, 30), { seconds: 60, timeoutSeconds: 960, mayBeCutShort: false });
  assertEquals(findShare(630, 10), { seconds: 60, timeoutSeconds: 630, mayBeCutShort: true });
});
