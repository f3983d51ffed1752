/** Starts the servers of a suite, and measures its operations in interleaved rounds. */

import { randomFor } from "../../tests/sim/sim_random.ts";
import type { WhileIdle } from "../harness/lanes.ts";
import type { Run } from "../harness/run.ts";
import { startAll } from "../harness/servers.ts";
import type { Subject } from "../harness/subject.ts";
import { SHARED_REST_MS_MAX, takeTurns } from "../harness/turns.ts";
import type { Operation, Suite } from "./operation.ts";
import { runTasks, Session, type Task } from "./session.ts";

/** The share of the tasks that runs before the measurement, so that V8 has compiled their code. */
const WARM_UP_SHARE = 1 / 5;

export async function measureSuite(
  run: Run,
  { deployment, operations }: Suite,
  whileIdle: WhileIdle,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const subjects = [...(await startAll(run, await deployment(run, stack), stack)).keys()];
  let round = 0;
  await run.rounds(subjects, async (ordered) => {
    round++;
    for (const operation of operations) {
      const able = ordered.filter(({ name }) => name !== "minio" || !operation.reference);
      await measureOperation(run, operation, able, `${operation.name}-${round}`, whileIdle);
    }
  });
}

async function measureOperation(
  run: Run,
  operation: Operation,
  subjects: readonly Subject[],
  bucket: string,
  whileIdle: WhileIdle,
): Promise<void> {
  const { name, count: nominal, connections, isRead, prepare } = operation;
  await using sessions = new AsyncDisposableStack();
  // At least one task warms the server up, and at least one is measured.
  const count = Math.max(2, Math.ceil(nominal * run.flags.positive("scale")));
  const restMs = run.flags.isOn("rest") ? operation.restMs : 0;
  const measured = new Map<Subject, Task[]>();
  await Promise.all(subjects.map(async (subject) => {
    const random = randomFor(run.flags.nonNegative("seed"), bucket);
    const session = sessions.use(new Session(run, subject, bucket, count, random));
    subject.resume();
    await session.send("PUT", "");
    const tasks = await prepare(session);
    await runTasks(tasks.splice(0, Math.ceil(count * WARM_UP_SHARE)), connections);
    measured.set(subject, tasks);
  }));
  await whileIdle(() =>
    Promise.all(subjects.map(async (subject) => {
      await subject.rest(restMs, SHARED_REST_MS_MAX);
      subject.pause();
    }))
  );
  const turns = await takeTurns(subjects, {
    isWrite: !isRead,
    restMs,
    whileIdle,
    async work(subject): Promise<{ taskCount: number; durationMs: number }> {
      const tasks = measured.get(subject) ?? [];
      const startMs = performance.now();
      await runTasks(tasks, connections);
      return { taskCount: tasks.length, durationMs: performance.now() - startMs };
    },
  });
  for (const { subject, result: { taskCount, durationMs }, usage } of turns) {
    run.report(subject.name, name, {
      cpuMs: 1000 * usage.cpuSeconds / taskCount,
      elapsedMs: durationMs / taskCount,
    });
  }
}
