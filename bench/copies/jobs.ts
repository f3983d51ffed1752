/** The jobs on a served folder that has a copy. Each verifies the files that it has produced. */

import { KiB, LIMITS } from "../../src/base/limits.ts";
import { clientOf } from "../harness/client.ts";
import { Connection } from "../harness/connection.ts";
import { delay } from "../harness/delay.ts";
import { makeBody } from "../harness/objects.ts";
import { type Payload, toPayload } from "../harness/requests.ts";
import type { Sample } from "../harness/results.ts";
import { BUCKET } from "../harness/subject.ts";
import { untilCurrent } from "../replication/setup.ts";
import { readReach, undoDeletion } from "./console_undo.ts";
import { type Hashes, requireFiles } from "./files.ts";
import { measureWork } from "./measure_work.ts";
import type { Setup } from "./setup.ts";

export interface Job {
  readonly name: string;
  readonly title: string;
  /** The job of restic that corresponds to this one. */
  readonly restic?: "backup" | "restore";
  /** Brings the setup into the state that the job needs, and measures the job. */
  run(session: Session): Promise<Sample>;
}

/** A setup, and what the earlier jobs have done to it. */
interface Session {
  readonly setup: Setup;
  hasCopy: boolean;
  /** The deletion of all files, unless it has been undone. */
  deletion: Deletion | undefined;
}

interface Deletion {
  /** The server's time just before the deletion. */
  readonly beforeMs: number;
  readonly sample: Sample;
}

/** In this order, all jobs together need only one more deletion than the measured one. */
export const JOBS: readonly Job[] = [
  { name: "copy", title: "first copy", restic: "backup", run: copy },
  { name: "restore-all", title: "`restore --all`", restic: "restore", run: restoreAll },
  { name: "delete", title: "DeleteObjects", run: async (it) => (await deleteAll(it)).sample },
  { name: "restore-to", title: "`restore --to`", restic: "restore", run: restoreTo },
  { name: "undo", title: "`restore --at`", run: (session) => undo(session, undoByCommand) },
  { name: "console", title: "the console's Undo", run: (session) => undo(session, undoByConsole) },
  { name: "upload", title: "uploads of 8 KiB", run: upload },
];

const UPLOAD_BYTES = 8 * KiB;
const UPLOAD_CONNECTIONS = 4;
const FILES_PER_UPLOAD = 5;
const UPLOADS_PER_FOLDER = 100;
/** Separates the time to restore from the changes before and after it by a whole second. */
const GAP_MS = 1_100;

/** Runs jobs in the order of JOBS, and yields their samples. */
export async function* runJobs(setup: Setup, jobs: readonly Job[]): AsyncGenerator<[Job, Sample]> {
  const session: Session = { setup, hasCopy: false, deletion: undefined };
  for (const job of jobs) {
    if (!session.hasCopy && job.run !== copy) await addCopy(session);
    yield [job, await job.run(session)];
  }
}

async function copy(session: Session): Promise<Sample> {
  const { server, original, requireCopied } = session.setup;
  const sample = await measureWork(original.size, server, () => addCopy(session));
  await requireCopied(original);
  return sample;
}

async function addCopy(session: Session): Promise<void> {
  await session.setup.addCopy();
  await untilCurrent(session.setup.server);
  session.hasCopy = true;
}

async function restoreAll({ setup }: Session): Promise<Sample> {
  let dir = "";
  const restore = async () => dir = await setup.restoreServer();
  const sample = await measureWork(setup.original.size, undefined, restore);
  requireFiles(dir, setup.original);
  return sample;
}

/** Deletes all files, unless an earlier job has done so. */
async function deleteAll(session: Session): Promise<Deletion> {
  if (session.deletion !== undefined) return session.deletion;
  const { server, original } = session.setup;
  await delay(GAP_MS);
  const { nowMs: beforeMs } = await readReach(server);
  await delay(GAP_MS);
  const objects = [...original.keys()].map((key) => `<Object><Key>${key}</Key></Object>`);
  const send = clientOf(server);
  const sample = await measureChange(session.setup, original.size, new Map(), async () => {
    for (let at = 0; at < objects.length; at += LIMITS.deleteKeysMax) {
      const batch = objects.slice(at, at + LIMITS.deleteKeysMax).join("");
      await send("POST", `/${BUCKET}?delete`, `<Delete>${batch}</Delete>`);
    }
  });
  session.deletion = { beforeMs, sample };
  return session.deletion;
}

/** Restores deleted files, so that their bytes cannot come from the served folder's own. */
async function restoreTo(session: Session): Promise<Sample> {
  const { server, original, command, newPath } = session.setup;
  const { beforeMs } = await deleteAll(session);
  const dir = newPath();
  const restore = () => command("restore", BUCKET, atFlag(beforeMs), `--to=${dir}`, "--yes");
  const sample = await measureWork(original.size, server, restore);
  requireFiles(dir, original);
  return sample;
}

async function undo(
  session: Session,
  restore: (setup: Setup, atMs: number) => Promise<unknown>,
): Promise<Sample> {
  const { setup } = session;
  const { beforeMs } = await deleteAll(session);
  session.deletion = undefined;
  const { original } = setup;
  return await measureChange(setup, original.size, original, () => restore(setup, beforeMs));
}

function undoByCommand({ command }: Setup, atMs: number): Promise<unknown> {
  return command("restore", BUCKET, atFlag(atMs), "--yes");
}

function undoByConsole({ server, original }: Setup, atMs: number): Promise<void> {
  return undoDeletion(server, [...original.keys()], atMs);
}

async function upload({ setup, deletion }: Session): Promise<Sample> {
  const count = Math.ceil(setup.original.size / FILES_PER_UPLOAD);
  const uploads = Array.from({ length: count }, (_, at): [string, Payload] => [
    `uploads/${Math.floor(at / UPLOADS_PER_FOLDER)}/${at}.bin`,
    toPayload(makeBody(UPLOAD_BYTES)),
  ]);
  const expected = new Map(deletion === undefined ? setup.original : []);
  for (const [key, { sha256 }] of uploads) expected.set(key, sha256);
  const queue = uploads.values();
  const sendQueued = async (): Promise<void> => {
    using connection = await Connection.open(setup.server);
    for (const [key, payload] of queue) {
      await connection.ask({ method: "PUT", path: `/${BUCKET}/${key}`, payload });
    }
  };
  const sendAll = () => Promise.all(Array.from({ length: UPLOAD_CONNECTIONS }, sendQueued));
  return await measureChange(setup, count, expected, sendAll);
}

/** Measures a change of `files` files until the copy has followed, and verifies both places. */
async function measureChange(
  { server, folder, requireCopied }: Setup,
  files: number,
  expected: Hashes,
  change: () => Promise<unknown>,
): Promise<Sample> {
  const sample = await measureWork(files, server, () => change().then(() => untilCurrent(server)));
  requireFiles(folder, expected);
  await requireCopied(expected);
  return sample;
}

function atFlag(timeMs: number): string {
  return `--at=${new Date(timeMs).toISOString()}`;
}
