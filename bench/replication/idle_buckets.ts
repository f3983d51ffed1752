/** Measures what a whole-server copy costs a server whose buckets are idle. */

import { eachLimited } from "../../src/base/async/concurrency.ts";
import { clientOf, countRequests, runCommand } from "../harness/client.ts";
import { delay } from "../harness/delay.ts";
import type { Run } from "../harness/run.ts";
import { BUCKET, type Subject } from "../harness/subject.ts";
import { memoryMb } from "../harness/usage.ts";
import { startQuiet, untilCurrent } from "./setup.ts";

/** The time after a start in which the server compiles its code and searches its buckets. */
const WARM_UP_MS = 20_000;

/** Reports the requests to the target during the first copy, after a restart and at rest. */
export function measureIdle(run: Run): Promise<void> {
  const idleMs = run.flags.count("idle-seconds") * 1000;
  const paths = Array.from({ length: run.flags.count("buckets") }, (_, n) => `/bucket-${n}`);
  return run.interleave(run.builds, async (build, dir) => {
    await using target = await startQuiet(run.builds[0], `${dir}/target`);
    let counted = 0;
    const measure = async (phase: string, server: Subject, work: () => Promise<unknown>) => {
      const cpuBeforeMs = server.cpuMs();
      await work();
      const requests = await countRequests(target) - counted;
      counted += requests;
      const cpuMs = server.cpuMs() - cpuBeforeMs;
      const peakMb = memoryMb(server.pid, "VmHWM");
      run.report(build.name, `idle, ${phase}`, { requests, cpuMs, peakMb });
    };
    await using first = await startQuiet(build, dir);
    const send = clientOf(first);
    await eachLimited(paths, 16, async (path) => void await send("PUT", path));
    await measure("first copy", first, async () => {
      await runCommand(
        build.command,
        first,
        "replication",
        "add",
        "--all",
        `--to=${target.url}/${BUCKET}`,
      );
      await untilCurrent(first);
    });
    await first.stop();
    await using restarted = await startQuiet(build, dir);
    await measure("restart", restarted, () => delay(WARM_UP_MS));
    await measure("at rest", restarted, () => delay(idleMs));
  });
}
