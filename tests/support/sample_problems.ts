/** Makes problems of many kinds with their real producers. */

import { findDatabaseDamage } from "../../src/base/disk/database_damage.ts";
import { findDiskProblems } from "../../src/base/disk/disk_status.ts";
import { findSpaceProblem } from "../../src/base/disk/disk_usage.ts";
import { noteDataDir, Outages } from "../../src/base/disk/outages.ts";
import { NO_RESPONSE } from "../../src/base/disk/disk.ts";
import { DAY_MS } from "../../src/base/quantities.ts";
import { findProblems } from "../../src/cluster/members/problems.ts";
import { findWrongClocks } from "../../src/cluster/members/wrong_clocks.ts";
import { holdProblem } from "../../src/cluster/postgres/index/holds.ts";
import { listIncompleteProblems } from "../../src/copies/replication/mirror/incomplete_buckets.ts";
import { reportServerTarget } from "../../src/copies/replication/server/server_report.ts";
import { reportLostTarget, reportTarget } from "../../src/copies/replication/sync/target_report.ts";
import { Holds, unexplainedRemoval } from "../../src/copies/replication/targets/holds.ts";
import {
  countChanges,
  detectMassChange,
  findMassChange,
} from "../../src/copies/replication/targets/mass_change.ts";
import { listRestoreProblems } from "../../src/copies/restore_job.ts";
import { systemTimers } from "../../src/base/async/timers.ts";
import { listCertificateProblems } from "../../src/server/ports/certificate_expiry.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import {
  CHECK_FORMAT,
  CheckStateFile,
  checkStatePath,
  findUnrepairedProblems,
} from "../../src/jobs/maintenance/check_state.ts";
import { TempDir } from "./temp_dir.ts";

const NOW_MS = Date.parse("2026-05-01T12:00:00.250Z");
const URL = "https://s3.example.com/backup";

export async function sampleProblems() {
  return [...diskProblems(), ...copyProblems(), ...clusterProblems(), ...await storeProblems()];
}

function diskProblems() {
  const outages = new Outages({});
  noteDataDir(outages, "/srv/s3")(true);
  const certificate = (from, until) => ({
    name: "the certificate",
    fromMs: NOW_MS + from * DAY_MS,
    untilMs: NOW_MS + until * DAY_MS,
  });
  const chain = [[NaN, NaN], [1, 90], [-80, 9], [-90, -1]].map((it) => certificate(...it));
  return [
    ...outages.list(),
    findSpaceProblem("the disk", undefined, 90),
    findSpaceProblem("the disk", { freeBytes: 4e10, totalBytes: 1e12 }, 90),
    findSpaceProblem(
      "the disk",
      { freeBytes: 9, totalBytes: 10, freeFiles: 4, totalFiles: 99 },
      90,
    ),
    ...findDiskProblems("10.0.0.1:9000", [
      { path: "/mnt/a", state: "failed", outage: "it is not mounted" },
      { path: "/mnt/b", state: "failed", outage: `it ${NO_RESPONSE}` },
    ], 90),
    findDatabaseDamage("/srv/s3", () => true),
    ...listCertificateProblems(chain, NOW_MS),
    ...listRestoreProblems([{
      id: "1",
      bucket: "photos",
      state: "interrupted",
      startedMs: NOW_MS,
      changedFiles: 7,
    }]),
  ];
}

function copyProblems() {
  const rules = [{ prefix: "", isEnabled: true }];
  const target = { id: "1", url: URL, rules, keepMs: DAY_MS, changedMs: 0, serverTargetId: "s" };
  const report = (progress, backlog = {}, bucket = "photos") =>
    reportTarget(bucket, target, { failures: [], lostDeletions: 0, comparedMs: 1, ...progress }, {
      waiting: 0,
      lagMs: 0,
      ...backlog,
    });
  const past = { keepMs: DAY_MS, bytes: 5e9, objects: 9, sinceMs: NOW_MS };
  const down = { outage: "the connection was refused" };
  const many = [..."abcdefg"].map((name) => report(down, {}, `bucket-${name}`));
  return [
    ...[
      report(down, { waiting: 12 }),
      report({ isBehind: true }),
      report({}, { doubt: "the target has not been probed recently" }),
      report({}, { waiting: 300, lagMs: 7_200_000, isOverdue: true }),
      report({ comparison: { error: "the listing was refused with AccessDenied" } }),
      report({ past, failures: [{ key: "a.jpg", reason: "QuotaExceeded", isFull: true }] }),
      report({ past: { ...past, error: "AccessDenied", hasTooManyFolders: true } }),
      report({ lostDeletions: 3 }),
      reportLostTarget({ bucket: "photos", id: "1", url: URL }),
    ].flatMap(({ problemDetails }) => problemDetails),
    reportServerTarget({ id: "s", url: URL }, { mayWrite: true }, many, []).problemDetails.at(-1),
  ];
}

function clusterProblems() {
  const terms = {
    replicas: 3,
    goneAfterMs: 600_000,
    nowMs: NOW_MS,
    ownAddress: "10.0.0.1:9000",
    diskAlertPercent: 100,
  };
  const node = (at, report, more = {}) => ({
    address: `10.0.0.${at}:9000`,
    silentMs: 90_000,
    report,
    ...more,
  });
  const withThird = (...third) =>
    findProblems([node(1, { version: "1.0.0" }), node(2, {}), node(3, ...third)], terms);
  return [
    ...withThird(undefined),
    ...withThird(undefined, { rejection: "10.0.0.3:9000 has another cluster secret" }),
    ...[
      { outage: "its disk is read-only" },
      { isFull: true },
      { damagedObjects: ["photos/a.jpg"] },
      { blocksLeft: 40 },
      { brokenLinks: ["10.0.0.2:9000"] },
      { lostBlocks: 2 },
      { underReplicatedBlocks: 5, repairWaits: ["room on the local disk"] },
      { isScanning: true },
      { version: "1.0.1" },
    ].flatMap((report) => withThird(report)),
    ...findProblems([node(1, {})], terms),
    ...findWrongClocks([0, 0, 3_600_000].map((ms, at) => node(at + 1, { nowMs: NOW_MS + ms }))),
    ...["database-rolled-back", "cluster-unconfirmed", "commits-unverified"].map((kind) =>
      holdProblem({ kind, subject: "", pausesJobs: kind !== "commits-unverified" }, "10.0.0.1:9000")
    ),
    holdProblem({ kind: "import-unfinished", subject: "zs3 import --from=/old" }, "10.0.0.1:9000"),
  ];
}

async function storeProblems() {
  await using temp = await TempDir.make();
  const dataDir = temp.path;
  await using store = await openFileStore({ dataDir, durability: "relaxed", onFault() {} });
  for (const name of ["photos", "music"]) await store.createBucket(name, { acl: "private" });
  const counts = { periods: [], found: [] };
  for (const [length, timeMs] of [[2, NOW_MS], [100, NOW_MS + 120_000]]) {
    countChanges(counts, Array.from({ length }, () => ({ kind: "delete", timeMs, replacedMs: 1 })));
    await detectMassChange(store, "photos", counts, timeMs);
  }
  const holds = new Holds({ store, timers: systemTimers, isOwn: () => true });
  await holds.report(findMassChange("photos", counts), true);
  const problems = holds.listProblems();
  const times = holds.listBursts("photos")[0].map(({ undoMs }) => undoMs);
  for (const undone of [times.slice(1), times]) {
    await holds.recordUndone("photos", undone, NOW_MS + 180_000);
    await holds.read();
    problems.push(...holds.listProblems());
  }
  await holds.confirm(unexplainedRemoval({ bucket: "music", url: URL }, "a.mp3", NOW_MS));
  await Deno.mkdir(`${dataDir}/.replaced/journal`, { recursive: true });
  await Deno.mkdir(`${dataDir}/No Bucket`);
  for (
    const name of [".replaced/journal/1", ".replaced/journal/1.json", ".index/incomplete-music"]
  ) {
    await Deno.writeTextFile(`${dataDir}/${name}`, "");
  }
  new CheckStateFile(checkStatePath(dataDir)).save({
    format: CHECK_FORMAT,
    endedMs: NOW_MS,
    problemCount: 1,
    repairedCount: 0,
    problems: [{ subject: "photos/a.jpg", what: "its file cannot be read" }],
  });
  await Deno.remove(`${dataDir}/music`, { recursive: true });
  return [
    ...problems,
    holds.listProblems().at(-1),
    findUnrepairedProblems(dataDir),
    ...listIncompleteProblems(dataDir),
    ...await store.index.listProblems(),
  ];
}
