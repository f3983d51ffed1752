/**
 * Sends the most expensive requests that the limits allow, and measures the longest wait of a
 * second user who reads a small object in a loop.
 */

import { AwsClient } from "aws4fetch";
import { printOut } from "../src/cli/print.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { addUser, clientOf, runCommand } from "./harness/client.ts";
import { Connection } from "./harness/connection.ts";
import { delay } from "./harness/delay.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { mainThreadSeconds } from "./harness/usage.ts";
import { untilCurrent } from "./replication/setup.ts";
import { SCENARIOS, WEBHOOK } from "./waits/scenarios.ts";
import type { CopyCommand, Step } from "./waits/steps.ts";

const PROBE = `/${BUCKET}/probe`;
const PROBE_INTERVAL_MS = 2;
/** The time for which the probe continues after a response, because zs3 defers some work. */
const LINGER_MS = 250;

export const benchmark: Benchmark = {
  // `--disk` names a directory on another file system than the temporary directory. The shipped
  // permissions exclude /dev/shm.
  flags: { ...BUILD_FLAGS, only: "", rounds: 4, disk: "", files: 5000 },
  async measure(run): Promise<void> {
    const other = run.flags.string("disk");
    if (other === "") printOut("Skipping the scenarios on an extra disk, which need --disk.");
    const scenarios = run.flags.select(SCENARIOS).filter((it) => other || it.place !== "disk");
    await run.interleave(run.builds, async (build, dir) => {
      await using stack = new AsyncDisposableStack();
      const disk = await Deno.makeTempDir({ dir: other || dir, prefix: "zs3-bench-" });
      stack.defer(() => Deno.remove(disk, { recursive: true }));
      const buckets = await Promise.all(scenarios.map(async ({ name, place }) => {
        if (place === undefined) return name;
        const path = `${place === "disk" ? disk : dir}/${name}`;
        await Deno.mkdir(path);
        return `${name}:dir=${path}`;
      }));
      const { addr } = stack.use(
        Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, () => new Response()),
      );
      // A second thread could answer the probe, and hide the wait.
      const words = [
        ...build.command,
        "--threads=1",
        `--buckets=${[BUCKET, ...buckets]}`,
        `--webhooks=${WEBHOOK}=http://127.0.0.1:${addr.port}/`,
      ];
      const subject = stack.use(await startZs3(build.name, words, dir));
      await clientOf(subject)("PUT", PROBE, "probe");
      const credentials = await addUser(subject, "probe", BUCKET);
      using probe = await Connection.open({ port: subject.port, credentials });
      for (const { name, steps } of scenarios) {
        const iterator = steps(`/${name}`, { dir, files: run.flags.count("files") });
        for (let next = iterator.next(); !next.done;) {
          const reply = "words" in next.value
            ? runToEnd(build, subject, next.value)
            : send(subject, next.value);
          if (next.value.title !== undefined) {
            const sample = await measureWaits(subject, probe, reply);
            run.report(build.name, `${name}: ${next.value.title}`, sample);
          }
          next = iterator.next(await reply);
        }
      }
    });
  },
};

async function runToEnd(build: Build, subject: Subject, { words }: CopyCommand): Promise<string> {
  const output = await runCommand(build.command, subject, ...words);
  await untilCurrent(subject);
  return output;
}

/** Returns the body of the response. Throws if its status is not the expected one. */
async function send(subject: Subject, step: Step): Promise<string> {
  const { url, credentials } = subject;
  const { method, path, body = null, headers = {}, service = "s3", isAnonymous, status } = step;
  const { accessKey: accessKeyId, secretKey: secretAccessKey, region } = credentials;
  const client = isAnonymous
    ? globalThis
    : new AwsClient({ accessKeyId, secretAccessKey, region, service, retries: 0 });
  const response = await client.fetch(url + path, { method, headers, body });
  const text = await response.text();
  const isExpected = response.ok ? step.isComplete?.(text) ?? true : response.status === status;
  if (!isExpected) throw new Error(`${method} ${path.slice(0, 80)}: ${text.slice(0, 400)}`);
  if (step.awaitsCopies) await untilCurrent(subject);
  return text;
}

/**
 * Repeats the probe until `work` is done. `waitCpuMs` is the CPU time that the server's main thread
 * used during one wait, which depends less on the machine's other load than `waitMs`.
 */
async function measureWaits(
  { pid }: Subject,
  probe: Connection,
  work: Promise<unknown>,
): Promise<Sample> {
  const startMs = performance.now();
  let endMs = Infinity;
  let waitMs = 0;
  let waitCpuMs = 0;
  const finish = () => endMs = performance.now();
  work.then(finish, finish);
  while (performance.now() < endMs + LINGER_MS) {
    const sentMs = performance.now();
    const cpuSeconds = mainThreadSeconds(pid);
    await probe.ask({ method: "GET", path: PROBE });
    waitMs = Math.max(waitMs, performance.now() - sentMs);
    waitCpuMs = Math.max(waitCpuMs, 1000 * (mainThreadSeconds(pid) - cpuSeconds));
    await delay(PROBE_INTERVAL_MS);
  }
  return { waitMs, waitCpuMs, requestMs: endMs - startMs };
}
