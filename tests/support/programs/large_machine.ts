/** Runs the program with the default threads of an eight-core machine (see large_machine.c). */

import { fileURLToPath } from "node:url";
import { findTool, runTool } from "../clients/tools.ts";
import { until } from "../until.ts";
import { BUSY_MS_MIN } from "../../../src/server/workers/follow_load.ts";

const BURST_REQUESTS = 32;
const SOURCE = fileURLToPath(new URL("large_machine.c", import.meta.url));
const compiler = Deno.build.os === "linux" ? findTool("gcc") : undefined;

export const CAN_FAKE_CORES = compiler !== undefined;

/**
 * Builds the library in `dir`, and returns the program's environment. Any work counts as a full
 * load, because a thread gets only a small share of a core while other tests run.
 */
export async function largeMachine(dir: string): Promise<Record<string, string>> {
  const library = `${dir}/large_machine.so`;
  await runTool(compiler, ["-shared", "-fPIC", "-o", library, SOURCE, "-ldl"]);
  return { LD_PRELOAD: library, ZS3_TEST_BUSY: "1", ZS3_THREADS: "" };
}

/** Returns the number of workers that listen on the server's IPv4 port. */
export function countWorkers({ url }: { readonly url: string }): number {
  const port = Number(new URL(url).port).toString(16).toUpperCase().padStart(4, "0");
  // The table is read in pieces, and can repeat a socket if others change meanwhile.
  const listener = new RegExp(`:${port} 0+:0000 0A(?: +\\S+){5} +(\\d+)`, "g");
  const rows = Deno.readTextFileSync("/proc/net/tcp").matchAll(listener);
  return new Set(rows.map(([, inode]) => inode)).size - 1;
}

/** Sends bursts of reads until a worker listens. A test's own load may not suffice. */
export async function provokeWorker(server: { readonly url: string }): Promise<void> {
  using client = Deno.createHttpClient({});
  const read = async () => await (await fetch(`${server.url}/no-bucket/key`, { client })).bytes();
  await until(async () => {
    for (const endMs = performance.now() + 2 * BUSY_MS_MIN; performance.now() < endMs;) {
      await Promise.all(Array.from({ length: BURST_REQUESTS }, read));
    }
    return countWorkers(server) > 0;
  }, "a worker");
}
