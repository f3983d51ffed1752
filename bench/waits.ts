/**
 * Sends the most expensive requests that the limits allow, and measures the longest wait of a
 * second user who reads a small object in a loop.
 */

import { AwsClient } from "aws4fetch";
import { printOut } from "../src/cli/print.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import { addUser, clientOf } from "./harness/client.ts";
import { Connection } from "./harness/connection.ts";
import { delay } from "./harness/delay.ts";
import type { Sample } from "./harness/results.ts";
import type { Benchmark } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { mainThreadSeconds } from "./harness/usage.ts";
import { SCENARIOS, WEBHOOK } from "./waits/scenarios.ts";
import type { Step } from "./waits/steps.ts";

const PROBE = `/${BUCKET}/probe`;
const PROBE_INTERVAL_MS = 2;
/** The time for which the probe continues after a response, because zs3 defers some work. */
const LINGER_MS = 250;

export const benchmark: Benchmark = {
  // `--disk` names a directory on another file system than the temporary directory. The shipped
  // permissions exclude /dev/shm.
  flags: { ...BUILD_FLAGS, only: "", rounds: 4, disk: "" },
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
        const iterator = steps(`/${name}`);
        for (let next = iterator.next(); !next.done;) {
          const reply = send(subject, next.value);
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

/** Returns the body of the response. Throws if its status is not the expected one. */
async function send({ url, credentials }: Subject, step: Step): Promise<string> {
  const { method, path, body = null, headers = {}, service = "s3", isAnonymous, status } = step;
  const { accessKey: accessKeyId, secretKey: secretAccessKey, region } = credentials;
  const client = isAnonymous
    ? globalThis
    : new AwsClient({ accessKeyId, secretAccessKey, region, service, retries: 0 });
  const response = await client.fetch(url + path, { method, headers, body });
  const text = await response.text();
  if (response.ok ? step.isComplete?.(text) ?? true : response.status === status) return text;
  throw new Error(`${method} ${path.slice(0, 80)}: ${text.slice(0, 400)}`);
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
