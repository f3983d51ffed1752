/** Sends prepared requests over many connections with wrk. */

import { interruption } from "./interruption.ts";
import { writeRequests } from "./request_file.ts";

export interface Load {
  readonly port: number;
  /** Whether to use TLS. Only timed wrk loads support it. */
  readonly isTls?: boolean;
  readonly connections: number;
  readonly requests: readonly Uint8Array[];
  /** Whether to send each request once or to cycle through them for a whole number of seconds. */
  readonly pace: { readonly kind: "once" } | { readonly kind: "timed"; readonly seconds: number };
}

export interface LoadResult {
  readonly requests: number;
  /** The number of bytes received, including headers. */
  readonly bytes: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The error count for each category. */
type LoadErrors = Readonly<Record<"status" | "connect" | "read" | "write" | "timeout", number>>;

const ONCE_SECONDS_MAX = 120;
const TIMEOUT_SECONDS = 30;
/** The directory for request files. It is in memory, so writing them does not load the disk. */
const MEMORY_DIR = "/dev/shm";
const LUA = `${import.meta.dirname}/wrk.lua`;

/** Runs a load. Throws if any request fails. */
export async function runLoad(load: Load): Promise<LoadResult> {
  const file = await Deno.makeTempFile({ dir: MEMORY_DIR, prefix: "zs3-bench-" });
  try {
    await writeRequests(file, load.requests);
    const result = parseResult(await runWrk(wordsOf(load, file)));
    if (load.pace.kind === "once" && result.requests !== load.requests.length) {
      throw new Error(`${result.requests} of ${load.requests.length} requests were answered`);
    }
    return result;
  } finally {
    await Deno.remove(file);
  }
}

function wordsOf({ port, isTls, connections, pace }: Load, file: string): string[] {
  const seconds = pace.kind === "once" ? ONCE_SECONDS_MAX : pace.seconds;
  const flags = ["-t1", `-c${connections}`, `-d${seconds}s`, `--timeout=${TIMEOUT_SECONDS}s`];
  const url = `${isTls ? "https" : "http"}://127.0.0.1:${port}/`;
  return [...flags, `-s${LUA}`, url, "--", file, pace.kind];
}

async function runWrk(args: string[]): Promise<string> {
  const options = { args, signal: interruption };
  const { code, stdout, stderr } = await new Deno.Command("wrk", options).output();
  const decoder = new TextDecoder();
  if (code === 0) return decoder.decode(stdout);
  throw new Error(
    `the load generator exited with status ${code}: ${decoder.decode(stderr).trim()}`,
  );
}

function parseResult(output: string): LoadResult {
  const line = output.trimEnd().split("\n").at(-1) ?? "";
  const { errors, ...result }: LoadResult & { errors: LoadErrors } = JSON.parse(line);
  const found = Object.entries(errors).filter(([, count]) => count > 0);
  if (result.requests === 0) throw new Error("no request was answered");
  if (found.length === 0) return result;
  const counts = found.map(([kind, count]) => `${count} ${kind}`).join(", ");
  throw new Error(`some of the ${result.requests} requests failed (errors: ${counts})`);
}
