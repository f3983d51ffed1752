// Tags: soak-only
// Instead, CI runs copies/setting_up/drop_unsent and e2e/packaging/appliance.

/**
 * Follows the manual's page on recorders with five boxes and a center, each under a private
 * systemd. Every seed then takes the boxes through outages, `kill -9`, late clocks and full disks.
 * Three boxes upload their recordings, one writes them as files, and one appends to them.
 * `ZS3_TEST_SEEDS=N` runs the seeds from 1 to N. The last seed has one box on ARM64.
 */

import { dirname } from "node:path";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { printLine } from "../../../src/cli/print.ts";
import { findClockObstacle } from "../../network/host_program.ts";
import { findTool, skipUnlessRequired } from "../../support/clients/tools.ts";
import { mayMount } from "../../support/disks/mount.ts";
import { drawSeed, firstSeeds, seedsToRun } from "../../support/random_work.ts";
import { environmentNumber, SeededRandom } from "../../support/seed.ts";
import { BoxLife, type Camera } from "./recorder/box_life.ts";
import { type Fleet, moveToArm, openFleet } from "./recorder/fleet.ts";

const SEED_COUNT = environmentNumber("ZS3_TEST_SEEDS");
const SEEDS = SEED_COUNT > 0 ? firstSeeds(SEED_COUNT - 1) : seedsToRun([1, 698115976]);
const CAMERAS: readonly Camera[] = ["uploads", "uploads", "uploads", "writes files", "appends"];
const LOG_CHARS_MAX = 4000;
const PROMTOOL = findTool("promtool");
const ARM = findTool("deno-arm64", ["--version"], /aarch64/);
const clockObstacle = findClockObstacle();
if (clockObstacle !== undefined) skipUnlessRequired(clockObstacle);
const ignore = !findTool("systemctl") || !findTool("curl") || !PROMTOOL ||
  clockObstacle !== undefined || !await mayMount();

Deno.test("a fleet of recorders accounts for every recording", { ignore }, async (t) => {
  await using fleet = await openFleet(CAMERAS.length, PROMTOOL.path);
  await t.step("a box can use only its own prefix, and delete nothing", () => checkAccess(fleet));
  await t.step("the center has the times for its alerts", () => checkMetrics(fleet));
  for (const seed of SEEDS) await t.step(`seed ${seed}`, () => runSeed(fleet, seed));

  const seed = SEED_COUNT || environmentNumber("ZS3_TEST_SEED", drawSeed());
  await t.step(`seed ${seed}, ${ARM ? "with one box on" : "without"} ARM64`, async () => {
    const [box] = fleet.boxes;
    if (ARM) await moveToArm(box, dirname(ARM.path));
    await runSeed(fleet, seed);
    const command = "cat /proc/$(systemctl show --value -p MainPID zs3)/cmdline";
    assertEquals((await box.machine.shell(command)).includes("qemu-aarch64"), ARM !== undefined);
  });
});

async function runSeed({ center, boxes }: Fleet, seed: number): Promise<void> {
  const random = new SeededRandom(seed);
  const lives = boxes.map((box, at) =>
    new BoxLife(box, center.api, new SeededRandom(random.below(2 ** 31)), CAMERAS[at])
  );
  const results = await Promise.allSettled(lives.map((life) => life.run()));
  const failures = results.flatMap(({ status, reason }, at) => {
    const { name, machine } = boxes[at];
    const log = Deno.readTextFileSync(`${machine.dir}/log`).slice(-LOG_CHARS_MAX);
    return status === "fulfilled" ? [] : [`${name}: ${reason}`, ...lives[at].story, log];
  });
  // Deno prints the errors of steps only when the whole test has ended.
  if (failures.length > 0) printLine(Deno.stdout, failures.join("\n"));
  assert(failures.length === 0, `${failures[0]}\nreplay with ZS3_TEST_SEED=${seed}`);
  const total = (count) => lives.reduce((sum, life) => sum + count(life), 0);
  printLine(
    Deno.stdout,
    `${total((it) => it.recordings.length)} recordings, ${total((it) => it.lost.size)} lost, ` +
      `${total((it) => it.dropped)} counted as dropped, ${total((it) => it.refused)} refused`,
  );
  assert(total((it) => it.lost.size) > 0, "no box has had to drop anything");
}

async function checkAccess({ boxes: [{ atCenter }] }: Fleet): Promise<void> {
  const requests = [
    ["PUT", "/fleet/box2/000002.mp4"],
    ["PUT", "/fleet/box10/000002.mp4"],
    ["GET", "/fleet/box2/000001.mp4"],
    ["GET", "/fleet?list-type=2"],
    ["DELETE", "/fleet/box1/000001.mp4"],
  ];
  for (const [method, path] of requests) {
    assertEquals((await atCenter.send(method, path)).status, 403, `${method} ${path}`);
  }
}

async function checkMetrics({ center: { machine, api }, boxes }: Fleet): Promise<void> {
  const token = await machine.shell("sed -n s/^ZS3_METRICS_TOKEN=//p /etc/zs3/zs3.env");
  const headers = { authorization: `Bearer ${token}` };
  const text = await (await fetch(`${api.url}/_zs3/metrics`, { headers })).text();
  const names = new Set((await machine.shell("cat fleet_alerts.yml")).match(/zs3_\w+/g));
  assertEquals(names.size, 2);
  for (const name of names) {
    for (const box of boxes) assertMatch(text, new RegExp(`^${name}{.*user="${box.name}"`, "m"));
  }
}
