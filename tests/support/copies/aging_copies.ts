/** A server with a served folder, a mirror and a copy on S3, all on a simulated clock. */

import { assertEquals } from "@std/assert";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { startProviderMock } from "./provider_mock.ts";
import { errorReply } from "./provider_quirks.ts";
import { createRemoteBucket, openRemote, remoteCredentials } from "./remote_targets.ts";
import { runInProcess } from "../programs/run_in_process.ts";
import { simulateClock } from "../simulated_clock.ts";
import { TempDir } from "../temp_dir.ts";
import { until } from "../until.ts";
import { ADMIN, startSource } from "./whole_server.ts";
import { letCopiesRun } from "./held_copies.ts";

export const MINUTE = 60_000;
export const HOUR = 3_600_000;
export const DAY = 86_400_000;

export async function openAgingCopies() {
  const stack = new AsyncDisposableStack();
  stack.use(letCopiesRun()); // A held copy would seem to lag by all the time that a test skips.
  const clock = stack.use(simulateClock());
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const [dataDir, mirror, folder] = ["data", "mirror", "folder"].map((name) => `${path}/${name}`);
  await Deno.mkdir(folder);
  const world = {
    clock,
    target,
    dataDir,
    mirror,
    folder,
    stack,
    server: undefined,
    copies: [mirror, `${target.url}/copy`],
    async start(...flags: string[]) {
      world.server = await startSource({ dataDir, flags, buckets: [`photos:dir=${folder}`] });
    },
    async stop() {
      await world.server?.[Symbol.asyncDispose]();
      world.server = undefined;
    },
    async run(...words: string[]): Promise<string> {
      const { code, output } = await world.server.replication(target, ...words);
      if (words[0] === "verify") assertEquals(code, 0, output);
      return output;
    },
    async add(...flags: string[]) {
      for (const to of world.copies) await world.run("add", "--all", `--to=${to}`, ...flags);
    },
    async writeFile(key: string, text: string) {
      await Deno.mkdir(dirname(`${folder}/${key}`), { recursive: true });
      Deno.writeTextFileSync(`${path}/draft`, text);
      Deno.utimeSync(`${path}/draft`, new Date(), new Date());
      Deno.renameSync(`${path}/draft`, `${folder}/${key}`);
      await world.notice(key);
    },
    /** Makes the server notice a change by hand. */
    notice: (key: string) => world.server.send("HEAD", `/photos/${key}`),
    /** Lets time pass until the status meets the condition, and returns that status. */
    async until(isMet: (status) => unknown, what: string) {
      let status = undefined;
      let polls = 0;
      let idlePolls = Infinity;
      await until(async () => {
        // Later steps are longer, because some retries wait for an hour. The longest steps wait for
        // a pause, so that slow work does not count as a lag.
        idlePolls = polls >= 14 && status.serverTargets?.some(isBusy) ? 0 : idlePolls + 1;
        clock.advance(++polls < 15 ? 2000 : idlePolls < 15 ? 10_000 : 2 * MINUTE);
        return await isMet(status = await world.server.status());
      }, () => `${what}: ${JSON.stringify([status.problems, status.serverTargets])}`);
      return status;
    },
    /** Waits until both copies are current and idle, and have exactly these kinds of problem. */
    settle: (...kinds: string[]) =>
      world.until(
        ({ serverTargets = [], replication = [], problemDetails }) =>
          serverTargets.filter(({ state }) => state === "current").length === 2 &&
          !replication.some(clock.isUpkeepDue) &&
          // The weekly drills cannot run during the weeks that are skipped.
          problemDetails.map(({ kind }) => kind).filter((kind) => kind !== "drill-overdue")
              .join() === kinds.join(),
        `only the problems [${kinds}]`,
      ),
    /** Makes the target on S3 refuse uploads while it holds more than this. */
    limitTarget(bytesMax: number) {
      target.faults.add(async (request, next) =>
        request.method === "PUT" && sum(await world.listRemote()) > bytesMax
          ? errorReply(400, "XMinioAdminBucketQuotaExceeded")
          : await next(request)
      );
    },
    async listRemote() {
      using remote = openRemote(target.direct, "copy");
      return await Array.fromAsync(remote.list(""));
    },
    /** Lists what each copy has of a bucket. */
    async listStored(bucket: string) {
      const isOwn = ({ key }) => `/${key}`.includes(`/${bucket}/`);
      return [listFiles(mirror), await world.listRemote()].map((all) => all.filter(isOwn));
    },
    /** Returns the files that `zs3 restore` gives for a time, which must be verified. */
    async restore(from: string, bucket: string, atMs: number) {
      const { code, output, files } = await world.tryRestore(from, bucket, atMs);
      assertEquals(code, 0, `${from}: ${output}`);
      return files;
    },
    async tryRestore(from: string, bucket: string, atMs?: number) {
      await using to = await TempDir.make();
      const { code, output } = await runInProcess([
        ...["restore", bucket],
        ...atMs === undefined ? [] : [`--at=${new Date(atMs).toISOString()}`],
        ...[`--from=${from}`, `--to=${to.path}`, `--port=${new URL(world.server.url).port}`],
      ], {
        ...remoteCredentials(target),
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      });
      const read = (key: string) => readFileSync(`${to.path}/${key}`, "utf8").trim();
      const files = Object.fromEntries(listFiles(to.path).map(({ key }) => [key, read(key)]));
      return { code, output, files };
    },
    async [Symbol.asyncDispose]() {
      await world.stop();
      await stack.disposeAsync();
    },
  };
  return world;
}

/** Counts a file with several hard links once. */
export function sum(files: readonly { key: string; size: number; ino?: number }[]): number {
  return new Map(files.map((it) => [it.ino ?? it.key, it.size])).values().reduce(
    (a, b) => a + b,
    0,
  );
}

function isBusy({ state }): boolean {
  return ["copying", "behind", "unknown"].includes(state);
}

function listFiles(path: string, prefix = ""): { key: string; size: number }[] {
  return (existsSync(path) ? readdirSync(path) : []).flatMap((name) => {
    const stat = statSync(`${path}/${name}`, { throwIfNoEntry: false });
    if (stat?.isDirectory()) return listFiles(`${path}/${name}`, `${prefix}${name}/`);
    return stat ? [{ key: prefix + name, size: stat.size, ino: stat.ino }] : [];
  });
}
