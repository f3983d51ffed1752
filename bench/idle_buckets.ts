/**
 * Measures what `zs3 replication add --all` costs a server whose buckets are idle: the requests to
 * the target, the CPU time and the memory. bench/README.md lists the flags.
 */

import { parseArgs } from "@std/cli/parse-args";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { printOut as print } from "../src/cli/print.ts";
import { RemoteBucket } from "../src/jobs/remote/remote_bucket.ts";
import { Program } from "../tests/support/program.ts";
import { runInProcess } from "../tests/support/run_in_process.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { delay } from "./speed/delay.ts";
import { memoryMb } from "./speed/processes.ts";
import { cpuMsOf } from "./speed/subject.ts";

const flags = parseArgs(Deno.args, {
  string: ["buckets", "seconds"],
  default: { buckets: "1000", seconds: "120" },
});
const seconds = Number(flags.seconds);
/** The time after a start in which the server compiles its code and searches its buckets. */
const WARM_UP_MS = 20_000;
const KEY = "minioadmin";

await using target = await Program.start({ flags: ["--buckets=backup"] });
await using temp = await TempDir.make();
const start = () => Program.start({ dataDir: temp.path, flags: ["--log=off"] });
const describeMemory = ({ pid }: Program) => `${Math.round(memoryMb(pid, "VmHWM"))} MB at most`;
/** Counts the lines of the target's request log. */
const countRequests = (): number => target.stderr.split(` ${KEY} `).length - 1;

{
  await using server = await start();
  const credentials = { accessKeyId: KEY, secretKey: KEY };
  using source = new RemoteBucket({ url: `${server.url}/unused`, ...credentials });
  const names = Array.from({ length: Number(flags.buckets) }, (_, number) => `bucket-${number}`);
  await eachLimited(names, 16, async (bucket) => {
    await source.client.call({ method: "PUT", bucket });
  });
  const run = (...words: string[]) =>
    runInProcess(["replication", ...words, `--port=${new URL(server.url).port}`], {
      ZS3_REMOTE_ACCESS_KEY: KEY,
      ZS3_REMOTE_SECRET_KEY: KEY,
    });
  await run("add", "--all", `--to=${target.url}/backup`);
  while ((await run("status")).code !== 0) await delay(3000);
  print(`first copy: ${countRequests()} requests, ${describeMemory(server)}`);
  await server.stop();
}

const atStart = countRequests();
await using server = await start();
await delay(WARM_UP_MS);
const [atRest, cpuMs] = [countRequests(), cpuMsOf(server)];
print(`restart: ${atRest - atStart} requests`);
await delay(seconds * 1000);
const hourly = Math.round((countRequests() - atRest) * 3600 / seconds);
const percent = ((cpuMsOf(server) - cpuMs) / seconds / 10).toFixed(2);
print(`at rest: ${hourly} requests an hour, ${percent}% of a core, ${describeMemory(server)}`);
