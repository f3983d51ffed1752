/** Tests the titles and actions of problems, and their form on a terminal and in a pipe. */

import { existsSync, globSync } from "node:fs";
import { relative } from "node:path";
import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { findSpace, findSpaceProblem } from "../../src/base/disk/disk_usage.ts";
import { advise, explainProblem, reportProblems } from "../../src/base/problem.ts";
import { PROBLEM_KINDS } from "../../src/base/problem_kinds.ts";
import { EXACT_STYLE, TERMINAL_STYLE } from "../../src/base/report_style.ts";
import { problemLines } from "../../src/cli/problem_lines.ts";
import { findProblems } from "../../src/cluster/members/problems.ts";
import { reportServerTarget } from "../../src/copies/replication/server/server_report.ts";
import { describeAbsentMirror } from "../../src/copies/replication/targets/absent_mirror.ts";
import { guideHold } from "../../src/copies/replication/targets/hold_guide.ts";
import { unexplainedRemoval } from "../../src/copies/replication/targets/holds.ts";
import { startSource } from "../support/copies/whole_server.ts";
import { sampleProblems } from "../support/sample_problems.ts";
import { TempDir } from "../support/temp_dir.ts";

const SOURCE = `${import.meta.dirname}/../../src`;
const PLACEHOLDER = /(?<![\w$])[A-Z]{3,}(?![\w=])/g;
const samples = (await sampleProblems()).map(explainProblem);
const onTerminal = (problem) => problemLines(reportProblems([problem]), TERMINAL_STYLE);

Deno.test("every kind has a short title, a statement about the data, and a page", () => {
  for (const [kind, { title, safety, page }] of Object.entries(PROBLEM_KINDS)) {
    assertMatch(title, /^[A-Z]\S*( \S+){2,11}$/, kind);
    assert(safety && existsSync(`${SOURCE}/manual/${page}.md`), kind);
  }
});

Deno.test("a terminal shows the title, local times, and each command on its own line", () => {
  for (const problem of samples) {
    const [, first, ...lines] = onTerminal(problem);
    assertEquals(first, `! ${problem.title}`);
    assert(problem.title.split(" ").length <= 12, problem.title);
    const commands = problem.actions.flatMap(({ command }) => command ?? []);
    assertEquals(lines.map((it) => it.trim()).filter((it) => commands.includes(it)), commands);
    const prose = lines.filter((line) => !commands.includes(line.trim())).join("\n");
    assertNotMatch(prose, /\d\.\d{3}Z|undefined|`/);
  }
});

Deno.test("an action has a placeholder only for a value that the operator chooses", () => {
  const found = samples.flatMap(({ kind, actions }) =>
    actions.flatMap(({ command = "" }) =>
      command.match(PLACEHOLDER)?.map((it) => `${kind} ${it}`) ?? []
    )
  );
  assertEquals(found.filter((it) => !/^(target-full|copy-failed) PATH$/.test(it)), []);
});

Deno.test("no producer has a command with an unlisted placeholder", () => {
  const found = globSync("**/*.ts", { cwd: SOURCE }).sort().flatMap((file) => {
    const text = Deno.readTextFileSync(`${SOURCE}/${file}`);
    if (!/import .*\b(advise|Action)\b.*problem\.ts/s.test(text)) return [];
    return [...text.matchAll(/shell`(.*)|command: "(.*)"/g)].flatMap(([, template, plain]) =>
      (template ?? plain).match(PLACEHOLDER)?.map((it) => `${file.replace(/.*[\\/]/, "")} ${it}`) ??
        []
    );
  });
  assertEquals(found, [
    "target_report.ts PATH", // The files that need no copy.
    "missing_keys.ts BUCKET", // Any small bucket, and a new directory.
    "missing_keys.ts NEW",
    "lost_versions.ts BACKUP",
  ]);
});

Deno.test("a mass change has an undo for each burst, until only accepting remains", () => {
  const states = samples.filter(({ kind }) => kind === "mass-change");
  const buttonsOf = ({ actions }) =>
    actions.flatMap(({ button }) => button ? button.objects ?? button.kind : []);
  assertEquals(states.map(buttonsOf), [[100, 102, "accept"], [2, "accept"], ["accept"]]);
  assertMatch(states[2].title, /was undone: only accepting remains$/);
  assert(states.every(({ message }) => /^\d+ objects in photos were overwritten/.test(message)));
});

Deno.test("an undone mass change does not advise accepting while its bucket has another", () => {
  const problem = { kind: "mass-change", subject: "photos" };
  const [undone, open] = [true, false].map((isUndone) => ({
    problem,
    bursts: [{ undoMs: 1, objects: 30, isUndone }],
  }));
  const { title, actions } = guideHold(undone, [undone, open]);
  assertEquals([title, actions.map((it) => it.command)], ["The mass change in photos was undone", [
    undefined,
  ]]);
  const outdated = { ...undone, undo: { isOutdated: true } };
  assertEquals(guideHold(undone, [outdated, undone]).title, title);
});

Deno.test("a pipe gets one sentence for each problem", () => {
  const report = reportProblems(samples);
  assertEquals(problemLines(report, EXACT_STYLE), report.problems.map((text) => `! ${text}`));
});

Deno.test("the texts of a problem follow from its message and actions", () => {
  const actions = advise("Stop it", false, ["To look, run", "ls /a"], ["Then run:", "rm /a/b"]);
  const report = reportProblems([{
    kind: "disk-space",
    subject: "a",
    message: "a is full",
    actions,
  }]);
  const remedy = "Stop it. To look, run: `ls /a`. Then run: rm /a/b";
  const { title, safety, page } = PROBLEM_KINDS["disk-space"];
  const facts = {
    kind: "disk-space",
    subject: "a",
    message: "a is full",
    explanation: "a is full",
  };
  assertEquals(report, {
    problems: [`a is full. ${remedy}`],
    problemDetails: [{ ...facts, title, safety, page, actions, remedy }],
  });
  for (const { kind, actions } of samples) assert(actions.length > 0, kind);
});

Deno.test("a terminal shows a later release's kind, and its text stays text", () => {
  const heading = { title: "Something is new", safety: "Kept", page: "disks" };
  const problem = {
    kind: "new",
    message: "a\x1b[2J\nb is full",
    actions: advise("Act"),
    ...heading,
  };
  assertMatch(
    onTerminal(problem).join("\n"),
    /! Something is new\n.* a\\u001b\[2J\\u000ab is full[^]*To do: +Act/,
  );
});

Deno.test("a new hold is stored with the remedy that a node of 1.0.0-rc.3 prints", () => {
  const { problem } = unexplainedRemoval({ bucket: "photos", url: "/mnt/usb" }, "a.jpg", 1);
  assertMatch(problem.remedy, /^If you need them, .*: zs3 restore photos --list$/);
});

Deno.test("a stored hold without actions keeps its remedy", () => {
  const stored = {
    problem: { kind: "mass-change", subject: "photos", message: "", remedy: "Act" },
  };
  assertEquals(guideHold(stored, [stored]).actions.map((it) => it.command ?? it.label), [
    "Act",
    "zs3 restore photos --list",
    "zs3 replication accept photos --only=mass-change",
  ]);
});

Deno.test("a node that lacks room is named by its address", () => {
  const { message } = samples.find(({ kind }) => kind === "copies-missing");
  assertMatch(message, /10\.0\.0\.3:9000 is waiting for room on the local disk/);
});

Deno.test("a mass change of an earlier release keeps its command and its Undo button", () => {
  const time = "2026-05-01T12:00:00.249Z";
  const command = `zs3 restore photos --at=${time}`;
  const problem = {
    kind: "mass-change",
    subject: "photos",
    message: `1200 objects in photos were overwritten or deleted since ${time}`,
    remedy: `If the mass change was not intended, stop its cause and run: ${command}`,
  };
  const [undo] = guideHold({ problem }, []).actions;
  assertEquals([undo.command, undo.button], [command, {
    kind: "undo",
    bucket: "photos",
    atMs: Date.parse(time),
    objects: 1200,
  }]);
  const remedy = "To keep it, run: zs3 repair a/b --keep=file. Otherwise copy a file over it";
  assertEquals(guideHold({ problem: { ...problem, remedy } }, []).actions[0], { label: remedy });
});

Deno.test("an unplugged mirror has its command on its own line", () => {
  const health = { outage: describeAbsentMirror("/mnt/usb") };
  const [problem] = reportServerTarget({ id: "s", url: "/mnt/usb" }, health, [], []).problemDetails;
  assertEquals(onTerminal(problem).filter((it) => /--take-over/.test(it)).map((it) => it.trim()), [
    "zs3 replication add --all --take-over --to=/mnt/usb",
  ]);
});

Deno.test("a terminal names the disk that is filling up", () => {
  const space = { freeBytes: 9, totalBytes: 10, freeFiles: 4, totalFiles: 99 };
  const problem = findSpaceProblem("the disk", space, 90, "/srv/s3");
  assertMatch(onTerminal(problem).join("\n"), /the disk that holds \/srv\/s3 has used 95%/);
  assertEquals(problem.subject, "the disk");
});

Deno.test("a full disk is named by the absolute path of the data directory", async () => {
  await using temp = await TempDir.make();
  const dataDir = relative(".", temp.path);
  await using server = await startSource({ dataDir, flags: ["--disk-alert=1"] });
  const { problemDetails } = await server.status();
  // A disk that is less than 1% full has no such problem.
  const expected = findSpaceProblem("the disk", findSpace(temp.path), 1, temp.path);
  const nameOf = (problem) => problem?.message.split(/ (?:is|has used) \d+%/)[0];
  assertEquals(
    nameOf(problemDetails.find(({ subject }) => subject === "the disk")),
    nameOf(expected),
  );
});

Deno.test("a step names the command or the setting that it needs", () => {
  const expected = {
    "deletions-dropped": /^ +zs3 replication add --all --to=https:\S+$/m,
    "too-few-nodes": /Start 2 more nodes with/,
    "node-rejects": /ZS3_CLUSTER_SECRET/,
  };
  for (const [kind, pattern] of Object.entries(expected)) {
    assertMatch(onTerminal(samples.find((it) => it.kind === kind)).join("\n"), pattern);
  }
});

Deno.test("a mass change promises no undo where no copy keeps a past", () => {
  const problem = { kind: "mass-change", subject: "photos", message: "", remedy: "" };
  const hold = { problem, bursts: [{ undoMs: 1, objects: 30 }], reportedMs: 2 };
  const { safety, actions } = guideHold(hold, [hold]);
  assertMatch(safety, /may be lost/);
  assertMatch(actions[1].label, /^Only if the bucket keeps versions/);
});

Deno.test("an unreachable node promises no re-replication that cannot happen", () => {
  const safetyOf = (reports, terms) =>
    findProblems(
      reports.map((report, at) => ({ address: `a:${at}`, silentMs: 90_000, report })),
      { goneAfterMs: 600_000, nowMs: 0, ownAddress: "a:0", diskAlertPercent: 100, ...terms },
    ).map(explainProblem).find(({ kind }) => kind === "node-unreachable").safety;
  assertMatch(safetyOf([{}, {}, undefined], { replicas: 3 }), /fewer replicas/);
  assertMatch(
    safetyOf([{}, undefined, undefined], { replicas: 3, needsMajority: true }),
    /nothing is re-replicated/,
  );
});
