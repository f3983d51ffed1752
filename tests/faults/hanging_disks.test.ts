// Tags: soak

/** Tests that a disk that hangs, while idle or in the middle of work, delays only its requests. */

import { relative } from "node:path";
import { assert, assertEquals, assertThrows } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { diskFiles } from "../../src/base/disk/files.ts";
import { AlertReceiver } from "../support/services/alert_receiver.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { type HangingDisk, mountHangingDisk } from "../support/disks/hanging_disk.ts";
import { mayMount } from "../support/disks/mount.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { Program } from "../support/programs/program.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const ignore = !findTool("bindfs") || !await mayMount();
const ROUNDS = IS_EXHAUSTIVE ? 5 : 1;
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const bodyOf = (name: string, n: number) => `${name} ${n} `.repeat(n % 2 === 0 ? 10 : 30_000);

async function ask({ url }: Program, name: string): Promise<string> {
  const signal = AbortSignal.timeout(60_000);
  const response = await fetch(`${url}/_zs3/${name}`, { signal });
  const text = await response.text();
  assertEquals(response.status, 200, `${name}: ${text}`);
  return text;
}

async function listHanging(program: Program): Promise<string[]> {
  const { problemDetails } = JSON.parse(await ask(program, "status"));
  return problemDetails.filter(({ kind }) => kind === "disk-hanging").map(({ message }) => message);
}

async function assertServes(program: Program, buckets: readonly string[]): Promise<void> {
  using client = new ObjectClient(program);
  for (const name of ["health", "status", "metrics"]) await ask(program, name);
  assertEquals(await client.attempt(new s3.ListBucketsCommand({})), "ok");
  for (const [bucket, n] of buckets.flatMap((bucket) => [[bucket, 0], [bucket, 1]])) {
    const body = bodyOf(crypto.randomUUID().slice(0, 8), n);
    assertEquals(await client.put(bucket, "check", body), "ok", `${bucket}\n${program.stderr}`);
    assert(await client.get(bucket, "check") === body, `${bucket}\n${program.stderr}`);
    assert((await client.list(bucket)).includes("check"));
  }
}

/** Overwrites, reads and lists objects. Disposal stops that, and checks the acknowledged writes. */
function startLoad(program: Program, bucket: string) {
  const client = new ObjectClient(program);
  const written = new Map<string, string>();
  let isRunning = true;
  const running = Promise.all(["a", "b"].map(async (folder) => {
    for (let n = 0; isRunning; n++) {
      const key = `${folder}/${n % 7}`;
      const body = bodyOf(folder, n);
      await until(async () => {
        const outcome = await client.put(bucket, key, body);
        assert(outcome !== "InternalError", program.stderr);
        return outcome === "ok";
      }, () => `a write to ${bucket}\n${program.stderr}`);
      written.set(key, body);
      const found = await client.get(bucket, key);
      assert(found === body, `${bucket}/${key}: ${found.slice(0, 40)}`);
      assert((await client.list(bucket)).includes(key));
    }
  }));
  running.catch(() => {}); // Disposal reports the error.
  return {
    written,
    async [Symbol.asyncDispose]() {
      using _closed = client;
      isRunning = false;
      await running;
      for (const [key, body] of written) assert(await client.get(bucket, key) === body, key);
    },
  };
}

/** The moment depends on the scheduler, so a seed could not repeat it. */
async function hangRepeatedly(disk: HangingDisk, check: () => Promise<void>): Promise<void> {
  for (let round = 0; round < ROUNDS; round++) {
    await pause(300 + 700 * Math.random());
    using _hang = disk.hang();
    await pause(1_500); // The kernel's cached attributes expire after a second.
    await check();
  }
}

async function openSetup(kind: "server" | "node") {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const alerts = stack.use(new AlertReceiver());
  const disks: HangingDisk[] = [];
  for (const name of kind === "server" ? ["served", "data/mounted", "mirror"] : ["first"]) {
    disks.push(stack.use(await mountHangingDisk(`${path}/${name}`, `${path}/backing/${name}`)));
  }
  await Deno.mkdir(`${path}/second`);
  const flags = kind === "server"
    ? [`--buckets=served:dir=${path}/served,mounted,other`, `--replicate=*=${path}/mirror`]
    : [
      "--distributed",
      "--discovery=off",
      "--buckets=other",
      `--block-dirs=${path}/first,${path}/second`,
    ];
  flags.push("--metrics=public", "--disk-alert=100", `--alert-url=${alerts.url}`);
  const start = () => Program.start({ dataDir: relative(".", `${path}/data`), flags });
  return Object.assign(stack.move(), { disks, alerts, start });
}

Deno.test(
  "a busy folder, bucket or mirror hangs alone, and loses nothing",
  { ignore },
  async () => {
    using _copies = letCopiesRun();
    await using setup = await openSetup("server");
    await using program = await setup.start();
    const buckets = ["served", "mounted", "other"];
    await assertServes(program, buckets);
    for (const [index, disk] of setup.disks.entries()) {
      const bucket = buckets[index];
      const load = startLoad(program, bucket);
      {
        await using _stopped = load;
        const others = buckets.filter((name) => !disk.path.endsWith(name));
        await hangRepeatedly(disk, () => assertServes(program, others));
      }
      for (const [key, body] of load.written) {
        const read = () => Deno.readTextFile(`${setup.disks[2].backing}/${bucket}/${key}`);
        const describe = () => `the copy of ${bucket}/${key}\n${program.stderr}`;
        await until(async () => await read().catch(() => "") === body, describe);
      }
    }
    assertEquals((await program.stop()).code, 0, program.stderr);
  },
);

Deno.test("a node uses its other disk while a busy block disk hangs", { ignore }, async () => {
  await using setup = await openSetup("node");
  await using program = await setup.start();
  await using _load = startLoad(program, "other");
  await hangRepeatedly(setup.disks[0], () => assertServes(program, ["other"]));
});

for (const kind of ["server", "node"] as const) {
  Deno.test(`a ${kind} works and restarts while its extra disks fail`, { ignore }, async () => {
    await using setup = await openSetup(kind);
    const own = kind === "server" ? ["served", "mounted"] : [];
    for (const isFirst of [true, false]) {
      await using program = await setup.start();
      if (isFirst) {
        await assertServes(program, [...own, "other"]);
        await Promise.all(setup.disks.map((disk) => disk.disconnect()));
      }
      assertThrows(() => diskFiles.stat(`${setup.disks[0].path}/file`), Deno.errors.NotConnected);
      using client = new ObjectClient(program);
      for (const bucket of own) {
        const outcomes = [client.get(bucket, "check"), client.get(bucket, "unknown")];
        outcomes.push(client.put(bucket, "new", "new"), client.delete(bucket, "check"));
        assertEquals(
          await Promise.all(outcomes),
          Array(4).fill("ServiceUnavailable"),
          program.stderr,
        );
      }
      if (own.length > 0) await assertStatusAgrees(program, "directory-outage");
      await assertServes(program, ["other"]);
      assertEquals((await program.stop()).code, 0, program.stderr);
    }
  });

  const name = `a ${kind} reports idle disks that hang, restarts without them, and recovers`;
  // The test waits for the real time limits. base/disk/disk.test.ts covers them in virtual time.
  if (!IS_EXHAUSTIVE) continue;
  Deno.test(name, { ignore }, async () => {
    using _copies = letCopiesRun();
    await using setup = await openSetup(kind);
    await using programs = new AsyncDisposableStack();
    const own = kind === "server" ? ["served", "mounted"] : [];
    const namesAll = (texts: string[]) =>
      setup.disks.every(({ path }) => texts.join().includes(path));
    let program = programs.use(await setup.start());
    await assertServes(program, [...own, "other"]);
    const hasOpenFiles = () =>
      [...Deno.readDirSync(`/proc/${program.pid}/fd`)].some(({ name }) => {
        try {
          return Deno.readLinkSync(`/proc/${program.pid}/fd/${name}`).includes("/mirror/");
        } catch {
          return false; // The descriptor has just been closed.
        }
      });
    // The kernel does not let a process end while it has open files on a stopped FUSE mount.
    await pause(8_000);
    await until(() => !hasOpenFiles(), "an idle mirror");
    {
      using hangs = new DisposableStack();
      for (const disk of setup.disks) hangs.use(disk.hang());
      await until(() => namesAll(setup.alerts.messages), () => `alerts: ${setup.alerts.messages}`);
      assert(namesAll(await listHanging(program)));
      assert(!(await ask(program, "status")).includes("the disk of a bucket does not respond"));
      using client = new ObjectClient(program);
      const refused = own.flatMap((
        one,
      ) => [client.get(one, "check"), client.put(one, "new", "new")]);
      for (const outcome of await Promise.all(refused)) assertEquals(outcome, "ServiceUnavailable");
      await assertStatusAgrees(program, "disk-hanging");
      await assertServes(program, ["other"]);
      assertEquals((await program.stop()).code, 0, program.stderr);
      program = programs.use(await setup.start());
      const isLogged = (name: string) => program.stderr.includes(`/${name} is spinning up or`);
      await until(() => own.every(isLogged), () => `the log of the start: ${program.stderr}`);
      await assertServes(program, ["other"]);
      await until(async () => namesAll(await listHanging(program)), "the status after a restart");
    }
    let problems: string[] = [];
    await until(
      async () => {
        problems = JSON.parse(await ask(program, "status")).problems;
        return problems.every((text) => text.startsWith("each object is on 1 of 3 nodes"));
      },
      () => `the recovery: ${problems}`,
    );
    await assertServes(program, [...own, "other"]);
  });
}
