// Tags: slow, soak-only
// Kill loops and long workloads on real nodes. Instead, CI runs the simulator,
// faults/kill and network/.

/**
 * Runs `zs3 backup` under concurrent writes and kills the server during the backup. Every object in
 * the backup must be a complete version that was stored or in flight at the time, and `zs3 check`
 * must find no problems under the same load. A `cp` of the paused server, which models a file
 * system snapshot, must pass the same checks.
 */

import { assertEquals } from "@std/assert";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { MAIN, Program, runFromSource, runProgram } from "../../support/programs/program.ts";
import { roundsToRun } from "../../support/random_work.ts";
import { SeededRandom, withSeed } from "../../support/seed.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { whileSuspended } from "../../support/programs/threads.ts";
import { until } from "../../support/until.ts";
import {
  inspectCopy,
  inspectObjects,
  momentOf,
  type Period,
} from "../../faults/kill/inspection.ts";
import { World } from "../../faults/kill/world.ts";
import { Writer } from "../../faults/kill/writer.ts";

const linkedRounds = roundsToRun(2);
const copiedRounds = roundsToRun(2);
const pausedRounds = roundsToRun(2);
const WRITERS = 8;

interface Scene {
  readonly dataDir: string;
  /** The directory for the copies, which may be on another file system than the data directory. */
  readonly copies: string;
  readonly rounds: Iterable<number>;
  readonly random: SeededRandom;
  readonly flags?: readonly string[];
}

Deno.test("a hard-linked backup under writes and kills contains only complete versions", async () => {
  await using temp = await TempDir.make();
  await withSeed(import.meta.url, (random) =>
    backUpAgainAndAgain({
      dataDir: `${temp.path}/data`,
      copies: temp.path,
      rounds: linkedRounds,
      random,
      flags: ["--link"],
    }));
});

Deno.test("a copied backup under writes and kills contains only complete versions", async () => {
  await using temp = await TempDir.make();
  const other = await Deno.stat("/dev/shm").then(() => "/dev/shm", () => temp.path);
  const copies = await Deno.makeTempDir({ dir: other, prefix: "zs3-test-" });
  try {
    await withSeed(import.meta.url, (random) =>
      backUpAgainAndAgain({
        dataDir: `${temp.path}/data`,
        copies,
        rounds: copiedRounds,
        random,
      }));
  } finally {
    await Deno.remove(copies, { recursive: true });
  }
});

Deno.test({
  name: "a cp of a paused server contains only complete versions",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    await using temp = await TempDir.make();
    await withSeed(import.meta.url, async (random) => {
      const dataDir = `${temp.path}/data`;
      const world = await withProgram(dataDir, (client) => World.make(client));
      for (const round of pausedRounds) {
        const copy = `${temp.path}/copy-${round}`;
        const period = await withProgram(dataDir, async (client, program) => {
          await inspectObjects(world, client);
          return await copyWhilePaused(world, program, client, random, { dataDir, copy });
        });
        await inspect(world, copy, period);
      }
    });
  },
});

async function backUpAgainAndAgain(
  { dataDir, copies, rounds, random, flags }: Scene,
): Promise<void> {
  const world = await withProgram(dataDir, (client) => World.make(client));
  for (const round of rounds) {
    const copy = `${copies}/copy-${round}`;
    const period = await withProgram(dataDir, async (client, program) => {
      await inspectObjects(world, client);
      const plan = { dataDir, copy, flags, isKilled: round % 2 === 1 };
      return await backUpUnderWriters(world, program, client, random, plan);
    });
    await inspect(world, copy, period);
  }
}

/**
 * Asserts that the copy serves versions from the period in which it was made, and passes a check.
 */
async function inspect(world: World, copy: string, period: Period): Promise<void> {
  await withProgram(copy, async (client, program) => {
    await inspectCopy(world, client, period);
    assertEquals((await program.stop()).code, 0);
  });
  const { code, stdout, stderr } = await runnerFor(copy)(["check", `--data-dir=${copy}`]);
  assertEquals([code, stderr], [0, ""], stdout);
  await Deno.remove(copy, { recursive: true });
}

/** The built program lacks the permission for /dev/shm, so that path needs the sources. */
const isInDev = (path: string) => path.startsWith("/dev/");
const runnerFor = (path: string) => isInDev(path) ? runFromSource : runProgram;

async function withProgram<T>(
  dataDir: string,
  run: (client: AwsClient, program: Program) => Promise<T>,
): Promise<T> {
  await using program = await Program.start({
    dataDir,
    flags: ["--log-level=error"],
    ...(isInDev(dataDir) && { main: MAIN }),
  });
  using client = new AwsClient(program);
  return await run(client, program);
}

interface Plan {
  readonly dataDir: string;
  readonly copy: string;
  readonly isKilled: boolean;
  readonly flags?: readonly string[];
}

/** Makes a backup and replaces it with a second one. Returns the period of the second backup. */
async function backUpUnderWriters(
  world: World,
  program: Program,
  client: AwsClient,
  random: SeededRandom,
  { dataDir, copy, isKilled, flags = [] }: Plan,
) {
  using writers = new Writers(world, client, random);
  const words = ["backup", `--data-dir=${dataDir}`, `--to=${copy}`, ...flags];
  await until(() => writers.done > 20, "some writes");
  const run = runnerFor(copy);
  const first = await run(words);
  assertEquals(first.code, 0, first.stdout + first.stderr);
  const checked = await runProgram(["check", `--data-dir=${dataDir}`]);
  assertEquals([checked.code, checked.stderr], [0, ""], checked.stdout);
  const from = momentOf(world);
  const second = run(words);
  if (isKilled) {
    // Deno takes about 100 ms to start, and the backup takes about as long.
    const delayMs = 100 + random.below(200);
    await new Promise((resolve) => setTimeout(resolve, delayMs));
    writers.isOver = true;
    program.signal("SIGKILL");
  }
  const { code, stderr } = await second;
  const to = momentOf(world);
  assertEquals(code, 0, stderr);
  await writers.end();
  if (isKilled) await program.ended();
  return { from, to };
}

async function copyWhilePaused(
  world: World,
  program: Program,
  client: AwsClient,
  random: SeededRandom,
  { dataDir, copy }: Omit<Plan, "isKilled">,
): Promise<Period> {
  using writers = new Writers(world, client, random);
  const count = 20 + random.below(200);
  await until(() => writers.done > count, "further writes");
  const from = momentOf(world);
  const command = new Deno.Command("cp", { args: ["-a", dataDir, copy] });
  const copied = await whileSuspended(program.pid, () => command.output());
  const to = momentOf(world);
  assertEquals(copied.code, 0, new TextDecoder().decode(copied.stderr));
  await writers.end();
  return { from, to };
}

/** Concurrent writers, which start on construction. */
class Writers {
  /** Whether the writers should stop. Set this before an action that breaks their requests. */
  isOver = false;
  /** The number of acknowledged actions. */
  done = 0;
  readonly #writing: Promise<unknown>;

  constructor(world: World, client: AwsClient, random: SeededRandom) {
    this.#writing = Promise.all(Array.from({ length: WRITERS }, () => {
      const writer = new Writer(world, client, new SeededRandom(random.below(2 ** 31)));
      return writer.run(() => {
        this.done++;
        if (this.isOver) throw new Over();
      }).catch((error) => {
        if (!this.isOver && !(error instanceof Over)) throw error;
      });
    }));
  }

  async end(): Promise<void> {
    this.isOver = true;
    await this.#writing;
  }

  /** Stops the writers after a failed assertion, so that their errors do not hide it. */
  [Symbol.dispose](): void {
    this.isOver = true;
  }
}

class Over extends Error {}
