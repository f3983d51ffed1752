/**
 * Runs a Python client by forking a process that has already imported its modules. Imports take 80%
 * of a short `aws` command.
 */

import { fileURLToPath } from "node:url";
import { TempDir } from "../temp_dir.ts";
import { ENVIRONMENT, type Tool, type ToolOptions, type ToolRun } from "./tools.ts";

const FORKS = fileURLToPath(new URL("python_forks.py", import.meta.url));

/** Runs one command at a time. */
export class PythonForks implements AsyncDisposable {
  readonly #temp: TempDir;
  readonly #process: Deno.ChildProcess;
  readonly #runs: WritableStreamDefaultWriter<string>;
  readonly #codes: ReadableStreamDefaultReader<string>;

  /** Returns undefined if the tool is not a Python script. */
  static async start(tool: Tool, modules: readonly string[]): Promise<PythonForks | undefined> {
    const [, python] = /^#!(\S*python\S*)\n/.exec(await readStart(tool.path)) ?? [];
    if (python === undefined) return undefined;
    const process = new Deno.Command(python, {
      args: [decodeURIComponent(FORKS), tool.path, ...modules],
      env: ENVIRONMENT,
      clearEnv: true,
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    return new PythonForks(await TempDir.make(), process);
  }

  private constructor(temp: TempDir, process: Deno.ChildProcess) {
    const encoder = new TextEncoderStream();
    encoder.readable.pipeTo(process.stdin).catch(() => {}); // The reader detects an exit.
    this.#temp = temp;
    this.#process = process;
    this.#runs = encoder.writable.getWriter();
    this.#codes = process.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  async run(words: readonly string[], { environment = {}, cwd }: ToolOptions): Promise<ToolRun> {
    const { path } = this.#temp;
    const stdout = `${path}/stdout`;
    const stderr = `${path}/stderr`;
    const run = { words, environment, cwd: cwd ?? path, stdout, stderr };
    await this.#runs.write(`${JSON.stringify(run)}\n`);
    const { value } = await this.#codes.read();
    if (value === undefined) throw new Error("python_forks.py has ended");
    return {
      code: Number(value),
      stdout: await Deno.readTextFile(stdout),
      stderr: await Deno.readTextFile(stderr),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#runs.close();
    await this.#process.status;
    await this.#codes.cancel();
    await this.#temp[Symbol.asyncDispose]();
  }
}

async function readStart(path: string): Promise<string> {
  using file = await Deno.open(path);
  const bytes = new Uint8Array(200);
  return new TextDecoder().decode(bytes.subarray(0, await file.read(bytes) ?? 0));
}
