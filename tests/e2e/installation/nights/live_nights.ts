/**
 * A script that takes one installation through its nights, and prints each `Incident` as JSON. The
 * server, its off-site target and the commands share this process and a simulated clock, so a night
 * costs no start-up. The script is also copied into earlier releases, so it imports little.
 */

import { globSync, readFileSync } from "node:fs";
import { backup } from "../../../../src/cli/commands/backup_command.ts";
import { runReplicationCommand } from "../../../../src/cli/commands/replication_command.ts";
import { printOut } from "../../../../src/cli/print.ts";
import { Drills } from "../../../../src/copies/replication/verify/drills.ts";
import { parseConfig } from "../../../../src/server/config/config.ts";
import { lineLog } from "../../../../src/server/log/log.ts";
import { createServerLog } from "../../../../src/server/log/server_log.ts";
import { startServer } from "../../../../src/server/start_server.ts";
import { simulateClock } from "../../../support/simulated_clock.ts";
import { until } from "../../../support/until.ts";
import { NIGHTS, RECOVERABLE_UNTIL, WORKLOADS } from "./workloads.ts";
import { letCopiesRun } from "../../../support/copies/held_copies.ts";
import { findWrongFiles, listPaths } from "../outcome.ts";
import { CREDENTIALS, readStatus, send } from "../requests.ts";

export interface Plan {
  readonly paths: Record<"photos" | "backup" | "mirror" | "offSite", string>;
  readonly backupWords: readonly string[];
  readonly workload: keyof typeof WORKLOADS;
  readonly dataBytes: number;
  readonly nights: number;
  /** The options of both copies. */
  readonly copyFlags: readonly string[];
}

/** A failure, an alarm, or a printed line other than the summary of a flawless job. */
export interface Incident {
  readonly night: number;
  readonly text: string;
  /** Whether a job has failed, which ends the run. */
  readonly isFailure: boolean;
}

const DAY_MS = 86_400_000;
/** The machine's settings, and the credentials of the off-site target. */
const ENVIRONMENT = {
  ...Deno.env.toObject(),
  ZS3_REMOTE_ACCESS_KEY: CREDENTIALS.accessKeyId,
  ZS3_REMOTE_SECRET_KEY: CREDENTIALS.secretAccessKey,
};

const { paths, backupWords, workload, dataBytes, nights, copyFlags }: Plan = JSON.parse(
  Deno.args[0],
);
/** The acknowledged content of the bucket `jobs`. */
const stored = new Map<string, Uint8Array>();
const originals = new Map<string, Uint8Array>();
let backupJob = [...backupWords];
let night = 0;
let uploads = 0;

// The calendar ends before today, because a backup expires nothing after its catalog's real time.
const clock = simulateClock();
clock.wrongMs = -(NIGHTS + 1) * DAY_MS;
const startMs = clock.now();
const drills = countDrills();
letCopiesRun(); // An ordinary installation copies while its jobs write.
const offSite = await start(
  ["--port=0", `--data-dir=${paths.offSite}`, "--buckets=copy"],
  () => {},
);
const server = await start([], (line) => {
  report(`the server logged: ${line}`);
});
for (const to of [paths.mirror, `${offSite.url}/copy`]) {
  await run("replication", "add", "--all", `--to=${to}`, ...copyFlags);
}
await settle();
while (night < nights) {
  await until(() => drills.running === 0, "the restore drills");
  clock.advance(startMs + ++night * DAY_MS - clock.now());
  await changeData();
  await settle();
  await backUp();
  const { problemDetails } = await readStatus(server.url);
  for (const { kind, message } of problemDetails) report(`alarm ${kind}: ${message}`);
}
await run("replication", "verify", "--all", "--read");
Deno.exit(0);

function report(text: string, isFailure = false): void {
  printOut(JSON.stringify({ night, text, isFailure } satisfies Incident));
}

function fail(text: string): never {
  report(text, true);
  Deno.exit(0);
}

/** Counts the drills in progress, whose signed requests would not survive a skipped day. */
function countDrills(): { readonly running: number } {
  const { update } = Drills.prototype;
  const drills = { running: 0 };
  Drills.prototype.update = function (active) {
    drills.running++;
    return update.call(this, active).finally(() => drills.running--);
  };
  return drills;
}

function start(flags: readonly string[], onLine: (line: string) => void) {
  const config = parseConfig(
    ["--console-port=off", "--threads=1", "--log-level=error", ...flags],
    ENVIRONMENT,
  );
  return startServer(config, { log: createServerLog(config, onLine) });
}

/** Runs a command that must succeed, and returns its lines. */
async function run(...words: string[]): Promise<string[]> {
  const { code, lines } = await tryToRun(words);
  return code === 0 ? lines : fail(`${words[0]} failed: ${lines.join("\n")}`);
}

async function tryToRun(words: string[]) {
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const config = parseConfig(words, ENVIRONMENT);
  const log = lineLog("text", print);
  const running = words[0] === "backup"
    ? backup(config, log, print)
    : runReplicationCommand({ config, log, print });
  return { code: await running.catch((error) => print(String(error))), lines };
}

async function changeData(): Promise<void> {
  for (const [key, share] of WORKLOADS[workload](night)) {
    const body = share ? new Uint8Array(Math.floor(share * dataBytes)).fill(++uploads) : undefined;
    const { code, text } = await send(server.url, body ? "PUT" : "DELETE", `jobs/${key}`, {}, body);
    if (code >= 300) fail(`the server refused ${key}: ${/<Code>(\w+)/.exec(text)?.[1]}`);
    if (body && night === 1) originals.set(key, body);
    if (body) stored.set(key, body);
    else stored.delete(key);
  }
}

/** If the backup does not fit, the owner changes the job to the first command that it prints. */
async function backUp(): Promise<void> {
  let { code, lines } = await tryToRun(backupJob);
  if (code !== 0) {
    const [, command] = /^ {2}zs3 (backup .*)/m.exec(lines.join("\n")) ??
      fail(`backup failed: ${lines.join("\n")}`);
    backupJob = command.split(" ");
    const choices = backupJob.slice(1).filter((word) => !/^--(data-dir|to)=/.test(word));
    report(`backup advised: ${choices.join(" ")}`);
    lines = await run(...backupJob);
  }
  if (backupJob.includes("--link")) lines = lines.filter((line) => !/not verified/.test(line));
  for (const line of lines) if (!/: no problems \(/.test(line)) report(`backup printed: ${line}`);
  if (!hasAllData(paths.backup)) fail("the backup differs from the server");
  if (night === 1 || night > (RECOVERABLE_UNTIL[workload] ?? 0)) return;
  for (const [key, body] of originals) {
    const kept = globSync(`${paths.backup}/.missing/*/jobs/${key}`);
    if (!kept.some((it) => readFileSync(it).equals(body))) fail(`the original ${key} is lost`);
  }
}

/** Waits until both copies are current, and have done their daily upkeep. */
async function settle(): Promise<void> {
  let status;
  await until(async () => {
    clock.advance(2000);
    const { serverTargets = [], replication = [] } = status = await readStatus(server.url);
    return serverTargets.filter(({ state }) => state === "current").length === 2 &&
      !replication.some(clock.isUpkeepDue) && hasAllData(paths.mirror);
  }, () => `the copies in night ${night}: ${JSON.stringify(status)}`);
}

function hasAllData(root: string): boolean {
  // A served folder also has zs3's temporary directory.
  const count = (folder: string) => listPaths(folder, (name) => /^\w/.test(name)).length;
  return count(`${root}/photos`) === count(paths.photos) && count(`${root}/jobs`) === stored.size &&
    findWrongFiles(`${root}/jobs`, stored).size === 0;
}
