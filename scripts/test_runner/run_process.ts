/** Runs some test files in one process, and reads its report. */

import { fileURLToPath } from "node:url";
import { takeChildCpuSeconds } from "./cpu_time.ts";

export interface ProcessOptions {
  readonly environment: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
  /** Whether the timeout is the end of a sample's time, and so no sign of a hang. */
  readonly mayBeCutShort: boolean;
  /** Whether to measure the CPU time between the files. */
  readonly marksFiles: boolean;
  /**
   * Whether to shuffle the tests, and to leave out those that `ZS3_TEST_SECONDS` has no room for.
   */
  readonly isSample: boolean;
}

export interface ProcessResult {
  readonly seconds: number;
  /** The CPU time, including that of the descendants that the process has waited for. */
  readonly cpuSeconds: number | undefined;
  /** The CPU time at the start of each file's tests. */
  readonly marks: readonly number[];
  readonly output: string;
  readonly passed: number;
  readonly failed: number;
  readonly ignored: number;
  /** The number of tests that a sample has left out. */
  readonly unsampled: number;
  /** Whether the end of a sample's time has stopped the process. */
  readonly isCutShort: boolean;
}

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const CPU_MARK = new URL("../../tests/support/cpu_mark.ts", import.meta.url);
const DENO_TEST = [
  "test",
  "-A",
  "--no-check",
  // To save CPU time, V8 collects garbage less often and without helper threads.
  "--v8-flags=--min-semi-space-size=32,--single-threaded-gc",
  "--preload=./tests/support/internal_errors.ts",
];

/** Takes the paths of the files below `tests`. */
export async function runProcess(
  files: readonly string[],
  { environment, timeoutMs, mayBeCutShort, marksFiles, isSample }: ProcessOptions,
): Promise<ProcessResult> {
  const startMs = performance.now();
  // `deno test` loads all modules again for each file argument, but not for a preloaded file.
  const words = files.flatMap((file, index) => [
    ...marksFiles && files.length > 1 ? [`--preload=${CPU_MARK}?${index}`] : [],
    index < files.length - 1 ? `--preload=./tests/${file}` : `tests/${file}`,
  ]);
  const sampling = isSample ? ["--shuffle", "--preload=./tests/support/sample.ts"] : [];
  const timeout = AbortSignal.timeout(timeoutMs);
  const { success, signal, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [...DENO_TEST, ...sampling, ...words],
    cwd: ROOT,
    env: { ...environment, NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1" },
    signal: timeout,
  }).output();
  const output = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  const summary = output.match(/^(?:ok|FAILED) \| \d+ passed.*/gm)?.at(-1) ?? "";
  const count = (word: string) => Number(summary.match(`(\\d+) ${word}`)?.[1] ?? 0);
  const marks = [...output.matchAll(/^CPU MARK (\S+)/gm)].map(([, seconds]) => Number(seconds));
  const unsampled = output.match(/^NOT SAMPLED$/gm)?.length ?? 0;
  // Deno prints notices between the name of a slow test and its result.
  const isCutShort = mayBeCutShort && timeout.aborted && !/^(.* \.\.\.)? FAILED \(/m.test(output);
  return {
    seconds: (performance.now() - startMs) / 1000,
    cpuSeconds: takeChildCpuSeconds(),
    marks,
    output: output.replace(/^.* \.\.\. ok \(.*\)\n/gm, "") + (signal ? `ended by ${signal}` : ""),
    passed: Math.max(0, count("passed") - marks.length - unsampled),
    // A process that crashes or hangs prints no summary. Under Wine, a killed one exits with 0.
    failed: Math.max(count("failed"), (success && summary !== "") || isCutShort ? 0 : 1),
    ignored: count("ignored"),
    unsampled,
    isCutShort,
  };
}
